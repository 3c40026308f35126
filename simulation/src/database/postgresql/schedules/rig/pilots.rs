//! The election's own pilots on the rig's supervisors. The scenario decides which of them run, and when they time out.

use super::{Lead, Outcome, Rig};
use crate::scenario::sandbox::failed;
use election::pilot::{Effect, Event, Memory, Pilot};
use election::{Term, VoterId};
use std::collections::{BTreeMap, VecDeque};

/// One pilot for each voter. None restarts, so their memories are not stored.
pub(crate) struct Pilots {
    machines: BTreeMap<VoterId, Pilot>,
    /// The pilots that run. Messages to the others are lost.
    pub(crate) running: Vec<VoterId>,
}

impl Pilots {
    /// Pilots that have held this election.
    pub(crate) fn after(lead: &Lead) -> Self {
        let mut machines = BTreeMap::new();
        for id in lead.voters.members.iter().copied() {
            let mut memory = Memory::joiner(id);
            memory.promised = Term(lead.term);
            memory.proposer = Some(lead.primary());
            memory.won = id == lead.primary();
            memory.voters = lead.voters.clone();
            machines.insert(id, Pilot::new(memory));
        }
        Self { running: machines.keys().copied().collect(), machines }
    }

    pub(crate) fn of(&self, id: VoterId) -> &Pilot {
        &self.machines[&id]
    }

    /// Gives a pilot an event, and delivers the messages that result until there are no more.
    pub(crate) fn give(&mut self, rig: &Rig, id: VoterId, event: Event) -> Outcome {
        let mut events = VecDeque::from([(id, event)]);
        while let Some((id, event)) = events.pop_front() {
            if !self.running.contains(&id) {
                continue;
            }
            let pilot = self.machines.get_mut(&id).ok_or_else(|| failed(format!("{id:?} has no pilot")))?;
            for effect in pilot.handle(event) {
                match effect {
                    Effect::Persist(_) => {}
                    Effect::Send(message) => events.push_back((message.to, Event::Message(message))),
                    Effect::Command(command) => rig[id].link()?.command(command),
                    Effect::Probe(stamp) => rig[id].link()?.probe(stamp),
                }
            }
        }
        Ok(())
    }

    /// Gives each running pilot its supervisor's reports, and has it repeat what is due.
    pub(crate) fn tick(&mut self, rig: &Rig) -> Outcome {
        for id in self.running.clone() {
            let reports = rig[id].reports()?;
            self.give(rig, id, Event::Status(reports.status))?;
            if let Some(stamp) = reports.probed {
                self.give(rig, id, Event::Probed(stamp))?;
            }
            self.give(rig, id, Event::Retry)?;
        }
        Ok(())
    }
}
