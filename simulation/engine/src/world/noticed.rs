//! How soon pilots notice that one of them is gone, and that it is back: measured here as it is of real gossip, which this model stands for.

use super::World;
use super::cluster::pod_name;
use super::fault::schedule::{Action, Whom};
use super::racks::OnMachine;
use super::run::Options;
use protocol::id::PilotName;
use protocol::view::Liveness;

/// Milliseconds until all others know it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Noticed {
    /// From the loss of its node on.
    pub lost: u64,
    /// From the beginning of its next life on.
    pub back: u64,
}

/// Nothing of it takes longer.
const AT_MOST: u64 = 60_000;

impl Noticed {
    /// Loses each pilot of a calm cluster once.
    ///
    /// # Errors
    /// When the cluster does not form, or somebody does not notice.
    pub fn of_model(seed: u64, members: u32) -> Result<Vec<Self>, String> {
        let mut world = World::new(Options::calm(seed, members));
        let mut noticed = Vec::new();
        for name in (0..members).filter_map(pod_name) {
            if !world.settle(600_000) {
                return Err(format!("no rest: {:?}", world.oracle.verdict));
            }
            let ordinal = name.machine().unwrap_or(0);
            world.act(&Action::LoseNode(ordinal, 30_000));
            let lost = world.until_noticed(|world| world.live_to(&name) == 0)?;
            // The node comes back, and its pod is made again: the life that is measured is the one after that.
            if !world.settle(600_000) {
                return Err(format!("no rest: {:?}", world.oracle.verdict));
            }
            world.act(&Action::KillAgent(Whom::Ordinal(ordinal)));
            world.until_noticed(|world| world.agents.values().any(|agent| agent.id.name == name))?;
            let back = world.until_noticed(|world| world.everybody_knows_everybody(members))?;
            noticed.push(Self { lost, back });
        }
        Ok(noticed)
    }
}

impl World {
    /// How long it takes until this holds.
    fn until_noticed(&mut self, holds: impl Fn(&Self) -> bool) -> Result<u64, String> {
        let began = self.now();
        match self.run_while_not(AT_MOST, holds) {
            true => Ok(self.now() - began),
            false => Err(format!("not noticed within {AT_MOST} ms: {:?}", self.oracle.verdict)),
        }
    }

    /// To how many others this pilot is live.
    fn live_to(&self, name: &PilotName) -> usize {
        let others = self.agents.values().filter(|agent| agent.id.name != *name);
        let shows = |agent: &super::Agent| {
            let state = agent.pilot.state(self.reads(agent.place()));
            state.members.iter().any(|member| member.name == *name && member.liveness == Liveness::Live)
        };
        others.filter(|agent| shows(agent)).count()
    }
}
