//! Forming, scaling and planned changes of the primary.

use super::{MySql, address, application, group_name, kill_servers, primary, user, with_pause};
use crate::database::mysql::plain::tool;
use crate::database::mysql::pymysql::Connection;
use crate::database::mysql::servers::{APPLICATION, APPLICATION_DATABASE};
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::voters::operations::{await_primary_label, scale_back, scale_to_one, switch_to};
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, WITHIN, eventually, faults, files, secondaries};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, steps};
use policies::database::mysql::MOST_MEMBERS;
use std::future::ready;
use std::time::{Duration, Instant};

/// The pilot closes the sessions of a former primary within a probe or two.
const DISCONNECTED_WITHIN: Duration = Duration::from_secs(30);

/// The group forms, and the `mysql` client uses the application's database with the account from its Secret.
pub(super) async fn form(stage: &mut Stage) -> Result<(), StoryError> {
    steps::form(stage, 3).await?;
    MySql::await_clean(stage).await?;
    use_application_database(stage).await
}

pub(super) async fn use_application_database(stage: &Stage) -> Result<(), StoryError> {
    let sql = "CREATE TABLE IF NOT EXISTS orders (id INT PRIMARY KEY); REPLACE INTO orders VALUES (42); \
               SELECT id FROM orders";
    // The pilot creates the account once the group accepts writes.
    eventually(async || {
        let primary = address(stage, &MySql::leader(stage).await?)?;
        let mut client = tool(&stage.sandbox, "mysql", primary, &user(stage, APPLICATION)?)?;
        let printed = run_to_end(client.args(["--skip-column-names", "--execute", sql, APPLICATION_DATABASE])).await?;
        must(printed == b"42\n", format!("the mysql client printed {}", String::from_utf8_lossy(&printed)))
    })
    .await
}

/// The first member's pod is killed while its server initializes a data directory.
pub(super) async fn form_with_interruption(stage: &mut Stage) -> Result<(), StoryError> {
    let first = stage.pod_name(0);
    let volumes = stage.sandbox.options().layout.root().join("volumes");
    let has_begun = || ready(files(&volumes).iter().any(|file| file.ends_with("mysql.ibd")));
    stage.until_true("the first data dictionary", WITHIN, has_begun).await?;
    faults::take_down(stage, &[first]).await?;
    faults::release(stage);
    form(stage).await
}

pub(super) async fn scale(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    steps::scale(stage, members).await?;
    MySql::await_clean(stage).await.map(drop)
}

/// The only member bootstraps a new group after a crash. The two removed members then return on their old volumes.
pub(super) async fn scale_to_one_and_back(stage: &mut Stage) -> Result<(), StoryError> {
    let three = scale_to_one::<MySql>(stage).await?;
    let first_name = group_name(stage).await?;
    with_pause(stage, async |stage: &mut Stage| {
        let alone = stage.seen();
        kill_servers(stage, &alone).await?;
        MySql::await_clean(stage).await.map(drop)
    })
    .await?;
    must(group_name(stage).await? != first_name, format!("the group {first_name} was bootstrapped twice"))?;
    scale_back::<MySql>(stage, &three).await
}

/// A group takes nine members, and the pilots start no tenth.
pub(super) async fn scale_to_the_limit(stage: &mut Stage) -> Result<(), StoryError> {
    let most = u32::try_from(MOST_MEMBERS).map_err(failed)?;
    scale(stage, most).await?;
    let tenth = stage.pod_name(MOST_MEMBERS);
    stage.sandbox.scale(most + 1)?;
    stage.watch_for(3 * HELD_FOR, |seen| must(seen.database_pid(&tenth).is_none(), format!("{tenth} started"))).await?;
    stage.sandbox.scale(most)?;
    MySql::await_clean(stage).await.map(drop)
}

/// After `pilot switchover`, and after a change with SQL, the label moves and the former primary closes its sessions.
pub(super) async fn former_primary_disconnects(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let begun = Instant::now();
    let first = MySql::leader(stage).await?;
    let second = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    let session = application(stage, &first).await?;
    switch_to::<MySql>(stage, &second).await?;
    await_disconnection(stage, &session, &first).await?;

    MySql::await_clean(stage).await?;
    let session = application(stage, &second).await?;
    let id = before.identity(&first).unwrap_or_default();
    // The call's own session is on the former primary too, so its reply may be lost.
    let called = primary(stage)?.execute(&format!("SELECT group_replication_set_as_primary('{id}')")).await;
    await_primary_label(stage, &first).await.map_err(|error| failed(format!("{error}; the call gave {called:?}")))?;
    await_disconnection(stage, &session, &second).await?;
    MySql::await_clean(stage).await?.must_run(&before.pids_but(""), "by a switchover")?;
    stage.evidence.step("switchovers by pilot and by SQL", begun.elapsed(), None, "both closed the old sessions");
    Ok(())
}

async fn await_disconnection(stage: &Stage, session: &Connection, pod: &str) -> Result<(), StoryError> {
    let is_closed = || async { session.execute("SELECT 1").await.is_err() };
    stage.until_true(&format!("{pod} to close its sessions"), DISCONNECTED_WITHIN, is_closed).await
}
