//! The last hour of a member's vital signs. It is kept in memory, and served at `/vitals`.

use super::ledger::Slowed;
use driver_core::health::signs::Sign;
use driver_core::health::waits::Wait;
use serde::Serialize;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

pub(crate) const SAMPLE_EVERY: Duration = Duration::from_secs(5);
pub(super) const SAMPLES: usize = 720;
const MARKS: usize = 100;
/// The volume's growth is judged over each of these numbers of samples: 90 seconds, 6 minutes and 30 minutes.
const TRENDS: [usize; 3] = [18, 72, 360];

/// Every list has the oldest entry first.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct History {
    /// The time of each sample, in Unix seconds.
    times: VecDeque<u64>,
    /// A value for each time. One that was not measured is NaN, which is `null` in JSON.
    signs: BTreeMap<Sign, VecDeque<f32>>,
    marks: VecDeque<Mark>,
    /// Present while the volume fills steadily.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) disk_forecast: Option<Forecast>,
    /// Present while a statement takes far longer than it did.
    #[serde(skip)]
    pub(crate) slowed: Option<Slowed>,
}

/// An event that may explain a change in the signs.
#[derive(Debug, Serialize)]
struct Mark {
    time: u64,
    kind: MarkKind,
    text: String,
    /// When the backup task that it announces has ended.
    #[serde(skip)]
    ended: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum MarkKind {
    Failover,
    Switchover,
    Backup,
    Restart,
    Operation,
}

/// When the volume will be full, if it keeps growing as it has.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Forecast {
    pub(crate) full_in_seconds: f32,
    pub(crate) observed_seconds: f32,
}

impl History {
    pub(crate) fn record(&mut self, time: u64, values: &[(Sign, f64)]) {
        for (sign, _) in values {
            self.signs.entry(*sign).or_insert_with(|| vec![f32::NAN; self.times.len()].into());
        }
        for (sign, series) in &mut self.signs {
            let measured = values.iter().find(|(measured, _)| measured == sign);
            push(series, measured.map_or(f32::NAN, |(_, value)| *value as f32), SAMPLES);
        }
        push(&mut self.times, time, SAMPLES);
        self.disk_forecast = self.forecast(SAMPLES, 0);
    }

    pub(crate) fn mark(&mut self, time: u64, kind: MarkKind, text: String) {
        push(&mut self.marks, Mark { time, kind, text, ended: None }, MARKS);
    }

    /// Notes that no work of this kind runs at this time.
    pub(crate) fn end_marks(&mut self, kind: MarkKind, time: u64) {
        for mark in self.marks.iter_mut().filter(|mark| mark.kind == kind) {
            mark.ended.get_or_insert(time);
        }
    }

    /// Whether work of this kind has begun, and not ended.
    pub(super) fn is_running(&self, kind: MarkKind) -> bool {
        self.marks.iter().any(|mark| mark.kind == kind && mark.ended.is_none())
    }

    /// The value so many samples ago. NaN, for one that was not measured, is neither above nor below any threshold.
    pub(crate) fn value(&self, sign: Sign, ago: usize) -> f32 {
        self.signs.get(&sign).and_then(|series| series.iter().rev().nth(ago)).copied().unwrap_or(f32::NAN)
    }

    /// The value so many samples ago, if it was measured.
    pub(crate) fn measured(&self, sign: Sign, ago: usize) -> Option<f32> {
        Some(self.value(sign, ago)).filter(|value| !value.is_nan())
    }

    /// The number of samples.
    pub(crate) fn samples(&self) -> usize {
        self.times.len()
    }

    /// The time of the sample so many samples ago, or else of the oldest.
    pub(crate) fn time(&self, ago: usize) -> u64 {
        self.times.iter().rev().nth(ago).or(self.times.front()).copied().unwrap_or_default()
    }

    /// The mean of those of these samples that were measured.
    pub(crate) fn mean(&self, sign: Sign, ages: impl IntoIterator<Item = usize>) -> f32 {
        let values = ages.into_iter().map(|ago| self.value(sign, ago));
        let values: Vec<f32> = values.filter(|value| !value.is_nan()).collect();
        values.iter().sum::<f32>() / values.len() as f32
    }

    /// The active sessions of all classes.
    pub(crate) fn load(&self, ago: usize) -> f32 {
        Wait::ALL.iter().map(|wait| self.value(wait.sign(), ago).max(0.0)).sum()
    }

    /// The text of the last mark between these times, unless its task had ended a minute before the later one.
    pub(crate) fn last_mark(&self, from: u64, to: u64) -> Option<&str> {
        let marks = self.marks.iter().filter(|mark| (from..=to).contains(&mark.time));
        let marks = marks.filter(|mark| mark.ended.is_none_or(|ended| ended + 60 >= to));
        marks.max_by_key(|mark| mark.time).map(|mark| mark.text.as_str())
    }

    /// The longest trend within so many of the newest samples, unless a shorter one is much steeper.
    ///
    /// Usage rises in a sawtooth where logs are recycled, so the steepest rate of the last `grace` samples counts.
    pub(crate) fn forecast(&self, within: usize, grace: usize) -> Option<Forecast> {
        let trends = TRENDS.into_iter().rev().filter_map(|samples| self.trend(samples, within, grace));
        trends.reduce(|long, short| if short.full_in_seconds * 4.0 < long.full_in_seconds { short } else { long })
    }

    fn trend(&self, samples: usize, within: usize, grace: usize) -> Option<Forecast> {
        let ages = (0..=grace).filter(|ago| ago + samples < within);
        let rate = ages.filter_map(|ago| self.growth(samples, ago)).reduce(f32::max)?;
        let free = self.value(Sign::DiskLimit, 0) - self.value(Sign::Disk, 0);
        let observed_seconds = SAMPLE_EVERY.as_secs_f32() * samples as f32;
        free.is_finite().then(|| Forecast { full_in_seconds: (free / rate).max(0.0).round(), observed_seconds })
    }

    /// The bytes a second by which the volume grew in the samples before `ago`. The means of four parts are compared, and the
    /// smallest difference counts, so that one large file is no trend.
    fn growth(&self, samples: usize, ago: usize) -> Option<f32> {
        let apart = (samples + 2) / 4;
        let length = apart.min(samples + 1 - 3 * apart);
        let mean = |part: usize| {
            let used = (0..length).map(|index| f64::from(self.value(Sign::Disk, ago + part * apart + index)));
            used.sum::<f64>() / length as f64
        };
        let growth = [0, 1, 2].map(|part| mean(part) - mean(part + 1));
        if !growth.iter().all(|bytes| *bytes > 0.0) {
            return None;
        }
        let seconds = SAMPLE_EVERY.as_secs_f64() * apart as f64;
        Some((growth.into_iter().reduce(f64::min)? / seconds) as f32)
    }
}

pub(super) fn push<T>(list: &mut VecDeque<T>, entry: T, limit: usize) {
    if list.len() == limit {
        list.pop_front();
    }
    list.push_back(entry);
}
