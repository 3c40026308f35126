//! The health of this pilot's member and of its peers: their volumes, and whether they commit.

use super::Pilot;
use policies::health::{CommitMonitor, DeviceCounters, FailoverMode, FlushError, LoginMonitor, Space, VolumeMonitor};
use policies::plan::{Reason, Rule, Verdict};
use policies::policy::automation::measure::Measure;
use protocol::backup::retention::KeySurvey;
use protocol::database::DatabasePhase;
use protocol::health::bottleneck::Bottleneck;
use protocol::health::{
    CommitProbe, HealthReports, LoginProbe, MemberHealth, MemoryReport, PilotProblems, VolumeCondition, is_news,
};
use protocol::id::{OperationId, OperationPurpose, PilotName};
use protocol::record::import_claim::ImportReport;
use protocol::record::rack_restart::Placement;
use protocol::restore::old_data::OldDataReport;
use protocol::scaling::Readings;
use protocol::time::{Millis, Timestamp};
use protocol::tolerance::Tolerance;

/// The newest backup format that this release reads. A peer of 0.4.0 writes an older one unless this pilot reports it.
const BACKUP_FORMAT: u32 = 3;

/// Something that the pilot's probes have measured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Measurement {
    /// A small write and flush has begun.
    FlushStarted,
    /// It has returned.
    FlushEnded(Result<Space, FlushError>),
    /// A reading of the volume's block device.
    Device(DeviceCounters),
    /// A check for commits has ended.
    Commit(CommitProbe),
    /// Whether the server is locked for a backup.
    BackupLock(bool),
    /// A new connection has been tried.
    Login(LoginProbe),
    /// What the server has last said that it survives.
    Tolerance(Option<Tolerance>),
    /// The clients' running transactions have been counted, or are unknown. A pilot that cannot count them never sends this.
    Transactions(Option<u32>),
    /// The vital signs have been sampled.
    Bottlenecks(Vec<Bottleneck>),
    /// The same sample, as the facts that rules can read.
    Facts(Readings),
    /// The crashes that the server's supervisor has counted.
    ServerCrashes(Option<u32>),
    /// The container's memory limit has changed, or the server has followed it.
    Memory(Option<MemoryReport>),
    /// When the kernel has killed the database for lack of memory, if that was recently.
    OomKill(Option<u64>),
    /// Whether the member holds the only copy of some data.
    OnlyCopy(bool),
    /// The member's rack, if its database has shown it.
    Placement(Option<Placement>),
    /// The data that was moved aside on the volume has changed.
    OldData(Option<OldDataReport>),
    /// The backups have been compared with the encryption keys, or this pilot no longer does that.
    BackupKeys(Option<KeySurvey>),
    /// The state of the cluster's import has changed.
    Import(Option<ImportReport>),
    /// The pilot's own problems have changed.
    Problems(PilotProblems),
}

/// Whether the join that began this member's data has moved this copy aside, or the copy is partly removed already.
fn is_in_way_of_join(old_data: &OldDataReport, id: &str, begun_under: Option<&OperationId>) -> bool {
    let Some(join) = begun_under.filter(|operation| operation.purpose() == OperationPurpose::Other) else {
        return false;
    };
    let is_from_join = old_data.newest_id == id && old_data.newest_name.starts_with(join.as_str());
    let is_partly_removed = old_data.oldest_id == id && old_data.oldest == 0;
    is_from_join || is_partly_removed
}

#[derive(Debug, Clone, Default)]
pub(super) struct Health {
    pub(super) volume: VolumeMonitor,
    pub(super) commits: CommitMonitor,
    pub(super) logins: LoginMonitor,
    /// When the server was last killed because it answered no new connection.
    pub(super) killed_for_logins: Option<Timestamp>,
    locked_for_backup: bool,
    counts_transactions: bool,
    running_transactions: Option<u32>,
    server_crashes: Option<u32>,
    tolerance: Option<Tolerance>,
    memory: Option<MemoryReport>,
    oom_killed_at: Option<u64>,
    bottlenecks: Vec<Bottleneck>,
    /// Only those that a rule reads, so that the gossip of a cluster without rules can idle.
    facts: Readings,
    /// The volume's condition as of the last step.
    pub(super) condition: VolumeCondition,
    /// False until the first measurement. Until then, nothing is reported.
    pub(super) is_measured: bool,
    /// `None` until it has been measured.
    pub(super) has_only_copy: Option<bool>,
    placement: Option<Placement>,
    old_data: Option<OldDataReport>,
    backup_keys: Option<KeySurvey>,
    import: Option<ImportReport>,
    problems: PilotProblems,
    peers: HealthReports,
    /// What was gossiped last.
    published: Option<MemberHealth>,
}

impl Pilot {
    /// Takes a measurement that was made at `at`. The pilot acts on it with its next event.
    pub fn measure(&mut self, at: Timestamp, measurement: Measurement) {
        self.health.is_measured = true;
        match measurement {
            Measurement::FlushStarted => self.health.volume.flush_started(at),
            Measurement::FlushEnded(result) => {
                let capacity = self.health.volume.capacity();
                self.health.volume.flush_ended(at, result, &self.setup.rules.policy.health);
                // The capacity of some file systems wavers with their pool.
                let grown = capacity.map(|before| before + before / 100);
                if grown.is_some() && self.health.volume.capacity() > grown {
                    self.backoff.reset();
                }
            }
            Measurement::Device(counters) => {
                self.health.volume.record_device(at, counters, &self.setup.rules.policy.health)
            }
            Measurement::Commit(result) => self.health.commits.record(at, result),
            Measurement::BackupLock(is_locked) => self.health.locked_for_backup = is_locked,
            Measurement::Login(result) => self.health.logins.record(at, result),
            Measurement::Tolerance(tolerance) => self.health.tolerance = tolerance,
            Measurement::Bottlenecks(found) => self.health.bottlenecks = found,
            Measurement::Facts(mut facts) => {
                let wanted = self.setup.rules.policy.wanted_measures();
                facts.retain(|name, _| Measure::named(name).is_some_and(|measure| wanted.contains(&measure)));
                self.health.facts = facts;
            }
            Measurement::Transactions(count) => {
                self.health.counts_transactions = true;
                self.health.running_transactions = count;
            }
            Measurement::ServerCrashes(count) => self.health.server_crashes = count,
            Measurement::Memory(report) => self.health.memory = report,
            Measurement::OomKill(at) => self.health.oom_killed_at = at,
            Measurement::OldData(report) => self.health.old_data = report,
            Measurement::BackupKeys(survey) => {
                self.health.backup_keys = survey;
                if let Some(leading) = &mut self.leadership {
                    leading.poked = true;
                }
            }
            Measurement::Import(report) => self.health.import = report,
            Measurement::Problems(problems) => self.health.problems = problems,
            Measurement::Placement(placement) => self.health.placement = placement,
            Measurement::OnlyCopy(has_only_copy) => self.health.has_only_copy = Some(has_only_copy),
        }
    }

    pub(super) fn take_health_of_peers(&mut self, now: Timestamp, reports: HealthReports) {
        let has_news = reports.iter().any(|(name, new)| is_news(self.health.peers.get(name), Some(new)));
        self.health.peers = reports;
        if has_news {
            self.poke(now);
        }
    }

    /// Follows the volume's condition, and leaves the coordinator's work to others while no vote can be persisted.
    pub(super) fn review_health(&mut self, now: Timestamp) {
        if !self.runs() {
            self.health.commits.interrupt();
        }
        let condition = self.health.volume.condition(now, &self.setup.rules.policy.health);
        let before = std::mem::replace(&mut self.health.condition, condition);
        if condition.is_unwritable() && !before.is_unwritable() {
            self.sick_volume.forget_resignation();
        }
        if before.is_sick() && condition == VolumeCondition::Ok {
            self.backoff.reset();
            self.log_health(now, Verdict::Done, format!("its volume is no longer {before}"));
        } else if condition.is_sick() && condition != before {
            self.log_health(now, Verdict::Wait, format!("its volume is {condition}"));
        }
        if self.leadership.is_some() && self.is_sidelined(self.own()) {
            self.hand_over(now, &format!("its volume is {condition}"));
        }
    }

    pub(super) fn log_health(&mut self, now: Timestamp, verdict: Verdict, fact: String) {
        let reason = Reason { verdict, subject: self.own().to_string(), rule: Rule::ClusterHealth, fact };
        self.tell(now, self.durable.floor, vec![reason]);
    }

    /// Whether this member's volume takes no writes while those of a majority do.
    pub fn is_sidelined(&self, name: &PilotName) -> bool {
        if !self.volume_of(name).is_some_and(VolumeCondition::is_unwritable) {
            return false;
        }
        let roster = &self.durable.roster;
        let volumes = roster.iter().filter_map(|voter| self.volume_of(&voter.name));
        volumes.filter(|volume| !volume.is_unwritable()).count() * 2 > roster.len()
    }

    fn volume_of(&self, name: &PilotName) -> Option<VolumeCondition> {
        if name == self.own() {
            return Some(self.health.condition);
        }
        self.health_of_peer(name).map(|health| health.volume)
    }

    /// The report of a reachable peer.
    pub(super) fn health_of_peer(&self, name: &PilotName) -> Option<&MemberHealth> {
        let health = self.health.peers.get(name)?;
        self.view.hears(name).then_some(health)
    }

    pub(super) fn own_health(&self, now: Timestamp) -> Option<MemberHealth> {
        let Health { volume, commits, condition, is_measured, .. } = &self.health;
        let policy = &self.setup.rules.policy.health;
        let is_token_ring = self.is_token_ring();
        let is_serving = self.phase() == DatabasePhase::Serving;
        let tolerance = if is_serving { self.health.tolerance.clone() } else { None };
        is_measured.then(|| MemberHealth {
            volume: *condition,
            volume_error: volume.error().map(|error| error.message.clone()),
            flush_millis: volume.latency(now, policy).map(|latency| Millis::from(latency).0),
            nearly_full: volume.is_nearly_full(),
            free_mib: if self.runs() { None } else { volume.free_mib() },
            commits: commits.state(now),
            commit_age_seconds: commits.age(now).map(|age| age.as_secs()),
            commit_error: commits.stall(now).map(str::to_owned),
            locked_for_backup: self.health.locked_for_backup && self.runs(),
            failover_at: self.primary.witnessed_failover(),
            failovers: self.primary.known_failovers(),
            login_error: self.health.logins.error().map(str::to_owned),
            tolerance: tolerance.map(|tolerance| tolerance.without(&self.setup.rules.policy.health.accepted_risks)),
            bottlenecks: self.health.bottlenecks.clone(),
            killed_for_logins: self.health.killed_for_logins.is_some_and(|at| now.since(at) < policy.cooldown),
            counts_transactions: self.health.counts_transactions,
            running_transactions: self.health.running_transactions.filter(|_| self.is_about_to_stop()),
            server_crashes: self.health.server_crashes,
            memory: self.health.memory,
            oom_killed_at: self.health.oom_killed_at,
            role_move: self.leadership.as_ref().and_then(|leading| leading.routing.unready.role_move().cloned()),
            response: self.sick_volume.response(),
            resigned: self.sick_volume.resigned_within(now, policy.cooldown),
            single_replicas: if is_token_ring { self.health.has_only_copy } else { None },
            placement: if self.setup.rules.policy.rollout.is_by_rack() { self.health.placement.clone() } else { None },
            start_gate: if is_token_ring { self.has_gate() } else { None },
            drills: self.backups.is_some(),
            backup_format: self.backups.is_some().then_some(BACKUP_FORMAT),
            backup_keys: self.health.backup_keys.clone(),
            import_claims: true,
            restores_factors: is_token_ring && self.backups.is_some(),
            unrepaired_step: self.leadership.as_ref().and_then(|leading| leading.unrepaired_step.clone()),
            import: self.health.import,
            old_data: self.health.old_data.clone(),
            protection: self.leadership.as_ref().and_then(|leading| leading.protection.clone()),
            facts: self.health.facts.clone(),
            rules: self.leadership.as_ref().map(|leading| leading.rule_statuses.clone()).unwrap_or_default(),
            pilot: self.health.problems.clone(),
        })
    }

    /// The reports of this member and of its reachable peers.
    pub fn health_reports(&self, now: Timestamp) -> HealthReports {
        let mut reports = self.health.peers.clone();
        reports.retain(|name, _| self.view.hears(name));
        reports.extend(self.own_health(now).map(|own| (self.own().clone(), own)));
        reports
    }

    /// Whether this member may hold data that no other has. The last word of an unreachable coordinator counts too.
    pub(super) fn may_have_only_copy(&self) -> bool {
        let own = self.leadership.as_ref().and_then(|leading| leading.unrepaired_step.as_ref());
        let mut of_peers = self.health.peers.values().filter_map(|health| health.unrepaired_step.as_ref());
        let unrepaired = own.or_else(|| of_peers.next()).cloned();
        policies::assess::replicas::Replicas::has_only_copy(unrepaired, self.health.has_only_copy == Some(true))
    }

    /// The ID of the copy of old data that this member is to remove now.
    pub fn old_data_to_remove(&self) -> Option<&str> {
        let old_data = self.health.old_data.as_ref()?;
        let report = match &self.leadership {
            Some(leading) => &leading.protection,
            None => {
                let (coordinator, _) = self.view.coordinator().filter(|(_, epoch)| *epoch >= self.durable.floor)?;
                &self.health_of_peer(&coordinator.name)?.protection
            }
        };
        let removal = report.as_ref()?.removal.as_ref().filter(|removal| removal.member == *self.own())?;
        let is_serving = self.phase() == DatabasePhase::Serving;
        let makes_room = is_in_way_of_join(old_data, &removal.id, self.durable.begun_under.as_ref());
        (is_serving || makes_room).then_some(removal.id.as_str())
    }

    /// The `health.failover` of the current policy.
    pub fn failover_mode(&self) -> FailoverMode {
        self.setup.rules.policy.health.failover
    }

    /// The `restart.transactionTimeout` of the current policy.
    pub fn transaction_timeout(&self) -> std::time::Duration {
        self.setup.rules.policy.restart.transaction_timeout
    }

    /// The `health.backupPause` of the current policy.
    pub fn backup_pause(&self) -> std::time::Duration {
        self.setup.rules.policy.health.backup_pause
    }

    /// The report to gossip beside the one that the pilot has published last.
    pub fn published_health(&self) -> Option<&MemberHealth> {
        self.health.published.as_ref()
    }

    /// Updates the report to gossip, and returns whether it has changed.
    pub(super) fn update_published_health(&mut self, now: Timestamp) -> bool {
        let health = self.own_health(now).map(MemberHealth::for_gossip);
        if health == self.health.published {
            return false;
        }
        if let Some(leadership) = &mut self.leadership {
            leadership.poked |= is_news(self.health.published.as_ref(), health.as_ref());
        }
        self.health.published = health;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_that_does_not_serve_removes_only_its_joins_copy() {
        let mut old_data = OldDataReport {
            oldest_id: "older".to_owned(),
            oldest: 900,
            newest_id: "copy".to_owned(),
            newest_name: "6-join-c-3-host".to_owned(),
            ..OldDataReport::default()
        };
        let join = OperationId::new("6-join-c-3");
        assert!(is_in_way_of_join(&old_data, "copy", Some(&join)));
        assert!(!is_in_way_of_join(&old_data, "older", Some(&join)));
        assert!(!is_in_way_of_join(&old_data, "copy", Some(&OperationId::new("8-join-c-3"))));
        assert!(!is_in_way_of_join(&old_data, "copy", None));
        old_data.oldest = 0;
        assert!(is_in_way_of_join(&old_data, "older", Some(&join)));
        old_data.newest_name = "6-restore-c-3-host".to_owned();
        assert!(!is_in_way_of_join(&old_data, "copy", Some(&OperationId::new("6-restore-c-3"))));
    }
}
