//! Looks for data that is newer than an import's source.

use super::Shared;
use crate::access::{AccessError, within};
use driver_core::backup::{BackupSettings, earlier_clusters};
use driver_core::import::agent::ImportDriver;
use protocol::backup::Failure;
use steps::import::{Import, Origin};

#[derive(Debug, thiserror::Error)]
pub(super) enum OriginError {
    #[error("cannot list this cluster's databases: {0}")]
    Server(#[from] AccessError),
    #[error("cannot tell whether `backup.destination` has newer data than the source: {0}")]
    Destination(#[from] Failure),
}

/// No restore may be pending.
pub(super) async fn read(shared: &Shared, driver: &dyn ImportDriver, import: &Import) -> Result<Origin, OriginError> {
    let open = within(driver.open_databases(shared.address)).await?;
    let has_databases = import.source.target_names().all(|name| open.contains(name));
    let mut origin = Origin { has_databases, ..Origin::default() };
    let settings = shared.driver.backups().map(|backups| backups.settings().clone());
    if let Some(settings) = settings {
        origin.is_restored = settings.restore_from.is_some();
        origin.earlier = last_earlier(settings, import.cluster.clone()).await?;
    }
    Ok(origin)
}

/// Calls to a destination may block, so they stay off the drivers' thread.
async fn last_earlier(settings: BackupSettings, cluster: String) -> Result<Option<String>, Failure> {
    let list = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(Failure::transient)?;
        let mut clusters = runtime.block_on(earlier_clusters(&settings, &cluster))?;
        Ok(clusters.pop().map(|earlier| earlier.home))
    };
    tokio::task::spawn_blocking(list).await.map_err(Failure::transient)?
}
