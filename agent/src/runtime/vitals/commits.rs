//! Has the driver check for commits while the server runs.

use super::Recorder;
use crate::runtime::member::Watched;
use driver_core::Driver;
use policies::health::{COMMIT_PROBE_INTERVAL, COMMIT_PROBE_TIMEOUT};
use protocol::health::CommitProbe;
use protocol::launcher::ProcessState;
use std::net::IpAddr;
use std::sync::Arc;
use steps::pilot::Measurement;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

/// Runs until the pilot stops. The checks run on the driver's `runtime`, and are timed here in case that is blocked.
pub(super) async fn run(
    driver: Arc<dyn Driver>,
    runtime: Handle,
    address: IpAddr,
    mut member: watch::Receiver<Watched>,
    recorder: Recorder,
) {
    let is_running = |member: &Watched| matches!(member.process, Some(ProcessState::Running { .. }));
    while member.wait_for(is_running).await.is_ok() {
        let next = Instant::now() + COMMIT_PROBE_INTERVAL;
        let result = check(driver.clone(), &runtime, address).await;
        let has_only_copy = driver.health().is_some_and(|health| health.has_only_copy());
        recorder.record(Measurement::OnlyCopy(has_only_copy));
        recorder.record(Measurement::ServerCrashes(driver.health().and_then(|health| health.server_crashes())));
        recorder.record(Measurement::Tolerance(driver.health().and_then(|health| health.tolerance())));
        let is_locked = driver.health().is_some_and(|health| health.is_locked_for_backup());
        recorder.record(Measurement::BackupLock(is_locked));
        if !recorder.record(Measurement::Commit(result)) {
            return;
        }
        sleep_until(next).await;
    }
}

async fn check(driver: Arc<dyn Driver>, runtime: &Handle, address: IpAddr) -> CommitProbe {
    let mut task = runtime.spawn(async move {
        match driver.health() {
            Some(health) => health.probe_commit(address).await,
            None => CommitProbe::Unknown,
        }
    });
    match timeout(COMMIT_PROBE_TIMEOUT, &mut task).await {
        Ok(Ok(result)) => result,
        Ok(Err(error)) => {
            tracing::error!(%error, "the check for commits has failed unexpectedly");
            CommitProbe::Unknown
        }
        Err(_) => {
            task.abort();
            let limit = humantime::format_duration(COMMIT_PROBE_TIMEOUT);
            CommitProbe::Failed(format!("the server did not confirm a commit within {limit}"))
        }
    }
}
