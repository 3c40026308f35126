//! The tasks that the pilots start by themselves: `restoreFrom`, the schedules and retention.

use super::{
    Backups, Next, Origin, ReadyToScale, archive, automatic, damage, defaults, destination, drills, keys, reports,
    retention,
};
use crate::assess::activity::{Activity, Conflict, Running};
use crate::assess::{removal, upgrade_pause};
use crate::plan::{Decision, Plan, Rule, Verdict};
use crate::policy::schedule::Schedule;
use protocol::backup::{Action, BackupTask, LATEST, Outcome, Task};
use protocol::restore::RestoreFrom;
use std::fmt::Display;

/// The pause after a failed `restoreFrom`, in seconds.
const RESTORE_RETRY: u64 = 30;
/// The pause after a failed deletion, in seconds.
const DELETE_RETRY: u64 = 3600;
/// How often the backup of one scheduled time is repeated.
const MOST_REPEATS: usize = 2;
/// A recorded time that is further ahead than this many seconds came from a wrong clock.
const CLOCK_SKEW: u64 = 300;

pub(super) fn start_due(backups: &Backups<'_>, plan: Plan, is_ready_to_scale: ReadyToScale) -> Decision {
    let Backups { cx, state, now, .. } = *backups;
    if state.awaits_restore {
        return restore_new_cluster(backups, plan);
    }
    if removal::ends_backups(cx.record) || destination::is_removed(backups) {
        return Ok(plan);
    }
    let plan = defaults::begin(backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    if let Some(conflict) = conflict(backups) {
        return Ok(note_held_backup(backups, plan, conflict));
    }
    if let Some(backup) = damage::to_verify(backups) {
        return damage::verify(backups, plan, backup);
    }
    if upgrade_pause::awaits_backup(cx.record, state) {
        let origin = Origin::Automatic(if cx.world.traits.last_restart_finalizes {
            "before the last restart of an upgrade"
        } else {
            "before the last step of an upgrade"
        });
        return backups.open(plan, backups.next(), BackupTask::create(""), origin);
    }
    let plan = archive::close_gap(backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = automatic::start(backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = keys::back_up(backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    // Backups come last. If each takes longer than their interval, one is always due.
    if let Some(deletion) = retention::next_deletion(backups)
        && !failed_lately(backups, Action::Delete, DELETE_RETRY)
        // It would take the intact backups of a missing key for damaged ones, and delete them.
        && cx.record.condition(keys::BACKUP_KEY_MISSING).is_none()
    {
        let origin = Origin::Automatic("by the retention policy");
        return backups.open(plan, backups.next(), deletion, origin);
    }
    // A scale-in waits for these tasks. If they follow each other without a break, this is its only turn.
    if is_ready_to_scale(cx) {
        return Ok(plan);
    }
    let policy = &cx.world.policy.backup;
    let backup_is_due = backup_is_due(backups);
    let just_verified = state.outcomes.last().is_some_and(|outcome| outcome.work.action() == Action::Verify);
    let may_verify = !(state.complete.is_empty() || backup_is_due && just_verified);
    let mut next = backups.next();
    if may_verify && is_due(policy.verify_schedule(), state.last_verify_scheduled, now) {
        next.state.last_verify_scheduled = now;
        backups.open(plan, next, BackupTask::verify(LATEST), Origin::Automatic("by `backup.verifySchedule`"))
    } else if drills::should_start(backups) {
        backups.open(plan, next, BackupTask::drill(LATEST, &[]), Origin::Automatic("by `backup.drillSchedule`"))
    } else if backup_is_due {
        next.state.last_scheduled = now;
        let origin =
            if policy.schedule().is_some() { Origin::Automatic("by `backup.schedule`") } else { Origin::Daily };
        backups.open(plan, next, BackupTask::create(""), origin)
    } else {
        Ok(plan)
    }
}

/// Makes the schedule due again, if this failed task is its backup and has attempts left. Returns whether it did.
pub(super) fn repeat(backups: &Backups<'_>, next: &mut Next, task: &Task) -> bool {
    // An automatic backup stays due by itself, and a user who has requested one gets the error.
    if !task.work.is_backup() || task.request.is_some() || automatic::is_automatic(task.work.backup()) {
        return false;
    }
    let Some(timetable) = defaults::for_backups(backups.cx.world, backups.defaults) else { return false };
    let is_earlier_attempt = |outcome: &&Outcome| {
        let has_failed = outcome.work.is_backup() && outcome.request.is_none() && outcome.error.is_some();
        has_failed && !timetable.is_due(outcome.ended, backups.now)
    };
    if backups.state.outcomes.iter().filter(is_earlier_attempt).count() >= MOST_REPEATS {
        return false;
    }
    // As if the schedule had started none yet, which a coordinator of 0.4.0 reads in the same way.
    next.state.last_scheduled = 0;
    true
}

/// What keeps the pilots from starting tasks by themselves.
pub(super) fn conflict(backups: &Backups<'_>) -> Option<Conflict> {
    Running::observed(backups.cx.world, backups.cx.record).admit(Activity::Schedule).err()
}

/// Says why the scheduled backup does not start, if one is due. A standby takes none.
pub(super) fn note_held_backup(backups: &Backups<'_>, mut plan: Plan, why: impl Display) -> Plan {
    if backup_is_due(backups) && !backups.site.follows() {
        let subject = &backups.cx.world.set.object.name;
        plan.note(Verdict::Wait, subject, Rule::Backup, format!("the scheduled backup waits: {why}"));
    }
    plan
}

/// Whether a recorded time came from a clock that was ahead.
pub(super) fn is_ahead(time: u64, now: u64) -> bool {
    time > now.saturating_add(CLOCK_SKEW)
}

fn is_due(schedule: Option<Schedule>, last: u64, now: u64) -> bool {
    let next = schedule.and_then(|schedule| schedule.next_after(last));
    next.is_some_and(|next| next <= now || is_ahead(last, now))
}

/// Whether `backup.schedule` calls for a backup. None is taken of partly restored data.
pub(super) fn backup_is_due(backups: &Backups<'_>) -> bool {
    let timetable = defaults::for_backups(backups.cx.world, backups.defaults);
    let is_due = timetable.is_some_and(|timetable| timetable.is_due(backups.state.last_scheduled, backups.now));
    is_due && backups.details.incomplete.is_none() && !destination::is_removed(backups)
}

fn restore_new_cluster(backups: &Backups<'_>, plan: Plan) -> Decision {
    let world = backups.cx.world;
    let mut next = backups.next();
    let Some(RestoreFrom { source, backup }) = reports(world).find_map(|report| report.restore_from.as_ref()) else {
        next.state.awaits_restore = false;
        let fact = "`restoreFrom` was removed: the cluster starts without a restore".to_owned();
        return backups.write(plan, next, Action::Restore, fact);
    };
    if [Action::Restore, Action::Replace].into_iter().any(|action| failed_lately(backups, action, RESTORE_RETRY)) {
        return Ok(plan.wait(
            &world.set.object.name,
            Rule::Restore,
            "the restore for `restoreFrom` failed and will be retried",
        ));
    }
    let mut begun = backups.details.incomplete.iter().flat_map(|incomplete| &incomplete.works);
    let is_earlier_attempt = |begun: &&BackupTask| {
        let is_same_source = begun.source().cluster == source.cluster && begun.source().id.is_none();
        matches!(begun, BackupTask::Restore { .. }) && begun.is_whole() && is_same_source
    };
    let work = match begun.rfind(is_earlier_attempt) {
        // What an earlier attempt has left is replaced, after an approval, and with the same backup.
        Some(begun) if backup == LATEST && begun.source() == source => BackupTask::replace(begun.backup()),
        Some(_) => BackupTask::replace(backup),
        None => BackupTask::restore(backup),
    };
    let work = work.with_source(source.clone());
    backups.open(plan, next, work, Origin::Automatic("by `restoreFrom`"))
}

pub(super) fn failed_lately(backups: &Backups<'_>, action: Action, pause: u64) -> bool {
    let last = backups.last_outcome(&[action]).filter(|outcome| outcome.request.is_none());
    last.is_some_and(|outcome| outcome.error.is_some() && backups.now.abs_diff(outcome.ended) < pause)
}
