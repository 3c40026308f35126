//! What the gate learns from an action's outcome.

use super::{Action, Gate, Outcome, Running, Server, Upstream};
use crate::Term;
use crate::guard::Guard;

impl Gate {
    pub(super) fn finish(&mut self, outcome: Outcome) {
        let Some(Running { action, interrupted }) = self.running.take() else {
            return;
        };
        if leaves_data_intact(&action, &outcome) {
            self.memory.intact = true;
        }
        if interrupted {
            self.server = Server::Unknown;
            return;
        }
        match (action, outcome) {
            (Action::Restart | Action::Disconnect, Outcome::Sealed(position)) => self.server = Server::Sealed(position),
            (Action::Restart | Action::Disconnect, Outcome::Inconsistent) => self.server = Server::Inconsistent,
            (Action::Promote { term, voters }, Outcome::Promoted(history)) if history.timeline == term => {
                self.server = Server::Primary { voters, history };
            }
            (Action::Narrow(voters), Outcome::Done) => self.orders.narrowed = Some(voters.stamp),
            (Action::Reconfigure(newer), Outcome::Done) => {
                if let Server::Primary { voters, .. } = &mut self.server {
                    *voters = newer;
                }
            }
            (Action::Connect(_) | Action::CatchUp(_), Outcome::Done) => self.server = Server::Following,
            (Action::Rewind(upstream), Outcome::Copied(timeline)) if is_from(upstream, timeline) => {
                self.server = Server::Rewound;
            }
            (Action::Rewind(_), Outcome::Untouched) => self.needs_clone = true,
            (Action::Clone { upstream, .. }, Outcome::Copied(timeline)) if is_from(upstream, timeline) => {
                self.server = Server::Cloned;
            }
            (Action::Install, Outcome::Done) => self.needs_clone = false,
            (Action::Admit, Outcome::Done) => self.admitted = true,
            (Action::Stop, Outcome::Done) => self.server = Server::Unknown,
            _ => self.fail(),
        }
    }
}

fn leaves_data_intact(action: &Action, outcome: &Outcome) -> bool {
    match (action, outcome) {
        (Action::Rewind(upstream), Outcome::Copied(timeline)) => is_from(*upstream, *timeline),
        (Action::Rewind(_), Outcome::Untouched) | (Action::Install, Outcome::Done) => true,
        _ => false,
    }
}

/// A deposed primary at a reused address may lack commits that this member acknowledged.
fn is_from(upstream: Upstream, timeline: Term) -> bool {
    Guard::CheckSource.allows(timeline == upstream.term)
}
