//! Physical backups: their size, exports, and the restore of one database or table.

use super::{MySql, fill, primary};
use crate::database::mysql::client::{ROWS, numbers};
use crate::database::mysql::plain::PlainServer;
use crate::database::mysql::pymysql::quoted;
use crate::sandbox::addresses;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::{Saved, export, second_stores_less};
use crate::scenario::sandbox::voters::writer::{self, Written};
use crate::scenario::sandbox::voters::{Inspector, files};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use std::time::Instant;

/// A parent and a child, with values and definitions that change when they travel as plain text.
const STORE: &str = "CREATE DATABASE store; \
    CREATE TABLE store.orders (id INT PRIMARY KEY, details JSON); \
    CREATE TABLE store.items (id INT PRIMARY KEY, order_id INT, weight DOUBLE, \
        label VARCHAR(20) AS (CONCAT(id, '\u{1f4e6}')) STORED, \
        FOREIGN KEY (order_id) REFERENCES store.orders (id) ON DELETE CASCADE); \
    INSERT INTO store.orders VALUES (1, JSON_OBJECT('price', 12.50)), (2, NULL); \
    INSERT INTO store.items (id, order_id, weight) \
        VALUES (1, 1, -1.0529028555036128e-186), (2, 2, -0e0), (3, NULL, NULL); \
    CREATE TABLE store.gone (id INT PRIMARY KEY); \
    CREATE VIEW store.stale AS SELECT id FROM store.gone; \
    DROP TABLE store.gone; \
    ALTER DATABASE store READ ONLY = 1";
/// Counts the rows of [`STORE`] that are as they were written.
const INTACT: &str = "SELECT COUNT(*) FROM store.items JOIN store.orders ON orders.id = order_id \
    WHERE weight = -1.0529028555036128e-186 AND HEX(label) = '31F09F93A6' AND details->'$.price' = 12.5";
const KEYS: &str = "SELECT COUNT(*) FROM information_schema.REFERENTIAL_CONSTRAINTS \
    WHERE CONSTRAINT_SCHEMA = 'store' AND UNIQUE_CONSTRAINT_SCHEMA = 'store' AND DELETE_RULE = 'CASCADE'";
/// Literals that a conversion to UTF-8 changes. The test client sends `é` as C3 A9, also as a latin1 client.
const LEGACY: &str = "CREATE DATABASE legacy; CREATE TABLE legacy.marks (id INT PRIMARY KEY, mark BLOB); \
    CREATE VIEW legacy.`größe` AS SELECT _binary X'E9' AS mark; \
    SET NAMES latin1; \
    CREATE VIEW legacy.marked AS SELECT _latin1'é' AS mark; \
    CREATE FUNCTION legacy.get_mark () RETURNS BLOB DETERMINISTIC RETURN _binary'é'; \
    CREATE PROCEDURE legacy.put_mark (OUT mark BLOB) SET mark = _binary'é'; \
    CREATE TRIGGER legacy.marking BEFORE INSERT ON legacy.marks FOR EACH ROW SET NEW.mark = _binary'é'; \
    CREATE EVENT legacy.daily ON SCHEDULE EVERY 1 DAY DISABLE DO SET @mark = _binary'é'; \
    SET NAMES utf8mb4";
/// What the objects of [`LEGACY`] return, and the event's character set.
const MARKS: &str = "INSERT INTO legacy.marks (id) VALUES (1); CALL legacy.put_mark(@mark); \
    SELECT CONCAT_WS(' ', HEX(a.mark), HEX(b.mark), HEX(legacy.get_mark()), HEX(@mark), HEX(c.mark), \
        (SELECT CHARACTER_SET_CLIENT FROM information_schema.EVENTS WHERE EVENT_SCHEMA = 'legacy')) \
    FROM legacy.`größe` a, legacy.marked b, legacy.marks c";

pub(super) async fn is_incremental(stage: &mut Stage) -> Result<(), StoryError> {
    fill(stage, 32).await?;
    second_stores_less::<MySql>(stage).await
}

/// A database and a table come back under other names, with their index, while the members keep running.
pub(super) async fn part_is_restored_under_another_name(stage: &mut Stage) -> Result<(), StoryError> {
    let Written { directory: source, numbers } = writer::write_some(stage).await?;
    primary(stage)?.execute(&format!("CREATE INDEX by_payload ON {}.{ROWS} (payload(8))", quoted(&source))).await?;
    let saved = Saved::take::<MySql>(stage).await?;
    let before = stage.seen();
    let begun = Instant::now();
    backup(stage, &format!("restore latest --only {source} --as whole")).await?;
    backup(stage, &format!("restore latest --only {source}.{ROWS} --as single.{ROWS}")).await?;
    for database in ["whole", "single"] {
        Written { directory: database.to_owned(), numbers: numbers.clone() }.check(stage).await?;
        let sql = format!("SHOW INDEX FROM {database}.{ROWS} WHERE key_name = 'by_payload'");
        must(!primary(stage)?.value(&sql).await?.is_null(), format!("{database}.{ROWS} lacks its index"))?;
    }
    MySql::await_clean(stage).await?;
    saved.check_untouched::<MySql>(stage, &before).await?;
    stage.evidence.step("restore under other names", begun.elapsed(), None, "all rows and the index");
    writer::write(stage).await
}

/// A dropped child, parent and database come back with their foreign key, but never with a row that lacks its parent.
pub(super) async fn dropped_tables_return_exactly(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute(STORE).await?;
    primary(stage)?.execute(LEGACY).await?;
    Saved::take::<MySql>(stage).await?;
    primary(stage)?.execute("ALTER DATABASE store READ ONLY = 0").await?;
    let begun = Instant::now();
    for (kind, name) in [("TABLE", "store.items"), ("TABLE", "store.orders"), ("DATABASE", "store")] {
        let sql = format!("SET foreign_key_checks = 0; DROP {kind} {name}; SET foreign_key_checks = 1");
        primary(stage)?.execute(&sql).await?;
        backup(stage, &format!("restore latest --only {name}")).await?;
        must(primary(stage)?.value(INTACT).await? == 1, format!("a value differs after the restore of {name}"))?;
        must(primary(stage)?.value(KEYS).await? == 1, format!("the foreign key is gone after the restore of {name}"))?;
    }
    primary(stage)?.execute("DROP TABLE store.items; DELETE FROM store.orders WHERE id = 2").await?;
    let refusal = backup(stage, "restore latest --only store.items").await.err();
    let is_refused = refusal.is_some_and(|error| error.to_string().contains("rows without a parent"));
    must(is_refused, "a row without its parent was not refused")?;
    primary(stage)?.execute("INSERT INTO store.orders VALUES (2, NULL)").await?;
    backup(stage, "restore latest --only store.items").await?;
    must(primary(stage)?.value(INTACT).await? == 1, "a value differs after the refused restore was repeated")?;
    primary(stage)?.execute("DROP DATABASE legacy").await?;
    backup(stage, "restore latest --only legacy").await?;
    let marks = primary(stage)?.text(MARKS).await?;
    must(marks == "E9 C3A9 C3A9 C3A9 C3A9 latin1", format!("a literal of a view or program has changed: {marks}"))?;
    stage.evidence.step("restore dropped tables", begun.elapsed(), None, "exact values and the foreign key");
    writer::write(stage).await
}

/// A server without a pilot opens an exported backup.
pub(super) async fn export_is_opened_by_a_plain_server(stage: &mut Stage) -> Result<(), StoryError> {
    let written = Saved::take::<MySql>(stage).await?.written;
    let begun = Instant::now();
    let dictionary = files(&export(stage).await?).into_iter().find(|file| file.ends_with("mysql.ibd"));
    let mut data = dictionary.ok_or_else(|| failed("the export has no data directory"))?;
    data.pop();
    let address = addresses::spare(stage.sandbox.options().octet, 0);
    let mut server = PlainServer::new(&stage.sandbox, "export", address, data)?;
    server.start(&[]).await?;
    let found = numbers(&server.connect(), &format!("{}.{ROWS}", quoted(&written.directory))).await.map_err(failed)?;
    must(written.numbers.is_subset(&found), format!("the export has only {} rows", found.len()))?;
    server.stop().await?;
    stage.evidence.step("export", begun.elapsed(), None, "a plain mysqld has all rows");
    writer::write(stage).await
}
