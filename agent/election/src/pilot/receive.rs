//! How a pilot treats its peers' messages.

use super::{Effect, Pilot};
use crate::command::Source;
use crate::guard::Guard;
use crate::message::{Body, Message};
use crate::{VoterId, Voters};

impl Pilot {
    /// Returns the reply, if it is one that is not repeated.
    pub(super) fn receive(&mut self, message: Message) -> Option<Effect> {
        let Message { from, to, term, body } = message;
        if to != self.memory.id {
            return None;
        }
        if !Guard::RefuseLowerTerm.allows(term >= self.memory.promised) {
            let expects_reply = matches!(body, Body::Canvass(_) | Body::Ask(_) | Body::Lead { .. });
            return if expects_reply { Some(self.outdated(from)) } else { None };
        }
        // Checked before the term is entered, so that a removed member cannot depose a primary.
        if self.rests_on_older_list(&body) {
            return Some(self.outdated(from));
        }
        if term != self.memory.promised {
            self.enter(term);
        }
        match body {
            Body::Canvass(_) if self.current.canvass.is_some() => return Some(self.send(from, Body::Agree)),
            Body::Canvass(_) => {}
            Body::Agree => {
                if let Some(agreed) = &mut self.current.canvass {
                    agreed.insert(from);
                }
            }
            Body::Ask(_) => {
                if Guard::OneProposer.allows(self.memory.proposer.is_none()) {
                    self.memory.proposer = Some(from);
                }
            }
            Body::Promise(position) => self.count_report(from, position),
            Body::Chosen(voters) => self.win(voters),
            Body::Lead { voters, history, open } => {
                self.learn(voters);
                self.current.source = Some(Source { primary: from, history });
                self.current.open |= open;
                self.current.campaign = None;
            }
            Body::Following(stamp) => self.count_follower(from, stamp),
            Body::Outdated(voters) => self.learn(voters),
        }
        None
    }

    fn rests_on_older_list(&self, body: &Body) -> bool {
        let stamp = match body {
            Body::Canvass(stamp) => *stamp,
            Body::Ask(voters) => voters.stamp,
            Body::Agree
            | Body::Promise(_)
            | Body::Chosen(_)
            | Body::Lead { .. }
            | Body::Following(_)
            | Body::Outdated(_) => return false,
        };
        !Guard::RefuseOlderList.allows(stamp >= self.memory.voters.stamp)
    }

    fn learn(&mut self, voters: Voters) {
        if voters.stamp > self.memory.voters.stamp {
            self.memory.voters = voters;
        }
    }

    fn outdated(&self, peer: VoterId) -> Effect {
        self.send(peer, Body::Outdated(self.memory.voters.clone()))
    }
}
