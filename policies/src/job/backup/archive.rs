//! The coordinator's part in the log archive: its conditions, and the backup that closes a gap.

use super::schedule::failed_lately;
use super::{Backups, Origin, reports, time};
use crate::assess::primary;
use crate::plan::{Decision, Plan};
use humantime::format_duration;
use protocol::archive::{ArchiveStatus, GapBackup};
use protocol::backup::{Action, BackupTask, LATEST};
use std::time::Duration;

/// The log archive leads from no backup to the present, so recent times cannot be restored.
pub const LOG_ARCHIVE_GAP: &str = "LogArchiveGap";
/// The primary's pilot cannot store the database's log.
pub const LOG_ARCHIVE_FAILING: &str = "LogArchiveFailing";

/// The pause after a failed backup, in seconds.
pub(super) const BACKUP_RETRY: u64 = 300;
/// Ends the name of a backup that closes a gap.
pub(super) const GAP_SUFFIX: &str = "-gap";
/// The most such backups in a row. Retention does not limit them, and an archive that cannot keep up has gap after gap.
const MOST_GAP_BACKUPS: usize = 10;
/// With this many members, writes go on while one of them takes a backup.
const ENOUGH_MEMBERS: u32 = 3;

/// Whether the pilots took this backup for a gap. Those often follow an accident, and so may hold its damage.
pub(super) fn is_gap_backup(name: &str) -> bool {
    name.ends_with(GAP_SUFFIX)
}

/// The warning for a restore whose `latest` has turned out to be this backup.
pub(super) fn latest_note(requested: &BackupTask, found: &str) -> Option<String> {
    let is_plain_latest = requested.backup() == LATEST && requested.source().target.is_none();
    (is_plain_latest && is_gap_backup(found)).then(|| {
        "the pilots took this backup after a restore, a recovery or a gap in the log archive. For the data from before \
         that, name an earlier backup or a time"
            .to_owned()
    })
}

/// What the primary reports. A deposed one may go on archiving, but knows less.
pub(super) fn status<'a>(backups: &Backups<'a>) -> Option<&'a ArchiveStatus> {
    let cx = backups.cx;
    if !cx.world.traits.has_primary {
        return None;
    }
    cx.world.admin(primary::current(cx)?)?.archive.as_ref()
}

/// The status, if it reflects every backup. An older one would have the same gap closed twice.
fn fresh_status<'a>(backups: &Backups<'a>) -> Option<&'a ArchiveStatus> {
    status(backups).filter(|status| backups.state.task.is_none() && status.surveyed == Some(backups.state.sequence))
}

/// A condition stays as it is while no pilot can tell, unless the destination was removed.
pub(super) fn recorded(backups: &Backups<'_>, kind: &str) -> Option<String> {
    reports(backups.cx.world).next()?;
    backups.cx.record.condition(kind).map(|condition| condition.message.clone())
}

/// The message of [`LOG_ARCHIVE_GAP`]. The archive starts with the first backup, so there is no gap before that.
pub(super) fn gap(backups: &Backups<'_>) -> Option<String> {
    backups.state.complete.first()?;
    let Some(status) = fresh_status(backups) else { return recorded(backups, LOG_ARCHIVE_GAP) };
    if let Some(committed) = status.unreplayable {
        return Some(format!(
            "the archived transaction of {} cannot be replayed, so no later time can be restored. The pilots take a backup \
             to close the gap. If this condition stays, run `pilot backup create`",
            time::format(committed)
        ));
    }
    if let Some(millis) = status.clock_went_back {
        return Some(format!(
            "the times in the database's log have gone back by {}, so some times cannot be restored. The pilots take one \
             backup to close the gap. Check the clocks of the nodes. If this condition stays, run `pilot backup create`",
            format_duration(Duration::from_secs(millis / 1000))
        ));
    }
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

/// Whether the archive has a gap for which [`close_gap`] has yet to start a backup.
pub(super) fn has_new_gap(backups: &Backups<'_>) -> bool {
    let is_untried = backups.details.gap_backup.is_none() && backups.details.incomplete.is_none();
    is_untried && status(backups).is_some_and(|status| status.needs_backup)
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

/// Starts one backup for each gap. If that does not close it, neither would more.
pub(super) fn close_gap(backups: &Backups<'_>, plan: Plan) -> Decision {
    let Backups { state, details, .. } = *backups;
    if state.complete.is_empty() {
        return Ok(plan);
    }
    let Some(status) = fresh_status(backups) else { return Ok(plan) };
    if !status.needs_backup {
        return forget_gap(backups, plan);
    }
    let taken = details.gap_backup.as_ref().filter(|taken| taken.history == status.history);
    // While one task follows another, no status shows that a gap has closed. So after a later backup, this may be a new one.
    let taken = taken.and_then(|taken| state.complete.last().filter(|backup| backup.name == taken.backup));
    // A changed Secret reaches the pods one by one, so that backup or the log after it may still have the old key.
    let may_lack_key = |created: u64| status.missing_key.is_some() && backups.now.abs_diff(created) >= BACKUP_RETRY;
    // Such statements come in series, and no status may have shown the archive as whole between two of them.
    let is_new_gap = |created: u64| status.unreplayable.is_some_and(|committed| committed / 1000 >= created);
    let was_taken = taken.is_some_and(|backup| !may_lack_key(backup.created) && !is_new_gap(backup.created));
    let in_a_row = state.complete.iter().rev().take_while(|backup| is_gap_backup(&backup.name)).count();
    if was_taken
        || in_a_row >= MOST_GAP_BACKUPS
        || has_too_few_members(backups)
        || failed_lately(backups, Action::Create, BACKUP_RETRY)
    {
        return Ok(plan);
    }
    let mut next = backups.next();
    next.details.gap_backup = Some(GapBackup::new(status.history.clone(), backups.new_name(&next, &Origin::Gap)));
    let work = BackupTask::create("");
    backups.open(plan, next, work, Origin::Gap)
}

/// After a restore the members join one by one, and a backup of one of the first two may stop writes.
pub(super) fn has_too_few_members(backups: &Backups<'_>) -> bool {
    let world = backups.cx.world;
    let awaited = world.requested_size().unwrap_or_else(|| world.wanted()).min(ENOUGH_MEMBERS);
    u32::try_from(backups.cx.record.members.len()).is_ok_and(|members| members < awaited)
}

fn forget_gap(backups: &Backups<'_>, plan: Plan) -> Decision {
    if backups.details.gap_backup.is_none() {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.details.gap_backup = None;
    backups.write(plan, next, Action::Create, "the log archive leads from a backup to the present again".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::restore::RestoreTarget;

    #[test]
    fn only_a_latest_that_is_a_gap_backup_gets_a_warning() {
        let latest = BackupTask::restore(LATEST);
        assert!(latest_note(&latest, "20300101-020000-4-gap").is_some());
        assert_eq!(latest_note(&latest, "20300101-020000-4"), None);
        let mut to_a_time = latest;
        to_a_time.set_target(Some(RestoreTarget::time(5)));
        assert_eq!(latest_note(&to_a_time, "20300101-020000-4-gap"), None);
    }
}
