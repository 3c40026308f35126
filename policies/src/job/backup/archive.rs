//! The coordinator's part in the log archive: its conditions, and the backup that closes a gap.

use super::schedule::failed_lately;
use super::{Backups, Origin};
use crate::assess::primary;
use crate::plan::{Decision, Plan};
use protocol::archive::{ArchiveStatus, GapBackup};
use protocol::backup::{Action, Work};

/// The log archive leads from no backup to the present, so recent times cannot be restored.
pub const LOG_ARCHIVE_GAP: &str = "LogArchiveGap";
/// The primary's pilot cannot store the database's log.
pub const LOG_ARCHIVE_FAILING: &str = "LogArchiveFailing";

/// The pause after a failed backup, in seconds.
const BACKUP_RETRY: u64 = 300;

/// What the primary reports. A deposed one may go on archiving, but knows less.
fn status<'a>(backups: &Backups<'a>) -> Option<&'a ArchiveStatus> {
    let cx = backups.cx;
    if !cx.world.traits().has_primary {
        return None;
    }
    cx.world.admin(primary::current(cx)?)?.archive.as_ref()
}

/// The status, if it reflects every backup. An older one would have the same gap closed twice.
fn fresh_status<'a>(backups: &Backups<'a>) -> Option<&'a ArchiveStatus> {
    status(backups).filter(|status| backups.state.task.is_none() && status.surveyed == Some(backups.state.sequence))
}

/// A condition stays as it is while no pilot can tell.
fn recorded(backups: &Backups<'_>, kind: &str) -> Option<String> {
    backups.cx.record.condition(kind).map(|condition| condition.message.clone())
}

/// The message of [`LOG_ARCHIVE_GAP`]. The archive starts with the first backup, so there is no gap before that.
pub(super) fn gap(backups: &Backups<'_>) -> Option<String> {
    backups.state.complete.first()?;
    let Some(status) = fresh_status(backups) else { return recorded(backups, LOG_ARCHIVE_GAP) };
    let message = "the log archive leads from no backup to the present, so recent times cannot be restored. The pilots take \
                   one backup to close the gap. If this condition stays, make the database keep its log for longer, and run \
                   `pilot backup create`";
    status.needs_backup.then(|| message.to_owned())
}

/// The message of [`LOG_ARCHIVE_FAILING`].
pub(super) fn failure(backups: &Backups<'_>) -> Option<String> {
    backups.state.complete.first()?;
    let Some(status) = status(backups) else { return recorded(backups, LOG_ARCHIVE_FAILING) };
    let error = status.error.as_ref()?;
    Some(format!("the log archive is falling behind, and gets a gap once the database discards its log: {error}"))
}

/// Records that the database has a log archive, so that `pilot backup list` knows when a report on it is missing.
pub(super) fn note_archive(backups: &Backups<'_>, plan: Plan) -> Decision {
    if plan.act.is_some() || backups.details.archives_log || status(backups).is_none() {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.details.archives_log = true;
    backups.write(plan, next, Action::Create, "the database's log is archived from the first backup on".to_owned())
}

/// Starts one backup for each gap.
///
/// If that does not close it, neither would more, and retention would soon delete the backups from before the gap.
pub(super) fn close_gap(backups: &Backups<'_>, plan: Plan) -> Decision {
    let Backups { state, details, .. } = *backups;
    let Some(status) = fresh_status(backups).filter(|_| !state.complete.is_empty()) else { return Ok(plan) };
    if !status.needs_backup {
        return forget_gap(backups, plan);
    }
    let was_taken = details.gap_backup.as_ref().is_some_and(|taken| {
        taken.history == status.history && state.complete.iter().any(|backup| backup.name == taken.backup)
    });
    // After a restore the primary is alone until the others have joined, and its backup would stop writes.
    let world = backups.cx.world;
    let awaits_secondary =
        backups.cx.record.members.len() == 1 && world.requested_size().unwrap_or_else(|| world.wanted()) > 1;
    if was_taken || awaits_secondary || failed_lately(backups, Action::Create, BACKUP_RETRY) {
        return Ok(plan);
    }
    let mut next = backups.next();
    next.details.gap_backup = Some(GapBackup::new(status.history.clone(), backups.new_name(&next)));
    let work = Work { action: Action::Create, ..Work::default() };
    backups.open(plan, next, work, Origin::Automatic("because the log archive has a gap"))
}

fn forget_gap(backups: &Backups<'_>, plan: Plan) -> Decision {
    if backups.details.gap_backup.is_none() {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.details.gap_backup = None;
    backups.write(plan, next, Action::Create, "the log archive leads from a backup to the present again".to_owned())
}
