//! The rebuild, in which one member after another streams its data from another datacenter.
//!
//! Unlike a repair, it does not start over when the ring changes. No member is decommissioned during it, so the ranges of a
//! member that is done can only shrink. A new member may have bootstrapped from incomplete ones, and gets a turn of its own.

mod conditions;
mod request;
mod source;

pub(crate) use conditions::report;
pub(super) use request::handle;

use super::{cleanup, run};
use crate::assess::activity::{Activity, Running};
use crate::assess::datacenters;
use crate::assess::jobs::{count, describe, describe_bytes, status};
use crate::assess::rebuild::{active, is_awaited, most_unbuilt, stage};
use crate::assess::recovery::repair_after_rebuild;
use crate::assess::window;
use crate::plan::{Plan, Rule};
use crate::world::{Context, ObservedState, Outranked};
use protocol::coverage::is_scheduled;
use protocol::id::PilotName;
use protocol::job::{JobAssignment, JobKind, JobState};
use protocol::maintenance::{RunRecord, RunState, Trigger};
use protocol::rebuild::{RebuildStage, Target};
use protocol::record::ClusterState;

/// For this many seconds after a rebuild, a member's report may still be from before it.
const REPORT_LAG: u64 = 10;

fn is_whole(run: &RunRecord) -> bool {
    Target::of_scope(run.scope.as_deref()).is_some_and(|target| target.only.is_none())
}

/// The unfinished rebuild, running or paused.
pub(super) fn assignment(cx: &Context<'_>) -> Option<JobAssignment> {
    let Context { world, record, .. } = *cx;
    let run = active(record)?;
    let target = Target::of_scope(run.scope.as_deref())?;
    // The next member does not wait until the cluster state says that the last one is done.
    let unrecorded = record.members.iter().filter(|(_, member)| !run.done.contains(&member.identity));
    let left: Vec<&PilotName> =
        unrecorded.map(|(name, _)| name).filter(|name| !has_finished(world, &run, name)).collect();
    let next = *left.first()?;
    let (member, step) = match obstacle(cx, &run, &target, next) {
        None => (Some(next.clone()), step(world, &run, &target, next)),
        Some(why) => (None, format!("rebuild is paused: {why}")),
    };
    Some(JobAssignment {
        job: run.job,
        kind: JobKind::Rebuild,
        member,
        members_done: count(record.members.len() - left.len()),
        members_total: count(record.members.len()),
        step,
        scope: run.scope,
    })
}

fn has_finished(world: &ObservedState, run: &RunRecord, name: &PilotName) -> bool {
    status(world, name, &run.job).is_some_and(|status| status.state == JobState::Done)
}

fn step(world: &ObservedState, run: &RunRecord, target: &Target, member: &PilotName) -> String {
    let step = describe(world, JobKind::Rebuild, &run.job, member);
    let streaming = world.live_report(member).and_then(|report| report.database.streaming);
    match streaming.filter(|bytes| bytes.total > 0) {
        Some(bytes) => format!("{step}; {} from {}", describe_bytes(bytes.done, bytes.total), target.source),
        None => step,
    }
}

/// Why `next` may not start a piece now. Queued compactions do not count, because every rebuilt member has many.
fn obstacle(cx: &Context<'_>, run: &RunRecord, target: &Target, next: &PilotName) -> Option<String> {
    let Context { world, record, .. } = *cx;
    let allowed = match run.trigger {
        Trigger::UrgentRequest => window::not_paused(world),
        Trigger::Automatic | Trigger::Request => window::may_start(world),
    };
    let upcoming = if world.quiet_for < run::WAIT_FOR_OPERATION { cleanup::upcoming_operation(cx) } else { None };
    let running = Running::observed(world, record).with(cleanup::is_running(cx).then_some(Activity::Cleanup));
    allowed
        .err()
        .map(|closed| closed.to_string())
        .or_else(|| running.wait_reason(Activity::Rebuild))
        .or_else(|| run::unsteady(world, record))
        .or_else(|| source::obstacle(cx, target))
        .or(upcoming)
        .or_else(|| run::volume_is_full(world, next))
}

/// Records the stage, the members that are done, and the end of the repair that follows.
pub(crate) fn advance(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let recorded = &record.jobs.rebuild;
    let known = stage(world, record);
    if known > recorded.stage {
        let fact = if known == Some(RebuildStage::Awaited) {
            "this datacenter has joined an existing ring: its pods are not ready until it is rebuilt"
        } else {
            "the members report that this datacenter has been rebuilt"
        };
        let change = |record: &mut ClusterState| {
            record.jobs.rebuild.stage = known;
            // The cluster state was lost, and with it whether the repair has finished.
            if known == Some(RebuildStage::Complete) && datacenters::has_others(world) {
                order_repair(world, record);
            }
        };
        return cx.write(plan.clone(), change, Rule::AllServing, fact).map(Some);
    }
    if let Some(run) = active(record) {
        return record_progress(cx, plan, run);
    }
    if recorded.repair_due && is_repaired(record) {
        let fact = "the repair after the rebuild has finished: clients can move to this datacenter";
        let change = |record: &mut ClusterState| record.jobs.rebuild.repair_due = false;
        return cx.write(plan.clone(), change, Rule::RepairInTime, fact).map(Some);
    }
    Ok(None)
}

fn record_progress(cx: &Context<'_>, plan: &Plan, mut run: RunRecord) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    // A member's report counts only while its pod is known to hold the recorded identity, and no join is open.
    if run::unsteady(world, record).is_some() {
        return Ok(None);
    }
    let left: Vec<_> = record.members.iter().filter(|(_, member)| !run.done.contains(&member.identity)).collect();
    if left.is_empty() {
        if is_whole(&run) && is_awaited(world, record) && most_unbuilt(world, record).is_some_and(|count| count > 0) {
            return repeat(cx, plan, run);
        }
        let fact = "rebuild has finished on all members";
        return cx.write(plan.clone(), |record| finish(world, record, run), Rule::JobRequested, fact).map(Some);
    }
    let Some((name, member)) = left.iter().copied().find(|(name, _)| has_finished(world, &run, name)) else {
        return Ok(None);
    };
    run.done.insert(member.identity.clone());
    let all = record.members.len();
    let fact = format!("rebuild finished on {name} ({} of {all} members done)", all - left.len() + 1);
    let change = |record: &mut ClusterState| record.jobs.rebuild.run = Some(run);
    cx.write(plan.clone(), change, Rule::JobRequested, fact).map(Some)
}

/// Starts another round for a member whose replication has changed, or whose volume was replaced, after its turn.
fn repeat(cx: &Context<'_>, plan: &Plan, run: RunRecord) -> Result<Option<Plan>, Outranked> {
    let Some(now) = cx.world.clock else { return Ok(None) };
    let mut rebuild = cx.record.jobs.rebuild.clone();
    let fact = match rebuild.lacking_since {
        None => {
            rebuild.lacking_since = Some(now);
            "waiting until all members report that they have their data"
        }
        Some(since) if now.abs_diff(since) < REPORT_LAG => return Ok(None),
        Some(_) => {
            rebuild.lacking_since = None;
            rebuild.run = Some(run::new(cx, JobKind::Rebuild, run.trigger, run.scope));
            "a member still lacks data: the rebuild visits all members again, and streams only what is missing"
        }
    };
    let change = |record: &mut ClusterState| record.jobs.rebuild = rebuild;
    cx.write(plan.clone(), change, Rule::JobRequested, fact).map(Some)
}

/// Only a rebuild of everything makes the pods ready. The repair is ordered in the same write, so it cannot be lost.
fn finish(world: &ObservedState, record: &mut ClusterState, run: RunRecord) {
    let rebuild = &mut record.jobs.rebuild;
    if is_whole(&run) && rebuild.stage.is_some() {
        rebuild.stage = Some(RebuildStage::Complete);
    }
    rebuild.run = Some(RunRecord { state: RunState::Finished, ..run });
    rebuild.finished = world.clock;
    rebuild.lacking_since = None;
    if record.jobs.rebuild.stage != Some(RebuildStage::Awaited) {
        order_repair(world, record);
    }
}

fn order_repair(world: &ObservedState, record: &mut ClusterState) {
    repair_after_rebuild(world, record);
    record.jobs.rebuild.repair_due = record.jobs.recovery.owed.is_some();
}

/// Once the owed repair has started, the recorded repair is always later than the rebuild. A scheduled one may leave out tables.
fn is_repaired(record: &ClusterState) -> bool {
    let is_complete =
        |run: &RunRecord| run.state == RunState::Finished && run.scope.is_none() && !is_scheduled(&run.job);
    record.jobs.recovery.owed.is_none() && record.jobs.repair.as_ref().is_some_and(is_complete)
}
