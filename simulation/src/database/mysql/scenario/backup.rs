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
