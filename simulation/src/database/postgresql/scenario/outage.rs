//! Complete outages, and a primary without its standbys.

use super::{Postgres, all_pods, await_on_all, has_marker, insert_marker, session, timeline};
use crate::database::postgresql::sql::{PATIENT, SqlError, first};
use crate::scenario::sandbox::voters::backup::refusal;
use crate::scenario::sandbox::voters::faults::{self, kill_servers};
use crate::scenario::sandbox::voters::{
    HELD_FOR, Inspector, WITHIN, await_no_condition, eventually, secondaries, writer,
};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use policies::job::backup::RESTORE_FAILED;
use std::slice;
use std::time::{Duration, Instant};
use tokio::process::Command;

const WAITING_COMMITS: &str =
    "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'INSERT%'";

/// Only the servers die, so no pod changes. The same members elect a primary.
pub(super) async fn servers_are_killed(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Postgres::await_clean(stage).await?;
    let old = timeline(stage).await?;
    let begun = Instant::now();
    kill_servers(stage, &before).await?;
    shared::check_same_members(&before, &Postgres::await_clean(stage).await?)?;
    let new = timeline(stage).await?;
    must(new > old, format!("a primary continued timeline {old} after its crash"))?;
    stage.evidence.step("kill -9 all servers", begun.elapsed(), None, format!("the same members, on timeline {new}"));
    Ok(())
}

/// Without its standbys, the primary acknowledges nothing, however long they stay away. It needs no approval when they return.
pub(super) async fn replication_stays_synchronous(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Postgres::await_clean(stage).await?;
    let survivor = Postgres::leader(stage).await?;
    faults::take_down(stage, &secondaries::<Postgres>(stage).await?).await?;
    let begun = Instant::now();
    while begun.elapsed() < 3 * HELD_FOR {
        if let Ok(client) = session(stage, &survivor).await {
            let commit = client.run(&insert_marker("alone"), HELD_FOR).await;
            must(commit.is_err(), format!("{survivor} acknowledged a commit without a standby"))?;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    must(session(stage, &survivor).await.is_err(), format!("{survivor} still admits clients"))?;
    let begun = Instant::now();
    faults::release(stage);
    shared::check_same_members(&before, &Postgres::await_clean(stage).await?)?;
    stage.evidence.step("both standbys return", begun.elapsed(), None, "nothing was acknowledged without them");
    Ok(())
}

/// The primary dies with a commit that no standby has. The others go on, and it returns without that commit.
pub(super) async fn diverged_primary_rejoins(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    let before = Postgres::await_clean(stage).await?;
    let old = Postgres::leader(stage).await?;
    let client = session(stage, &old).await?;
    let observer = session(stage, &old).await?;
    faults::take_down(stage, &secondaries::<Postgres>(stage).await?).await?;
    let insert = insert_marker("diverged");
    let is_waiting = async || must(first(&observer.run(WAITING_COMMITS, PATIENT).await?) == "1", "no commit waits");
    tokio::select! {
        waits = eventually(is_waiting) => waits?,
        commit = client.run(&insert, WITHIN) => return Err(unexpected(&old, commit.map(drop))),
    }
    faults::take_down(stage, &all_pods(stage)).await?;

    stage.sandbox.hold_pods(slice::from_ref(&old));
    eventually(async || Postgres::mark(stage, "without-the-old-primary").await).await?;
    let begun = Instant::now();
    faults::release(stage);
    shared::check_same_members(&before, &Postgres::await_clean(stage).await?)?;
    await_on_all(stage, &has_marker("without-the-old-primary"), "t").await?;
    await_on_all(stage, &has_marker("diverged"), "f").await?;
    stage.evidence.step("a diverged primary rejoins", begun.elapsed(), None, format!("{old} has the others' history"));
    writer::write(stage).await
}

fn unexpected(pod: &str, commit: Result<(), SqlError>) -> StoryError {
    match commit {
        Ok(()) => failed(format!("{pod} acknowledged a commit without a standby")),
        Err(error) => failed(format!("the commit on {pod} did not wait: {error}")),
    }
}

/// A standby has missed commits when the others die. Only it and the other standby return, and that one must win.
pub(super) async fn stale_standby_does_not_win(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    Postgres::await_clean(stage).await?;
    let old = Postgres::leader(stage).await?;
    let stale = secondaries::<Postgres>(stage).await?.remove(0);
    faults::take_down(stage, slice::from_ref(&stale)).await?;
    let written = writer::write_some(stage).await?;
    faults::take_down(stage, &all_pods(stage)).await?;

    let begun = Instant::now();
    stage.sandbox.hold_pods(slice::from_ref(&old));
    written.check(stage).await?;
    let took = begun.elapsed();
    faults::release(stage);
    Postgres::await_clean(stage).await?;
    let seen = format!("all {} rows that {stale} had missed are there", written.numbers.len());
    stage.evidence.step("election with a stale standby", took, None, seen);
    writer::write(stage).await
}

/// The headline of `pilot status` is about the present outage, and not about an earlier mistyped restore. It needs a backup.
pub(super) async fn outranks_a_failed_restore(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    refusal(stage, "restore latest --only mistyped").await?;
    await_no_condition(stage, RESTORE_FAILED).await?;
    let survivor = Postgres::leader(stage).await?;
    let url = stage.pod(&survivor)?.state_url();
    faults::take_down(stage, &secondaries::<Postgres>(stage).await?).await?;
    let headline = eventually(async || {
        let status = status(&url).await?;
        let headline = status.lines().next().unwrap_or_default().to_owned();
        must(headline.contains("needs you") && !headline.contains("mistyped"), format!("the status is: {status}"))?;
        Ok(headline)
    })
    .await;
    faults::release(stage);
    Postgres::await_clean(stage).await?;
    stage.evidence.fact("the headline in an outage after a failed restore", headline?, true);
    Ok(())
}

/// What `pilot status` prints. Its exit code is ignored, because it is not zero without a coordinator.
async fn status(url: &str) -> Result<String, StoryError> {
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    let output = command.args(["pilot", "status", "--url", url]).output().await.map_err(failed)?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
