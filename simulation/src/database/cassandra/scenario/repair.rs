//! The scenario for the repair that precedes a replacement.

use super::tools::{Table, logged, nodetool, nodetool_on_all};
use super::{PATIENCE, Snapshot, Stage, StoryError, failed, must, replacement, steps};
use crate::sandbox::process::{self, Signal};
use protocol::database::DatabasePhase;
use protocol::job::{JobKind, JobState, JobStatus};
use scylla::statement::Consistency;
use std::time::Duration;

const LOST: &str = "cassandra-2";
pub(super) const BEHIND: &str = "cassandra-1";
const SURVIVORS: [&str; 3] = ["cassandra-0", BEHIND, "cassandra-3"];
pub(super) const ROWS: i32 = 500;
/// Every piece starts a JVM, and there are about fifty for each keyspace.
const REPAIR_WITHIN: Duration = Duration::from_secs(1_800);

/// One member misses writes and another loses its volume. During the repair an agent is killed and a survivor is frozen.
///
/// # Errors
/// If the repair covers other ranges than the lost member's, starts over, or leaves a row unreadable at QUORUM.
pub async fn interrupted_repair_resumes(stage: &mut Stage) -> Result<(), StoryError> {
    steps::scale(stage, 4).await?;
    let table = Table::open(stage, "behind", "read_repair = 'NONE'").await?;
    // The keyspaces of the cleanup scenarios would triple the number of pieces.
    for keyspace in ["deleted", "large"] {
        table.drop_keyspace(keyspace).await?;
    }
    miss_writes(stage, &table, b"row").await?;
    let address = stage.pod(LOST)?.address;
    let ring = nodetool(stage, BEHIND, &["describering", "behind"]).await?;
    let ranges: Vec<&str> = ring.lines().filter(|line| line.contains("start_token")).collect();
    let of_lost = ranges.iter().filter(|line| line.contains(&format!("host:{address},"))).count();

    replacement::lose_volume(stage, LOST).await?;
    let approval = |seen: &Snapshot| Some(seen.record.as_ref()?.awaited().next()?.1.operation.to_string());
    let seen = stage.until("the request for approval", PATIENCE, |seen| approval(seen).is_some()).await?;
    let operation = approval(&seen).unwrap_or_default();
    replacement::approve(stage, LOST, &operation)?;

    let midway = |seen: &Snapshot| {
        let is_midway = |own: &JobStatus| {
            own.state == JobState::Running && own.pieces_done >= 2 && own.pieces_done + 6 < own.pieces_total
        };
        SURVIVORS.into_iter().find(|pod| status(seen, pod).is_some_and(is_midway))
    };
    let seen = stage.until("a repair that is under way", REPAIR_WITHIN, |seen| midway(seen).is_some()).await?;
    let repairing = midway(&seen).unwrap_or_default();
    must(stage.sandbox.signal(repairing, "pilot", Signal::Kill), format!("{repairing} runs no pilot"))?;
    let other = SURVIVORS.into_iter().find(|pod| *pod != repairing).unwrap_or_default();
    let pid = seen.database_pid(other).ok_or_else(|| failed(format!("{other} runs no database")))?;
    process::signal(pid, Signal::Stop);
    tokio::time::sleep(Duration::from_secs(12)).await;
    process::signal(pid, Signal::Continue);
    let lost = |seen: &Snapshot| seen.record.as_ref().is_none_or(|record| record.awaited().next().is_some());
    stage.until("the replacement", REPAIR_WITHIN, |seen| !lost(seen) && seen.is_settled(4)).await?;

    let finished: Vec<String> = SURVIVORS.iter().flat_map(|pod| logged(stage, pod, "repair piece finished")).collect();
    // A repair after the earlier outage may have run too.
    let repaired =
        finished.iter().filter(|line| line.contains(&operation) && line.contains("keyspace behind,")).count();
    let found = Table::open(stage, "behind", "comment = ''").await?.count(Consistency::Quorum).await?;
    let seen = format!("{repaired} repairs for {of_lost} of {} ranges; {found} of {ROWS} rows at QUORUM", ranges.len());
    // The killed agent may have finished a piece without saving it.
    let good =
        (of_lost..=of_lost + 1).contains(&repaired) && of_lost < ranges.len() && i32::try_from(found) == Ok(ROWS);
    stage.evidence.fact("interrupted repair before a replacement", seen.clone(), good);
    must(good, seen)
}

/// Writes the rows while one member is down and no hints are kept for it.
pub(super) async fn miss_writes(stage: &Stage, table: &Table, value: &[u8]) -> Result<(), StoryError> {
    let members = stage.sandbox.pods().len();
    nodetool_on_all(stage, &["disablehandoff"]).await?;
    let uid = stage.pod(BEHIND)?.uid;
    stage.sandbox.hold_pods(&[BEHIND.to_owned()]);
    stage.sandbox.delete_pod(BEHIND, None)?;
    let is_down = |seen: &Snapshot| {
        seen.pods.iter().all(|pod| pod.uid != uid) && seen.phase(BEHIND) != Some(DatabasePhase::Serving)
    };
    stage.until("one member to be down", PATIENCE, is_down).await?;
    for id in 0..ROWS {
        // The driver may still try the member that is down.
        stage.until_true("an acknowledged write", PATIENCE, || async { table.insert(id, value).await.is_ok() }).await?;
    }
    stage.sandbox.hold_pods(&[]);
    stage.until("all members", PATIENCE, |seen| seen.is_settled(members)).await.map(drop)
}

fn status<'a>(seen: &'a Snapshot, pod: &str) -> Option<&'a JobStatus> {
    seen.jobs(pod)?.own.as_ref().filter(|own| own.kind == JobKind::Repair)
}
