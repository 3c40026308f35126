//! What a probe sees of a member. `steps::database::mongodb::observe` turns that into the pilot's reports.

use crate::world::World;
use crate::world::database::Stage;
use crate::world::database::consensus::{self, Configuration, Peer};
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::id::PilotName;
use std::time::Duration;
use steps::database::mongodb::member::{Member, OpTime, Standing, State};
use steps::database::mongodb::observe::{ELECTION, Observation};
use steps::database::mongodb::upgrade::Compatibility;

/// The Unix time of the first oplog entry.
const FIRST_SECOND: u64 = 1_800_000_000;

impl World {
    /// The state that the driver reports for this pod's process.
    pub(super) fn probe_mongod(&mut self, pod: &PilotName) -> DatabaseState {
        let Some(seen) = self.observe_mongod(pod) else {
            let stage = self.databases.processes.get(pod).map(|process| process.stage);
            let starts = matches!(stage, Some(Stage::Starting(_)));
            return DatabaseState::bare(if starts { DatabasePhase::Starting } else { DatabasePhase::Unresponsive });
        };
        if seen.has_quorum() {
            self.states.mongodb.saw_quorum.insert(pod.clone(), self.now);
        }
        seen.state()
    }

    /// The admin report that the driver sends with it.
    pub(super) fn mongod_admin_report(&self, pod: &PilotName) -> AdminReport {
        let mut report = self.observe_mongod(pod).map(|seen| seen.report()).unwrap_or_default();
        report.staged = self.reported_recovery(pod).cloned();
        report
    }

    /// One probe. `None` if the process does not answer.
    pub(super) fn observe_mongod(&self, pod: &PilotName) -> Option<Observation> {
        let process = self.databases.processes.get(pod).filter(|process| process.stage != Stage::Draining)?;
        let peers = self.peers();
        let own = peers.iter().find(|peer| peer.pod == *pod)?;
        let members = match self.known_configuration(own, &peers) {
            Some(configuration) => self.replica_set_status(pod, configuration, &peers),
            None => Vec::new(),
        };
        let own_state = self.replication_state(own, self.leader(&peers).as_ref());
        let mut seen = Observation::new(own.identity.clone(), own_state, members);
        seen.term = Some(self.consensus.term);
        seen.version = Some(self.running_version(pod).unwrap_or_else(|| "model".to_owned()));
        seen.compatibility = self.compatibility_line().map(|line| Compatibility::new(line, None));
        let saw_quorum = self.states.mongodb.saw_quorum.get(pod).filter(|at| **at > process.began);
        seen.had_quorum = saw_quorum.is_some_and(|at| Duration::from_millis(self.now - at) < ELECTION);
        seen.is_syncing = own_state == State::Startup2;
        seen.is_stale = own_state == State::Recovering;
        seen.oplog_window = self.states.mongodb.oplog.window.map(Duration::from_secs);
        seen.is_oplog_full = seen.oplog_window.is_some();
        Some(seen)
    }

    /// Heartbeats spread a configuration without the oplog, so a member has the newest that it can reach.
    fn known_configuration(&self, own: &Peer, peers: &[Peer]) -> Option<&Configuration> {
        if self.replication_state(own, None) == State::Removed {
            return self.consensus.committed_configuration();
        }
        let reached = peers.iter().filter(|peer| peer.pod == own.pod || self.reaches(&own.pod, &peer.pod));
        let listing = reached.filter_map(|peer| Some((peer.entries, self.configuration_of(peer)?)));
        let newest = listing.filter(|(_, listed)| listed.has(&own.identity)).max_by_key(|(entries, _)| *entries);
        newest.map(|(_, configuration)| configuration)
    }

    /// `replSetGetStatus`: the members of this configuration, as they look from the pod of `observer`.
    pub(super) fn replica_set_status(
        &self,
        observer: &PilotName,
        configuration: &Configuration,
        peers: &[Peer],
    ) -> Vec<Member> {
        let primary = self.leader(peers);
        let is_reached = |peer: &&Peer| peer.pod == *observer || self.reaches(&peer.pod, observer);
        let mut members = Vec::new();
        for (identity, entry) in configuration.members() {
            let mut member = Member::new(identity.clone(), entry.pod.to_string(), standing(entry), State::Down);
            if let Some(peer) = peers.iter().find(|peer| peer.identity == *identity).filter(is_reached) {
                member.state = self.replication_state(peer, primary.as_ref());
                member.applied = op_time(peer.entries);
                member.version = self.running_version(&peer.pod);
            }
            members.push(member);
        }
        members
    }

    fn replication_state(&self, peer: &Peer, primary: Option<&Peer>) -> State {
        let data = self.volumes.get(&peer.claim).and_then(|volume| volume.data.as_ref());
        if data.is_some_and(|data| data.decommissioned) {
            State::Removed
        } else if peer.entries == 0 {
            State::Startup2
        } else if data.is_some_and(|data| data.handed_over) {
            State::Recovering
        } else if primary.is_some_and(|primary| primary.pod == peer.pod) {
            State::Primary
        } else {
            State::Secondary
        }
    }
}

fn standing(entry: &consensus::Member) -> Standing {
    match (entry.votes, entry.full) {
        (true, _) => Standing::Voter,
        (false, true) => Standing::Spare,
        (false, false) => Standing::Joining,
    }
}

/// Logs differ only in their length, so one term orders them.
fn op_time(entries: u64) -> Option<OpTime> {
    let seconds = u32::try_from(FIRST_SECOND + entries).ok()?;
    (entries > 0).then(|| OpTime::new(1, seconds, 1))
}
