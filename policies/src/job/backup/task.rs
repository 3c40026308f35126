//! Takes the open task through its steps.

use super::{Backups, add_outcome, describe, report, request, rule};
use crate::assess::availability::not_all_serving;
use crate::assess::peers::schema_unsettled;
use crate::assess::upgrade;
use crate::job::cleanup;
use crate::plan::{Decision, Plan};
use crate::world::{ClaimFacts, Context, World};
use humantime::format_duration;
use protocol::backup::{Action, Failure, Outcome, Step, StepStatus, Summary, Task};
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::ClusterRecord;
use std::collections::BTreeMap;
use std::time::Duration;

/// The error of a task that was cancelled before it changed any data.
pub(super) const CANCELLED: &str = "cancelled";
/// Attempts without progress after which a step fails. They take about ten minutes.
const MOST_FAILURES: u32 = 15;
/// Snapshots are to be close in time, and they hold up joins and decommissions.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(600);
/// The shortest time between two writes of the progress, in seconds.
const PROGRESS_EVERY: u64 = 5;

type Members = BTreeMap<PilotName, DatabaseIdentity>;

enum Stage {
    Failed(Failure),
    /// The task can leave the queue, with these members.
    Ready(Members),
    /// The step is done, with the first member's result.
    StepDone(Summary),
    /// The task waits for this.
    Blocked(String),
    /// The members are working, with this progress.
    Running(String),
}

fn steps(action: Action) -> &'static [Step] {
    use Step::{Approval, Check, Commit, Confirm, Delete, Download, Load, Prepare, Repair, Snapshot, Upload, Verify};
    match action {
        Action::Create => &[Snapshot, Upload, Commit],
        Action::Verify => &[Check, Verify],
        Action::Delete => &[Delete],
        Action::Restore => &[Check, Download, Prepare, Load, Repair, Confirm],
        Action::Replace => &[Check, Download, Approval, Prepare, Load, Repair, Confirm],
        Action::Unknown => &[],
    }
}

pub(super) fn advance(backups: &Backups<'_>, plan: Plan, task: &Task) -> Decision {
    let what = describe(&task.work);
    let subject = &backups.cx.world.set.object.name;
    match stage(backups, task) {
        Stage::Failed(failure) => end(backups, plan, task, Err(failure)),
        Stage::Ready(members) => {
            next_step(backups, plan, Task { members, started: backups.now, ..task.clone() }, Summary::default())
        }
        Stage::StepDone(result) => next_step(backups, plan, task.clone(), result),
        Stage::Blocked(why) => {
            record_progress(backups, plan.wait(subject, rule(task.work.action), format!("{what}: {why}")), task, why)
        }
        Stage::Running(progress) => {
            let plan = plan.wait(subject, rule(task.work.action), format!("{what}: {}", task.step));
            record_progress(backups, plan, task, progress)
        }
    }
}

fn stage(backups: &Backups<'_>, task: &Task) -> Stage {
    let Context { world, record, .. } = *backups.cx;
    if task.step == Step::Unknown || task.work.action == Action::Unknown {
        return Stage::Failed(Failure::transient("a newer pilot started it"));
    }
    // Data must not be dropped after the cancellation has been reported.
    let may_cancel = task.step != Step::Prepare || failing_member(world, task).is_some();
    if may_cancel && world.set.requests.get(request::CANCEL_KEY).is_some_and(|id| id == task.id.as_str()) {
        return Stage::Failed(Failure::transient(CANCELLED));
    }
    if let Some(name) = changed_member(world, record, task) {
        return Stage::Failed(Failure::transient(format!("{name} joined, left or was replaced meanwhile")));
    }
    let stage = if task.step == Step::Queued {
        participants(backups, task).map_or_else(Stage::Blocked, Stage::Ready)
    } else if task.step == Step::Approval {
        approval(world, record, task)
    } else {
        reported_stage(world, task)
    };
    match (&stage, deadline(world, task)) {
        (Stage::Blocked(why) | Stage::Running(why), Some(limit))
            if backups.now.abs_diff(task.step_started) > limit.as_secs() =>
        {
            Stage::Failed(Failure::transient(format!("still {} after {}: {why}", task.step, format_duration(limit))))
        }
        (_, _) => stage,
    }
}

/// How long the step may take. A restore has no limit while it moves data: giving up would leave it half done.
fn deadline(world: &World, task: &Task) -> Option<Duration> {
    let limit = world.policy.backup.deadline;
    if task.step == Step::Snapshot {
        return Some(limit.min(SNAPSHOT_DEADLINE));
    }
    (task.step != Step::Download && !has_changed_data(task)).then_some(limit)
}

pub(super) fn has_changed_data(task: &Task) -> bool {
    task.work.action.restores() && task.step >= Step::Prepare
}

/// A member that the task needs and that is gone, or a new one whose data it would miss.
fn changed_member<'a>(world: &World, record: &'a ClusterRecord, task: &'a Task) -> Option<&'a PilotName> {
    let is_gone = |(name, identity): &(&PilotName, &DatabaseIdentity)| {
        record.members.get(*name).is_none_or(|member| member.identity != **identity)
    };
    let needs_all = task.holds_membership() && !world.capabilities.administered;
    let joined = record.members.keys().find(|name| needs_all && !task.members.contains_key(*name));
    task.members.iter().find(is_gone).map(|(name, _)| name).or(joined)
}

/// The members that will run the task, or what it waits for.
fn participants(backups: &Backups<'_>, task: &Task) -> Result<Members, String> {
    let Context { world, record, .. } = *backups.cx;
    let wait_if = |why: Option<String>| why.map_or(Ok(()), Err);
    wait_if(record.intent.as_ref().map(|intent| format!("waiting for operation {}", intent.operation)))?;
    if backups.state.awaits_restore {
        let wanted = world.requested_size().unwrap_or_else(|| world.wanted());
        let is_short = u32::try_from(record.members.len()).is_ok_and(|members| members < wanted);
        wait_if(is_short.then(|| format!("waiting until all {wanted} members have joined")))?;
    }
    let unconfigured =
        record.members.keys().find(|name| world.live_report(name).is_some() && report(world, name).is_none());
    wait_if(unconfigured.map(|name| format!("the pilot of {name} has no backup destination, or is too old")))?;
    let mut members = record.members.iter().map(|(name, member)| (name.clone(), member.identity.clone()));
    // A search server distributes the work itself.
    if world.capabilities.administered || task.work.action == Action::Delete {
        let serves =
            |name: &PilotName| world.live_report(name).is_some_and(|r| r.database.phase == DatabasePhase::Serving);
        return Ok(Members::from([members.find(|(name, _)| serves(name)).ok_or("no member is serving")?]));
    }
    wait_if(not_all_serving(world, record, None))?;
    wait_if(schema_unsettled(world, record, None))?;
    wait_if(upgrade::mixed(world, record).filter(|_| task.work.action.restores()))?;
    Ok(members.collect())
}

pub(super) fn approval_claim<'a>(world: &'a World, task: &Task) -> Option<&'a ClaimFacts> {
    world.claims.get(task.members.keys().next()?)
}

fn approval(world: &World, record: &ClusterRecord, task: &Task) -> Stage {
    if approval_claim(world, task).is_none_or(|claim| claim.approved.as_ref() != Some(&task.id)) {
        return Stage::Blocked(format!("run `pilot approve {}` to replace the data", task.id));
    }
    not_all_serving(world, record, None).map_or(Stage::StepDone(Summary::default()), Stage::Blocked)
}

/// The members that run the current step, each with its report on it.
fn workers<'a>(world: &'a World, task: &'a Task) -> impl Iterator<Item = (&'a PilotName, Option<&'a StepStatus>)> {
    let alone = matches!(task.step, Step::Commit | Step::Check | Step::Delete | Step::Prepare);
    task.members.keys().take(if alone { 1 } else { usize::MAX }).map(|name| {
        let own = report(world, name).and_then(|report| report.own.as_ref());
        (name, own.filter(|own| own.task == task.id && own.step == task.step))
    })
}

fn unfinished<'a>(world: &'a World, task: &'a Task) -> impl Iterator<Item = &'a PilotName> {
    workers(world, task).filter(|(_, status)| status.is_none_or(|status| status.done.is_none())).map(|(name, _)| name)
}

/// The only member that works now, or `None` if all do.
pub(super) fn assignee<'a>(world: &'a World, task: &'a Task) -> Option<&'a PilotName> {
    let first = task.members.keys().next();
    if task.step == Step::Repair {
        return unfinished(world, task).next().or(first);
    }
    first.filter(|_| workers(world, task).count() == 1)
}

pub(super) fn failing_member<'a>(world: &'a World, task: &'a Task) -> Option<&'a PilotName> {
    workers(world, task).find(|(_, status)| status.is_some_and(|status| status.failures >= 3)).map(|(name, _)| name)
}

fn reported_stage(world: &World, task: &Task) -> Stage {
    let statuses = || workers(world, task).filter_map(|(name, status)| Some((name, status?)));
    let errors = || statuses().filter_map(|(name, status)| Some((name, status.failures, status.error.as_ref()?)));
    let is_final =
        |failures: u32, error: &Failure| error.permanent || failures >= MOST_FAILURES && !has_changed_data(task);
    if let Some((name, _, error)) = errors().find(|(_, failures, error)| is_final(*failures, error)) {
        return Stage::Failed(Failure { message: format!("{name}: {error}"), permanent: error.permanent });
    }
    if let Some((name, _, error)) = errors().next() {
        return Stage::Running(format!("retrying on {name}: {error}"));
    }
    if let Some(name) = unfinished(world, task).find(|name| report(world, name).is_none()) {
        return Stage::Blocked(format!("the pilot of {name} is unreachable or has no backup destination"));
    }
    let (left, all) = (unfinished(world, task).count(), workers(world, task).count());
    if left == 0 {
        return Stage::StepDone(statuses().find_map(|(_, status)| status.done.clone()).unwrap_or_default());
    }
    let mebibytes =
        |bytes: fn(&StepStatus) -> u64| statuses().map(|(_, s)| bytes(s)).fold(0, u64::saturating_add) >> 20;
    let members = format!("{} of {all} members done", all - left);
    Stage::Running(match (mebibytes(|status| status.bytes_done), mebibytes(|status| status.bytes_total)) {
        (_, 0) => members,
        (done, total) => format!("{done} of {total} MiB, {members}"),
    })
}

fn next_step(backups: &Backups<'_>, plan: Plan, mut task: Task, result: Summary) -> Decision {
    let Some(step) = steps(task.work.action).iter().find(|step| **step > task.step) else {
        return end(backups, plan, &task, Ok(result));
    };
    if task.step == Step::Check {
        task.work.backup = result.name;
    }
    let (action, fact) = (task.work.action, format!("{}: {step}", describe(&task.work)));
    let mut state = backups.next_state();
    let now = backups.now;
    state.task = Some(Task { step: *step, step_started: now, progress: String::new(), progress_at: now, ..task });
    backups.write(plan, state, action, fact)
}

/// Writes the progress for `pilot backup`, without an Event.
fn record_progress(backups: &Backups<'_>, plan: Plan, task: &Task, progress: String) -> Decision {
    if task.progress == progress || backups.now.abs_diff(task.progress_at) < PROGRESS_EVERY {
        return Ok(plan);
    }
    let mut state = backups.state.clone();
    state.task = Some(Task { progress, progress_at: backups.now, ..task.clone() });
    let mut plan = backups.write(plan, state, task.work.action, String::new())?;
    plan.reasons.pop();
    Ok(plan)
}

fn end(backups: &Backups<'_>, plan: Plan, task: &Task, result: Result<Summary, Failure>) -> Decision {
    let (work, now) = (&task.work, backups.now);
    let mut state = backups.next_state();
    state.task = None;
    let listed = state.complete.iter_mut().find(|backup| backup.name == work.backup);
    match (work.action, &result, listed) {
        (Action::Create, Ok(summary), _) => state.complete.push(summary.clone()),
        (Action::Delete, Ok(_), _) => state.complete.retain(|backup| backup.name != work.backup),
        (Action::Verify, Ok(_), Some(backup)) => {
            (backup.verified, backup.damaged, state.last_verified) = (Some(now), false, Some(now));
        }
        (Action::Verify, Err(failure), Some(backup)) if failure.permanent && task.step == Step::Verify => {
            (backup.verified, backup.damaged) = (None, true);
        }
        (Action::Restore | Action::Replace, result, _) => {
            state.awaits_restore &= result.as_ref().is_err_and(|failure| failure.message != CANCELLED);
        }
        (Action::Create | Action::Delete | Action::Verify | Action::Unknown, _, _) => {}
    }
    let partly = if has_changed_data(task) { ". The data may be partly restored: run the restore again" } else { "" };
    let error = result.err().map(|failure| format!("{failure}{partly}"));
    let fact = match &error {
        Some(error) => format!("{} failed: {error}", describe(work)),
        None => format!("{} is complete", describe(work)),
    };
    add_outcome(&mut state, Outcome { request: task.request.clone(), work: work.clone(), ended: now, error });
    let change = |record: &mut ClusterRecord| {
        record.jobs.backups = Some(Box::new(state));
        // Restored files can hold rows that their member does not own.
        if has_changed_data(task) {
            cleanup::invalidate(record);
        }
    };
    backups.cx.write(plan, change, rule(work.action), fact)
}
