//! The backups that follow the creation of a cluster, a new destination, a restore and a recovery.
//!
//! They may hold no data yet, or the damage of an accident, so they take the place of no other backup.

use super::schedule::failed_lately;
use super::{Backups, Origin, archive, defaults, describe, intake, keys, task};
use crate::job::old_data;
use crate::plan::{Decision, Plan};
use crate::world::ObservedState;
use protocol::backup::protection::{
    BackupCause, DueBackup, FIRST_SUFFIX, Protection, ProtectionReport, is_first_backup,
};
use protocol::backup::{Action, BackupTask, BackupsRecord, LATEST, Step, Task};
use protocol::cause::Ending;
use protocol::job::JobsRecord;
use protocol::record::{ClusterState, entry};
use protocol::restore::Source;

/// Ends the name of a backup that follows a new destination, a restore or a recovery, unless it closes a gap in the log archive.
const AUTO_SUFFIX: &str = "-auto";
/// For how many seconds the backup waits for all members to join.
const AWAITS_MEMBERS: u64 = 600;

/// Whether neither a user nor a schedule has asked for this backup.
pub fn is_automatic(name: &str) -> bool {
    !suffix(name).is_empty()
}

/// The end of an automatic backup's name, which tells its cause. Empty for other backups.
pub(super) fn suffix(name: &str) -> &'static str {
    let suffixes = [FIRST_SUFFIX, AUTO_SUFFIX, archive::GAP_SUFFIX];
    suffixes.into_iter().find(|suffix| name.ends_with(suffix)).unwrap_or_default()
}

/// Starts the backup that is due. It enters the queue only when it can run, so that it holds up no request.
pub(super) fn start(backups: &Backups<'_>, plan: Plan) -> Decision {
    let Backups { cx, state, details, protection, now, .. } = *backups;
    let Some(due) = protection.due else { return require_backup(backups, plan) };
    let wanted = cx.world.requested_size().unwrap_or_else(|| cx.world.wanted());
    let is_short = u32::try_from(cx.record.members.len()).is_ok_and(|members| members < wanted);
    let awaits_members = (is_short || cx.record.intent.is_some()) && now.abs_diff(due.since) < AWAITS_MEMBERS;
    // A join that is under way is worth any wait if it spares the clients a pause.
    let stops_writes = cx.world.traits.backs_up_secondary
        && cx.world.database_rules().backup_stops_acknowledging()
        && cx.record.intent.is_some()
        && archive::has_too_few_members(backups);
    if awaits_members
        || stops_writes
        || failed_lately(backups, Action::Create, archive::BACKUP_RETRY)
        || !task::could_back_up(backups, due.since)
    {
        return Ok(plan);
    }
    let has_archive = details.archives_log && !state.complete.is_empty();
    let origin = match due.cause {
        BackupCause::NewCluster => Origin::Protection { why: "because the cluster is new", suffix: FIRST_SUFFIX },
        // The cluster has data, so the name must not be that of a backup that `latest` takes for empty.
        BackupCause::NoBackup => Origin::Protection { why: "because the destination has none", suffix: AUTO_SUFFIX },
        BackupCause::Reseed if has_archive => Origin::Gap,
        BackupCause::Reseed | BackupCause::Restore => {
            Origin::Protection { why: "after a restore or recovery", suffix: AUTO_SUFFIX }
        }
    };
    backups.open(plan, backups.next(), BackupTask::create(""), origin)
}

/// Makes a backup due if the destination has none of this cluster, unless a user has cancelled the last attempt.
fn require_backup(backups: &Backups<'_>, plan: Plan) -> Decision {
    let last = backups.last_outcome(&[Action::Create]);
    let was_cancelled = last.is_some_and(|outcome| outcome.ending() == Ending::Cancelled);
    // A changed destination reaches the pods one by one, so the last backup may have gone to the old one.
    let is_too_soon = last.is_some_and(|outcome| backups.now.abs_diff(outcome.ended) < archive::BACKUP_RETRY);
    let has_none = backups.state.complete.is_empty() || keys::finds_no_backup(backups) && !is_too_soon;
    if !has_none || was_cancelled || !backups.cx.world.pilots_have_one_version() {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.protection.due = Some(DueBackup { cause: BackupCause::NoBackup, since: backups.now });
    backups.write(plan, next, Action::Create, "the destination has no backup of this cluster".to_owned())
}

/// Whether this is a backup that stays due, and that a restore is waiting for.
pub(super) fn delays_restore(backups: &Backups<'_>, task: &Task) -> bool {
    let is_due = task.work.is_backup() && is_automatic(task.work.backup()) && backups.protection.due.is_some();
    is_due && task.step < Step::Commit && intake::restore_is_pending(backups)
}

/// Drops a task that stays due. It has not failed, so it gets no outcome.
pub(super) fn postpone(backups: &Backups<'_>, plan: Plan, task: &Task) -> Decision {
    let mut next = backups.next();
    next.state.task = None;
    backups.write(plan, next, task.work.action(), format!("{} is postponed for a restore", describe(&task.work)))
}

/// Keeps `latest` the same from one restore of the cluster's own backups to the next. Returns a note if that skips a backup.
pub(super) fn skip_for_latest(state: &BackupsRecord, work: &mut BackupTask) -> Option<String> {
    if work.backup() != LATEST || *work.source() != Source::default() {
        return None;
    }
    let skipped = state.complete.last().filter(|newest| newest.name.ends_with(AUTO_SUFFIX))?;
    let earlier = state.complete.iter().rfind(|backup| !backup.name.ends_with(AUTO_SUFFIX))?;
    if is_first_backup(&earlier.name) {
        return None;
    }
    work.set_backup(&earlier.name);
    Some(format!(
        "`latest` skips {}, which the pilots took after a restore or recovery: name it to restore it",
        skipped.name
    ))
}

/// What the coordinator gossips. `None` if there is nothing, and until it has fenced the cluster state.
pub fn protection_report(world: &ObservedState, record: &ClusterState) -> Option<ProtectionReport> {
    let Protection { due, drills, removal, .. } = &record.jobs.protection;
    let is_for_joiner = removal.as_ref().is_some_and(|removal| old_data::joiner(record) == Some(&removal.member));
    let may_remove = (record.intent.is_none() || is_for_joiner) && !world.is_paused() && entry::check(record).is_ok();
    let timetable = defaults::for_backups(world, &record.jobs.backup_defaults);
    let report = ProtectionReport {
        backup_due: due.is_some(),
        only_first_backup: has_only_first_backup(&record.jobs),
        next_backup: world.clock.and_then(|now| timetable?.next_after(now)),
        drill_passed: drills.passed,
        drill_failed: drills.failure.is_some(),
        removal: if may_remove { removal.clone() } else { None },
    };
    (record.epoch == world.epoch && report != ProtectionReport::default()).then_some(report)
}

fn has_only_first_backup(jobs: &JobsRecord) -> bool {
    let newest = jobs.backups.iter().flat_map(|state| &state.complete).rfind(|backup| !backup.damaged);
    newest.is_some_and(|backup| is_first_backup(&backup.name)) && !jobs.backup_details.archives_log
}
