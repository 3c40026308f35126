//! Keeps the member's vital signs for `/vitals` and `/metrics`.

use super::marks::Marks;
use super::summary::writes::Writes;
use crate::clock::unix_now;
use crate::signs::cgroup::{self, Usage};
use crate::signs::diagnosis;
use crate::signs::facts::{self, FactHistory};
use crate::signs::history::History;
use crate::signs::meter::Meter;
use crate::signs::shared_cpu::SharedCpu;
use driver_core::Figure;
use driver_core::health::signs::{Sign, Sources, gauge};
use policies::database::DatabaseTraits;
use policies::policy::automation::sample::MemberSample;
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use protocol::health::bottleneck::{Bottleneck, BottleneckCause};
use protocol::scaling::Readings;
use protocol::traffic::Traffic;
use std::time::{Duration, Instant};
use steps::pilot::state::StateDocument;

/// Every driver reads its counters more often. If they have not changed for longer, the server is idle.
const READ_WITHIN: Duration = Duration::from_secs(20);

pub(super) struct VitalSigns {
    pub(super) history: History,
    pub(super) facts: FactHistory,
    /// The metrics that the last sample has added to the driver's.
    pub(super) figures: Vec<Figure>,
    /// The newest samples in which the member has served, without an operation or a backup task in the cluster.
    undisturbed: usize,
    began: Instant,
    /// When the driver's counters last changed, since `began`.
    counted_at: Duration,
    database: Meter,
    container: Meter,
    shared_cpu: SharedCpu,
    marks: Marks,
}

/// The traffic of the members that serve, if there are any and all of them report it.
fn traffic(state: &StateDocument) -> Option<Vec<Traffic>> {
    let reports = state.members.iter().filter_map(|member| member.database.as_ref());
    let serving = reports.filter(|database| database.phase == DatabasePhase::Serving);
    let traffic: Vec<Traffic> = serving.map(|database| database.traffic).collect::<Option<_>>()?;
    (!traffic.is_empty()).then_some(traffic)
}

impl VitalSigns {
    pub(super) fn new() -> Self {
        Self {
            history: History::default(),
            facts: FactHistory::default(),
            figures: Vec::new(),
            undisturbed: 0,
            began: Instant::now(),
            counted_at: Duration::ZERO,
            database: Meter::default(),
            container: Meter::default(),
            shared_cpu: SharedCpu::default(),
            marks: Marks::default(),
        }
    }

    pub(super) fn counters_changed(&mut self) {
        self.counted_at = self.began.elapsed();
    }

    /// Adds a sample, and returns the bottlenecks.
    pub(super) fn sample(
        &mut self,
        state: &StateDocument,
        figures: &[Figure],
        sources: Sources,
        usage: &Usage,
    ) -> Vec<Bottleneck> {
        let now = self.began.elapsed();
        let own = state.members.iter().find(|member| member.name == state.me.name);
        let database = own.and_then(|member| member.database.as_ref());
        // A driver may keep the last figures of a server that no longer answers.
        let serves = database.is_some_and(|database| database.phase == DatabasePhase::Serving);
        let figures = if serves { figures } else { &[] };

        let has_task = state.backups.as_ref().is_some_and(|backups| backups.task.is_some());
        let is_disturbed = !serves || has_task || state.operation.is_some();
        self.undisturbed = if is_disturbed { 0 } else { self.undisturbed.saturating_add(1) };

        let read_at = self.counted_at.max(now.saturating_sub(READ_WITHIN));
        let mut signs = self.database.measure(read_at, figures, sources);
        self.figures = usage.figures();
        signs.extend(self.container.measure(now, &self.figures, cgroup::SIGNS));
        let shared = self.shared_cpu.measure(&signs, traffic(state).as_deref());
        signs.extend(shared.map(|cores| (Sign::SharedCpu, cores)));
        if let Some(disk) = database.and_then(|database| database.disk) {
            signs.extend([(Sign::Disk, disk.used as f64), (Sign::DiskLimit, disk.total as f64)]);
        }
        self.history.record(unix_now(), &signs);

        if let Some(forecast) = self.history.disk_forecast {
            let help = "The time until the volume is full, while it fills steadily.";
            self.figures.push(gauge("database_disk_full_in_seconds", help, forecast.full_in_seconds.into()));
        }
        let bottlenecks = diagnosis::bottlenecks(&self.history);
        let causes = bottlenecks.iter().map(|it| it.cause).filter(|cause| *cause != BottleneckCause::LongSnapshot);
        self.figures.push(Figure {
            label: "cause",
            parts: causes.map(|cause| (cause.as_str(), 1.0)).collect(),
            ..gauge("database_bottleneck", "1 for each bottleneck that this member has.", 0.0)
        });
        bottlenecks
    }

    /// Adds the last sample to the history of facts, and returns those that the member's reports do not have.
    pub(super) fn record_facts(
        &mut self,
        state: &StateDocument,
        admin: Option<&AdminReport>,
        traits: &DatabaseTraits,
    ) -> Readings {
        let is_primary = admin.is_some_and(|admin| admin.role == Some(MemberRole::Primary));
        let readings = facts::readings(&self.history, traits, is_primary, self.undisturbed);
        let own = state.members.iter().find(|member| member.name == state.me.name);
        if let Some(database) = own.and_then(|member| member.database.as_ref()) {
            self.facts.record(unix_now(), &MemberSample::of(state.me.name.clone(), database, admin, &readings));
        }
        readings
    }

    /// Marks what has happened in the cluster since the last call.
    pub(super) fn mark_events(&mut self, state: &StateDocument, writes: &Writes) {
        self.marks.update(&mut self.history, state, writes, unix_now());
    }
}
