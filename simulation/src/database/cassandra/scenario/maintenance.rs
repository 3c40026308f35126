//! Repairs, `pilot job`, the end of a major upgrade, and stopping the cluster, on real Cassandra.

use super::repair::{BEHIND, ROWS, miss_writes};
use super::tools::{Table, logged, nodetool, nodetool_on_all};
use super::{PATIENCE, Snapshot, Stage, StoryError, failed, must};
use crate::sandbox::engine::DATABASE_SETTINGS;
use crate::sandbox::process::{self, Signal};
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::policy::with_repair;
use crate::scenario::sandbox::steps::stop_and_start;
use crate::scenario::steps::{check_same_members, settled};
use policies::plan::condition::REPAIR_DELEGATED;
use protocol::job::{JobKind, JobState, JobStatus};
use protocol::maintenance::{RunState, StorageMode};
use scylla::statement::Consistency;
use std::time::Instant;

const FIRST: &str = "cassandra-0";
const LAST: &str = "cassandra-2";
const TABLE_OPTIONS: &str = "read_repair = 'NONE' AND compression = {'enabled': 'false'}";

/// One member misses writes. A scheduled repair, during which a pilot is killed, lets it serve all of them alone.
///
/// # Errors
/// If a row is missing, or the repair starts over.
pub async fn scheduled_repair_makes_a_replica_whole(stage: &mut Stage) -> Result<(), StoryError> {
    let table = Table::open(stage, "behind", TABLE_OPTIONS).await?;
    miss_writes(stage, &table, &[7; 32_000]).await?;
    nodetool_on_all(stage, &["flush", "behind"]).await?;
    let before = nodetool(stage, BEHIND, &["tablestats", "behind.rows"]).await?;
    must(before.contains("Number of partitions (estimate): 0"), format!("{BEHIND} has rows already: {before}"))?;

    let begun = Instant::now();
    set_policy(stage, "schedule: '* * * * *', segmentMebibytes: 1")?;
    stage
        .until("three finished segments", PATIENCE, |seen| {
            repair_on(seen, FIRST).is_some_and(|own| own.pieces_done >= 3)
        })
        .await?;
    set_policy(stage, "segmentMebibytes: 1")?;
    must(stage.sandbox.signal(FIRST, "pilot", Signal::Kill), "no pilot to kill")?;
    stage.until("the end of the repair", PATIENCE, |seen| is_finished(seen, JobKind::FullRepair)).await?;
    let took = begun.elapsed();
    let mut ranges: Vec<String> = logged(stage, FIRST, "repair piece finished")
        .iter()
        .filter_map(|line| Some(line.split_once("behind, range (")?.1.split_once(']')?.0.to_owned()))
        .collect();
    let segments = ranges.len();
    ranges.sort();
    ranges.dedup();
    must(ranges.len() > 4 && segments <= ranges.len() + 1, format!("{segments} repairs for the segments {ranges:?}"))?;
    let list = pilot(stage, "job list -o wide").await?;
    must(list.contains("behind.rows") && list.contains("system_auth.roles"), list)?;

    let found = count_on_one_member(stage).await?;
    let seen = format!("{BEHIND} had no row, and alone serves {found} of {ROWS}; {segments} segments on {FIRST}");
    stage.evidence.step("scheduled repair", took, None, seen.clone());
    must(i32::try_from(found) == Ok(ROWS), seen)
}

async fn count_on_one_member(stage: &Stage) -> Result<usize, StoryError> {
    let table = Table::open(stage, "behind", TABLE_OPTIONS).await?;
    for pod in [FIRST, LAST] {
        nodetool(stage, pod, &["drain"]).await?;
    }
    stage.until_true("a read", PATIENCE, || async { table.count(Consistency::One).await.is_ok() }).await?;
    let found = table.count(Consistency::One).await;
    stop_and_start(stage, || Ok(())).await?;
    found
}

/// A replica freezes during a requested repair. The segment times out and is divided, and the user cancels the repair.
///
/// # Errors
/// If the repair hangs or counts as a success, or a later job does not finish.
pub async fn hung_repair_is_divided_and_can_be_cancelled(stage: &mut Stage) -> Result<(), StoryError> {
    let before = settled(stage).await?;
    set_policy(stage, "segmentTimeout: 10s")?;
    let refusal = pilot(stage, "job start repair --only missing").await;
    must(refusal.is_err_and(|why| why.to_string().contains("no replicated table")), "a missing keyspace was accepted")?;
    let pid = before.database_pid(LAST).ok_or_else(|| failed("no database to freeze"))?;
    let started = logged(stage, FIRST, "repair piece started").len();
    pilot(stage, "job start repair --timeout 0s").await?;
    stage
        .until_true("the first segment", PATIENCE, || async {
            logged(stage, FIRST, "repair piece started").len() > started
        })
        .await?;
    process::signal(pid, Signal::Stop);
    let error = |seen: &Snapshot| repair_on(seen, FIRST)?.error.clone();
    let frozen = stage.until("a failed segment", PATIENCE, |seen| error(seen).is_some()).await;
    process::signal(pid, Signal::Continue);
    let frozen = frozen?;
    must(error(&frozen).is_some_and(|why| why.contains("segmentTimeout")), format!("{:?}", error(&frozen)))?;
    let pieces = |seen: &Snapshot| repair_on(seen, FIRST).map(|own| own.pieces_total);
    stage.until("smaller segments", PATIENCE, |seen| pieces(seen) > pieces(&frozen) && error(seen).is_none()).await?;
    pilot(stage, "job cancel repair").await?;
    let after = stage
        .until("the repair to stop", PATIENCE, |seen| {
            repair_on(seen, FIRST).is_some_and(|own| own.state != JobState::Running)
        })
        .await?;
    let history = |seen: &Snapshot| seen.record.as_ref().map(|record| record.jobs.repaired.tables.clone());
    must(history(&after) == history(&before), "the cancelled repair counts as a success")?;

    set_policy(stage, "")?;
    pilot(stage, "job start repair --only system_auth.roles").await?;
    stage.until("the next repair", PATIENCE, |seen| history(seen) != history(&before)).await?;
    pilot(stage, "job start cleanup").await?;
    stage.until("the cleanup to start", PATIENCE, Snapshot::needs_cleanup).await?;
    settled(stage).await.map(drop)
}

/// The cluster is stopped, and started with Cassandra's own repair scheduler.
///
/// # Errors
/// If the pilots do not stand down.
pub async fn auto_repair_takes_over(stage: &mut Stage) -> Result<(), StoryError> {
    stop_and_start(stage, || {
        stage.sandbox.set_database_env("JDK_JAVA_OPTIONS", "-Dcassandra.autorepair.enable=true")?;
        Ok(stage.sandbox.set_database_env(DATABASE_SETTINGS, "num_tokens: 4\nauto_repair: { enabled: true }\n")?)
    })
    .await?;
    set_policy(stage, "schedule: '* * * * *'")?;
    let stands_down =
        |seen: &Snapshot| seen.record.as_ref().is_some_and(|record| record.condition(REPAIR_DELEGATED.name).is_some());
    stage.until("the condition RepairDelegated", PATIENCE, stands_down).await.map(drop)
}

/// The user approves the end of an upgrade from 4.1, and the coordinator is killed on the way.
///
/// # Errors
/// If a member lacks its snapshot, a storage mode is skipped, or an old SSTable is left.
pub async fn finalize_upgrade(stage: &mut Stage) -> Result<(), StoryError> {
    set_policy(stage, "")?;
    let approval = |seen: &Snapshot| Some(seen.record.as_ref()?.awaited().next()?.1.operation.to_string());
    let before = stage
        .until("the request for approval", PATIENCE, |seen| {
            approval(seen).is_some() && all_in(seen, StorageMode::Compatible)
        })
        .await?;
    let begun = Instant::now();
    pilot(stage, &format!("approve {}", approval(&before).unwrap_or_default())).await?;
    stage.until("storage mode UPGRADING", PATIENCE, |seen| all_in(seen, StorageMode::Upgrading)).await?;
    super::steps::kill_coordinator(stage, "kill the coordinator between the storage modes").await?;
    let after = stage
        .until("the SSTable upgrade", PATIENCE, |seen| {
            all_in(seen, StorageMode::Current) && is_finished(seen, JobKind::UpgradeSstables)
        })
        .await?;
    for pod in &after.pods {
        let snapshots = nodetool(stage, &pod.name, &["listsnapshots"]).await?;
        must(snapshots.lines().any(|line| line.starts_with("before-5.0") && line.contains(" rows ")), snapshots)?;
        let tables = nodetool(stage, &pod.name, &["tablestats"]).await?;
        let old: Vec<&str> = tables.lines().filter(|line| line.contains("Old SSTable count")).collect();
        must(
            !old.is_empty() && old.iter().all(|line| line.ends_with(": 0")),
            format!("{} has old SSTables", pod.name),
        )?;
    }
    stage.evidence.step(
        "finalize the upgrade",
        begun.elapsed(),
        None,
        "UPGRADING, then NONE; a snapshot and no old SSTable on each member".to_owned(),
    );
    check_same_members(&before, &after)
}

/// Whether every pod's database runs in this storage mode.
pub fn all_in(seen: &Snapshot, mode: StorageMode) -> bool {
    let is_in = |pod: &str| seen.jobs(pod).and_then(|jobs| jobs.facts?.storage_mode) == Some(mode);
    seen.record.as_ref().is_some_and(|record| record.members.keys().all(|pod| is_in(pod.as_str())))
}

/// Whether the last run of this kind has finished.
pub fn is_finished(seen: &Snapshot, kind: JobKind) -> bool {
    seen.record.as_ref().and_then(|record| record.jobs.run(kind)).is_some_and(|run| run.state == RunState::Finished)
}

fn repair_on<'a>(seen: &'a Snapshot, pod: &str) -> Option<&'a JobStatus> {
    seen.jobs(pod)?.own.as_ref().filter(|own| own.kind == JobKind::FullRepair)
}

/// Adds a `repair` section to the policy. The volumes share a disk with everything else, so its usage is ignored.
pub(super) fn set_policy(stage: &Stage, repair: &str) -> Result<(), StoryError> {
    let options = stage.sandbox.options();
    let policy = with_repair(&options.policy, repair) + "  jobs: { maxDiskPercent: 100 }\n";
    std::fs::write(options.layout.policy(), policy).map_err(failed)
}
