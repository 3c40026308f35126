//! Which members still need a cleanup, and which operations wait for it.

use crate::assess::activity::{Activity, Conflict, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::jobs::{count, describe, is_supported, progress, ring_digest};
use crate::assess::peers::line_of;
use crate::assess::stranger::strangers;
use crate::assess::window::Closed;
use crate::world::ObservedState;
use protocol::database::RingStatus;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{CleanupRecord, JobAssignment, JobKind};
use protocol::record::ClusterState;
use std::collections::BTreeSet;

/// Why no member runs the cleanup now.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CleanupWait {
    #[error(transparent)]
    Window(#[from] Closed),
    #[error(transparent)]
    Conflict(Conflict),
    #[error("{0}")]
    NotAllServing(String),
    #[error("{0}")]
    Datacenters(String),
    #[error("{0}")]
    UpcomingOperation(String),
    #[error("the ring contains the unknown member {0}")]
    Stranger(DatabaseIdentity),
    #[error("the remaining member is about to leave the cluster")]
    OnlyLeaverRemains,
    #[error("the pilot of {0} is too old to run it: upgrade the pilot image")]
    OldPilot(PilotName),
    #[error("{0} is leaving the ring")]
    Leaving(PilotName),
}

/// The members that may hold data they no longer own, in order of name.
pub fn outstanding(record: &ClusterState) -> impl Iterator<Item = &PilotName> {
    let cleanup = current(record);
    // A single member owns everything.
    let members = record.members.iter().filter(|_| record.members.len() > 1);
    members
        .filter(move |(_, member)| cleanup.is_none_or(|cleanup| cleanup.members.get(&member.identity) != Some(&true)))
        .map(|(name, _)| name)
}

/// The recorded cleanup, unless a member has joined since it was started.
pub(crate) fn current(record: &ClusterState) -> Option<&CleanupRecord> {
    let covers_all =
        |cleanup: &&CleanupRecord| record.members.values().all(|m| cleanup.members.contains_key(&m.identity));
    record.jobs.cleanup.as_ref().filter(covers_all)
}

/// A cleanup of the present members that none of them has finished.
///
/// The digest keeps the name unique even if the record was lost and its operation counter started over.
pub fn new_record(record: &ClusterState) -> CleanupRecord {
    let ring: BTreeSet<&DatabaseIdentity> = record.members.values().map(|member| &member.identity).collect();
    let job = OperationId::new(format!("cleanup-{}-{}", record.next_operation, ring_digest(ring.iter().copied())));
    CleanupRecord { job, members: ring.into_iter().map(|identity| (identity.clone(), false)).collect() }
}

/// The members that still need a cleanup, if this database needs one at all. The deciding pilot's own report is always among
/// these, so the answer does not depend on which peers are reachable.
pub(crate) fn pending<'a>(world: &ObservedState, record: &'a ClusterState) -> Vec<&'a PilotName> {
    if is_supported(world, JobKind::Cleanup) { outstanding(record).collect() } else { Vec::new() }
}

/// Why this member cannot be decommissioned yet. Its own stale data does not matter: it streams only what it owns.
pub(crate) fn blocks_decommission(
    world: &ObservedState,
    record: &ClusterState,
    leaver: Option<&PilotName>,
) -> Option<String> {
    if Activity::Decommission.runs_beside(Activity::Cleanup) {
        return None;
    }
    pending(world, record).into_iter().find(|name| Some(*name) != leaver)?;
    let job = describe_job(world, record, next_member(world, record, &BTreeSet::new(), leaver));
    Some(format!("decommission waits for cleanup, or deleted rows could reappear: {}", progress(&job)))
}

/// Why these lost members cannot be replaced yet.
///
/// Cleanup cannot run during another operation or on a pilot that predates jobs. Restoring redundancy comes first then: the
/// replacement itself streams only to the new, empty member.
pub(crate) fn blocks_replacement(
    world: &ObservedState,
    record: &ClusterState,
    lost: &BTreeSet<&PilotName>,
) -> Option<String> {
    if Activity::Replacement.runs_beside(Activity::Cleanup) {
        return None;
    }
    let survivors: Vec<&PilotName> = pending(world, record).into_iter().filter(|name| !lost.contains(name)).collect();
    if survivors.is_empty() || record.intent.is_some() || survivors.iter().any(|name| predates_jobs(world, name)) {
        return None;
    }
    let job = describe_job(world, record, next_member(world, record, lost, None));
    Some(format!("replacement waits for cleanup: {}", progress(&job)))
}

/// The first member that needs a cleanup, if the ring is steady enough to run one. `lost` members are neither cleaned nor
/// waited for, and cleaning the `leaver` would be wasted.
pub(crate) fn next_member<'a>(
    world: &ObservedState,
    record: &'a ClusterState,
    lost: &BTreeSet<&PilotName>,
    leaver: Option<&PilotName>,
) -> Result<&'a PilotName, CleanupWait> {
    if let Some(conflict) = Running::of(record).paused(world.is_paused()).delay(Activity::Cleanup) {
        return Err(CleanupWait::Conflict(conflict));
    }
    let mut survivors = record.clone();
    survivors.members.retain(|name, _| !lost.contains(name));
    // This also proves that the member knows of every join. With an older ring it would keep the stale data and report success.
    if let Some(why) = not_all_serving(world, &survivors, None) {
        return Err(CleanupWait::NotAllServing(why));
    }
    if let Some((identity, _)) = strangers(world, record).into_iter().next() {
        return Err(CleanupWait::Stranger(identity));
    }
    let stays = |name: &&PilotName| !lost.contains(name) && Some(*name) != leaver;
    let next = outstanding(record).find(stays).ok_or(CleanupWait::OnlyLeaverRemains)?;
    if predates_jobs(world, next) {
        return Err(CleanupWait::OldPilot(next.clone()));
    }
    // The database refuses a cleanup while it may receive ranges.
    let ring = world.live_report(next).and_then(|report| report.ring.as_deref()).unwrap_or_default();
    let is_leaving = |identity| line_of(ring, identity).is_some_and(|line| line.status == RingStatus::Leaving);
    match record.members.iter().find(|(_, member)| is_leaving(&member.identity)) {
        Some((name, _)) => Err(CleanupWait::Leaving(name.clone())),
        None => Ok(next),
    }
}

fn predates_jobs(world: &ObservedState, name: &PilotName) -> bool {
    world.live_report(name).is_some_and(|report| !report.jobs.supports(JobKind::Cleanup))
}

pub(crate) fn describe_job(
    world: &ObservedState,
    record: &ClusterState,
    turn: Result<&PilotName, CleanupWait>,
) -> JobAssignment {
    let recorded = current(record);
    let job = recorded.map_or_else(|| new_record(record).job, |cleanup| cleanup.job.clone());
    let (member, step) = match turn {
        // The first member starts once the job is in the record, which takes a majority.
        Ok(_) if recorded.is_none() => (None, "cleanup is about to start".to_owned()),
        Ok(member) => (Some(member.clone()), describe(world, JobKind::Cleanup, &job, member)),
        Err(why) => (None, format!("cleanup is paused: {why}")),
    };
    let members_total = count(record.members.len());
    let members_done = members_total - count(outstanding(record).count());
    JobAssignment { job, kind: JobKind::Cleanup, member, members_done, members_total, step, scope: None }
}
