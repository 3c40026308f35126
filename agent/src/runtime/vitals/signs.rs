//! Samples the member's vital signs from what the probes have read. It sends no request to the database.

use super::Recorder;
use crate::http::Board;
use crate::launch::usage_socket;
use crate::signs::history::SAMPLE_EVERY;
use bootstrap::internal::cpu_request;
use driver_core::internal::signs::Sources;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use policies::database::DatabaseTraits;
use std::path::PathBuf;
use std::time::Duration;
use steps::internal::health::Measurement;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

/// A pod can be resized in place. That matters at once only to a rule on its CPU.
const REREAD_FOR_RULES: Duration = Duration::from_mins(1);
const REREAD_OTHERWISE: Duration = Duration::from_mins(30);
const READ_WITHIN: Duration = Duration::from_secs(3);

/// The CPU request of the database's container, which only the pod's object has.
pub(in crate::runtime) struct CpuRequest {
    pods: Api<Pod>,
    pod: String,
    cores: Option<f64>,
    read_at: Option<Instant>,
}

impl CpuRequest {
    pub(in crate::runtime) fn new(pods: Api<Pod>, pod: String) -> Self {
        Self { pods, pod, cores: None, read_at: None }
    }

    /// Keeps the last value while the API does not answer.
    async fn refresh(&mut self, every: Duration) {
        if self.read_at.is_some_and(|at| at.elapsed() < every) {
            return;
        }
        self.read_at = Some(Instant::now());
        match timeout(READ_WITHIN, self.pods.get(&self.pod)).await {
            Ok(Ok(pod)) => self.cores = cpu_request(&serde_json::json!(pod)),
            Ok(Err(error)) => tracing::debug!(%error, "cannot read the pod's CPU request"),
            Err(_) => tracing::debug!("reading the pod's CPU request timed out"),
        }
    }
}

/// What the samples are taken from.
pub(super) struct Sampler {
    pub(super) board: Board,
    pub(super) sources: Sources,
    pub(super) traits: &'static DatabaseTraits,
    /// The launcher's socket.
    pub(super) launcher: PathBuf,
    pub(super) cpu_request: CpuRequest,
}

/// Runs until the pilot stops.
pub(super) async fn sample(sampler: Sampler, recorder: Recorder) {
    let Sampler { board, sources, traits, launcher, mut cpu_request } = sampler;
    let mut ticks = interval(SAMPLE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let usage = usage_socket::read(&launcher).await;
        let usage = usage.inspect_err(|error| tracing::debug!(%error, "cannot read the container's usage"));
        let mut usage = usage.unwrap_or_default();
        usage.cpu_request = cpu_request.cores;
        let (bottlenecks, facts) = board.sample_signs(sources, traits, &usage);
        if !recorder.record(Measurement::Bottlenecks(bottlenecks)) || !recorder.record(Measurement::Facts(facts)) {
            return;
        }
        if usage.has_cpu() {
            cpu_request.refresh(if board.rules_read_cpu() { REREAD_FOR_RULES } else { REREAD_OTHERWISE }).await;
        }
    }
}
