//! Asks the table of running work, before a command records its request.

use super::Cluster;
use crate::access::import::{ImportStore, StateError};
use policies::assess::activity::{Activity, Conflict, Running};
use protocol::record::entry;
use protocol::request::{PREFIX, pause_reason};
use std::time::{Duration, Instant};

/// How long the coordinator may take to release the claim of an import that has just ended.
const RELEASED_WITHIN: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, thiserror::Error)]
pub(in crate::cli) enum AdmissionError {
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    Conflict(#[from] Conflict),
    #[error("this CLI {0}: use the release that wrote it, or undo the manual edit")]
    Unreadable(#[from] entry::Unreadable),
}

/// Fails if the activity is refused. One that only has to wait is accepted.
pub(in crate::cli) async fn require(cluster: &Cluster, wanted: Activity) -> Result<(), AdmissionError> {
    let store = ImportStore::new(&cluster.client, &cluster.namespace, &cluster.name);
    let started = Instant::now();
    loop {
        let record = store.cluster_state().await?;
        // An import holds no claim while it cleans up its source.
        let import = store.read().await?.filter(|import| import.cluster == record.cluster.as_str());
        let stage = import.and_then(|import| import.report().stage).map(Activity::from);
        let Some(conflict) = Running::of(&record).paused(is_paused(cluster)).with(stage).refusal(wanted) else {
            return Ok(entry::check(&record)?);
        };
        let is_outdated = stage.is_none() && is_import(&conflict);
        if !is_outdated || started.elapsed() > RELEASED_WITHIN {
            return Err(conflict.into());
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

/// Fails if an import refuses a request. The coordinator would too, but a command need not wait for its answer.
pub(in crate::cli) async fn require_beside_import(cluster: &Cluster, wanted: Activity) -> Result<(), Conflict> {
    match require(cluster, wanted).await {
        Err(AdmissionError::Conflict(conflict)) if is_import(&conflict) => Err(conflict),
        // The coordinator records any other refusal as the request's outcome, and the user need not be allowed to read imports.
        Ok(()) | Err(AdmissionError::Conflict(_) | AdmissionError::State(_) | AdmissionError::Unreadable(_)) => Ok(()),
    }
}

fn is_import(conflict: &Conflict) -> bool {
    matches!(conflict.running, Activity::Import | Activity::CutOver)
}

fn is_paused(cluster: &Cluster) -> bool {
    let mut annotations = cluster.sets.iter().map(|set| &set["metadata"]["annotations"]);
    annotations.any(|annotations| pause_reason(|name| annotations[format!("{PREFIX}{name}")].as_str()).is_some())
}
