//! Before a part is taken over, all that hold copies of it are repaired, one after the other, each by its own pilot.
//!
//! A row acknowledged by a quorum may lie on the lost member and on one other alone, while a third was away and the hint for it was
//! lost with the disk; the replacement takes each part from *one* of the others, and where that is the third, a quorum misses the
//! row.
//!
//! This job has no entry in the record. The approval is its durable request, and each member keeps its own progress.

use crate::assess::approval::{self, cleanup_first, repairing_operation, with_repairs_done};
use crate::assess::jobs::{count, describe, is_supported};
use crate::assess::loss::Lost;
use crate::world::ObservedState;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{JobAssignment, JobKind};
use protocol::record::ClusterState;
use protocol::repair::{RepairState, RepairWish};

/// The next repair that is wanted before this operation, and how far they are; none where all of these have been repaired for it.
pub(crate) fn next<'a>(
    world: &ObservedState,
    others: impl Iterator<Item = &'a PilotName>,
    before: &OperationId,
    without: Vec<DatabaseIdentity>,
) -> Option<(RepairWish, JobAssignment)> {
    let state = |name: &PilotName| world.live_report(name).and_then(|report| report.database.repair.as_ref());
    let is_done = |name: &&PilotName| state(name) == Some(&RepairState::Done(before.clone()));
    let (done, left): (Vec<&PilotName>, Vec<&PilotName>) = others.partition(is_done);
    // Who is left alone has nobody to agree with.
    if done.len() + left.len() <= 1 {
        return None;
    }
    let by = (*left.first()?).clone();
    let step = if world.live_report(&by).is_some_and(|report| report.jobs.supports(JobKind::Repair)) {
        describe(world, JobKind::Repair, before, &by)
    } else if is_supported(world, JobKind::Repair) {
        format!("repair is starting on {by}")
    } else {
        without_repair_job(&by, before)
    };
    let job = JobAssignment {
        job: before.clone(),
        kind: JobKind::Repair,
        member: Some(by.clone()),
        members_done: count(done.len()),
        members_total: count(done.len() + left.len()),
        scope: None,
        step,
    };
    Some((RepairWish { before: before.clone(), by, without }, job))
}

/// What the user must do if no pilot's driver has a repair job.
fn without_repair_job(member: &PilotName, before: &OperationId) -> String {
    let approval = with_repairs_done(before).unwrap_or_else(|| before.clone());
    format!(
        "repair cannot start on {member}, because its driver has no repair job. Repair the remaining members \
         yourself, then run `pilot approve {approval}`"
    )
}

/// The next repair that is wanted before what is approved may begin, and how far they are.
pub(crate) fn next_repair(
    world: &ObservedState,
    record: &ClusterState,
    lost: &[Lost<'_>],
) -> Option<(RepairWish, JobAssignment)> {
    if !approval::pilots_prepare(world, record, lost) || cleanup_first(world, record, lost).is_some() {
        return None;
    }
    let operation = repairing_operation(record, lost);
    let others = record.members.keys().filter(|name| !lost.iter().any(|lost| lost.name == *name));
    // Those that were given up before may be in the ring until somebody has taken their part over.
    let replaced = record.intent.as_ref().and_then(|intent| intent.kind.replaces());
    let gone = lost.iter().map(|lost| &lost.member.identity).chain(record.given_up.values()).chain(replaced);
    next(world, others, &operation, gone.cloned().collect())
}

/// The repair that a coordinator asks for now: what it does otherwise does not depend on it.
pub fn repair_wanted(world: &ObservedState, record: &ClusterState) -> Option<RepairWish> {
    if world.is_paused() {
        return None;
    }
    next_repair(world, record, &approval::perhaps_approved(world, record)?).map(|(wish, _)| wish)
}

/// The progress of that repair.
pub(crate) fn repair_assignment(world: &ObservedState, record: &ClusterState) -> Option<JobAssignment> {
    if world.is_paused() {
        return None;
    }
    next_repair(world, record, &approval::perhaps_approved(world, record)?).map(|(_, job)| job)
}
