//! Turns vital signs into the facts that the policy's rules read, and keeps the last hour of them for `pilot policy test`.

use super::history::{History, MarkKind, SAMPLES, push};
use driver_core::health::signs::Sign;
use policies::database::DatabaseTraits;
use policies::policy::automation::measure::{Measure, NOT_FILLING_HOURS};
use policies::policy::automation::sample::MemberSample;
use protocol::id::PilotName;
use protocol::scaling::{Reading, Readings};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// A minute of samples. A dip in the usage must not start a rule's `for` over.
const FORECAST_GRACE: usize = 12;
const PER_GIB: f64 = 1.0 / (1 << 30) as f64;
/// The clients count as having at least this share of the CPU request. Otherwise writes that use up the limit would make a
/// trace of other work look like overload.
const LEAST_FOR_CLIENTS: f64 = 0.25;

/// How a measure follows from the signs.
#[derive(Clone, Copy)]
enum Formula {
    /// The sign, times this factor.
    Scaled(Sign, f64),
    /// The first sign as a percentage of the second.
    Percent(Sign, Sign),
    /// The shared CPU as a percentage of this sign, or of what the limit leaves the clients if that is less.
    ClientsCpu(Sign),
    /// The first sign without the others, which may be missing.
    Rest(Sign, &'static [Sign]),
    /// Zero, if this other sign shows that the member is being measured. A mean over no requests is missing, for example.
    ZeroBeside(Sign),
}

/// The first formula of a measure that has a value applies.
const FORMULAS: &[(Measure, Formula)] = &[
    (Measure::CpuPercent, Formula::Percent(Sign::Cpu, Sign::CpuRequest)),
    // Kubernetes takes the limit as the request if there is none.
    (Measure::CpuPercent, Formula::Percent(Sign::Cpu, Sign::CpuLimit)),
    (Measure::SharedCpu, Formula::ClientsCpu(Sign::CpuRequest)),
    (Measure::SharedCpu, Formula::ClientsCpu(Sign::CpuLimit)),
    (Measure::CpuCores, Formula::Scaled(Sign::Cpu, 1.0)),
    (Measure::CpuThrottled, Formula::Scaled(Sign::Throttled, 100.0)),
    (Measure::CpuThrottled, Formula::ZeroBeside(Sign::Cpu)),
    (Measure::MemoryPercent, Formula::Percent(Sign::Memory, Sign::MemoryLimit)),
    (Measure::MemoryGib, Formula::Scaled(Sign::Memory, PER_GIB)),
    (Measure::HeapPercent, Formula::Percent(Sign::Heap, Sign::HeapLimit)),
    (Measure::Connections, Formula::Scaled(Sign::Connections, 1.0)),
    (Measure::ConnectionsPercent, Formula::Percent(Sign::Connections, Sign::ConnectionLimit)),
    (Measure::SharedConnections, Formula::Scaled(Sign::SharedConnections, 1.0)),
    (Measure::Requests, Formula::Rest(Sign::Requests, &[Sign::OwnRequests])),
    (Measure::Hotspot, Formula::Scaled(Sign::Hotspot, 1.0)),
    (Measure::RequestLatency, Formula::Scaled(Sign::Latency, 1000.0)),
    (Measure::RequestLatency, Formula::Scaled(Sign::LatencyP99, 1000.0)),
    (Measure::RequestLatency, Formula::ZeroBeside(Sign::Requests)),
    (Measure::Queued, Formula::Scaled(Sign::Queued, 1.0)),
    (Measure::Rejections, Formula::Scaled(Sign::Rejections, 1.0)),
    (Measure::Reads, Formula::Rest(Sign::Reads, &[Sign::OwnReads])),
    (Measure::Reads, Formula::Rest(Sign::Requests, &[Sign::Writes, Sign::OwnRequests])),
    (Measure::Writes, Formula::Scaled(Sign::Writes, 1.0)),
    (Measure::Writes, Formula::ZeroBeside(Sign::Requests)),
    (Measure::ReadLatency, Formula::Scaled(Sign::ReadLatency, 1000.0)),
    (Measure::ReadLatency, Formula::ZeroBeside(Sign::Reads)),
    (Measure::WriteLatency, Formula::Scaled(Sign::WriteLatency, 1000.0)),
    (Measure::WriteLatency, Formula::ZeroBeside(Sign::Writes)),
    (Measure::Tombstones, Formula::Scaled(Sign::Tombstones, 1.0)),
    (Measure::LockWaits, Formula::Scaled(Sign::LockWaits, 1.0)),
    (Measure::LongestLockWait, Formula::Scaled(Sign::LongestLockWait, 1.0)),
    (Measure::OldestTransaction, Formula::Scaled(Sign::OldestTransaction, 1.0)),
    (Measure::LagMillis, Formula::Scaled(Sign::Lag, 1000.0)),
    (Measure::LogSync, Formula::Scaled(Sign::LogSync, 1000.0)),
    (Measure::LogSync, Formula::ZeroBeside(Sign::Requests)),
    (Measure::UnreadLog, Formula::Scaled(Sign::UnreadLog, PER_GIB)),
    (Measure::UnreadLog, Formula::ZeroBeside(Sign::Connections)),
    (Measure::HintFiles, Formula::Scaled(Sign::HintFiles, 1.0)),
];

/// A database without a primary has these in its main report.
const OF_TRAFFIC: [Measure; 4] = [Measure::Reads, Measure::Writes, Measure::ReadLatency, Measure::WriteLatency];

impl Formula {
    fn value(self, sign: &dyn Fn(Sign) -> Option<f64>) -> Option<f64> {
        match self {
            Self::Scaled(one, factor) => Some(sign(one)? * factor),
            Self::Percent(part, whole) => Some((100.0 * sign(part)? / sign(whole)?).round()),
            Self::ClientsCpu(request) => {
                let request = sign(request)?;
                let left = sign(Sign::CpuLimit).unwrap_or(f64::INFINITY) - sign(Sign::OwnCpu).unwrap_or_default();
                let available = left.max(LEAST_FOR_CLIENTS * request).min(request);
                Some((100.0 * sign(Sign::SharedCpu)? / available).round())
            }
            Self::Rest(all, parts) => {
                let others: f64 = parts.iter().filter_map(|part| sign(*part)).sum();
                Some(sign(all)? - others).map(|rest| if rest > 0.0 { rest } else { 0.0 })
            }
            Self::ZeroBeside(other) => sign(other).map(|_| 0.0),
        }
    }
}

/// The facts that follow from the newest sample.
///
/// The forecast uses only the last `undisturbed` samples. A join or a restore fills a volume quickly, and then stops.
pub(crate) fn readings(history: &History, traits: &DatabaseTraits, is_primary: bool, undisturbed: usize) -> Readings {
    let has_backup = history.is_running(MarkKind::Backup);
    let sign = |sign: Sign| {
        // A backup takes whatever the limit leaves, and must not add members by that.
        if has_backup && sign == Sign::OwnCpu {
            return None;
        }
        Some(f64::from(history.value(sign, 0))).filter(|value| value.is_finite())
    };
    let mut values = BTreeMap::new();
    for (measure, formula) in FORMULAS {
        let is_wanted = traits.has_measure(*measure) && (traits.has_primary || !OF_TRAFFIC.contains(measure));
        if is_wanted && let Some(value) = formula.value(&sign) {
            values.entry(*measure).or_insert(value);
        }
    }
    // Some servers also count the writes that they replicate.
    if !is_primary && let Some(writes) = values.get_mut(&Measure::Writes) {
        *writes = 0.0;
    }
    if sign(Sign::Disk).is_some() {
        let hours =
            history.forecast(undisturbed, FORECAST_GRACE).map(|forecast| f64::from(forecast.full_in_seconds) / 3600.0);
        values.insert(Measure::HoursUntilFull, hours.unwrap_or(NOT_FILLING_HOURS).min(NOT_FILLING_HOURS));
    }
    let reading = |(measure, value): (Measure, f64)| Some((measure.name().to_owned(), Reading::rounded(value)?));
    values.into_iter().filter_map(reading).collect()
}

/// The last hour of a member's facts, as `/facts` serves it. Every list has the oldest entry first.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FactHistory {
    /// The time of each sample, in Unix seconds.
    pub(crate) times: VecDeque<u64>,
    serving: VecDeque<bool>,
    elected: VecDeque<bool>,
    holds_data: bool,
    disk_is_cache: bool,
    facts: BTreeMap<String, VecDeque<Value>>,
}

/// NaN if it was not measured, which is `null` in JSON. An `Option` would double the memory of the hour.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(from = "Option<f32>")]
struct Value(f32);

impl From<Option<f32>> for Value {
    fn from(value: Option<f32>) -> Self {
        Self(value.unwrap_or(f32::NAN))
    }
}

impl FactHistory {
    pub(crate) fn record(&mut self, time: u64, member: &MemberSample) {
        for measure in member.values.keys() {
            if !self.facts.contains_key(measure.name()) {
                self.facts.insert(measure.name().to_owned(), vec![Value::from(None); self.times.len()].into());
            }
        }
        for (name, series) in &mut self.facts {
            let value = Measure::named(name).and_then(|measure| member.values.get(&measure));
            push(series, Value::from(value.map(|value| *value as f32)), SAMPLES);
        }
        push(&mut self.times, time, SAMPLES);
        push(&mut self.serving, member.is_serving, SAMPLES);
        push(&mut self.elected, member.is_elected, SAMPLES);
        self.holds_data = member.holds_data;
        self.disk_is_cache = member.disk_is_cache;
    }

    /// The member as it was at this place in `times`.
    pub(crate) fn member(&self, name: PilotName, index: usize) -> MemberSample {
        let value = |(name, series): (&String, &VecDeque<Value>)| {
            let reading = Reading::rounded(series.get(index)?.0.into())?;
            Some((Measure::named(name)?, reading.value()))
        };
        MemberSample {
            name,
            is_serving: self.serving.get(index) == Some(&true),
            is_elected: self.elected.get(index) == Some(&true),
            holds_data: self.holds_data,
            disk_is_cache: self.disk_is_cache,
            values: self.facts.iter().filter_map(value).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::registry;
    use driver_core::DriverArgs;
    use policies::database::postgresql::TRAITS;

    fn facts(signs: &[(Sign, f64)], traits: &DatabaseTraits, is_primary: bool) -> BTreeMap<String, f64> {
        let mut history = History::default();
        history.record(0, signs);
        readings(&history, traits, is_primary, 1).into_iter().map(|(name, reading)| (name, reading.value())).collect()
    }

    #[test]
    fn cpu_is_a_share_of_the_request_or_else_of_the_limit() {
        let percent = |signs: &[(Sign, f64)]| facts(signs, &TRAITS, false).get("cpu.usedPercent").copied();
        assert_eq!(percent(&[(Sign::Cpu, 0.75), (Sign::CpuRequest, 0.5), (Sign::CpuLimit, 1.0)]), Some(150.0));
        assert_eq!(percent(&[(Sign::Cpu, 0.75), (Sign::CpuLimit, 1.0)]), Some(75.0));
        assert_eq!(percent(&[(Sign::Cpu, 0.75)]), None);
    }

    /// The fact of a member that has requested one core.
    fn shared_percent(history: &mut History, shared: f64, own: f64, limit: f64) -> f64 {
        let used = [(Sign::SharedCpu, shared), (Sign::OwnCpu, own)];
        history.record(0, &[used, [(Sign::CpuRequest, 1.0), (Sign::CpuLimit, limit)]].concat());
        readings(history, &TRAITS, false, 1)["cpu.sharedPercent"].value()
    }

    #[test]
    fn shared_cpu_is_a_share_of_what_the_limit_leaves_the_clients() {
        let history = &mut History::default();
        assert_eq!(shared_percent(history, 0.5, 0.5, 1.0), 100.0);
        assert_eq!(shared_percent(history, 0.5, 0.5, 2.0), 50.0);
        assert_eq!(shared_percent(history, 0.5, 0.5, f64::NAN), 50.0);
        assert_eq!(shared_percent(history, 0.01, 0.99, 1.0), 4.0);
    }

    #[test]
    fn backup_that_uses_up_the_limit_raises_no_shared_cpu() {
        let history = &mut History::default();
        history.mark(0, MarkKind::Backup, "a backup started".to_owned());
        assert_eq!(shared_percent(history, 0.3, 0.7, 1.0), 30.0);
        history.end_marks(MarkKind::Backup, 0);
        assert_eq!(shared_percent(history, 0.3, 0.7, 1.0), 100.0);
    }

    #[test]
    fn only_the_primary_counts_writes() {
        let signs = [(Sign::Requests, 100.0), (Sign::Writes, 30.0)];
        let primary = facts(&signs, &TRAITS, true);
        assert_eq!((primary["reads.perSecond"], primary["writes.perSecond"]), (70.0, 30.0));
        assert_eq!(facts(&signs, &TRAITS, false)["writes.perSecond"], 0.0);
    }

    #[test]
    fn requests_of_pilots_and_members_are_left_out() {
        let counted = |signs: &[(Sign, f64)]| {
            let facts = facts(signs, &TRAITS, true);
            (facts["requests.perSecond"], facts["reads.perSecond"])
        };
        let writing = [(Sign::Requests, 180.0), (Sign::OwnRequests, 30.0), (Sign::Writes, 13.0)];
        assert_eq!(counted(&writing), (150.0, 137.0));
        assert_eq!(counted(&[&writing[..], &[(Sign::Reads, 24.0), (Sign::OwnReads, 24.5)]].concat()), (150.0, 0.0));
    }

    #[test]
    fn forecast_leaves_out_the_samples_of_a_join() {
        let mut history = History::default();
        for sample in 0..100 {
            history.record(sample * 5, &[(Sign::Disk, sample as f64), (Sign::DiskLimit, 99.0 + 720.0)]);
        }
        let hours = |undisturbed| readings(&history, &TRAITS, false, undisturbed)["disk.hoursUntilFull"].value();
        assert_eq!([hours(18), hours(19)], [NOT_FILLING_HOURS, 1.0]);
    }

    #[test]
    fn forecast_stays_while_usage_rises_in_a_sawtooth() {
        let mut history = History::default();
        for sample in 0..200u32 {
            let recycled = f64::from(sample % 11) * 1.5;
            history
                .record(u64::from(sample) * 5, &[(Sign::Disk, f64::from(sample) + recycled), (Sign::DiskLimit, 500.0)]);
            let hours = readings(&history, &TRAITS, false, usize::MAX)["disk.hoursUntilFull"].value();
            assert!(sample < 30 || hours < 2.0, "{hours} hours at sample {sample}");
        }
    }

    #[test]
    fn server_that_is_not_measured_has_no_facts() {
        assert_eq!(facts(&[], &TRAITS, true), BTreeMap::new());
    }

    /// The measures that come from the reports are checked on the real servers.
    #[test]
    fn every_driver_has_the_signs_of_the_facts_that_its_family_declares() {
        let reported =
            [Measure::DiskPercent, Measure::DiskFree, Measure::DataSize, Measure::Shards, Measure::LagBehind];
        for profile in bootstrap::database::ALL {
            let driver = registry::named(profile.name).unwrap().build(DriverArgs::default()).unwrap();
            let traits = driver.traits();
            let sources = driver.health().unwrap().vital_signs().iter().chain(crate::signs::cgroup::SIGNS);
            let signs: Vec<_> =
                sources.map(|(sign, _)| (*sign, 5.0)).chain([(Sign::Disk, 5.0), (Sign::SharedCpu, 5.0)]).collect();
            let found = facts(&signs, traits, true);
            for measure in Measure::ALL.iter().copied().filter(|measure| traits.has_measure(*measure)) {
                let is_reported = reported.contains(&measure) || (!traits.has_primary && OF_TRAFFIC.contains(&measure));
                let is_measured =
                    found.get(measure.name()).is_some_and(|value| *value > 0.0 || measure != Measure::Writes);
                assert!(is_reported || is_measured, "{} lacks {}", profile.name, measure.name());
            }
        }
    }

    #[test]
    fn history_gives_back_what_was_recorded() {
        let name = PilotName::parse("orders-0").unwrap();
        let quiet = MemberSample::unreachable(name.clone());
        let busy = MemberSample { is_serving: true, values: [(Measure::Requests, 7.0)].into(), ..quiet.clone() };
        let mut history = FactHistory::default();
        history.record(5, &quiet);
        history.record(10, &busy);
        let read: FactHistory = serde_json::from_str(&serde_json::to_string(&history).unwrap()).unwrap();
        assert_eq!([read.member(name.clone(), 0), read.member(name, 1)], [quiet, busy]);
    }
}
