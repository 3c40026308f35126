//! Samples the member's vital signs from what the probes have read. It sends no request to the database.

use super::Recorder;
use super::memory::Limits;
use super::own_pod::OwnPod;
use crate::http::Board;
use crate::launch::usage_socket;
use crate::signs::history::SAMPLE_EVERY;
use crate::signs::shared_cpu::OwnClock;
use driver_core::Driver;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::Measurement;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

/// A pod can be resized in place. That matters at once only to a rule on its CPU.
const REREAD_FOR_RULES: Duration = Duration::from_mins(1);
const REREAD_OTHERWISE: Duration = Duration::from_mins(30);

/// What the samples are taken from.
pub(super) struct Sampler {
    pub(super) board: Board,
    pub(super) driver: Arc<dyn Driver>,
    /// The launcher's socket.
    pub(super) launcher: PathBuf,
    pub(super) pod: OwnPod,
    pub(super) limits: watch::Sender<Option<Limits>>,
}

/// Runs until the pilot stops.
pub(super) async fn sample(sampler: Sampler, recorder: Recorder) {
    let Sampler { board, driver, launcher, mut pod, limits } = sampler;
    let sources = driver.health().map(|driver| driver.vital_signs()).unwrap_or_default();
    let mut own_clock = OwnClock::default();
    let mut ticks = interval(SAMPLE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let usage = usage_socket::read(&launcher).await;
        let usage = usage.inspect_err(|error| tracing::debug!(%error, "cannot read the container's usage"));
        let mut usage = usage.unwrap_or_default();
        usage.cpu_request = pod.cpu_request;
        let own_threads = driver.health().and_then(|driver| driver.own_threads());
        if let Some(own) = own_threads.filter(|_| usage.has_cpu()) {
            match usage_socket::read_threads(&launcher).await {
                Ok(threads) => usage.own_cpu_seconds = own_clock.add(&threads, &own),
                Err(error) => tracing::debug!(%error, "cannot read the CPU time of the container's threads"),
            }
        }
        let (bottlenecks, facts) = board.sample_signs(sources, driver.traits(), &usage);
        if !recorder.record(Measurement::Bottlenecks(bottlenecks)) || !recorder.record(Measurement::Facts(facts)) {
            return;
        }
        let before = *limits.borrow();
        if let Some(now) = Limits::of(&usage, before).filter(|now| Some(*now) != before) {
            limits.send_replace(Some(now));
        }
        let every = if board.rules_read_cpu() { REREAD_FOR_RULES } else { REREAD_OTHERWISE };
        pod.follow(&usage, every).await;
        recorder.record(Measurement::OomKill(pod.recent_oom_kill()));
    }
}
