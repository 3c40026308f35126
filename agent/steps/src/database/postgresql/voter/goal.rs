//! Turns the coordinator's commands into the voter list that the primary aims for.
//!
//! A joiner or leaver announces its command in its status, so that whichever member is the primary acts on it.

use super::Voter;
use crate::database::postgresql::members::Roster;
use crate::database::postgresql::peer::Wish;
use election::VoterId;
use election::command::{Command, Order};
use election::pilot::{Effect, Event, Goal};
use protocol::time::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a command to admit or remove is pursued. The coordinator repeats one that it still wants.
const COMMAND_LASTS: Duration = Duration::from_secs(30);

/// A command of the coordinator. Repeating one does no harm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    /// This learner is to vote.
    Admit,
    /// This member is to leave for good.
    Leave,
    /// On the primary: that member is retired, and is to lose its vote.
    Remove(VoterId),
    /// On the primary: that member is to become the primary.
    HandOver(VoterId),
}

/// Why a [`Request`] cannot be pursued now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The request is for the primary.
    #[error("this member is not the primary")]
    NotPrimary,
    /// The learner is behind.
    #[error("this member has not caught up with the primary")]
    NotCaughtUp,
    /// The member was commanded to leave.
    #[error("this member is leaving the cluster")]
    Leaving,
    /// No member would remain.
    #[error("this member is the only voter")]
    OnlyVoter,
    /// The member to remove is the primary.
    #[error("the primary cannot remove itself: run `pilot switchover` first")]
    RemovesPrimary,
    /// The remaining voters could not commit.
    #[error("only {up} of the {remaining} other voters serve, which is no majority: bring the others back first")]
    NoMajority {
        /// How many of them serve.
        up: usize,
        /// How many would remain.
        remaining: usize,
    },
    /// Another change must end first.
    #[error("a change of voters or a switchover is under way")]
    Changing,
    /// The target of a switchover could not take over at once.
    #[error("the target is not a voter that has caught up with the primary")]
    UnfitSuccessor(VoterId),
}

/// The commands that are being pursued.
#[derive(Debug, Clone, Default)]
pub(super) struct Requests {
    admission: Option<Timestamp>,
    removals: BTreeMap<VoterId, Timestamp>,
    leaving: bool,
    /// A primary has settled a list without this leaver.
    pub(super) left: bool,
    pub(super) roster: Option<Roster>,
}

impl Requests {
    pub(super) fn wish(&self) -> Wish {
        if self.leaving {
            Wish::Leave
        } else if self.admission.is_some() {
            Wish::Join
        } else {
            Wish::Stay
        }
    }
}

impl Voter {
    /// Whether the request can be pursued now. One that is done always can.
    ///
    /// # Errors
    /// With the reason if it cannot.
    pub fn check(&self, request: &Request) -> Result<(), Refusal> {
        if self.is_done(request) {
            return Ok(());
        }
        match *request {
            Request::Admit if self.requests.leaving => Err(Refusal::Leaving),
            Request::Admit if !self.is_caught_up() => Err(Refusal::NotCaughtUp),
            Request::Leave if self.members().iter().eq([&self.id()]) => Err(Refusal::OnlyVoter),
            Request::Admit | Request::Leave => Ok(()),
            Request::Remove(_) | Request::HandOver(_) if self.opened_term().is_none() => Err(Refusal::NotPrimary),
            Request::Remove(member) => self.check_removal(member),
            Request::HandOver(successor) => self.check_hand_over(successor),
        }
    }

    /// Whether the request has had its effect.
    pub fn is_done(&self, request: &Request) -> bool {
        match *request {
            Request::Admit => self.members().contains(&self.id()),
            Request::Leave => self.requests.left,
            Request::Remove(member) => {
                let is_listed = self.requests.roster.as_ref().is_some_and(|roster| roster.members.contains(&member));
                !is_listed && self.pilot.settled_voters().is_some_and(|voters| !voters.members.contains(&member))
            }
            Request::HandOver(successor) => self.primary() == Some(successor),
        }
    }

    /// Whether this primary has settled the list that its roster calls for.
    pub(super) fn has_reached_roster(&self) -> bool {
        let (Some(roster), Some(settled)) = (&self.requests.roster, self.pilot.settled_voters()) else { return false };
        if roster.alone { settled.members.len() == 1 } else { settled.members.is_superset(&roster.members) }
    }

    fn check_removal(&self, member: VoterId) -> Result<(), Refusal> {
        if member == self.id() {
            return Err(Refusal::RemovesPrimary);
        }
        let others = self.members().iter().filter(|voter| **voter != member);
        let remaining = others.clone().count();
        let up = others.filter(|voter| self.is_up(**voter) == Some(true)).count();
        if up * 2 > remaining { Ok(()) } else { Err(Refusal::NoMajority { up, remaining }) }
    }

    fn check_hand_over(&self, successor: VoterId) -> Result<(), Refusal> {
        if self.pilot.settled_voters().is_none() || self.pilot.is_resigning() || self.is_to_be_alone() {
            return Err(Refusal::Changing);
        }
        if self.members().contains(&successor) && self.has_caught_up(successor) {
            Ok(())
        } else {
            Err(Refusal::UnfitSuccessor(successor))
        }
    }

    pub(super) fn accept(&mut self, request: Request) {
        if self.is_done(&request) {
            return;
        }
        if let Err(refusal) = self.check(&request) {
            self.log.push(format!("a command was refused: {refusal}"));
            return;
        }
        match request {
            Request::Admit => self.requests.admission = Some(self.now),
            Request::Leave => self.requests.leaving = true,
            Request::Remove(member) => {
                self.requests.removals.insert(member, self.now);
                if let Some(roster) = &mut self.requests.roster {
                    roster.members.remove(&member);
                }
            }
            // A proposal would wait for this volume, and then split the vote with the standbys' own.
            Request::HandOver(_) if self.stands_back() => {
                self.log.push("stopping, so that the members with healthy volumes elect a primary".to_owned());
                self.effects.push(Effect::Command(Command { term: self.term(), order: Order::Resign }));
            }
            Request::HandOver(successor) => {
                let name = self.name_of(successor);
                self.log.push(format!("handing the primary role over to {name}"));
                self.timer.postpone(self.now);
                self.feed(Event::Switchover(successor));
            }
        }
    }

    /// Ends the commands that are done or old, and gives a primary its goal. A new term forgets that.
    pub(super) fn pursue_goal(&mut self) {
        let now = self.now;
        let is_admitted = self.is_done(&Request::Admit);
        self.requests.admission.take_if(|since| is_admitted || now.since(*since) > COMMAND_LASTS);
        self.requests.removals.retain(|_, since| now.since(*since) <= COMMAND_LASTS);
        if self.requests.leaving && self.is_settled_out() {
            self.requests.left = true;
        }
        if let Some(archived) = self.leader().and_then(|leader| leader.primary.as_ref()?.archived) {
            self.archived = Some(archived);
        }
        if self.memory().won {
            let voters = self.wanted_voters();
            let learners = &self.heard.replicating(now) - &voters;
            self.feed(Event::Goal(Goal::new(voters, learners)));
        }
    }

    /// Whether this member or another has a change of voters to wait for.
    pub(super) fn list_is_changing(&self) -> bool {
        if self.leads() {
            return self.pilot.settled_voters().is_none() || self.wanted_voters() != *self.members();
        }
        let is_unsettled = self.leader().is_some_and(|leader| leader.settled().is_none());
        is_unsettled || self.wanted_voters() != *self.members() || self.requests.admission.is_some()
    }

    /// The members during a major upgrade, whichever pilot runs it.
    pub(super) fn roster(&self) -> Option<&Roster> {
        self.requests.roster.as_ref().or_else(|| self.heard.all().find_map(|(_, status)| status.roster.as_ref()))
    }

    /// Another pilot's roster does not count: it was meant for a primary that has been replaced since.
    pub(super) fn is_to_be_alone(&self) -> bool {
        self.requests.roster.as_ref().is_some_and(|roster| roster.alone)
    }

    fn wanted_voters(&self) -> BTreeSet<VoterId> {
        if self.is_to_be_alone() {
            return BTreeSet::from([self.id()]);
        }
        let roster = self.roster();
        let mut voters = self.members().clone();
        for (peer, status) in self.heard.all() {
            let joins = status.wish == Wish::Join || roster.is_some_and(|roster| roster.members.contains(&peer));
            if status.wish == Wish::Leave {
                voters.remove(&peer);
            } else if joins && self.has_caught_up(peer) {
                voters.insert(peer);
            }
        }
        voters.retain(|voter| !self.requests.removals.contains_key(voter));
        voters
    }

    fn has_caught_up(&self, peer: VoterId) -> bool {
        self.heard.fresh(self.now, peer).is_some_and(|status| status.caught_up && status.term == self.term())
    }

    /// Whether no commit depends on this member any more.
    fn is_settled_out(&self) -> bool {
        let settled = self.leader().and_then(|leader| leader.settled());
        settled.is_some_and(|voters| voters.stamp >= self.memory().voters.stamp && !voters.members.contains(&self.id()))
    }
}
