//! The register that a client sets: what was acknowledged stays.

use crate::world::World;
use crate::world::invariant::oracle::Rule;
use protocol::id::PilotName;

impl World {
    /// The client sets the register to the next number through some member.
    pub(crate) fn write_register(&mut self) {
        let led: Vec<PilotName> = self.consensus.led.iter().cloned().collect();
        let through = self.chances.rows.pick(&led).cloned();
        let reached = through.is_some_and(|pod| self.leader_of(&pod).is_some());
        let done = reached && self.commit(None);
        if done {
            self.consensus.writes.insert(self.consensus.committed, self.rows.coming());
        }
        self.rows.registers(done);
    }

    /// D-REG: no leader serves a keyspace that lacks an acknowledged write. Unlike the log's own check, this spans clusters, so it
    /// also finds an empty keyspace.
    pub(crate) fn judge_served_writes(&mut self) {
        let Some(&needed) = self.consensus.writes.keys().next_back() else { return };
        if let Some(leader) = self.leader(&self.peers()).filter(|leader| leader.entries < needed) {
            let why = format!("{} serves {} entries, and entry {needed} was acknowledged", leader.pod, leader.entries);
            self.oracle.broken(Rule::Register, why);
        }
    }

    /// D-REG: who leads has all that was acknowledged, and there is one who leads.
    pub(crate) fn judge_register(&mut self) {
        let leader = self.leader(&self.peers());
        let entries = leader.map_or(0, |leader| leader.entries);
        if entries < self.consensus.committed {
            let why =
                format!("{} entries were acknowledged, and whoever leads has {entries}", self.consensus.committed);
            self.oracle.broken(Rule::Register, why);
        }
    }
}
