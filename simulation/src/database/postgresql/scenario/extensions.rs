//! Data that only a preloaded extension can recover.

use super::clients::application;
use super::settings::roll_to;
use super::{Postgres, primary};
use crate::database::postgresql::servers::{APPLICATION_DATABASE, servers};
use crate::database::postgresql::sql::Target;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::voters::{Inspector, admin, contacts, eventually};
use crate::scenario::sandbox::{Stage, StoryError, failed};
use std::fs;
use std::path::PathBuf;
use tokio::process::Command;

const SOURCE: &str = include_str!("../../../../assets/postgresql/own_wal.c");
const NEXT_SECOND: &str = r#"SELECT to_char(now() AT TIME ZONE 'UTC' + '1s', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')"#;

/// A restore to a time replays a record of an extension's own resource manager.
pub(super) async fn own_wal_is_restored(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let library = compile(stage).await?;
    let library = library.display();
    roll_to(stage, &format!("shared_preload_libraries = '{library}'")).await?;
    backup(stage, "create").await?;
    let shop = Target::primary(&contacts(stage), &admin(stage)?).in_database(APPLICATION_DATABASE).client();
    shop.execute(&format!("CREATE FUNCTION write_own_record() RETURNS bool AS '{library}' LANGUAGE c")).await?;
    application(stage)?.client().execute("CREATE TABLE recorded AS SELECT write_own_record() AS done").await?;
    let time = primary(stage)?.text(NEXT_SECOND).await?;
    let restore = format!("restore --to {time} --only {APPLICATION_DATABASE} --as replayed");
    eventually(async || backup(stage, &restore).await).await?;
    application(stage)?.in_database("replayed").client().must_return("SELECT done FROM recorded", "t").await?;
    stage.evidence.fact("WAL records of a preloaded extension", "restored to a time", true);
    Ok(())
}

async fn compile(stage: &Stage) -> Result<PathBuf, StoryError> {
    let directory = stage.sandbox.options().layout.root().join("extension");
    fs::create_dir_all(&directory).map_err(failed)?;
    fs::write(directory.join("own_wal.c"), SOURCE).map_err(failed)?;
    // conda-forge builds the server with an old C library, which had this header.
    fs::write(directory.join("xlocale.h"), "").map_err(failed)?;
    let mut pg_config = Command::new(servers(&stage.sandbox)?.first.bin.join("pg_config"));
    let includes = run_to_end(pg_config.args(["--includedir-server", "--includedir"])).await?;
    let mut cc = Command::new("cc");
    cc.args(String::from_utf8_lossy(&includes).lines().map(|include| format!("-I{include}")));
    run_to_end(cc.args(["-I.", "-shared", "-fPIC", "-o", "own_wal.so", "own_wal.c"]).current_dir(&directory)).await?;
    Ok(directory.join("own_wal.so"))
}
