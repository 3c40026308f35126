//! Terms and hand-overs. A leader stays until it loses its majority or hands over.

use crate::world::World;
use protocol::id::{DatabaseIdentity, PilotName};

impl World {
    /// Starts a new term if another member leads now.
    pub(super) fn follow_election(&mut self) {
        let leader = self.leader(&self.peers()).map(|leader| leader.identity);
        if leader != self.consensus.incumbent {
            self.consensus.term += u64::from(leader.is_some());
            self.consensus.incumbent = leader;
        }
    }

    /// `maintenance/transfer-leadership`, sent to the member in this pod.
    pub(super) fn transfer_leadership(&mut self, pod: &PilotName, successor: &DatabaseIdentity) -> Result<(), String> {
        let peers = self.peers();
        let leader = self.leader(&peers).filter(|leader| leader.pod == *pod).ok_or("not leader")?;
        if !self.consensus.is_voter(successor) {
            return Err("bad leader transferee".to_owned());
        }
        let target = peers.iter().find(|peer| peer.identity == *successor && self.is_led(peer, &leader));
        let target = target.ok_or("request timed out")?;
        if let Some(directory) = self.directory_mut(&target.claim) {
            directory.entries = leader.entries;
        }
        self.consensus.incumbent = Some(successor.clone());
        self.consensus.term += 1;
        self.marks.mark("the leader hands over");
        Ok(())
    }

    /// The pod of etcd's leader, if there is one.
    pub fn leader_of_etcd(&self) -> Option<String> {
        self.leader(&self.peers()).map(|leader| leader.pod.to_string())
    }
}
