//! Pilots take over a single server with the official image's defaults, and give it back.

use super::clients::use_application_database;
use super::{Postgres, await_on_all, operations, primary};
use crate::database::postgresql::client::{ROWS, create_table};
use crate::database::postgresql::plain::PlainServer;
use crate::scenario::sandbox::voters::writer::{self, Written};
use crate::scenario::sandbox::voters::{Inspector, WITHIN};
use crate::scenario::sandbox::{Stage, StoryError, failed, steps};
use std::time::Instant;

const SYSTEM_IDENTIFIER: &str = "SELECT system_identifier FROM pg_control_system()";
/// Where the pilots move a data directory that is the root of its volume.
const MOVED_TO: &str = "pgdata";
const UNLOGGED: &str =
    "CREATE UNLOGGED TABLE cache (id serial PRIMARY KEY, place point); CREATE INDEX ON cache USING gist (place)";
/// Enough to split pages of the GiST index.
const FILL_UNLOGGED: &str = "INSERT INTO cache (place) SELECT point(random(), random()) FROM generate_series(1, 10000)";
const COUNT_UNLOGGED: &str =
    "SET LOCAL enable_seqscan = off; SELECT count(*) FROM cache WHERE place <@ box '(0,0),(1,1)'";

/// The server keeps its data and its own settings, except one that would end the guarantee. It then grows to three members.
pub(super) async fn adopt(stage: &mut Stage) -> Result<(), StoryError> {
    let mut plain = PlainServer::new(&stage.sandbox, stage.sandbox.data_directory(&stage.pod_name(0)))?;
    plain.initialize().await?;
    plain.append("postgresql.conf", "listen_addresses = '*'\nwork_mem = 5MB")?;
    plain.start().await?;
    let client = plain.client();
    client.execute(&create_table("legacy", ROWS)).await?;
    client.execute(&format!("INSERT INTO legacy.{ROWS} (id) SELECT generate_series(1, 100)")).await?;
    client.execute(&format!("{UNLOGGED}; {FILL_UNLOGGED}")).await?;
    client.execute("ALTER SYSTEM SET maintenance_work_mem = '33MB'").await?;
    client.execute("ALTER SYSTEM SET synchronous_standby_names = ''").await?;
    let identifier = client.text(SYSTEM_IDENTIFIER).await?;
    plain.stop().await?;

    let begun = Instant::now();
    stage.sandbox.scale(1)?;
    stage.until("the adopted member", WITHIN, |seen| seen.is_settled(1)).await?;
    Postgres::await_clean(stage).await?;
    stage.evidence.step("adopt a single server", begun.elapsed(), None, format!("system identifier {identifier}"));
    check_unlogged_rows_stay(stage).await?;
    operations::scale(stage, 3).await?;
    await_on_all(stage, SYSTEM_IDENTIFIER, &identifier).await?;
    await_on_all(stage, "SHOW work_mem", "5MB").await?;
    await_on_all(stage, "SHOW maintenance_work_mem", "33MB").await?;
    use_application_database(stage).await?;
    Written { directory: "legacy".to_owned(), numbers: (1..=100).collect() }.check(stage).await
}

/// The unlogged table has its rows after the adoption and after a clean restart, and its sequence and indexes work.
async fn check_unlogged_rows_stay(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute(FILL_UNLOGGED).await?;
    primary(stage)?.must_return(COUNT_UNLOGGED, "20000").await?;
    steps::stop_and_start(stage, || Ok(())).await?;
    primary(stage)?.execute(FILL_UNLOGGED).await?;
    primary(stage)?.must_return(COUNT_UNLOGGED, "30000").await?;
    stage.evidence.fact("an unlogged table", "keeps its rows over the adoption and a clean restart", true);
    Ok(())
}

/// A plain server starts on the adopted volume again, has the cluster's rows, and commits without a standby.
pub(super) async fn remove_the_pilots(stage: &mut Stage) -> Result<(), StoryError> {
    let written = writer::write_some(stage).await?;
    Postgres::await_clean(stage).await?;
    stage.sandbox.scale(0)?;
    stage.until("all pods to exit", WITHIN, |seen| seen.pods.is_empty()).await?;
    let data = stage.sandbox.data_directory(&stage.pod_name(0)).join(MOVED_TO);
    let signal = data.join("standby.signal");
    if signal.exists() {
        std::fs::remove_file(signal).map_err(failed)?;
    }
    let mut server = PlainServer::new(&stage.sandbox, data)?;
    server.start().await?;
    written.check_on(stage, &[server.contact()]).await?;
    // The primary has crashed since the adoption.
    server.client().must_return(COUNT_UNLOGGED, "0").await?;
    server.stop().await?;
    stage.evidence.fact("without pilots again", "a plain postgres has all rows, and is writable", true);
    Ok(())
}
