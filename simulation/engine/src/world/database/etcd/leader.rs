//! Terms. A leader stays until it loses its majority or hands over.

use crate::world::World;

impl World {
    /// Starts a new term if another member leads now.
    pub(super) fn follow_election(&mut self) {
        let leader = self.leader(&self.peers()).map(|leader| leader.identity);
        if leader != self.consensus.incumbent {
            self.consensus.term += u64::from(leader.is_some());
            self.consensus.incumbent = leader;
        }
    }

    /// The pod of etcd's leader, if there is one.
    pub fn leader_of_etcd(&self) -> Option<String> {
        self.leading_pod()
    }
}
