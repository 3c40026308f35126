//! Samples the member's vital signs from what the probes have read. It sends no request to the database.

use super::Recorder;
use crate::http::Board;
use crate::launch::usage_socket;
use crate::signs::history::SAMPLE_EVERY;
use driver_core::internal::signs::Sources;
use std::path::PathBuf;
use steps::internal::health::Measurement;
use tokio::time::{MissedTickBehavior, interval};

/// Runs until the pilot stops.
pub(super) async fn sample(board: Board, sources: Sources, launcher: PathBuf, recorder: Recorder) {
    let mut ticks = interval(SAMPLE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let usage = usage_socket::read(&launcher).await;
        let usage = usage.inspect_err(|error| tracing::debug!(%error, "cannot read the container's usage"));
        let bottlenecks = board.sample_signs(sources, &usage.unwrap_or_default());
        if !recorder.record(Measurement::Bottlenecks(bottlenecks)) {
            return;
        }
    }
}
