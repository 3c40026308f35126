//! Lets a terminating primary archive its last commits before the launcher stops it, on a thread that may block.

use crate::launch_client::LauncherClient;
use driver_core::Driver;
use driver_core::backup::log::archive_last_commits;
use protocol::id::ClusterId;
use protocol::launcher::{Ask, ProcessState, Reply};
use std::net::IpAddr;
use std::sync::Arc;

/// Returns when the server may stop. A failure does not hold up the stop: the volumes keep those commits.
pub(super) async fn archive(driver: Arc<dyn Driver>, launcher: &LauncherClient, cluster: ClusterId, address: IpAddr) {
    if driver.backups().is_none_or(|backups| backups.log_source(address).is_none()) {
        return;
    }
    // In a pod that stays, a server is stopped because it must not serve, and then it must not archive either.
    let Ok(Reply::Status(status)) = launcher.ask(Ask::Watch).await else { return };
    if !status.terminating || !matches!(status.process, ProcessState::Running { .. }) {
        return;
    }
    let archived = tokio::task::spawn_blocking(move || run(driver.as_ref(), &cluster, address)).await;
    match archived.unwrap_or_else(|panicked| Err(panicked.into())) {
        Ok(true) => tracing::info!("the log archive has the last commits"),
        Ok(false) => {}
        Err(error) => tracing::warn!(
            %error,
            "the log archive may lack the last commits: start the cluster again before you delete its PVCs"
        ),
    }
}

fn run(driver: &dyn Driver, cluster: &ClusterId, address: IpAddr) -> anyhow::Result<bool> {
    let Some(backups) = driver.backups() else { return Ok(false) };
    let home = format!("{}/{cluster}", backups.settings().cluster);
    let runtime = tokio::runtime::Builder::new_current_thread().max_blocking_threads(2).enable_all().build()?;
    let archived = runtime.block_on(archive_last_commits(backups, home, address));
    // A request to a destination that hangs must not hold up the stop.
    runtime.shutdown_background();
    Ok(archived?)
}
