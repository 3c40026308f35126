//! The part of a member's history that `pilot top` shows.

use super::history::{History, SAMPLE_EVERY};
use super::slowdown::EVIDENCE;
use driver_core::health::signs::Sign;
use driver_core::health::waits::Wait;
use driver_core::top::{Table, WaitChart, WaitSeries};
use serde_json::{Value, json};

const STEPS: usize = 60;
const SAMPLES_IN_STEP: usize = 2;
/// The columns of the trend, with their age in samples. Each is the mean of 30 seconds.
const AGES: [(&str, usize); 5] = [("now", 0), ("2MinAgo", 24), ("5MinAgo", 60), ("15MinAgo", 180), ("55MinAgo", 660)];
const TRAFFIC: [(Sign, &str, f32, f32); 2] =
    [(Sign::Requests, "requests a second", 1.0, 0.0), (Sign::Latency, "ms for a request", 0.001, 0.0)];

/// The last ten minutes.
pub(crate) fn waits(history: &History) -> WaitChart {
    let steps = STEPS.min(history.samples().div_ceil(SAMPLES_IN_STEP));
    let mut classes = Vec::new();
    for wait in Wait::ALL {
        let mean = |step: usize| history.mean(wait.sign(), step * SAMPLES_IN_STEP..(step + 1) * SAMPLES_IN_STEP);
        let sessions: Vec<f32> = (0..steps).rev().map(mean).collect();
        if sessions.iter().any(|mean| !mean.is_nan()) {
            let sessions = sessions.into_iter().map(|mean| mean.max(0.0)).collect();
            classes.push(WaitSeries { wait: wait.as_str().to_owned(), sessions });
        }
    }
    WaitChart { step_seconds: SAMPLE_EVERY.as_secs() * SAMPLES_IN_STEP as u64, classes }
}

/// The signs that matter now or did, at several times.
pub(crate) fn trend(history: &History) -> Table {
    let mut rows = Vec::new();
    for (sign, name, unit, least) in TRAFFIC.into_iter().chain(EVIDENCE) {
        let means = AGES.map(|(_, ago)| history.mean(sign, ago..ago + 6) / unit);
        if means.iter().any(|mean| *mean > least) {
            let cell = |mean: &f32| if *mean >= 100.0 { json!(mean.round() as u64) } else { json!(mean) };
            rows.push(means.iter().map(cell).chain([json!(name)]).collect::<Value>());
        }
    }
    let columns: Vec<&str> = AGES.iter().map(|(name, _)| *name).chain(["sign"]).collect();
    Table::new("trend", "Trend", &columns, rows)
}

/// Whether clients have been at work in the last half minute. The pilots' own requests are steady.
pub(crate) fn has_traffic(history: &History) -> bool {
    let least = (0..history.samples()).map(|ago| history.value(Sign::Requests, ago)).filter(|rate| *rate > 0.0);
    let least = least.fold(f32::INFINITY, f32::min);
    (0..6).any(|ago| history.load(ago) > 0.0) || history.mean(Sign::Requests, 0..3) > 2.0 * least + 5.0
}
