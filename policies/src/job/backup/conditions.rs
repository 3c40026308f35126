//! The conditions about backups. Each is derived from the cluster state.

use super::archive::{self, LOG_ARCHIVE_FAILING, LOG_ARCHIVE_GAP};
use super::destination::{self, BACKUP_DESTINATION_REMOVED};
use super::keys::{self, BACKUP_KEY_MISSING};
use super::{Backups, damage, defaults, describe, drills, left_out, progress, schedule, standby, task, time};
use crate::plan::{Decision, Plan, Rule};
use crate::policy::schedule::rfc3339;
use protocol::backup::findings::Note;
use protocol::backup::{Action, BackupTask, LATEST, Outcome, Step, findings};
use protocol::cause::Ending;
use protocol::record::{Approval, Condition};
use protocol::restore::RestoreStep;

/// The last backup, verification or deletion by retention failed.
pub const BACKUP_FAILED: &str = "BackupFailed";
/// A scheduled backup or verification has not succeeded within `backup.deadline`.
pub const BACKUP_OVERDUE: &str = "BackupOverdue";
/// The last restore failed, or the running one keeps failing.
pub const RESTORE_FAILED: &str = "RestoreFailed";
/// A restore ended after it had begun to change data. No backup is taken or deleted.
pub const RESTORE_INCOMPLETE: &str = "RestoreIncomplete";
/// A restore that replaces data waits for approval.
pub const RESTORE_PENDING: &str = "RestorePending";

/// How long a failed restore is reported, in seconds. Unlike a backup, it may never be repeated.
const RESTORE_FAILURE_SHOWN: u64 = 86_400;

/// Plans a write for the first condition that differs from the recorded one.
pub(super) fn update(backups: &Backups<'_>, plan: Plan) -> Decision {
    let cx = backups.cx;
    let (pending, approval) = pending_approval(backups).unzip();
    let (removed, giving_up) = destination::condition(backups).unzip();
    let wanted = [
        (BACKUP_DESTINATION_REMOVED, Rule::Backup, removed, giving_up),
        (RESTORE_PENDING, Rule::Restore, pending, approval),
        (RESTORE_FAILED, Rule::Restore, restore_failure(backups), None),
        (RESTORE_INCOMPLETE, Rule::Restore, incomplete(backups), None),
        (BACKUP_FAILED, Rule::Backup, backup_failure(backups).or_else(|| wrong_date(backups)), None),
        (BACKUP_OVERDUE, Rule::Backup, overdue(backups).or_else(|| drills::overdue(backups)), None),
        (drills::DRILL_FAILED, Rule::Backup, backups.protection.drills.failure.clone(), None),
        (BACKUP_KEY_MISSING, Rule::Backup, keys::missing(backups), None),
        (LOG_ARCHIVE_GAP, Rule::Backup, archive::gap(backups), None),
        (LOG_ARCHIVE_FAILING, Rule::Backup, archive::failure(backups), None),
    ];
    let of_site = standby::conditions::wanted(backups).map(|(kind, message)| (kind, Rule::Restore, message, None));
    for (kind, rule, mut message, approval) in wanted.into_iter().chain(of_site) {
        // Without a destination, nothing could end the others.
        let is_moot = kind != BACKUP_DESTINATION_REMOVED && destination::is_removed(backups);
        if rule == Rule::Backup && (backups.site.follows() || is_moot) {
            message = None;
        }
        if cx.record.condition(kind).map(|condition| &condition.message) == message.as_ref() {
            continue;
        }
        let Some(message) = message else {
            if kind == BACKUP_KEY_MISSING {
                return keys::resolve(backups, plan);
            }
            return cx.write(plan, |record| record.say_no_more(kind), rule, format!("{kind} no longer applies"));
        };
        let (kind, reason) = (kind.to_owned(), rule.word().to_owned());
        let condition = Condition { kind, status: true, reason, message: message.clone(), approval };
        return cx.write(plan, |record| record.say(condition), rule, message);
    }
    Ok(plan)
}

fn pending_approval(backups: &Backups<'_>) -> Option<(String, Approval)> {
    let task = backups.state.task.as_ref().filter(|task| task.step == Step::Approval)?;
    let claim = task::approval_claim(backups.cx.world, task)?.object.name.clone();
    let what =
        if task.work.is_whole() { "everything that it contains".to_owned() } else { task.work.selection().to_string() };
    let since = task.work.target_time().ok().flatten().map_or_else(|| "that backup".to_owned(), time::format);
    let left_out = left_out(backups.details, task);
    let message = format!(
        "backup {} passed its checks and will replace {what}. Writes since {since} will be lost. Stop the clients and \
         run `pilot approve {}`, or run `pilot backup cancel`{left_out}",
        task.work.backup(),
        task.id
    );
    Some((message, Approval { operation: task.id.clone(), claim }))
}

fn reported_error(outcome: &Outcome) -> Option<&Note> {
    match outcome.ending() {
        Ending::Succeeded | Ending::Cancelled => None,
        Ending::BadObject | Ending::Failed => outcome.error.as_ref(),
    }
}

fn restore_failure(backups: &Backups<'_>) -> Option<String> {
    if let Some(current) = backups.current().filter(|current| current.has_changed_data()) {
        let member = progress::failing_member(backups.cx.world, current)?;
        let what = describe(&current.task.work);
        return Some(format!(
            "{what} keeps failing on {member} and is being retried: `pilot backup list` shows the error"
        ));
    }
    let last = backups.last_outcome(&[Action::Restore, Action::Replace])?;
    let error = reported_error(last)?;
    if backups.details.restore.as_ref().is_some_and(|restore| restore.dry_run && restore.request == last.request) {
        return None;
    }
    if was_refused(backups, last) {
        return None;
    }
    (backups.now.abs_diff(last.ended) < RESTORE_FAILURE_SHOWN)
        .then(|| findings::describe_error(&describe(&last.work), error))
}

/// Whether a user's restore has ended without changing data or finding damage. That user has got the error.
fn was_refused(backups: &Backups<'_>, last: &Outcome) -> bool {
    let own = backups.details.restore.as_ref().filter(|restore| restore.request == last.request);
    let has_changed_data = own.and_then(|restore| restore.step).is_some_and(RestoreStep::changes_data);
    last.request.is_some()
        && matches!(last.work, BackupTask::Restore { .. })
        && last.ending() == Ending::Failed
        && !has_changed_data
        && backups.details.incomplete.is_none()
}

fn incomplete(backups: &Backups<'_>) -> Option<String> {
    let work = backups.details.incomplete.as_ref()?.works.last()?;
    let what = if work.is_whole() { "the data".to_owned() } else { work.selection().to_string() };
    Some(format!(
        "{} did not finish, so {what} may be incomplete, and no backup is taken or deleted. Run the restore again, or \
         accept the data as it is with `pilot backup release`",
        describe(work)
    ))
}

fn backup_failure(backups: &Backups<'_>) -> Option<String> {
    let failed = [Action::Create, Action::Verify, Action::Delete].into_iter().find_map(|action| {
        // A mistyped name is reported to the user who typed it.
        let last = backups.last_outcome(&[action]).filter(|last| action == Action::Create || last.request.is_none())?;
        if action == Action::Verify && is_superseded(backups, last.work.backup()) {
            return None;
        }
        let error = reported_error(last)?;
        if error.other_damaged_backup().is_some_and(|name| is_superseded(backups, name)) {
            return None;
        }
        Some(findings::describe_error(&describe(&last.work), error))
    });
    let damaged = backups.state.complete.last().filter(|newest| newest.damaged);
    failed.or(damaged.map(|newest| {
        let name = &newest.name;
        let fallback = match damage::newest_good(backups.state) {
            Some(good) => format!("The newest without known damage is {}", good.name),
            None => "No good backup is left".to_owned(),
        };
        let message = format!("the newest backup, {name}, is damaged: take a new one. {fallback}");
        match backups.details.warnings.get(name) {
            Some(warnings) => format!("{message}. Note that {}", damage::join(warnings)),
            None => message,
        }
    }))
}

fn wrong_date(backups: &Backups<'_>) -> Option<String> {
    let newest = backups.state.complete.last().filter(|newest| schedule::is_ahead(newest.created, backups.now))?;
    Some(format!(
        "the newest backup, {}, is dated {}, which is in the future: check the clocks of the nodes, and take a new backup",
        newest.name,
        rfc3339(newest.created)
    ))
}

/// Whether a good backup has been taken after this one, which is damaged or has been deleted.
fn is_superseded(backups: &Backups<'_>, name: &str) -> bool {
    let listed = &backups.state.complete;
    let is_written_off = name != LATEST && listed.iter().all(|backup| backup.name != name || backup.damaged);
    is_written_off && listed.last().is_some_and(|newest| !newest.damaged)
}

fn overdue(backups: &Backups<'_>) -> Option<String> {
    let Backups { cx, state, details, now, .. } = *backups;
    let policy = &cx.world.policy.backup;
    let is_overdue = |due: Option<u64>| due.is_some_and(|due| now > due.saturating_add(policy.deadline.as_secs()));
    let good = state.complete.iter().filter(|backup| !backup.damaged);
    let newest = good.map(|backup| backup.created).rfind(|created| !schedule::is_ahead(*created, now));
    let timetable = defaults::for_backups(cx.world, backups.defaults);
    let next_backup = timetable.and_then(|timetable| timetable.next_after(newest.unwrap_or(state.since)));
    let last_verified = state.last_verified.unwrap_or(state.since);
    let next_verification = policy.verify_schedule().and_then(|schedule| schedule.next_after(last_verified));
    let (what, setting) = if is_overdue(next_backup) {
        ("backup", "schedule")
    } else if newest.is_some() && is_overdue(next_verification) {
        ("verification", "verifySchedule")
    } else {
        return None;
    };
    let remedy = if cx.world.is_paused() {
        "the cluster is paused, so run `pilot resume`".to_owned()
    } else if details.incomplete.is_some() {
        "a restore did not finish, so run it again or run `pilot backup release`".to_owned()
    } else if let Some(conflict) = schedule::conflict(backups).filter(|_| state.task.is_none()) {
        conflict.to_string()
    } else {
        "run `pilot backup list`".to_owned()
    };
    Some(format!("no {what} has succeeded within `backup.deadline` of its time in `backup.{setting}`: {remedy}"))
}
