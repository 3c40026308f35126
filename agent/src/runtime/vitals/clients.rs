//! The driver's calls on behalf of new clients.

use super::Recorder;
use crate::caught::caught;
use driver_core::Driver;
use protocol::health::{Demotion, LoginProbe};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::Measurement;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const AFTER_FAILED_LOGIN: Duration = Duration::from_secs(1);
const DEMOTION_WITHIN: Duration = Duration::from_secs(30);
/// An attempt may block the writes on open connections, so the next does not follow at once.
const AFTER_DEMOTION: Duration = Duration::from_secs(5);

/// Runs until the pilot stops. `interval` is `None` while the server does not serve.
pub(super) async fn try_logins(
    driver: Arc<dyn Driver>,
    address: IpAddr,
    mut interval: watch::Receiver<Option<Duration>>,
    recorder: Recorder,
) {
    let Some(health) = driver.health() else { return };
    let mut has_failed = false;
    while let Ok(Some(pause)) = interval.wait_for(Option::is_some).await.map(|pause| *pause) {
        sleep(if has_failed { AFTER_FAILED_LOGIN } else { pause }).await;
        let result = caught(health.probe_login(address)).await.unwrap_or(LoginProbe::Unknown);
        has_failed = matches!(result, LoginProbe::Failed(_) | LoginProbe::Unanswered);
        recorder.record(Measurement::Login(result));
    }
}

pub(super) async fn demote(driver: Arc<dyn Driver>, demotion: Demotion) {
    let Some(health) = driver.health() else { return };
    tracing::info!(term = demotion.term, "no Service leads to the primary, and its pilot is down");
    match timeout(DEMOTION_WITHIN, health.demote_primary(&demotion)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!("{error}"),
        Err(_) => tracing::warn!("the database has not moved the primary role in time"),
    }
    sleep(AFTER_DEMOTION).await;
}
