//! What a probe sees of a member. `steps::database::mysql::observe` turns that into the pilot's reports.

use crate::world::World;
use crate::world::database::Stage;
use protocol::database::{DatabasePhase, DatabaseState, RingMember};
use protocol::id::PilotName;
use steps::database::mysql::observe::Observation;
use steps::database::mysql::regroup;
use steps::database::mysql::uuid::Uuid;
use steps::database::mysql::view::Peer;

impl World {
    /// The state that the driver reports for this pod's process, with the simulator's identities in place of UUIDs.
    pub(super) fn probe_mysqld(&self, pod: &PilotName) -> DatabaseState {
        let Some(process) = self.databases.processes.get(pod) else {
            return DatabaseState::bare(DatabasePhase::Stopped);
        };
        let Some(seen) = self.observe_mysqld(pod) else {
            // A server that has never answered may be about to.
            let is_starting = self.mysqld(pod).is_some_and(|server| process.stage == Stage::Starting(server.ready));
            let is_cloning = self.mysql_disk(&process.claim).is_some_and(|disk| !disk.is_complete);
            if is_cloning && !process.hangs(self.now) {
                let mut state = DatabaseState::bare(DatabasePhase::Joining);
                state.identity = Some(process.identity.clone());
                return state;
            }
            let phase = if is_starting { DatabasePhase::Starting } else { DatabasePhase::Unresponsive };
            return DatabaseState::bare(phase);
        };
        let mut state = seen.state();
        state.identity = Some(process.identity.clone());
        if let Some(ring) = &state.ring {
            let lines = ring.iter().filter_map(|line| self.with_simulated_identity(line)).collect();
            state.ring = Some(RingMember::in_order(lines));
        }
        state
    }

    fn with_simulated_identity(&self, line: &RingMember) -> Option<RingMember> {
        let id: Uuid = line.identity.as_str().parse().ok()?;
        Some(RingMember { identity: self.states.mysql.disks.get(&id)?.identity.clone(), ..line.clone() })
    }

    /// One probe. `None` if the server does not answer.
    pub(super) fn observe_mysqld(&self, pod: &PilotName) -> Option<Observation> {
        let (server, disk) = self.answering_mysqld(pod)?;
        let mut seen = Observation::new(server.id, server.view.clone());
        seen.peers = self.mysql_peers(pod);
        seen.version = Some(server.version.clone());
        seen.is_open = server.is_open;
        seen.is_new = disk.is_new;
        seen.has_left = disk.has_left;
        seen.is_standalone = disk.is_standalone;
        seen.backlog = disk.backlog();
        seen.ledger = disk.ledger;
        if disk.is_standalone {
            seen.unsupported_tables = self.states.mysql.hazards.unsupported_tables.clone();
        }
        if server.driver.life == self.pods.get(pod)?.agent {
            seen.obstacle = server.driver.obstacle.clone();
            let holdings = |generation| regroup::holdings(generation, &disk.executed, &seen.peers);
            seen.holdings = server.driver.prepared.map(holdings);
        }
        Some(seen)
    }

    /// The answers of the other servers that this pod reaches.
    pub(super) fn mysql_peers(&self, pod: &PilotName) -> Vec<Peer> {
        let mut peers = Vec::new();
        for other in self.databases.processes.keys().filter(|other| *other != pod && self.reaches(pod, other)) {
            let Some((server, disk)) = self.answering_mysqld(other) else { continue };
            let mut peer = Peer::new(server.id, other.as_str(), server.view.clone());
            peer.executed = disk.executed.clone();
            peer.purged = disk.purged.clone();
            peer.backlog = disk.backlog();
            peers.push(peer);
        }
        peers
    }
}
