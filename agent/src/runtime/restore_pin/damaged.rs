//! Keeps a restore to a time from starting at a damaged backup, if an earlier one leads to the same data.

use crate::access::import::ImportStore;
use driver_core::backup::{Backup, Repository, Result};
use protocol::backup::Assignment;
use protocol::restore::RestoreTarget;

/// Makes `latest` in this task stand for the earlier backup, and returns a note then. A task without a time replays all the log.
pub(super) async fn skip_damaged_base(
    repository: &Repository,
    cluster: &str,
    task: &mut Assignment,
    state: &ImportStore,
) -> Result<Option<String>> {
    let newest = repository.find_for(cluster, task).await?;
    let target = match task.work.target_time()? {
        Some(time) => Some(time),
        None => repository.archive_end(&newest).await?.map(|end| end.time),
    };
    let Some(target) = target else { return Ok(None) };
    let damaged = marked_as_damaged(state, &newest).await;
    let Some((_, base)) = repository.substitute_base(&newest, target, &damaged).await? else { return Ok(None) };
    // A name would count as the user's consent to whatever the driver finds wrong with that backup.
    task.work.set_target(Some(RestoreTarget::time(base.point.time)));
    Ok(Some(format!("backup {} is damaged, so the log is replayed from an earlier one", newest.marker.name)))
}

/// The damaged backups of the cluster that took this one, as far as our cluster state knows.
async fn marked_as_damaged(state: &ImportStore, backup: &Backup) -> Vec<String> {
    match state.cluster_state().await {
        Ok(record) if record.cluster.as_str() == backup.cluster_id() => {
            let listed = record.jobs.backups.map(|backups| backups.complete).unwrap_or_default();
            listed.into_iter().filter(|backup| backup.damaged).map(|backup| backup.name).collect()
        }
        Ok(_) => Vec::new(),
        Err(error) => {
            tracing::warn!(%error, "cannot read which backups are marked as damaged");
            Vec::new()
        }
    }
}
