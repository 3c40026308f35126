//! The primary's duties: opening its term, changing the voters and handing over.

use super::Pilot;
use crate::command::Role;
use crate::guard::Guard;
use crate::{Stamp, VoterId, Voters};
use std::collections::{BTreeMap, BTreeSet};

/// The members that a cluster should have.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Goal {
    /// The voters to reach, one change at a time. A primary that is not among them stays until a switchover.
    pub voters: BTreeSet<VoterId>,
    /// Members that replicate without a vote, such as joiners that are still catching up.
    pub learners: BTreeSet<VoterId>,
}

impl Goal {
    /// A goal with these voters and learners.
    pub fn new(voters: BTreeSet<VoterId>, learners: BTreeSet<VoterId>) -> Self {
        Self { voters, learners }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Leadership {
    /// The members that have followed in this term, and the newest list that each has stored.
    followers: BTreeMap<VoterId, Stamp>,
    /// The followers that have confirmed the current list since the goal was set.
    answered: BTreeSet<VoterId>,
    /// The newest list under which a probe has committed.
    pub(super) probed: Option<Stamp>,
    pub(super) goal: Option<Goal>,
    pub(super) successor: Option<VoterId>,
}

impl Pilot {
    pub(super) fn count_follower(&mut self, follower: VoterId, stamp: Stamp) {
        if self.memory.won {
            let stored = self.current.leadership.followers.entry(follower).or_default();
            *stored = stamp.max(*stored);
            if stamp == self.memory.voters.stamp {
                self.current.leadership.answered.insert(follower);
            }
        }
    }

    pub(super) fn probed(&mut self, stamp: Stamp) {
        if self.memory.won && stamp == self.memory.voters.stamp {
            self.current.leadership.probed = Some(stamp);
            self.current.open = true;
        }
    }

    pub(super) fn aim_for(&mut self, goal: Goal) {
        if self.memory.won && self.current.leadership.goal.as_ref() != Some(&goal) {
            self.current.leadership.goal = Some(goal);
            self.forget_answers();
        }
    }

    pub(super) fn hand_over(&mut self, successor: VoterId) {
        if self.is_settled() && self.memory.voters.members.contains(&successor) && self.has_followed(successor) {
            self.current.leadership.successor = Some(successor);
        }
    }

    pub(super) fn advance_leadership(&mut self) {
        if let Some(successor) = self.current.leadership.successor {
            if *self.role() == Role::Retired {
                self.propose(Some(successor));
            }
            return;
        }
        if self.needs_election_to_wait() {
            if self.is_stored() {
                self.propose(None);
            }
            return;
        }
        if self.is_settled()
            && let Some(voters) = self.next_voters()
        {
            self.memory.voters = voters;
            self.forget_answers();
        }
    }

    /// A member that followed earlier in the term may have been lost since.
    fn forget_answers(&mut self) {
        if Guard::FreshFollowers.applies() {
            self.current.leadership.answered.clear();
        }
    }

    /// The list that the server commits under, if it is this term's primary.
    pub(super) fn committing_under(&self) -> Option<&Voters> {
        if let Role::Primary { voters, .. } = self.role() { Some(voters) } else { None }
    }

    /// Whether a majority has the current list, so that no older one can decide an election.
    pub(super) fn is_stored(&self) -> bool {
        let voters = &self.memory.voters;
        let followers = &self.current.leadership.followers;
        let stored = voters.majority(|voter| voter == self.memory.id || followers.get(&voter) == Some(&voters.stamp));
        Guard::StoreBeforeChange.allows(stored)
    }

    /// Whether the list is stored, and all commits are on a majority of it.
    pub(super) fn is_settled(&self) -> bool {
        let voters = &self.memory.voters;
        let probed = Guard::ProbeBeforeChange.allows(self.current.leadership.probed == Some(voters.stamp));
        self.committing_under() == Some(voters) && self.is_stored() && probed
    }

    /// An older gate makes a primary wait for its first synchronous standby only by restarting it.
    fn needs_election_to_wait(&self) -> bool {
        let alone = self.committing_under().is_some_and(|voters| voters.standbys_needed() == 0);
        alone && self.memory.voters.standbys_needed() > 0 && !self.status.adds_second_voter
    }

    /// The first single change towards the goal that is safe now.
    fn next_voters(&self) -> Option<Voters> {
        let goal = &self.current.leadership.goal.as_ref()?.voters;
        let current = &self.memory.voters;
        let answered = &self.current.leadership.answered;
        let joiners = goal.difference(&current.members).filter(|joiner| answered.contains(joiner));
        let mut leavers = &current.members - goal;
        leavers.remove(&self.memory.id);
        // A voter stays until its replacement votes. Otherwise commits would have fewer copies than the goal requires.
        if !Guard::AddBeforeRemove.allows(current.members.len() > goal.len()) {
            leavers.clear();
        }
        let stamp = Stamp { version: current.stamp.version.checked_add(1)?, ..current.stamp };
        let mut changes = joiners.chain(&leavers).map(|changed| {
            let mut members = &current.members ^ &BTreeSet::from([*changed]);
            if !Guard::SingleStep.applies() {
                members = goal | &BTreeSet::from([self.memory.id]);
            }
            Voters { stamp, members }
        });
        // A member that is lost or being rewound cannot report. A list that needs it would never elect a primary.
        changes.find(|voters| {
            let electable = voters.majority(|voter| voter == self.memory.id || answered.contains(&voter));
            Guard::FollowersBeforeChange.allows(electable)
        })
    }

    fn has_followed(&self, member: VoterId) -> bool {
        self.current.leadership.followers.contains_key(&member)
    }
}
