//! What a probe sees of a member. `steps::database::etcd::observe` turns that into the pilot's reports.

use crate::world::World;
use crate::world::database::consensus::{self, Configuration};
use crate::world::database::{Process, Stage};
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::id::{DatabaseIdentity, PilotName};
use steps::database::etcd::membership::Member;
use steps::database::etcd::observe::{Observation, Read};

/// How long the driver puts failed reads down to an election, in milliseconds.
const ELECTION: u64 = 5_000;

impl World {
    /// The state that the driver reports for this pod's process.
    pub(super) fn probe_etcd(&self, pod: &PilotName, process: &Process) -> DatabaseState {
        if let Some(seen) = self.observe_etcd(pod, process) {
            return DatabaseState { version: Some("model".to_owned()), ..seen.state() };
        }
        let has_answered = !matches!(process.stage, Stage::Starting(_));
        DatabaseState::bare(if has_answered { DatabasePhase::Unresponsive } else { DatabasePhase::Starting })
    }

    /// The admin report that the driver sends with it.
    pub(super) fn etcd_admin_report(&self, pod: &PilotName, process: &Process) -> AdminReport {
        let mut report = self.observe_etcd(pod, process).map(|seen| seen.report()).unwrap_or_default();
        report.staged = self.reported_recovery(pod).cloned();
        report
    }

    /// One probe. `None` if the process does not answer.
    pub(super) fn observe_etcd(&self, pod: &PilotName, process: &Process) -> Option<Observation> {
        if process.hangs(self.now) || matches!(process.stage, Stage::Starting(_) | Stage::Draining) {
            return None;
        }
        let identity = &process.identity;
        let entries = self.directory_of(&process.claim)?.entries;
        let peer = self.peers().into_iter().find(|peer| peer.pod == *pod);
        let members = match peer.as_ref().and_then(|peer| self.configuration_of(peer)) {
            Some(configuration) => self.members_seen_from(pod, configuration),
            // Until it has applied its own entry, a new member lists itself as a voter.
            None => vec![Member::new(identity.clone(), pod.to_string())],
        };
        let leader = self.leader_of(pod);
        let mut seen = Observation::new(identity.clone(), members);
        seen.has_leader = leader.is_some();
        seen.is_leader = leader.is_some_and(|leader| leader.pod == *pod);
        seen.term = seen.has_leader.then_some(self.consensus.term);
        seen.committed = entries;
        seen.applied = entries;
        seen.read = self.read_through(pod, process, seen.has_leader);
        seen.storage = self.states.etcd.files.storage(identity, entries);
        Some(seen)
    }

    fn read_through(&self, pod: &PilotName, process: &Process, has_leader: bool) -> Read {
        if !matches!(process.stage, Stage::Serving | Stage::Leaving(_)) {
            return Read::Failed;
        }
        if has_leader {
            return Read::Succeeded;
        }
        let lost_leader = self.consensus.away.get(&process.identity);
        let is_recent = lost_leader.is_some_and(|since| *since > process.began && self.now < since + ELECTION);
        if is_recent || self.consensus.led.contains(pod) { Read::Interrupted } else { Read::Failed }
    }

    /// The member list of this configuration, with the connections of the member in `observer`.
    pub(super) fn members_seen_from(&self, observer: &PilotName, configuration: &Configuration) -> Vec<Member> {
        let peers = self.peers();
        let listed = |(identity, entry): (&DatabaseIdentity, &consensus::Member)| {
            let running = peers.iter().find(|peer| peer.identity == *identity);
            let mut member = Member::new(identity.clone(), entry.pod.to_string());
            member.started = self.states.etcd.started.contains(identity);
            member.is_learner = !entry.votes;
            member.is_up = running.is_some_and(|peer| peer.pod == *observer || self.reaches(&peer.pod, observer));
            member
        };
        configuration.members().map(listed).collect()
    }
}
