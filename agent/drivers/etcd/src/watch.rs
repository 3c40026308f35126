//! What the driver makes of each probe: the reports, the notes on the volume, and the periodic comparison of hashes.

use crate::commits::LogState;
use crate::damage::DamageCheck;
use crate::probe::{Probe, Prober};
use crate::volume::{CLUSTER_VERSION, PEER_URL};
use crate::{Etcd, Shared, alarms, hashes, lock};
use driver_core::volume::reading::VolumeReading;
use driver_core::{Driver, Look, notes};
use policies::assess::downtime::DATA_DAMAGED;
use policies::database::etcd::DATA_INCONSISTENT;
use protocol::admin::{AdminReport, ClusterHealth, HealthLevel};
use protocol::database::{DatabasePhase, DatabaseState, Disk};
use protocol::launcher::ProcessState;
use std::time::Duration;
use steps::database::etcd::hashes::Comparison;
use steps::database::etcd::maintenance::Storage;
use steps::database::etcd::observe::Read;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The shortest time between two defragmentations of one member.
const DEFRAGMENT_EVERY: Duration = Duration::from_secs(30);
/// A member that has applied nothing for this long has replayed its log.
const REPLAYED_AFTER: Duration = Duration::from_secs(2);
/// Between two probes while the coordinator is likely to be waiting for this member.
const BUSY_PROBE_EVERY: Duration = Duration::from_millis(100);
/// For how long after its start a member that does not serve is probed that often.
const BUSY_FOR: Duration = Duration::from_secs(30);
/// The longest time until a difference is checked again, or a new pilot of the leader compares for the first time.
const RECHECK_EVERY: Duration = Duration::from_secs(60);

/// The process that is being probed.
pub(crate) struct Watched {
    pid: u32,
    since: Instant,
    prober: Prober,
    /// The number of applied log entries, and since when it has been that.
    applied: (u64, Instant),
    /// The values that were last written to the volume's notes.
    noted: [Option<String>; 2],
    disk: VolumeReading<Option<Disk>>,
    repair: Option<JoinHandle<()>>,
}

/// The state of the periodic comparison.
#[derive(Default)]
pub(crate) struct HashCheck {
    /// When the last one ended, or this pilot first probed.
    last: Option<Instant>,
    has_run: bool,
    is_running: bool,
    difference: Option<String>,
    /// The members that it singles out.
    minority: Vec<String>,
}

impl Etcd {
    pub(crate) async fn look(&self, look: Look<'_>) -> DatabaseState {
        let (ProcessState::Running { pid, .. } | ProcessState::Draining { pid } | ProcessState::Stopping { pid }) =
            *look.process
        else {
            return self.stopped();
        };
        let mut watched = self.watched.lock().await;
        watched.take_if(|watched| watched.pid != pid);
        let new = || Watched {
            pid,
            since: Instant::now(),
            prober: self.prober(look.address),
            applied: (0, Instant::now()),
            noted: [None, None],
            disk: VolumeReading::default(),
            repair: None,
        };
        let watched = watched.get_or_insert_with(new);
        let files = self.files.clone();
        let disk = watched.disk.refresh(move || files.disk()).await;
        self.shared().disk = disk;
        let mut state = match crate::http::within(look.deadline, watched.prober.probe()).await {
            Ok(probe) => {
                let is_due = watched.repair.as_ref().is_none_or(JoinHandle::is_finished);
                if is_due && probe.seen.is_leader && matches!(probe.seen.read, Read::Denied(_)) {
                    watched.repair = self.start_repair(look.address);
                }
                self.take_probe(probe, watched)
            }
            Err(error) => {
                tracing::debug!(%error, "cannot probe etcd");
                self.forget_probe();
                let has_served = watched.prober.has_served();
                DatabaseState::bare(if has_served { DatabasePhase::Unresponsive } else { DatabasePhase::Starting })
            }
        };
        state.disk = disk;
        let is_awaited = state.phase != DatabasePhase::Serving && watched.since.elapsed() < BUSY_FOR;
        self.shared().early_probe = is_awaited.then(|| Instant::now() + BUSY_PROBE_EVERY);
        state
    }

    pub(crate) fn forget_probe(&self) {
        let mut shared = self.shared();
        shared.report = AdminReport::default();
        if let Some(finding) = shared.damage.finding.clone() {
            shared.report.conditions.insert(DATA_DAMAGED.to_owned(), finding);
        }
        shared.figures.clear();
        shared.log = None;
        shared.early_probe = None;
    }

    /// Adds what only the pilot knows about defragmenting.
    pub(crate) fn add_limits(&self, storage: &mut Storage) {
        let has_room = self.shared().disk.is_some_and(|disk| disk.total - disk.used > storage.in_use / 4 * 5);
        let shared = self.shared();
        storage.may_defragment = has_room && shared.defragmented.is_none_or(|at| at.elapsed() >= DEFRAGMENT_EVERY);
        storage.defragmented_at = shared.defragmented_at;
        storage.defragment_above = u64::from(self.settings.defragment_above_mib) << 20;
    }

    fn take_probe(&self, mut probe: Probe, watched: &mut Watched) -> DatabaseState {
        if watched.applied.0 != probe.seen.applied {
            watched.applied = (probe.seen.applied, Instant::now());
        }
        probe.seen.is_replaying = watched.applied.1.elapsed() < REPLAYED_AFTER;
        if probe.seen.read == Read::Succeeded && !probe.seen.storage.is_full {
            self.shared().defragmented_at = Some(probe.seen.storage.compacted);
        }
        self.add_limits(&mut probe.seen.storage);
        self.write_notes(&probe, watched);
        let mut report = probe.seen.report();
        let mut shared = self.shared();
        shared.damage = DamageCheck::default();
        self.compare_if_due(&probe, &mut shared);
        let difference = shared.hashes.difference.clone();
        let difference = if probe.is_corrupt { Some(alarms::describe_corrupt(difference)) } else { difference };
        if let Some(message) = difference {
            let level = if probe.is_corrupt { HealthLevel::Unavailable } else { HealthLevel::Degraded };
            let level = report.health.as_ref().map_or(level, |health| health.level.max(level));
            report.health = Some(ClusterHealth::new(level, "the members' data differs", "see the condition"));
            report.conditions.insert(DATA_INCONSISTENT.to_owned(), message);
            report.inconsistent_members.clone_from(&shared.hashes.minority);
        }
        // A copy is of no use once the member has applied more.
        shared.staged.take_if(|(_, position)| probe.seen.applied != *position);
        report.staged = shared.staged.as_ref().map(|(recovery, _)| recovery.clone());
        shared.report = report;
        shared.token = watched.prober.token();
        shared.log = Some(LogState::of(&probe));
        shared.figures = probe.metrics.figures();
        DatabaseState { version: probe.metrics.version, ..probe.seen.state() }
    }

    /// Records what the next start must know before it may open the data.
    fn write_notes(&self, probe: &Probe, watched: &mut Watched) {
        // A member that replays its log passes through old values.
        if probe.seen.read != Read::Succeeded {
            return;
        }
        let own = probe.seen.members.iter().find(|member| member.id == probe.seen.id);
        let values = [probe.cluster_version.clone(), own.map(|own| own.peer_url.clone())];
        if values == watched.noted {
            return;
        }
        watched.noted.clone_from(&values);
        let root = self.files.root.clone();
        tokio::task::spawn_blocking(move || {
            for (note, value) in [CLUSTER_VERSION, PEER_URL].into_iter().zip(values) {
                if let Some(Err(error)) = value.map(|value| notes::write(&root, note, &value)) {
                    tracing::warn!(%error, "cannot write a note on the volume");
                }
            }
        });
    }

    /// The leader's pilot compares. So does every pilot that knows of a difference, until that is gone.
    fn compare_if_due(&self, probe: &Probe, shared: &mut Shared) {
        let check = &mut shared.hashes;
        let has_difference = check.difference.is_some() || probe.is_corrupt;
        let is_routine = check.has_run && !has_difference;
        let every = if is_routine { self.compare_every } else { self.compare_every.min(RECHECK_EVERY) };
        let is_due = check.last.get_or_insert_with(Instant::now).elapsed() >= every;
        if !is_due
            || check.is_running
            || probe.seen.read != Read::Succeeded
            || !(probe.seen.is_leader || has_difference)
        {
            return;
        }
        check.is_running = true;
        let (entries, access, shared) = (probe.entries.clone(), self.access.clone(), self.shared.clone());
        tokio::spawn(async move {
            let comparison = hashes::compare(&entries, &access).await;
            let check = &mut lock(&shared).hashes;
            if comparison != Comparison::Incomplete {
                check.difference = hashes::describe(&comparison);
                check.minority = if let Comparison::Minority(names) = comparison { names } else { Vec::new() };
                check.has_run = true;
            }
            check.last = Some(Instant::now());
            check.is_running = false;
        });
    }
}
