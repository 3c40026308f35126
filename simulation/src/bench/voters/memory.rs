//! The memory of the pilots, each with its watchdog.

use super::{MEMBERS, figure};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process::{self, Used};
use crate::scenario::sandbox::{StoryError, failed, must};
use std::time::Duration;

/// The most private megabytes that an idle pilot should have.
const IDLE_AIM: f64 = 5.0;
const SAMPLE_EVERY: Duration = Duration::from_millis(100);

/// The private memory of each pilot, after the cluster has been idle for this long.
pub(crate) async fn when_idle(mesh: &Mesh, window: Duration) -> Result<Figure, BenchError> {
    mesh.formed().await;
    eprintln!("idle for {} s", window.as_secs());
    let load = Load::begin();
    tokio::time::sleep(window).await;
    let samples: Vec<f64> = pilots(mesh).iter().map(|used| used.own).collect();
    must(samples.len() == MEMBERS, "a pilot failed while the cluster should be idle")?;
    Ok(figure("idle: private memory of each pilot", "MB", Some(IDLE_AIM), samples, load.end()))
}

/// Runs the work, and returns its result with the highest peak of any pilot's resident memory in megabytes.
///
/// It looks repeatedly, because an agent that exits takes its peak with it.
pub(crate) async fn with_peak<T>(
    mesh: &Mesh,
    work: impl Future<Output = Result<T, StoryError>>,
) -> Result<(T, f64), StoryError> {
    let mut work = std::pin::pin!(work);
    let mut peak: Option<f64> = None;
    loop {
        let outcome = tokio::time::timeout(SAMPLE_EVERY, work.as_mut()).await;
        peak = pilots(mesh).iter().map(|used| used.peak).chain(peak).reduce(f64::max);
        if let Ok(result) = outcome {
            return Ok((result?, peak.ok_or_else(|| failed("no pilot runs"))?));
        }
    }
}

fn pilots(mesh: &Mesh) -> Vec<Used> {
    let pids = mesh.sandbox.pods().into_iter().filter_map(|pod| pod.processes.get("pilot").copied());
    pids.filter_map(process::look_at_pilot).collect()
}
