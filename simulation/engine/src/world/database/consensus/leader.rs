//! Hand-overs, and who leads.

use crate::world::World;
use protocol::id::{DatabaseIdentity, PilotName};

impl World {
    /// Asks the member in this pod to make another one the leader.
    pub(crate) fn transfer_leadership(&mut self, pod: &PilotName, successor: &DatabaseIdentity) -> Result<(), String> {
        let peers = self.peers();
        let leader = self.leader(&peers).filter(|leader| leader.pod == *pod).ok_or("not leader")?;
        if !self.consensus.is_voter(successor) {
            return Err("bad leader transferee".to_owned());
        }
        let target = peers.iter().find(|peer| peer.identity == *successor && self.is_led(peer, &leader));
        let target = target.filter(|peer| self.model.takes_entries(self, peer, &leader)).ok_or("request timed out")?;
        if let Some(directory) = self.directory_mut(&target.claim) {
            directory.entries = leader.entries;
        }
        self.consensus.incumbent = Some(successor.clone());
        self.consensus.term += 1;
        self.marks.mark("the leader hands over");
        Ok(())
    }

    /// The pod of the leader, if the model has one now.
    pub fn leading_pod(&self) -> Option<String> {
        self.leader(&self.peers()).map(|leader| leader.pod.to_string())
    }
}
