//! The cluster at one moment, as rules see it.

use super::measure::Measure;
use protocol::admin::{AdminReport, AdminReports, MemberRole};
use protocol::database::DatabasePhase;
use protocol::health::HealthReports;
use protocol::id::PilotName;
use protocol::report::DatabaseReport;
use protocol::scaling::Readings;
use std::collections::BTreeMap;

/// Every member, with its report if its pilot is reachable.
pub type Members<'a> = [(&'a PilotName, Option<&'a DatabaseReport>)];

const GIB: f64 = (1 << 30) as f64;

/// What one member has measured.
#[derive(Debug, Clone, PartialEq)]
pub struct MemberSample {
    /// Its pod.
    pub name: PilotName,
    /// Whether its pilot is reachable and reports it as serving.
    pub is_serving: bool,
    /// Whether it is the database's elected member.
    pub is_elected: bool,
    /// Facts leave out a member that holds no data.
    pub holds_data: bool,
    /// Facts leave out a volume that is a cache.
    pub disk_is_cache: bool,
    /// Empty if its pilot is unreachable.
    pub values: BTreeMap<Measure, f64>,
}

impl MemberSample {
    /// A member whose pilot is unreachable.
    pub fn unreachable(name: PilotName) -> Self {
        Self {
            name,
            is_serving: false,
            is_elected: false,
            holds_data: true,
            disk_is_cache: false,
            values: BTreeMap::new(),
        }
    }

    /// A member with its reports. `readings` are its vital signs.
    pub fn of(name: PilotName, report: &DatabaseReport, sent: Option<&AdminReport>, readings: &Readings) -> Self {
        let derived = AdminReport::derived_facts(report);
        let none = AdminReport::default();
        let admin = derived.as_ref().or(sent).unwrap_or(&none);
        let mut values = reported(report, admin);
        for (name, reading) in readings {
            if let Some(measure) = Measure::named(name) {
                values.insert(measure, reading.value());
            }
        }
        let is_elected = admin.role == Some(MemberRole::Primary);
        if is_elected {
            values.extend([(Measure::LagBehind, 0.0), (Measure::LagMillis, 0.0)]);
        }
        Self {
            name,
            is_serving: report.phase == DatabasePhase::Serving,
            is_elected,
            holds_data: !admin.holds_no_data,
            disk_is_cache: admin.disk_is_cache,
            values,
        }
    }

    /// If a member cannot tell which part of its CPU time is shared, all of it counts. Not so its connections, of which any
    /// number may be idle.
    pub(super) fn value(&self, measure: Measure) -> Option<f64> {
        let value = self.values.get(&measure);
        if value.is_none() && measure == Measure::SharedCpu {
            return self.values.get(&Measure::CpuPercent).copied();
        }
        value.copied()
    }
}

/// The measures that are part of a member's reports, which pilots of every release send.
fn reported(report: &DatabaseReport, admin: &AdminReport) -> BTreeMap<Measure, f64> {
    let mut values = BTreeMap::new();
    if let Some(disk) = report.disk {
        values.insert(Measure::DiskFree, disk.total.saturating_sub(disk.used) as f64 / GIB);
        if disk.total > 0 {
            values.insert(Measure::DiskPercent, 100.0 * disk.used as f64 / disk.total as f64);
        }
    }
    if let Some(bytes) = report.load {
        values.insert(Measure::DataSize, bytes as f64 / GIB);
    }
    if let Some(count) = admin.shards {
        values.insert(Measure::Shards, count.into());
    }
    if let Some(traffic) = report.traffic {
        values.insert(Measure::Reads, traffic.reads_per_second.into());
        values.insert(Measure::Writes, traffic.writes_per_second.into());
        values.insert(Measure::ReadLatency, f64::from(traffic.read_micros) / 1000.0);
        values.insert(Measure::WriteLatency, f64::from(traffic.write_micros) / 1000.0);
    }
    if let Some(lag) = admin.lag {
        values.insert(Measure::LagBehind, lag.behind as f64);
        values.extend(lag.millis.map(|millis| (Measure::LagMillis, millis as f64)));
    }
    values
}

/// A minute of the week, in some time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalTime {
    /// From 1 for Monday.
    pub(crate) weekday: u8,
    /// Since midnight.
    pub(crate) minutes: u16,
}

impl LocalTime {
    pub(super) fn hour(self) -> f64 {
        f64::from(self.minutes) / 60.0
    }
}

/// All members, and what else a rule can name.
#[derive(Debug, Clone, PartialEq)]
pub struct Sample {
    /// The recorded members.
    pub members: Vec<MemberSample>,
    /// Whether writes go through the elected member, which is then no replica.
    pub has_primary: bool,
    /// How many members `remove: 1` removes now.
    pub step: u32,
    /// The time in `scale.timeZone`.
    pub time: Option<LocalTime>,
}

impl Sample {
    /// The members with their reports, at an unknown time.
    pub fn of(members: &Members<'_>, admin: &AdminReports, health: &HealthReports) -> Self {
        let none = Readings::new();
        let member = |&(name, report): &(&PilotName, Option<&DatabaseReport>)| match report {
            Some(report) => {
                let readings = health.get(name).map_or(&none, |health| &health.facts);
                MemberSample::of(name.clone(), report, admin.get(name).map(AsRef::as_ref), readings)
            }
            None => MemberSample::unreachable(name.clone()),
        };
        Self {
            members: members.iter().map(member).collect(),
            has_primary: admin.values().any(|report| report.role == Some(MemberRole::Primary)),
            step: 1,
            time: None,
        }
    }

    /// The members of one StatefulSet, or all.
    pub(crate) fn limited_to(&self, set: Option<&str>) -> Self {
        let mut sample = self.clone();
        sample.members.retain(|member| set.is_none_or(|set| member.name.set() == set));
        sample
    }

    pub(super) fn is_replica(&self, member: &MemberSample) -> bool {
        member.holds_data && !(self.has_primary && member.is_elected)
    }

    pub(crate) fn primary(&self) -> Option<&MemberSample> {
        self.members.iter().find(|member| self.has_primary && member.is_elected)
    }

    /// The same cluster if every replica had the load that this function gives.
    pub(super) fn with_replica_load(&self, load: impl Fn(Measure) -> Option<f64>) -> Self {
        let mut sample = self.clone();
        for member in sample.members.iter_mut().filter(|member| self.is_replica(member)) {
            set_load(member, &load);
        }
        sample
    }

    /// The same cluster if the primary had the mean load of its replicas.
    pub(super) fn with_primary_as_replica(&self) -> Self {
        let mean = |measure: Measure| {
            let replicas = self.members.iter().filter(|member| self.is_replica(member));
            let values: Vec<f64> = replicas.filter_map(|member| member.value(measure)).collect();
            (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
        };
        let mut sample = self.clone();
        for member in sample.members.iter_mut().filter(|member| member.is_elected) {
            set_load(member, &mean);
        }
        sample
    }
}

fn set_load(member: &mut MemberSample, load: &impl Fn(Measure) -> Option<f64>) {
    for (measure, value) in member.values.iter_mut().filter(|(measure, _)| measure.is_load()) {
        *value = load(*measure).unwrap_or(*value);
    }
}
