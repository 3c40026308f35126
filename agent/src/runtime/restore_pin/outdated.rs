//! Keeps a restore from passing off outdated data, when another site or a later cluster has taken the writes.

use crate::backup::{Backup, BackupSettings, Repository, Result};
use driver_core::internal::backup::{Wanted, check_sites, earlier_clusters, last_write};
use policies::job::backup::time;
use protocol::archive::target_time;
use protocol::backup::{Action, Assignment, Failure, LATEST, Work};
use protocol::internal::restore_target::{LEFT_OUT, is_to_latest};
use protocol::restore::Source;

/// Refuses a restore that lacks another site's writes, and warns of one that may. The backup's log ends at `end`.
pub(super) async fn other_site_note(
    repository: &Repository,
    backup: &Backup,
    requested: &Work,
    target: Option<u64>,
    end: u64,
) -> Result<Option<String>> {
    let wanted = match target {
        _ if is_to_latest(requested) => Wanted::Latest(target),
        Some(target) => Wanted::Time(target),
        None if requested.backup == LATEST => Wanted::Latest(None),
        None => Wanted::Backup,
    };
    let Some(doubt) = check_sites(repository, backup, wanted).await? else { return Ok(None) };
    // Only a restore that replaces data waits for an approval, before which the user reads the note.
    if doubt.needs_consent() && requested.action != Action::Replace && requested.backup == LATEST {
        return Err(Failure::permanent(format!(
            "cannot restore to {}: {doubt}. Restore from the other site's destination, or name backup {} to go on without them",
            target.map_or_else(|| "`latest`".to_owned(), time::format),
            backup.marker.name
        )));
    }
    Ok(Some(format!("{LEFT_OUT} {}. WARNING: {doubt}", time::format(end))))
}

/// Refuses a `restoreFrom` that was left in the values, if the cluster that it once made has stored newer data.
///
/// The restore has the data of the cluster with the ID `chosen`, at the time `restored`. If that cluster still runs, as when a
/// test cluster is refreshed from production, its data is the newer, and an earlier installation gets only a warning.
/// Only a log archive shows that, and `archived` is the backup if it has one.
pub(super) async fn later_cluster_note(
    settings: &BackupSettings,
    task: &Assignment,
    chosen: Option<&str>,
    restored: u64,
    archived: Option<(&Repository, &Backup)>,
) -> Result<Option<String>> {
    let (Some(from), Some(chosen)) = (&task.work.from, chosen) else { return Ok(None) };
    let backup = &task.work.backup;
    if settings.restore_from != Some(format!("{from}/{backup}")) || !task.work.only.is_empty() {
        return Ok(None);
    }
    let mut clusters = earlier_clusters(settings, task.cluster.as_str()).await?;
    let own_chosen = clusters.iter().position(|cluster| cluster.home.rsplit('/').next() == Some(chosen));
    if let Some(index) = own_chosen {
        clusters.remove(index);
    }
    let source_end = match archived {
        Some((repository, backup)) if !clusters.is_empty() => last_write(repository, &backup.home).await?,
        Some(_) | None => None,
    };
    let Some(later) = clusters
        .iter()
        .rfind(|cluster| cluster.may_continue(restored) || source_end.is_some_and(|end| cluster.outlives(end)))
    else {
        let (None, Some(earlier)) = (own_chosen, clusters.last()) else { return Ok(None) };
        return Ok(Some(format!(
            "WARNING: this restore has no write of {}, an earlier installation whose backups in this cluster's destination \
             reach {}",
            earlier.home,
            time::format(earlier.last_write)
        )));
    };
    let target =
        if is_to_latest(&task.work) { Some(LATEST.to_owned()) } else { target_time(&task.work)?.map(time::format) };
    let to = target.map(|target| format!(" --to {target}")).unwrap_or_default();
    let name = &settings.cluster;
    Err(Failure::permanent(format!(
        "an earlier installation has later data in this cluster's destination, up to {}: set `restoreFrom: {{ cluster: \
         {name}, backup: {}, time: latest }}`, without `source`. For the older data, run `pilot backup restore {name} \
         {backup} --from {}/{chosen}{to}`",
        time::format(later.last_write),
        later.newest.name,
        Source::of(&task.work).cluster.unwrap_or_default(),
    )))
}
