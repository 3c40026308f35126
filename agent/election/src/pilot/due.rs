//! Derives the messages, commands and probe that are due from a pilot's facts.

use super::{Effect, Pilot};
use crate::command::{Command, Order, Role};
use crate::message::Body;
use crate::wal::recent_history;
use crate::{History, VoterId, Voters};

impl Pilot {
    pub(super) fn due(&self) -> Vec<Effect> {
        let mut due = Vec::new();
        if self.status.term < self.memory.promised {
            due.push(self.command(Order::Seal));
        }
        self.due_as_proposer(&mut due);
        if !self.memory.won {
            self.due_as_voter(&mut due);
        } else if let Role::Primary { voters, history } = self.role() {
            self.due_as_primary(voters, history, &mut due);
        } else {
            due.push(self.command(Order::Promote(self.memory.voters.clone())));
        }
        due
    }

    fn due_as_proposer(&self, due: &mut Vec<Effect>) {
        if self.current.canvass.is_some() {
            self.broadcast(&self.memory.voters.members, &Body::Canvass(self.memory.voters.stamp), due);
        }
        let Some(campaign) = &self.current.campaign else {
            return;
        };
        if let Some(winner) = campaign.winner {
            self.broadcast([&winner], &Body::Chosen(campaign.voters.clone()), due);
        } else {
            let silent = campaign.voters.members.iter().filter(|voter| !campaign.reports.contains_key(voter));
            self.broadcast(silent, &Body::Ask(campaign.voters.clone()), due);
        }
    }

    fn due_as_voter(&self, due: &mut Vec<Effect>) {
        let Some(source) = &self.current.source else {
            if let Some(position) = self.report() {
                self.broadcast(&self.memory.proposer, &Body::Promise(position), due);
            }
            return;
        };
        // Before the order to follow, so that a diverged server is rewound instead of cloned.
        if self.current.open {
            due.push(self.command(Order::Open));
        }
        due.push(self.command(Order::Follow(source.clone())));
        if *self.role() == Role::Following {
            due.push(self.send(source.primary, Body::Following(self.memory.voters.stamp)));
        }
    }

    fn due_as_primary(&self, committing_under: &Voters, history: &History, due: &mut Vec<Effect>) {
        let leadership = &self.current.leadership;
        let voters = &self.memory.voters;
        let mut members = voters.members.clone();
        if let Some(goal) = &leadership.goal {
            members.extend(goal.voters.iter().chain(&goal.learners));
        }
        let lead = Body::Lead { voters: voters.clone(), history: recent_history(history), open: self.current.open };
        self.broadcast(&members, &lead, due);

        if self.current.open {
            due.push(self.command(Order::Open));
        }
        if leadership.successor.is_some() {
            due.push(self.command(Order::Resign));
        }
        if !self.is_stored() {
            return;
        }
        if committing_under != voters {
            due.push(self.command(Order::Reconfigure(voters.clone())));
        } else if leadership.probed != Some(voters.stamp) {
            due.push(Effect::Probe(voters.stamp));
        }
    }

    fn broadcast<'a>(&self, members: impl IntoIterator<Item = &'a VoterId>, body: &Body, due: &mut Vec<Effect>) {
        let peers = members.into_iter().filter(|member| **member != self.memory.id);
        due.extend(peers.map(|peer| self.send(*peer, body.clone())));
    }

    fn command(&self, order: Order) -> Effect {
        Effect::Command(Command { term: self.memory.promised, order })
    }
}
