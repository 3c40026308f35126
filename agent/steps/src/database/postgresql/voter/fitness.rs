//! Keeps a member from winning an election that a fitter one can win.
//!
//! The winner always has the most WAL of a majority. A member only withholds its report or delays its proposal, and the election
//! tolerates both.

use super::Voter;
use crate::database::postgresql::peer::{Fitness, Standing};
use election::VoterId;
use election::command::Role;
use election::pilot::Event;

impl Voter {
    pub(super) fn fitness(&self) -> Fitness {
        if self.is_sick {
            Fitness::Sick
        } else if self.failover_slots.are_complete() {
            Fitness::Fit
        } else {
            Fitness::LacksSlots
        }
    }

    /// Whether this member leaves the election to a healthy majority. It takes part if they elect no primary in time.
    pub(super) fn stands_back(&self) -> bool {
        let is_healthy = |voter| {
            self.heard.fresh(self.now, voter).is_some_and(|status| {
                let can_vote = status.standing.is_ready() || status.standing == Standing::Sealing;
                // Between two actions, a member that has just served is unavailable for a moment.
                let is_changing = status.standing == Standing::Unavailable && self.timer.is_new_term(self.now);
                status.fitness != Fitness::Sick && (can_vote || is_changing)
            })
        };
        if !self.is_sick || self.timer.is_long_outage(self.now) {
            return false;
        }
        !self.heard.has_listened(self.now) || self.memory().voters.majority(is_healthy)
    }

    /// Gives the election the gate's status, without the position of a member that stands back.
    pub(super) fn feed_status(&mut self) {
        let Some(mut status) = self.server.status.clone() else { return };
        self.withholds_position = matches!(status.role, Role::Sealed(_)) && self.stands_back();
        if self.withholds_position {
            status.role = Role::Unavailable;
        }
        self.feed(Event::Status(status));
    }

    /// Whether that voter proposes first if both canvass. The proposer wins a tie.
    pub(super) fn goes_first(&self, rival: VoterId) -> bool {
        let fitness = self.heard.last(rival).map(|status| status.fitness).unwrap_or_default();
        self.members().contains(&rival) && (fitness, rival) < (self.fitness(), self.id())
    }

    /// Whether a voter that is ready would be a better primary.
    pub(super) fn has_fitter_peer(&self) -> bool {
        let mut voters = self.heard.live(self.now).filter(|(peer, _)| self.members().contains(peer));
        voters.any(|(_, status)| status.standing.is_ready() && status.fitness < self.fitness())
    }
}
