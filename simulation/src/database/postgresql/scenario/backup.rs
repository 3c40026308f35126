//! Base backups: their size, and an export.

use super::clients::{application, use_application_database};
use super::{Postgres, Starts, await_warning, primary};
use crate::database::postgresql::plain::PlainServer;
use crate::database::postgresql::servers::APPLICATION_DATABASE;
use crate::database::postgresql::sql::Target;
use crate::sandbox::unprivileged;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::{Saved, export, refusal, restore_with_approval, second_stores_less};
use crate::scenario::sandbox::voters::{admin, contacts, files, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use std::time::Instant;

/// About 40 MB that do not compress.
const FILL: &str = "CREATE TABLE filler AS \
                    SELECT (SELECT string_agg(sha512(int8send(block * 16 + part)), '') FROM generate_series(0, 15) part) \
                    FROM generate_series(1::bigint, 40000) block";

/// A generated column whose function finds another through `search_path`, which is empty while a dump is loaded.
const GENERATED: &str = "CREATE FUNCTION inner_step(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1 + 1'; \
    CREATE FUNCTION outer_step(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT inner_step($1)'; \
    CREATE TABLE steps (id int, next int GENERATED ALWAYS AS (outer_step(id)) STORED); INSERT INTO steps VALUES (1)";

pub(super) async fn is_incremental(stage: &mut Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    // A vacuum between the two backups would change every page.
    for sql in [FILL, "VACUUM (FREEZE, ANALYZE) filler", "CHECKPOINT"] {
        primary.execute(sql).await?;
    }
    second_stores_less::<Postgres>(stage).await
}

/// The database of the pilots' sessions is as after a move from another C library, so that each login gets a warning.
pub(super) async fn other_collation_is_only_reported(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    let shop = Target::primary(&contacts(stage), &admin(stage)?).in_database(APPLICATION_DATABASE).client();
    let set_version =
        |version: &str| format!("UPDATE pg_database SET datcollversion = {version} WHERE datname = 'postgres'");
    shop.execute(&set_version("'1.0'")).await?;
    backup(stage, "create").await?;
    let warning = await_warning(stage, "than postgres: REINDEX").await?;
    shop.execute(&set_version("pg_database_collation_actual_version(oid)")).await?;
    stage.evidence.fact("a backup despite a warning at each login", warning, true);
    writer::write(stage).await
}

/// A server without a pilot recovers an exported backup.
pub(super) async fn export_is_opened_by_a_plain_server(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Postgres>(stage).await?;
    let begun = Instant::now();
    let directory = export(stage).await?;
    unprivileged::hand_over(&directory).map_err(failed)?;
    let exported = files(&directory);
    let control = exported.iter().find(|file| file.ends_with("global/pg_control"));
    let data =
        control.and_then(|file| file.ancestors().nth(2)).ok_or_else(|| failed("the export has no pg_control"))?;
    // The cluster keeps its access rules outside the data directory.
    std::fs::write(data.join("pg_hba.conf"), "host all all all scram-sha-256\n").map_err(failed)?;
    let mut server = PlainServer::new(&stage.sandbox, data.to_owned())?;
    server.start().await?;
    saved.written.check_on(stage, &[server.contact()]).await?;
    server.stop().await?;
    stage.evidence.step("export", begun.elapsed(), None, "a plain postgres has all rows, and is writable");
    writer::write(stage).await
}

/// The application's database returns under another name, and then in place. No member restarts, and the other databases stay.
pub(super) async fn database_is_restored_alone(stage: &mut Stage) -> Result<(), StoryError> {
    const ORDERS: &str = "SELECT string_agg(id::text, ',' ORDER BY id) FROM orders";
    use_application_database(stage).await?;
    application(stage)?.client().execute(GENERATED).await?;
    // A restore must not depend on the settings of the database. This role can neither read nor create its tables.
    let setting = format!("ALTER ROLE CURRENT_USER IN DATABASE {APPLICATION_DATABASE} SET role = pg_monitor");
    primary(stage)?.execute(&setting).await?;
    application(stage)?.client().execute("CREATE TABLE names AS SELECT '日本' AS name").await?;
    primary(stage)?.execute(&format!("ALTER DATABASE {APPLICATION_DATABASE} SET client_encoding = LATIN1")).await?;
    let saved = Saved::take::<Postgres>(stage).await?;
    application(stage)?.client().execute("INSERT INTO orders VALUES (43)").await?;
    let before = stage.seen();
    let starts = Starts::read(stage).await?;
    let message = refusal(stage, &format!("restore latest --only {APPLICATION_DATABASE}.orders")).await?;
    must(message.contains("--as"), format!("the refusal of an existing table names no other way: {message}"))?;

    let begun = Instant::now();
    backup(stage, &format!("restore latest --only {APPLICATION_DATABASE} --as earlier")).await?;
    application(stage)?.in_database("earlier").client().must_return(ORDERS, "42").await?;
    let unchanged = "SELECT next FROM steps, pg_proc WHERE proname = 'outer_step' AND proconfig IS NULL";
    application(stage)?.in_database("earlier").client().must_return(unchanged, "2").await?;
    application(stage)?.client().must_return(ORDERS, "42,43").await?;
    restore_with_approval(stage, &format!("restore latest --only {APPLICATION_DATABASE} --replace")).await?;
    backup(stage, "wait").await?;
    application(stage)?.client().must_return(ORDERS, "42").await?;
    saved.check_untouched::<Postgres>(stage, &before).await?;
    starts.check_unchanged(stage, "the restore of one database").await?;
    stage.evidence.step("restore one database twice", begun.elapsed(), None, "under another name, and in place");
    writer::write(stage).await
}
