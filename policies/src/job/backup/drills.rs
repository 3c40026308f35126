//! Restore drills: when one starts, which member runs it, what it gives way to, and its result.

use super::task::Stage;
use super::wait::TaskWait;
use super::{Backups, archive, defaults, describe, intake, report, schedule};
use crate::assess::activity::{Activity, Running};
use crate::assess::{primary, upgrade, upgrade_pause};
use crate::world::Context;
use protocol::admin::MemberRole;
use protocol::backup::drill::{Drills, PassedDrill};
use protocol::backup::{BackupTask, Failure, Step, StepResult, Task};
use protocol::cause::{Cause, TaskError};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;

/// The last drill failed.
pub(super) const DRILL_FAILED: &str = "DrillFailed";

/// For how many seconds a drill may delay a scheduled backup.
const DELAYS_BACKUP: u64 = 3600;

/// Whether `backup.drillSchedule` calls for a drill that can start now. A backup that became due no later goes first.
pub(super) fn should_start(backups: &Backups<'_>) -> bool {
    let Some(timetable) = defaults::for_drills(backups.cx.world, backups.defaults) else { return false };
    let due = timetable.is_due(last_scheduled(backups), backups.now);
    if !due || backups.protection.due.is_some() || backups.state.complete.is_empty() {
        return false;
    }
    let backup_is_first = schedule::backup_is_due(backups) && next_backup(backups) <= next_drill(backups);
    let can_run = choose(backups.cx).is_ok_and(|member| !timetable.is_default || defaults::has_room(backups, member));
    !backup_is_first && !needs_backup(backups) && can_run
}

/// Why a scheduled drill has not started within `backup.deadline`. The default drill runs when it can, and is never overdue.
pub(super) fn overdue(backups: &Backups<'_>) -> Option<String> {
    backups.cx.world.policy.backup.drill_schedule()?;
    let deadline = next_drill(backups)?.saturating_add(backups.cx.world.policy.backup.deadline.as_secs());
    let is_running = backups.state.task.as_ref().is_some_and(|task| matches!(task.work, BackupTask::Drill { .. }));
    if backups.now <= deadline || is_running || backups.state.complete.is_empty() {
        return None;
    }
    let why = choose(backups.cx).err()?;
    Some(format!("no drill has run within `backup.deadline` of its time in `backup.drillSchedule`: {why}"))
}

fn last_scheduled(backups: &Backups<'_>) -> u64 {
    let last = backups.protection.drills.last_scheduled;
    // Nothing corrects this time, so it would keep a drill due.
    if schedule::is_ahead(backups.state.since, backups.now) { last } else { last.max(backups.state.since) }
}

fn next_drill(backups: &Backups<'_>) -> Option<u64> {
    defaults::for_drills(backups.cx.world, backups.defaults)?.next_after(last_scheduled(backups))
}

fn next_backup(backups: &Backups<'_>) -> Option<u64> {
    defaults::for_backups(backups.cx.world, backups.defaults)?.next_after(backups.state.last_scheduled)
}

fn needs_backup(backups: &Backups<'_>) -> bool {
    archive::has_new_gap(backups) || upgrade_pause::awaits_backup(backups.cx.record, backups.state)
}

/// The member that runs a drill, or what the drill waits for. Of those that are fit, it has the most free space.
pub(super) fn choose<'a>(cx: &Context<'a>) -> Result<&'a PilotName, TaskWait> {
    let Context { world, record, .. } = *cx;
    // No task advances during a pause, and a pause alone does not make a drill overdue.
    if let Some(conflict) = Running::observed_by_task(world, record).paused(false).delay(Activity::Drill) {
        return Err(TaskWait::Conflict(conflict));
    }
    if let Some(why) = upgrade::mixed(world, record) {
        return Err(TaskWait::MixedVersions(why));
    }
    let mut reachable = record.members.keys().filter(|name| world.live_report(name).is_some());
    if let Some(name) = reachable.find(|name| report(world, name).is_none()) {
        return Err(TaskWait::NoDestination(name.clone()));
    }
    let is_fit = |name: &&PilotName| {
        let serves = world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
        let is_busy = world.admin(name).is_some_and(|report| report.busy);
        let is_well = serves && !world.volume_condition(name).is_sick() && !primary::is_terminating(cx, name);
        let has_role = !spares_primary(cx) || primary::is_caught_up(cx, name);
        is_well && has_role && !is_busy && holds_data(cx, name)
    };
    let rank = |name: &&PilotName| {
        let disk = world.live_report(name).and_then(|report| report.database.disk);
        (!is_primary(cx, name), disk.map(|disk| disk.total.saturating_sub(disk.used)))
    };
    let reason = if spares_primary(cx) { TaskWait::NoHealthySecondary } else { TaskWait::NoHealthyMember };
    record.members.keys().filter(is_fit).max_by_key(rank).ok_or(reason)
}

fn holds_data(cx: &Context<'_>, name: &PilotName) -> bool {
    !cx.world.admin(name).is_some_and(|report| report.holds_no_data)
}

fn is_primary(cx: &Context<'_>, name: &PilotName) -> bool {
    cx.world.admin(name).is_some_and(|report| report.role == Some(MemberRole::Primary))
}

/// Whether the database has a primary, and another member with data.
fn spares_primary(cx: &Context<'_>) -> bool {
    cx.world.traits.has_primary && cx.record.members.keys().filter(|name| holds_data(cx, name)).count() > 1
}

/// Why this task must end now, if it is a drill.
pub(super) fn must_stop(backups: &Backups<'_>, task: &Task) -> Option<Stage> {
    let BackupTask::Drill { .. } = task.work else { return None };
    if let Some(why) = interruption(backups, task) {
        let remedy = if task.request.is_some() { ": run it again afterwards" } else { "" };
        return Some(Stage::Interrupted(format!("{why}{remedy}")));
    }
    // This counts as a failure, because the next drill would end the same way.
    let delayed_since = next_backup(backups)?.max(task.started);
    (backups.now.saturating_sub(delayed_since) > DELAYS_BACKUP).then(|| {
        let why = "it has delayed a scheduled backup for an hour: leave it more time before the next backup";
        Stage::Failed(Failure::transient(why))
    })
}

fn interruption(backups: &Backups<'_>, task: &Task) -> Option<String> {
    let cx = backups.cx;
    if let Some(work) = intake::pending(backups)
        && (task.request.is_none() || intake::restore_is_pending(backups) || work.is_backup())
    {
        return Some(format!("a {} was requested", work.noun()));
    }
    if task.request.is_none() && needs_backup(backups) {
        return Some("the cluster needs a backup first".to_owned());
    }
    let member = task.members.keys().next()?;
    if let Some(intent) = &cx.record.intent {
        return Some(format!("operation {} has started", intent.operation));
    }
    if cx.world.admin(member).is_some_and(|report| report.busy) {
        return Some(format!("{member} is needed for maintenance or a recovery"));
    }
    (spares_primary(cx) && is_primary(cx, member)).then(|| format!("{member} has become the primary"))
}

/// Records the result. The cause of a failure need not be the backup: it may be the member, its image or a query.
pub(super) fn record(backups: &Backups<'_>, drills: &mut Drills, task: &Task, result: &Result<StepResult, TaskError>) {
    let now = backups.now;
    let is_scheduled = task.request.is_none();
    let is_default = is_scheduled && backups.cx.world.policy.backup.drill_schedule().is_none();
    match result {
        Ok(result) => {
            drills.passed = Some(PassedDrill { ended: now, seconds: now.saturating_sub(task.step_started) });
            drills.notes = task.members.keys().map(|name| format!("it ran on {name}").into()).collect();
            drills.notes.extend(result.notes().iter().cloned());
            drills.failure = None;
        }
        // A scheduled drill stays due.
        Err(TaskError::Interrupted(_)) => return,
        Err(TaskError::Cancelled) => {}
        // The user has not sized the member for a drill that they did not ask for.
        Err(TaskError::Failed(failure)) if is_default && failure.cause() == Cause::NoRoom => {}
        // A mistyped name is reported to the user who typed it.
        Err(TaskError::Failed(_)) if !is_scheduled && task.step <= Step::Check => {}
        Err(TaskError::Failed(failure)) => {
            drills.failure = Some(format!("{} failed: {failure}", describe(&task.work)));
        }
    }
    if is_scheduled {
        drills.last_scheduled = now;
    }
}
