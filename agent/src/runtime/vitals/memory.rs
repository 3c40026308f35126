//! Has the server follow its container's memory limit, and reports the limit that it is sized for.

use super::Recorder;
use crate::caught::caught;
use crate::signs::cgroup::Usage;
use driver_core::Driver;
use protocol::health::MemoryReport;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::Measurement;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

const RESIZE_WITHIN: Duration = Duration::from_secs(20);
const RETRY_EVERY: Duration = Duration::from_secs(5);
/// A server that has not followed for this long is reported as one that cannot.
const PATIENCE: Duration = Duration::from_secs(60);

/// The container's memory limit in bytes, now and when the server was started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Limits {
    now: u64,
    at_start: u64,
}

impl Limits {
    /// If the launcher is too old to tell the limit at the start, the first one that was seen has to do.
    pub(super) fn of(usage: &Usage, before: Option<Self>) -> Option<Self> {
        let now = usage.memory_limit? as u64;
        let at_start = usage.memory_limit_at_start.or(before.map(|before| before.at_start)).unwrap_or(now);
        Some(Self { now, at_start })
    }
}

/// Runs until the pilot stops.
pub(super) async fn follow(
    driver: Arc<dyn Driver>,
    address: IpAddr,
    mut changes: watch::Receiver<Option<Limits>>,
    recorder: Recorder,
) {
    let mut limits_before = None;
    let mut changed_at = Instant::now();
    let mut sized_for = 0;
    loop {
        let current = *changes.borrow_and_update();
        let mut is_done = true;
        if let Some(limits) = current {
            let before = limits_before.replace(limits);
            if before != Some(limits) {
                changed_at = Instant::now();
            }
            if before.is_none_or(|before: Limits| before.at_start != limits.at_start) {
                sized_for = limits.at_start;
            }
            let answer = resize(driver.as_ref(), address, limits.now).await;
            let online = answer == Some(true);
            if online {
                sized_for = limits.now;
            }
            is_done = answer.is_some();
            if is_done || changed_at.elapsed() >= PATIENCE {
                let report = MemoryReport { limit_mib: limits.now >> 20, sized_for_mib: sized_for >> 20, online };
                recorder.record(Measurement::Memory(Some(report)));
            }
        }
        let next = if is_done { Ok(changes.changed().await) } else { timeout(RETRY_EVERY, changes.changed()).await };
        if let Ok(Err(_)) = next {
            return;
        }
    }
}

/// Whether the server is now sized for this limit. `None` if it did not answer.
async fn resize(driver: &dyn Driver, address: IpAddr, limit: u64) -> Option<bool> {
    let Some(health) = driver.health() else { return Some(false) };
    let result = timeout(RESIZE_WITHIN, caught(health.follow_memory(address, limit))).await.ok()?.ok()?;
    result.inspect_err(|error| tracing::debug!(%error, "the server has not followed its memory limit")).ok()
}
