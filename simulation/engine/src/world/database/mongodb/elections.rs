//! Elections. The members wait for a timeout, unless the primary steps down or its pilot asks a secondary to stand.

use crate::world::World;
use crate::world::database::Stage;
use crate::world::database::consensus::{Configuration, Peer};
use protocol::health::VolumeCondition;
use protocol::id::DatabaseIdentity;
use steps::database::mongodb::failover;

/// `electionTimeoutMillis`.
const ELECTION_TIMEOUT: u64 = 10_000;

impl World {
    /// Elects a primary if that is due.
    pub(super) fn elect_primary(&mut self) {
        self.follow_dead_primary();
        self.follow_hung_primary();
        let mut peers = self.peers();
        let primary = self.leader(&peers);
        if primary.as_ref().is_some_and(|primary| !self.shuts_down(primary)) {
            self.states.mongodb.leaderless_since = None;
            return;
        }
        let since = *self.states.mongodb.leaderless_since.get_or_insert(self.now);
        let steps_down = primary.is_some();
        let is_alone = self.consensus.committed_configuration().map(Configuration::votes) == Some(1);
        if steps_down || is_alone || self.now >= since + ELECTION_TIMEOUT {
            peers.retain(|peer| !self.shuts_down(peer));
            let winner = self.best_candidate(&peers);
            self.set_primary(winner.map(|winner| winner.identity));
        }
    }

    /// Ends the role of a primary whose process has died. Its pilot, if that still runs, sends `replSetStepUp`.
    pub(super) fn follow_dead_primary(&mut self) {
        let Some(dead) = self.consensus.incumbent.clone() else { return };
        if self.databases.processes.values().any(|process| process.identity == dead) {
            return;
        }
        let successor = self.secondary_that_steps_up(&dead);
        if successor.is_some() {
            self.marks.mark("a secondary steps up");
        }
        self.set_primary(successor);
    }

    /// Deposes a primary whose pilot has resigned on a hung volume. That pilot sends `replSetStepUp` before it kills the server.
    fn follow_hung_primary(&mut self) {
        let Some(hung) = self.consensus.incumbent.clone() else { return };
        if self.has_resigned_on_hung_volume(&hung)
            && let Some(successor) = self.secondary_that_steps_up(&hung)
        {
            self.set_primary(Some(successor));
        }
    }

    fn has_resigned_on_hung_volume(&self, member: &DatabaseIdentity) -> bool {
        let Some(configuration) = self.consensus.committed_configuration() else { return false };
        let life = configuration.member(member).and_then(|entry| self.pods.get(&entry.pod)?.agent);
        let Some(agent) = life.and_then(|life| self.agents.get(&life)) else { return false };
        let Some(health) = agent.pilot.published_health() else { return false };
        health.volume == VolumeCondition::Hung && health.resigned == Some(VolumeCondition::Hung)
    }

    fn secondary_that_steps_up(&self, dead: &DatabaseIdentity) -> Option<DatabaseIdentity> {
        let configuration = self.consensus.committed_configuration()?;
        let pod = &configuration.member(dead)?.pod;
        let pilot = self.agents.get(&self.pods.get(pod)?.agent?)?;
        if pilot.paused {
            return None;
        }
        let peers = self.peers();
        let members = self.replica_set_status(pod, configuration, &peers);
        for successor in failover::successors(&members, dead) {
            if peers.iter().any(|peer| peer.identity == successor.id && self.is_elected(peer, &peers)) {
                return Some(successor.id.clone());
            }
        }
        None
    }

    fn shuts_down(&self, peer: &Peer) -> bool {
        self.databases.processes.get(&peer.pod).is_some_and(|process| process.stage == Stage::Draining)
    }

    fn set_primary(&mut self, primary: Option<DatabaseIdentity>) {
        if let Some(primary) = &primary {
            self.tell(format!("{primary} is elected"));
            self.consensus.term += 1;
            self.states.mongodb.leaderless_since = None;
        }
        self.consensus.incumbent = primary;
    }
}
