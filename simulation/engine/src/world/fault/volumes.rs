//! Volumes that hang, crawl, fill up or fail, and the pilots' probes of them.
//!
//! A server on such a volume keeps answering and keeps its role, but commits nothing as the primary. It does not start again until
//! the volume recovers. As a secondary, it still acknowledges.

use crate::world::agents::{Agent, Life};
use crate::world::invariant::oracle::Rule;
use crate::world::{World, cluster};
use policies::assess::downtime::DATA_DAMAGED;
use policies::health::{COMMIT_PROBE_INTERVAL, FLUSH_INTERVAL, FlushError, Space};
use protocol::admin::{AdminReport, MemberRole};
use protocol::health::{CommitProbe, VolumeCondition};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::time::Millis;
use std::collections::{BTreeMap, BTreeSet};
use steps::pilot::Measurement;

/// The delay of each write to a slow volume, in milliseconds.
const SLOW_WRITE: u64 = 2_000;
const CAPACITY: u64 = 1 << 34;

/// The volumes that have had a fault in this run.
#[derive(Debug, Clone, Default)]
pub(crate) struct SickVolumes {
    are_measured: bool,
    /// The last fault of each pod's volume, and when it ends.
    faults: BTreeMap<PilotName, (VolumeCondition, u64)>,
    /// Servers that were killed, and cannot exit until their volume answers.
    dying: BTreeSet<PilotName>,
    /// The members whose data stops every start, and whether a checksum shows that.
    damaged: BTreeMap<DatabaseIdentity, bool>,
}

/// The timers of one pilot's probes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Probes {
    flush_returns: Option<u64>,
    next_flush: u64,
    next_commit_check: u64,
    commits_seen: usize,
}

impl SickVolumes {
    fn fault(&self, pod: &PilotName, now: u64) -> Option<(VolumeCondition, u64)> {
        self.faults.get(pod).copied().filter(|(_, until)| now < *until)
    }

    pub(crate) fn was_slow(&self, pod: &PilotName) -> bool {
        matches!(self.faults.get(pod), Some((VolumeCondition::Slow, _)))
    }

    /// When the volume takes up a write to a preallocated file. `None` if the write fails.
    pub(crate) fn write_starts(&self, pod: &PilotName, now: u64) -> Option<u64> {
        let Some((condition, until)) = self.fault(pod, now) else { return Some(now) };
        match condition {
            VolumeCondition::Hung => Some(until),
            VolumeCondition::Slow => Some(now + SLOW_WRITE),
            VolumeCondition::ReadOnly | VolumeCondition::Failing => None,
            VolumeCondition::Full | VolumeCondition::Ok | VolumeCondition::Unknown => Some(now),
        }
    }

    pub(crate) fn stops_commits(&self, pod: &PilotName, now: u64) -> bool {
        self.fault(pod, now)
            .is_some_and(|(condition, _)| condition.is_unwritable() || condition == VolumeCondition::Full)
    }

    fn flush_result(&self, pod: &PilotName, now: u64) -> Result<Space, FlushError> {
        match self.fault(pod, now) {
            Some((condition @ (VolumeCondition::ReadOnly | VolumeCondition::Failing), _)) => {
                Err(FlushError { condition, message: "input/output error".to_owned() })
            }
            Some((VolumeCondition::Full, _)) => Ok(Space { total: CAPACITY, available: 0 }),
            Some(_) | None => Ok(Space { total: CAPACITY, available: CAPACITY / 2 }),
        }
    }
}

pub(crate) fn claims_primary(agent: &Agent) -> bool {
    agent.admin.as_ref().is_some_and(|admin| admin.role == Some(MemberRole::Primary))
}

impl World {
    /// Has all pilots probe their volumes and commits from now on.
    pub fn measure_health(&mut self) {
        self.sick_volumes.are_measured = true;
    }

    /// Puts a pod's volume into this condition for `length` milliseconds, unless it has a fault already.
    pub fn break_volume(&mut self, ordinal: u32, condition: VolumeCondition, length: u64) {
        let Some(pod) = cluster::pod_name(ordinal) else { return };
        if self.sick_volumes.fault(&pod, self.now).is_none() {
            self.tell(format!("fault: the volume of {pod} is {condition} for {length} ms"));
            self.sick_volumes.faults.insert(pod, (condition, self.now + length));
        }
    }

    /// The ordinal of the member that reports being the primary of the highest term.
    pub fn primary_ordinal(&self) -> Option<u32> {
        self.primary_agent()?.place().ordinal()
    }

    /// The ordinal of the pilot that coordinates, unless another one does too.
    pub fn sole_coordinator_ordinal(&self) -> Option<u32> {
        let (life, _) = self.sole_coordinator().ok()?;
        self.agents.get(&life)?.place().ordinal()
    }

    /// No server starts on this member's data any more. `is_provable` says whether its pilot finds the damage.
    pub fn damage_data(&mut self, ordinal: u32, is_provable: bool) {
        let Some(process) = cluster::pod_name(ordinal).and_then(|pod| self.databases.processes.get(&pod)) else {
            return;
        };
        self.sick_volumes.damaged.insert(process.identity.clone(), is_provable);
    }

    fn primary_agent(&self) -> Option<&Agent> {
        let claimants = self.agents.values().filter(|agent| claims_primary(agent));
        claimants.max_by_key(|agent| agent.admin.as_ref()?.term)
    }

    pub(crate) fn primary_cannot_write(&self) -> bool {
        self.primary_agent().is_some_and(|agent| self.sick_volumes.stops_commits(agent.place(), self.now))
    }

    /// Gives a pilot the measurements that are due.
    pub(crate) fn run_health_probes(&mut self, life: Life) {
        if !self.sick_volumes.are_measured {
            return;
        }
        let Some(pod) = self.agents.get(&life).map(|agent| agent.place().clone()) else { return };
        let now = self.now;
        let local = self.reads(&pod);
        let Some(agent) = self.agents.get_mut(&life) else { return };
        let is_primary = claims_primary(agent);
        let probes = &mut agent.probes;
        if probes.flush_returns.is_none() && now >= probes.next_flush {
            probes.flush_returns = Some(self.sick_volumes.write_starts(&pod, now).unwrap_or(now));
            agent.pilot.measure(local, Measurement::FlushStarted);
        }
        if probes.flush_returns.take_if(|at| now >= *at).is_some() {
            probes.next_flush = now + Millis::from(FLUSH_INTERVAL).0;
            agent.pilot.measure(local, Measurement::FlushEnded(self.sick_volumes.flush_result(&pod, now)));
        }
        if now >= probes.next_commit_check {
            probes.next_commit_check = now + Millis::from(COMMIT_PROBE_INTERVAL).0;
            let commits = self.rows.acknowledged();
            let result = if std::mem::replace(&mut probes.commits_seen, commits) != commits {
                CommitProbe::Committed
            } else if is_primary {
                CommitProbe::Failed("no write was acknowledged".to_owned())
            } else {
                CommitProbe::Unknown
            };
            agent.pilot.measure(local, Measurement::OnlyCopy(false));
            agent.pilot.measure(local, Measurement::Commit(result));
        }
    }

    /// A pilot kills its server. On a hung volume, the process falls silent and stays.
    pub(crate) fn kill_on_sick_volume(&mut self, life: Life) {
        let Some(pod) = self.agents.get(&life).map(|agent| agent.place().clone()) else { return };
        if !self.sick_volumes.faults.contains_key(&pod) {
            return self.oracle.broken(Rule::Local, format!("{pod} kills its database although its volume is well"));
        }
        self.marks.mark("a server on a sick volume is killed");
        if let Some((VolumeCondition::Hung, until)) = self.sick_volumes.fault(&pod, self.now) {
            self.databases.hang(self.now, &pod, until - self.now + 1_000);
            self.sick_volumes.dying.insert(pod);
        } else {
            self.kill_database(&pod, None);
        }
    }

    /// Lets killed servers exit once their volume answers.
    pub(crate) fn end_killed_servers(&mut self) {
        for pod in self.sick_volumes.dying.clone() {
            if !matches!(self.sick_volumes.fault(&pod, self.now), Some((VolumeCondition::Hung, _))) {
                self.sick_volumes.dying.remove(&pod);
                self.kill_database(&pod, None);
            }
        }
    }

    /// The driver's report if the data on this volume is damaged.
    pub(crate) fn damage_report(&self, claim: &Uid) -> Option<AdminReport> {
        let data = self.volumes.get(claim)?.data.as_ref()?;
        let mut report = AdminReport::default();
        if *self.sick_volumes.damaged.get(&data.identity)? {
            report.conditions.insert(DATA_DAMAGED.to_owned(), "a file has a wrong checksum".to_owned());
        }
        Some(report)
    }
}
