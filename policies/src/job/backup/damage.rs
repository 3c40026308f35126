//! What follows when a task finds a backup damaged or partial.
//!
//! Both set [`Summary::damaged`], so that the backup does not count. If reading it back cannot disprove
//! the finding, the reason is kept among its warnings.

use super::task::Current;
use super::{Backups, Next, Origin, intake, schedule};
use crate::plan::{Decision, Plan};
use protocol::backup::findings::Note;
use protocol::backup::holdings::Holdings;
use protocol::backup::{Action, BackupTask, BackupsRecord, LATEST, Outcome, Step, StepResult, Summary, findings};
use protocol::cause::{Damage, TaskError};
use protocol::restore::BackupDetails;

/// Records what a finished task has shown about its backup.
pub(super) fn record(
    backups: &Backups<'_>,
    next: &mut Next,
    current: Current<'_>,
    result: &Result<StepResult, TaskError>,
) {
    let work = &current.task.work;
    if matches!(work, BackupTask::Verify { .. } | BackupTask::Delete { .. }) {
        next.protection.suspects.remove(work.backup());
    }
    let error = result.as_ref().err().map(|error| Note::from(error.to_string()));
    let damage = result.as_ref().err().and_then(|error| error.cause().damage());
    if damage == Some(Damage::Object)
        && let Some(holdings) = error.as_ref().and_then(Note::holdings_at_end)
    {
        record_holdings(next, holdings);
    }
    if matches!(work, BackupTask::Delete { .. } | BackupTask::Thin { .. })
        && let Some(name) = error.as_ref().and_then(Note::other_damaged_backup)
    {
        record_other(next, name);
    }
    let Some(index) = position_of_read_backup(backups, &next.state, current) else { return };
    let backup = &mut next.state.complete[index];
    let warnings = next.details.warnings.entry(backup.name.clone()).or_default();
    if result.is_ok() && matches!(work, BackupTask::Drill { .. }) && warnings.iter().any(is_bad_data) {
        warnings.retain(|text| !is_bad_data(text));
        backup.damaged = findings::is_partial(warnings);
    }

    let notes = next.details.restore.iter().filter(|it| it.task == current.task.id).flat_map(|it| &it.notes);
    let mut has_bad_object = false;
    let of_notes = notes.map(|note| (note, note.damage()));
    for (text, damage) in error.iter().map(|error| (error, damage)).chain(of_notes) {
        match damage {
            Some(Damage::Object) => has_bad_object = true,
            Some(Damage::Data) if warnings.iter().any(is_bad_data) => {}
            Some(Damage::Data) => warnings.push(text.clone()),
            None => continue,
        }
        backup.damaged = true;
        backup.verified = None;
    }
    if has_bad_object && matches!(work, BackupTask::Verify { .. }) {
        next.protection.suspects.extend(neighbours(&next.state, &next.details, index));
    } else if has_bad_object {
        // A verification marks all bad objects, so that no backup reuses them.
        next.protection.suspects.insert(backup.name.clone());
    }
}

/// Marks a backup that a task about another one could not read. Its verification then confirms or clears the mark.
pub(super) fn record_other(next: &mut Next, name: &str) {
    let Some(backup) = next.state.complete.iter_mut().find(|backup| backup.name == name && !backup.damaged) else {
        return;
    };
    backup.damaged = true;
    backup.verified = None;
    next.protection.suspects.insert(backup.name.clone());
}

/// The good backups that may share a bad object with the one at this index. Only consecutive backups share one.
fn neighbours(state: &BackupsRecord, details: &BackupDetails, index: usize) -> Vec<String> {
    // The verification of such a backup fails in any case, so it says nothing about the object.
    let can_tell = |backup: &&Summary| lasting_fault(details, &backup.name).is_none();
    let earlier = state.complete[..index].iter().rfind(can_tell);
    let later = state.complete[index + 1..].iter().find(can_tell);
    earlier.into_iter().chain(later).filter(|backup| !backup.damaged).map(|backup| backup.name.clone()).collect()
}

/// Marks the listed backups that the destination no longer has.
pub(super) fn record_holdings(next: &mut Next, holdings: &Holdings) {
    next.protection.suspects.retain(|name| !holdings.lacks(name));
    for backup in next.state.complete.iter_mut().filter(|backup| holdings.lacks(&backup.name)) {
        backup.damaged = true;
        backup.verified = None;
    }
}

/// What a verification or drill of `latest` reads, if a member has `found` this name for it, or still has `latest`.
///
/// A destination that has lost its newest backup would offer an older one, which would pass in its place.
pub(super) fn latest_to_read<'a>(state: &'a BackupsRecord, found: &'a str) -> &'a str {
    let Some(newest) = newest_good(state) else { return found };
    let mut earlier = state.complete.iter().take_while(|backup| backup.name != newest.name);
    if found == LATEST || earlier.any(|backup| backup.name == found) { &newest.name } else { found }
}

/// Where the backup that this task has read is listed. Another cluster's backup can have the same name as one of ours.
fn position_of_read_backup(backups: &Backups<'_>, state: &BackupsRecord, current: Current<'_>) -> Option<usize> {
    let work = &current.task.work;
    match work {
        BackupTask::Verify { .. } | BackupTask::Drill { .. } | BackupTask::Restore { .. } => {}
        BackupTask::Create { .. }
        | BackupTask::Delete { .. }
        | BackupTask::Thin { .. }
        | BackupTask::Keep { .. }
        | BackupTask::Promote { .. }
        | BackupTask::Unknown(_) => return None,
    }
    let source = work.source();
    let is_own = match current.restore.and_then(|restore| restore.cluster_id.as_deref()).or(source.id.as_deref()) {
        Some(id) => id == backups.cx.record.cluster.as_str(),
        None => source.cluster.is_none(),
    };
    if !is_own || current.task.step == Step::Queued {
        return None;
    }
    let is_newest = work.backup() == LATEST && source.target.is_none();
    state.complete.iter().rposition(|backup| is_newest || backup.name == work.backup())
}

pub(super) fn is_bad_data(warning: &Note) -> bool {
    warning.damage_as_warning() == Some(Damage::Data)
}

/// The warning that keeps a backup from counting, even if all its objects can be read.
pub(super) fn lasting_fault<'a>(details: &'a BackupDetails, backup: &str) -> Option<&'a Note> {
    details.warnings.get(backup)?.iter().find(|text| is_bad_data(text) || text.missing().is_some())
}

/// The error to record for a backup or a restore that has finished without some of the data.
pub(super) fn shortfall(details: &BackupDetails, current: Current<'_>) -> Option<Note> {
    let task = current.task;
    let notes = if task.work.is_backup() {
        details.warnings.get(task.work.backup())?
    } else {
        &details.restore_of(&task.id).filter(|restore| !restore.dry_run)?.notes
    };
    let missing: Vec<&str> = notes.iter().filter_map(Note::missing).collect();
    if missing.is_empty() { None } else { Some(findings::partial(missing.join("; ")).into()) }
}

/// The warnings of a backup, as part of a sentence.
pub(super) fn join(warnings: &[Note]) -> String {
    warnings.iter().map(Note::as_str).collect::<Vec<_>>().join("; ")
}

pub(super) fn newest_good(state: &BackupsRecord) -> Option<&Summary> {
    state.complete.iter().rfind(|backup| !backup.damaged)
}

/// Whether the next backup must trust nothing that is stored.
pub(super) fn needs_fresh_backup(state: &BackupsRecord, details: &BackupDetails) -> bool {
    let Some(newest) = state.complete.last() else { return false };
    let is_partial = details.warnings.get(&newest.name).is_some_and(|warnings| findings::is_partial(warnings));
    let took_newest = |outcome: &Outcome| outcome.work.is_backup() && outcome.work.backup() == newest.name;
    let mut since = state.outcomes.iter().rev().take_while(|outcome| !took_newest(outcome));
    (newest.damaged && !is_partial) || since.any(|outcome| outcome.damage().is_some())
}

/// The most urgent suspect: one that is known to have bad objects, or else the newest.
fn suspect<'a>(backups: &Backups<'a>) -> Option<&'a Summary> {
    let suspects = backups.state.complete.iter().filter(|backup| backups.protection.suspects.contains(&backup.name));
    suspects.max_by_key(|backup| backup.damaged)
}

/// The backup to verify now. Marking bad objects goes before a new backup, and the search for a good one after it.
pub(super) fn to_verify<'a>(backups: &Backups<'a>) -> Option<&'a Summary> {
    let just_backed_up = backups.state.outcomes.last().is_some_and(|last| last.work.is_backup());
    let backup_is_due = backups.protection.due.is_some() || schedule::backup_is_due(backups);
    suspect(backups).filter(|backup| backup.damaged || !backup_is_due || just_backed_up)
}

/// The backup whose bad objects the requested backup would reuse.
pub(super) fn to_verify_before_request<'a>(backups: &Backups<'a>) -> Option<&'a Summary> {
    let damaged = suspect(backups).filter(|backup| backup.damaged && !backups.site.follows())?;
    intake::pending(backups)?.is_backup().then_some(damaged)
}

pub(super) fn verify(backups: &Backups<'_>, plan: Plan, backup: &Summary) -> Decision {
    let why = if backup.damaged {
        "because another task could not read it"
    } else {
        "because it may share objects with a damaged backup"
    };
    let work = BackupTask::verify(&backup.name);
    backups.open(plan, backups.next(), work, Origin::Automatic(why))
}

/// Whether the running task is such a verification, and a restore is waiting for it.
pub(super) fn delays_restore(backups: &Backups<'_>) -> bool {
    let (Some(task), Some(suspect)) = (&backups.state.task, suspect(backups)) else { return false };
    let is_own_idea = task.request.is_none() && task.work.action() == Action::Verify;
    is_own_idea && task.work.backup() == suspect.name && intake::restore_is_pending(backups)
}

/// Whether it is unknown which backups are good. Corrupt data comes from a member, so later backups may have it too.
pub(super) fn holds_retention(backups: &Backups<'_>) -> bool {
    let has_bad_data = backups.details.warnings.values().flatten().any(is_bad_data);
    suspect(backups).is_some() || (has_bad_data && backups.protection.drills.failure.is_some())
}
