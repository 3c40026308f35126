//! Restore drills.

use super::{Postgres, all_pods, has_marker, member, primary};
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::refusal;
use crate::scenario::sandbox::voters::drill::{self, LATER, NEEDLE, Spots};
use crate::scenario::sandbox::voters::{Inspector, await_condition, await_no_condition, eventually};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use policies::job::backup::BACKUP_FAILED;
use std::fs;
use std::time::Duration;

/// A backup reuses a file without reading it only if that is older than two seconds.
const SETTLED: Duration = Duration::from_millis(2500);
const FOREIGN: &str = "CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw; \
    CREATE FOREIGN TABLE outside (line text) SERVER files OPTIONS (filename 'PG_VERSION')";

pub(super) async fn queries_read_the_replayed_copy(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute(FOREIGN).await?;
    drill::replays_the_log::<Postgres>(stage, &[&has_marker(LATER), "postgres: SELECT count(*) FROM markers;"]).await?;
    let advice = "returned false, 0 or NULL on the restored copy: check the data, or correct the query. \
                  The drill had replayed the log up to 2";
    drill::fails(stage, &[&has_marker("never")], advice).await?;
    drill::is_refused(stage, "SELECT 1; DELETE FROM markers", "multiple commands").await?;
    drill::is_refused(stage, "SELECT pg_read_file('PG_VERSION')", "permission denied").await?;
    drill::is_refused(stage, "SELECT * FROM outside", "has no handler").await
}

pub(super) async fn interruptions_leave_nothing(stage: &mut Stage) -> Result<(), StoryError> {
    drill::interruptions_leave_nothing(stage, "SELECT pg_sleep(3000)").await
}

/// A library is gone, and then the catalog lists an extension whose control file the image lacks.
pub(super) async fn missing_extension_fails(stage: &mut Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    let installed = primary.text("SELECT setting || '/autoinc.so' FROM pg_config WHERE name = 'PKGLIBDIR'").await?;
    let library = stage.sandbox.options().layout.root().join("gone.so");
    fs::copy(installed, &library).map_err(failed)?;
    primary
        .execute(&format!("CREATE FUNCTION autoinc() RETURNS trigger AS '{}' LANGUAGE c", library.display()))
        .await?;
    drill::back_up::<Postgres>(stage).await?;
    fs::remove_file(library).map_err(failed)?;
    drill::fails(stage, &[], "cannot load the library").await?;

    primary.execute("DROP FUNCTION autoinc; CREATE EXTENSION citext").await?;
    primary.execute("UPDATE pg_extension SET extname = 'gone' WHERE extname = 'citext'").await?;
    drill::back_up::<Postgres>(stage).await?;
    drill::fails(stage, &[], "needs the extension \"gone\"").await?;
    primary.execute("DROP EXTENSION gone").await
}

/// Each backup reports the page, also one that reuses the file. The drill and the verification fail.
pub(super) async fn corrupt_page_fails(stage: &mut Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    primary.execute(&format!("CREATE TABLE cold AS SELECT '{NEEDLE}' AS text")).await?;
    primary.execute("VACUUM FREEZE cold").await?;
    primary.execute("CHECKPOINT").await?;
    Postgres::await_clean(stage).await?;
    for pod in all_pods(stage) {
        member(stage, &pod)?.execute("CHECKPOINT").await?;
    }
    let path = primary.text("SELECT pg_relation_filepath('cold')").await?;
    let spots = Spots::find(stage, &path, 1).await?;
    spots.invert()?;
    tokio::time::sleep(SETTLED).await;
    for _ in 0..2 {
        let created = eventually(async || backup(stage, "create").await).await?;
        must(created["summary"]["damaged"] == true, format!("the page is not reported: {created}"))?;
    }
    let condition = await_condition(stage, BACKUP_FAILED).await?;
    must(condition.contains(&path), format!("the condition names no file: {condition}"))?;
    let refused = refusal(stage, "restore latest --replace --dry-run").await?;
    must(refused.contains("has corrupt pages"), refused)?;

    stage.evidence.fact("backup of a corrupt page", condition, true);
    let unverified = refusal(stage, "verify").await?;
    must(unverified.contains(&format!("(block 0 of {path})")), unverified)?;
    drill::fails(stage, &[], "public.cold in the database \"postgres\" is corrupt").await?;

    spots.invert()?;
    drill::back_up::<Postgres>(stage).await?;
    await_no_condition(stage, BACKUP_FAILED).await?;
    drill::passes(stage, &["SELECT text FROM cold"]).await
}
