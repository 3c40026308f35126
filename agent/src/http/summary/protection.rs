//! What the backups and the log archive would bring back if the cluster were lost now.

use super::admin::AdminView;
use super::site;
use super::writes::Writes;
use protocol::admin::AdminReport;
use protocol::backup::protection::ProtectionReport;
use steps::pilot::state::StateDocument;

/// The writes that only the members' volumes hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum AtRisk {
    /// There is no usable backup.
    Everything,
    /// The backups are from before a restore or recovery.
    SinceRestore,
    /// Those after the newest backup, which started at this time in Unix seconds.
    SinceBackup(u64),
    /// Those after the end of the log archive, in Unix seconds.
    SinceArchive(u64),
}

/// The coordinator's report.
pub(crate) fn report<'a>(state: &StateDocument, writes: &'a Writes) -> Option<&'a ProtectionReport> {
    writes.members.get(&state.coordinator.as_ref()?.pilot)?.protection.as_ref()
}

/// Whether a gap in the log archive needs no one: a backup is due or running, or the primary has yet to look after the last one.
///
/// A backup or an archive that fails has a condition of its own.
pub(super) fn is_closing_gap(state: &StateDocument, admin: &AdminView) -> bool {
    let Some(backups) = &state.backups else { return false };
    let (_, sequence) = backups.revision;
    let mut archives = state.members.iter().filter_map(|member| admin.report(&member.name)?.archive.as_ref());
    backups.task.as_ref().is_some_and(|task| task.work.is_backup())
        || report(state, &admin.writes).is_some_and(|report| report.backup_due)
        || archives.any(|archive| archive.surveyed != Some(sequence) && backups.task.is_none())
}

/// Whether the cluster is known to have no usable backup: it has no destination, or none has completed.
pub(super) fn has_no_backup(state: &StateDocument) -> bool {
    match &state.backups {
        Some(backups) => backups.newest.is_none(),
        None => {
            let mut reports = state.members.iter().filter_map(|member| member.report.as_ref());
            reports.all(|report| report.jobs.backup.is_none())
        }
    }
}

/// `None` without a backup destination, and if clients write elsewhere.
pub(crate) fn at_risk(state: &StateDocument, admin: &AdminView) -> Option<AtRisk> {
    if site::is_fenced(state, admin) {
        return None;
    }
    let Some(backup) = state.backups.as_ref()?.newest else { return Some(AtRisk::Everything) };
    if report(state, &admin.writes).is_some_and(|report| report.backup_due) {
        return Some(AtRisk::SinceRestore);
    }
    let reports = state.members.iter().filter_map(|member| admin.report(&member.name));
    let mut archives = reports.clone().filter_map(|report| report.archive.as_ref());
    if archives.any(|archive| archive.missing_key.is_some() && archive.restorable.is_empty()) {
        return Some(AtRisk::Everything);
    }
    let end = archive_end(backup, reports, admin.writes.archive_end);
    Some(end.filter(|end| *end >= backup).map_or(AtRisk::SinceBackup(backup), AtRisk::SinceArchive))
}

/// Up to when the backup of this time and the log after it restore. Only a primary tells, so without one the `known` end stands.
pub(crate) fn archive_end<'a>(
    backup: u64,
    reports: impl Iterator<Item = &'a AdminReport>,
    known: Option<u64>,
) -> Option<u64> {
    let archives = reports.filter_map(|report| report.archive.as_ref());
    let mut archives = archives.filter(|it| it.surveyed.is_some() || !it.restorable.is_empty()).peekable();
    if archives.peek().is_none() {
        return known;
    }
    let ends = archives.filter_map(|archive| {
        let (last, earlier) = archive.restorable.split_last()?;
        // The later ranges then start with backups that are damaged.
        if let Some(own) = earlier.iter().find(|range| range.to / 1000 > backup) {
            return Some(own.to / 1000);
        }
        let restorable = last.to;
        // Log after a gap restores nothing.
        let is_unbroken = archive.surveyed.is_some() && !archive.needs_backup;
        let end = if is_unbroken { archive.complete_until.unwrap_or(restorable) } else { restorable };
        Some(end / 1000)
    });
    ends.max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_end_stands_until_a_primary_has_surveyed_the_archive() {
        let mut report = AdminReport::default();
        assert_eq!(archive_end(10, [&report].into_iter(), Some(90)), Some(90));
        report.archive.get_or_insert_default();
        assert_eq!(archive_end(10, [&report].into_iter(), Some(90)), Some(90));
        report.archive.get_or_insert_default().surveyed = Some(100);
        assert_eq!(archive_end(10, [&report].into_iter(), Some(90)), None);
    }
}
