//! Counts the clients' running transactions while the member is about to stop.

use super::Recorder;
use crate::caught::caught;
use driver_core::Driver;
use driver_core::top::Session;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::Measurement;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const COUNT_EVERY: Duration = Duration::from_millis(500);
const COUNT_WITHIN: Duration = Duration::from_secs(5);
/// A session that has been idle for less is in steady use. Pools check a connection only after it has been idle for a while.
const PAUSE_SECONDS: f64 = 5.0;

/// Runs until the pilot stops, or returns at once if the driver lists no sessions.
pub(super) async fn count(
    driver: Arc<dyn Driver>,
    address: IpAddr,
    mut is_about_to_stop: watch::Receiver<bool>,
    recorder: Recorder,
) {
    let Some(top) = driver.health().and_then(|health| health.top()) else { return };
    while let Some(reading) = top.sessions(address) {
        if !*is_about_to_stop.borrow() {
            recorder.record(Measurement::Transactions(None));
        }
        if is_about_to_stop.wait_for(|is_due| *is_due).await.is_err() {
            return;
        }
        let count = match timeout(COUNT_WITHIN, caught(reading)).await {
            Ok(Ok(Ok(sessions))) => Some(running(&sessions)),
            Ok(Ok(Err(error))) => {
                tracing::debug!(%error, "cannot count the running transactions");
                None
            }
            Ok(Err(_)) | Err(_) => None,
        };
        recorder.record(Measurement::Transactions(count));
        sleep(COUNT_EVERY).await;
    }
}

fn running(sessions: &[Session]) -> u32 {
    let is_running = |session: &&Session| {
        let has_just_run = session.seconds.is_some_and(|seconds| seconds < PAUSE_SECONDS);
        !session.protected && (!session.idle || has_just_run)
    };
    u32::try_from(sessions.iter().filter(is_running).count()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_connections_and_the_servers_own_sessions_do_not_count() {
        let active = Session { seconds: Some(6.0), ..Session::default() };
        let pooled = Session { idle: true, ..active.clone() };
        let in_steady_use = Session { seconds: Some(2.0), ..pooled.clone() };
        let replication = Session { protected: true, ..active.clone() };
        assert_eq!(running(&[pooled, replication]), 0);
        assert_eq!(running(&[active, in_steady_use]), 2);
    }
}
