//! Keeps a restore from passing off outdated data, when another site or a later cluster has taken the writes.

use driver_core::backup::{Backup, BackupSettings, Repository, Result, StoredCluster, Wanted, earlier_clusters};
use policies::job::backup::time;
use protocol::backup::findings::LEFT_OUT;
use protocol::backup::{Assignment, BackupTask, Failure, LATEST};
use protocol::restore::RestoreFrom;

/// Refuses a restore that lacks another site's writes, and warns of one that may. The backup's log ends at `end`.
pub(super) async fn other_site_note(
    repository: &Repository,
    backup: &Backup,
    requested: &BackupTask,
    target: Option<u64>,
    end: u64,
) -> Result<Option<String>> {
    let Some(doubt) = repository.check_sites(backup, wanted(requested, target)).await? else {
        return Ok(None);
    };
    // Only a restore that replaces data waits for an approval, before which the user reads the note.
    let waits_for_approval = requested.replaces();
    let names_backup = requested.backup() != LATEST;
    if doubt.needs_consent() && !waits_for_approval && !names_backup {
        let target = match target {
            Some(target) => time::format(target),
            None => "`latest`".to_owned(),
        };
        return Err(Failure::permanent(format!(
            "cannot restore to {target}: {doubt}. Restore from the other site's destination, or name backup {} to go \
             on without them",
            backup.marker.name
        )));
    }
    Ok(Some(format!("{LEFT_OUT} {}. WARNING: {doubt}", time::format(end))))
}

/// Which data the user expects from the restore.
fn wanted(requested: &BackupTask, target: Option<u64>) -> Wanted {
    if requested.is_to_latest() {
        return Wanted::Latest(target);
    }
    match target {
        Some(target) => Wanted::Time(target),
        None if requested.backup() == LATEST => Wanted::Latest(None),
        None => Wanted::Backup,
    }
}

/// Refuses a `restoreFrom` that was left in the values, if the cluster that it once made has stored data of its own.
///
/// The restore has the data of the cluster with the ID `chosen`, from a backup of the time `taken` up to the time `restored`.
/// `archived` is that backup, if it has a log archive.
pub(super) async fn later_cluster_note(
    settings: &BackupSettings,
    task: &Assignment,
    chosen: Option<&str>,
    taken: u64,
    restored: u64,
    archived: Option<(&Repository, &Backup)>,
) -> Result<Option<String>> {
    let Some(chosen) = chosen else {
        return Ok(None);
    };
    if !is_restore_from(settings, &task.work) {
        return Ok(None);
    }

    // The source may itself be an earlier installation of this cluster. It is not compared with itself.
    let mut others = earlier_clusters(settings, task.cluster.as_str()).await?;
    let source_index = others.iter().position(|cluster| has_id(cluster, chosen));
    if let Some(index) = source_index {
        others.remove(index);
    }
    // The list is ordered by the last write.
    let Some(last_written) = others.last() else {
        return Ok(None);
    };

    let source_end = match archived {
        Some((repository, backup)) => repository.last_write(&backup.home).await?,
        None => None,
    };
    // A source that still runs has the newer data, but none of the earlier installation's writes. Only a backup or a time from
    // after that installation began shows that the values were written since.
    let named = match (source_index, task.work.is_to_latest() || task.work.source().target.is_none()) {
        (None, true) if task.work.backup() == LATEST => 0,
        (None, true) => taken,
        (None, false) | (Some(_), _) => restored,
    };
    for cluster in others.iter().rev() {
        let outlives_source = source_end.is_some_and(|end| cluster.outlives(end));
        if cluster.may_continue(named) || outlives_source {
            return Err(Failure::permanent(refusal(settings, &task.work, chosen, cluster)?));
        }
    }

    // The user has chosen one of this cluster's installations, so it is no surprise that the others are left out.
    if source_index.is_some() {
        return Ok(None);
    }
    Ok(Some(format!(
        "WARNING: this restore has no write of {}, an earlier installation whose backups in this cluster's destination \
         reach {}",
        last_written.home,
        time::format(last_written.last_write)
    )))
}

/// Whether this is the whole restore that `restoreFrom` requests.
fn is_restore_from(settings: &BackupSettings, work: &BackupTask) -> bool {
    let is_requested = |from: &RestoreFrom| from.source == *work.source() && from.backup == work.backup();
    work.is_whole() && settings.restore_from.as_ref().is_some_and(is_requested)
}

/// A cluster's home is `NAME/CLUSTER-ID`.
fn has_id(cluster: &StoredCluster, id: &str) -> bool {
    cluster.home.rsplit('/').next() == Some(id)
}

/// Says how to restore the data of `later`, and how to restore the source's data anyway.
fn refusal(settings: &BackupSettings, work: &BackupTask, chosen: &str, later: &StoredCluster) -> Result<String> {
    let to_flag = if work.is_to_latest() {
        format!(" --to {LATEST}")
    } else if let Some(target) = work.target_time()? {
        format!(" --to {}", time::format(target))
    } else {
        String::new()
    };
    let name = &settings.cluster;
    let later_end = time::format(later.last_write);
    let later_backup = &later.newest.name;
    let backup = work.backup();
    let source = work.source().cluster.as_deref().unwrap_or_default();
    Ok(format!(
        "an earlier installation has its own data in this cluster's destination, up to {later_end}: set `restoreFrom: \
         {{ cluster: {name}, backup: {later_backup}, time: latest }}`, without `source`. For the source's data, run \
         `pilot restore {name} {backup} --from {source}/{chosen}{to_flag}`"
    ))
}
