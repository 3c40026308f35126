//! Full repairs and SSTable upgrades, which visit every member in turn.
//!
//! The cluster state lists the members that are done. Each member keeps the progress within its own share.

use super::{cleanup, coverage, extent, schedule};
use crate::assess::activity::{Activity, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::jobs::{count, describe, ring_digest, status};
use crate::assess::peers::schema_unsettled;
use crate::assess::stranger::strangers;
use crate::assess::{datacenters, upgrade, window};
use crate::plan::condition::UPGRADE_UNFINISHED;
use crate::plan::{Plan, Rule};
use crate::reconcile::storage_mode;
use crate::world::{Context, ObservedState, Outranked};
use protocol::coverage::{SCHEDULED_PREFIX, is_scheduled};
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{JobAssignment, JobKind, JobState};
use protocol::maintenance::{RunRecord, RunState, Trigger};
use protocol::record::{ClusterState, MemberRecord};
use protocol::recovery::{RECOVERY_PREFIX, is_recovery};
use std::collections::BTreeSet;
use std::time::Duration;

/// In order of priority. A repair has a deadline, and old SSTables have none.
pub(super) const KINDS: [JobKind; 2] = [JobKind::FullRepair, JobKind::UpgradeSstables];

/// A run waits this long for a join or restart to begin. A pod that is never scheduled must not prevent all repairs.
pub(super) const WAIT_FOR_OPERATION: Duration = Duration::from_mins(10);

/// A name that no earlier job had: the cluster state has another resource version for every decision that writes it.
pub(super) fn new_name(cx: &Context<'_>, kind: JobKind) -> OperationId {
    let unique = [cx.object.uid.as_str(), &cx.object.version.0].map(DatabaseIdentity::new);
    OperationId::new(format!("{}-{}", kind.to_string().to_lowercase().replace(' ', "-"), ring_digest(&unique)))
}

/// A run of which no member has done its share.
pub(super) fn new(cx: &Context<'_>, kind: JobKind, trigger: Trigger, scope: Option<String>) -> RunRecord {
    let started = cx.world.clock.unwrap_or(0);
    RunRecord {
        job: new_name(cx, kind),
        state: RunState::Active,
        trigger,
        started,
        scope,
        ring: extent::of(cx, kind),
        done: BTreeSet::new(),
    }
}

/// The run under a name that says what it is for.
pub(super) fn prefixed(prefix: &str, run: RunRecord) -> RunRecord {
    RunRecord { job: OperationId::new(format!("{prefix}{}", run.job)), ..run }
}

/// A new run with the same purpose.
fn start_over(cx: &Context<'_>, kind: JobKind, run: &RunRecord) -> RunRecord {
    let prefix = [SCHEDULED_PREFIX, RECOVERY_PREFIX].into_iter().find(|prefix| run.job.as_str().starts_with(prefix));
    prefixed(prefix.unwrap_or_default(), new(cx, kind, run.trigger, run.scope.clone()))
}

pub(super) fn active(record: &ClusterState, kind: JobKind) -> Option<&RunRecord> {
    record.jobs.run(kind).filter(|run| run.state == RunState::Active)
}

/// The unfinished run of this kind, running or paused.
pub(super) fn assignment(cx: &Context<'_>, kind: JobKind) -> Option<JobAssignment> {
    let run = active(cx.record, kind)?;
    let (name, _) = next_member(cx.record, run)?;
    let (member, step) = match obstacle(cx, kind, run, name) {
        None => (Some(name.clone()), describe(cx.world, kind, &run.job, name)),
        Some(why) => (None, format!("{kind} is paused: {why}")),
    };
    let step = match cx.record.jobs.repair_reason().filter(|_| kind == JobKind::FullRepair) {
        Some(reason) => format!("after {reason}: {step}"),
        None => step,
    };
    let (members_done, members_total) = (count(run.done.len()), count(cx.record.members.len()));
    Some(JobAssignment {
        job: run.job.clone(),
        kind,
        member,
        members_done,
        members_total,
        step,
        scope: run.scope.clone(),
    })
}

/// Starts the SSTable upgrade that ends a major upgrade.
pub(crate) fn finish_upgrade(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if !storage_mode::is_complete(cx) {
        return Ok(None);
    }
    let change = |record: &mut ClusterState| {
        record.jobs.upgrade.iter_mut().for_each(|upgrade| upgrade.finished = true);
        record.jobs.sstables = Some(new(cx, JobKind::UpgradeSstables, Trigger::Automatic, None));
        record.say_no_more(UPGRADE_UNFINISHED.name);
    };
    let fact = cx.world.wording().rewriting_files;
    cx.write(plan.clone(), change, Rule::UpgradeInSteps, fact).map(Some)
}

/// Records the progress of a run.
pub(crate) fn advance(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let progressed = |kind| Some((kind, progress(cx, kind, active(cx.record, kind)?)?));
    let Some((kind, (run, fact))) = KINDS.into_iter().find_map(progressed) else { return Ok(None) };
    let is_repair = kind == JobKind::FullRepair;
    let change = |record: &mut ClusterState| {
        if is_repair && run.state == RunState::Finished {
            coverage::record_success(cx.world, &mut record.jobs, &run);
        }
        record.jobs.set_run(kind, run);
    };
    cx.write(plan.clone(), change, if is_repair { Rule::RepairInTime } else { Rule::UpgradeInSteps }, fact).map(Some)
}

/// The run's next state and its description, if it has changed.
fn progress(cx: &Context<'_>, kind: JobKind, run: &RunRecord) -> Option<(RunRecord, String)> {
    let Context { world, record, .. } = *cx;
    // A member's share is complete only if it was planned for the ring that all members see.
    if unsteady(world, record).is_some() {
        return None;
    }
    if extent::has_changed(cx, kind, &run.ring) {
        return Some((start_over(cx, kind, run), format!("{kind} starts over, because token ranges have moved")));
    }
    let mut run = run.clone();
    let Some((name, member)) = next_member(record, &run) else {
        // The result is recorded by table.
        world.tables.as_ref()?;
        run.state = RunState::Finished;
        return Some((run, format!("{kind} has finished on all members")));
    };
    status(world, name, &run.job).filter(|status| status.state == JobState::Done)?;
    run.done.insert(member.identity.clone());
    let fact = format!("{kind} finished on {name} ({} of {} members done)", run.done.len(), record.members.len());
    Some((run, fact))
}

fn next_member<'a>(record: &'a ClusterState, run: &RunRecord) -> Option<(&'a PilotName, &'a MemberRecord)> {
    record.members.iter().find(|(_, member)| !run.done.contains(&member.identity))
}

pub(super) fn unsteady(world: &ObservedState, record: &ClusterState) -> Option<String> {
    if let Some(intent) = &record.intent {
        return Some(format!("operation {} is running", intent.operation));
    }
    let stranger = || {
        strangers(world, record).into_iter().next().map(|(id, _)| format!("the ring contains the unknown member {id}"))
    };
    not_all_serving(world, record, None).or_else(stranger)
}

/// Why a repair that was requested now would have to wait.
pub(super) fn obstacle_to_new_repair(cx: &Context<'_>) -> Option<String> {
    let run = new(cx, JobKind::FullRepair, Trigger::Request, None);
    let (first, _) = next_member(cx.record, &run)?;
    obstacle(cx, JobKind::FullRepair, &run, first)
}

/// Why `next` may not start a piece now.
fn obstacle(cx: &Context<'_>, kind: JobKind, run: &RunRecord, next: &PilotName) -> Option<String> {
    let Context { world, record, .. } = *cx;
    let allowed =
        if run.trigger == Trigger::UrgentRequest { window::not_paused(world) } else { window::may_start(world) };
    let is_scheduled_repair =
        kind == JobKind::FullRepair && run.trigger == Trigger::Automatic && !is_recovery(&run.job);
    allowed
        .err()
        .map(|closed| closed.to_string())
        .or_else(|| datacenters::unlisted(world))
        .or_else(|| running_beside(cx, run).wait_reason(Activity::Repair))
        .or_else(|| unsteady(world, record))
        .or_else(|| {
            let has_moved = extent::has_changed(cx, kind, &run.ring);
            if has_moved { Some("token ranges have moved".to_owned()) } else { None }
        })
        .or_else(|| extent::foreign_obstacle(world, kind))
        .or_else(|| upgrade::mixed(world, record))
        .or_else(|| schema_unsettled(world, record, None))
        .or_else(|| cleanup::upcoming_operation(cx).filter(|_| world.quiet_for < WAIT_FOR_OPERATION))
        .or_else(|| schedule::delegated(world, record).filter(|_| is_scheduled_repair))
        .or_else(|| coverage::policies_differ(world, record).filter(|_| is_scheduled(&run.job)))
        .or_else(|| record.members.keys().find_map(|name| member_obstacle(world, kind, name, name == next)))
}

pub(super) fn volume_is_full(world: &ObservedState, name: &PilotName) -> Option<String> {
    let disk = world.live_report(name)?.database.disk?;
    let limit = world.policy.jobs.max_disk_percent;
    if disk.used.saturating_mul(100).checked_div(disk.total)? <= u64::from(limit) {
        return None;
    }
    Some(format!(
        "the volume of {name} is more than {limit}% full (`jobs.maxDiskPercent`): clear snapshots or expand it"
    ))
}

fn running_beside(cx: &Context<'_>, run: &RunRecord) -> Running {
    let running = Running::observed(cx.world, cx.record).with(cleanup::is_running(cx).then_some(Activity::Cleanup));
    // Before the first rebuild has started, a user may still request a repair.
    if run.trigger == Trigger::Automatic { running } else { running.without(&[Activity::RebuildAwaited]) }
}

fn member_obstacle(world: &ObservedState, kind: JobKind, name: &PilotName, is_next: bool) -> Option<String> {
    let (report, limits) = (world.live_report(name)?, &world.policy.jobs);
    if !report.jobs.supports(kind) {
        return Some(format!("the pilot of {name} is too old to run it: upgrade the pilot image"));
    }
    if let Some(own) =
        report.jobs.own.as_ref().filter(|own| own.kind == kind && own.state == JobState::Running && !is_next)
    {
        return Some(format!("{name} is still running a piece of {}", own.job));
    }
    if let Some(why) = volume_is_full(world, name) {
        return Some(why);
    }
    let queued = report.jobs.facts?.queued_compactions;
    (queued > limits.max_queued_compactions)
        .then(|| format!("{name} has {queued} queued compactions (`jobs.maxQueuedCompactions`)"))
}
