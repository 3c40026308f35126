//! From a timeout to the choice of a term's primary.

use super::Pilot;
use crate::command::Role;
use crate::guard::Guard;
use crate::{Position, Term, VoterId, Voters};
use std::collections::{BTreeMap, BTreeSet};

/// A term that this pilot has proposed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Campaign {
    /// The list that decides, even if the pilot learns a newer one.
    pub(super) voters: Voters,
    pub(super) reports: BTreeMap<VoterId, Position>,
    /// The target of a switchover. Its report is awaited until a timeout, and it wins a tie.
    pub(super) successor: Option<VoterId>,
    pub(super) winner: Option<VoterId>,
}

impl Campaign {
    fn choose(&self, proposer: VoterId) -> Option<VoterId> {
        let majority = self.voters.majority(|voter| self.reports.contains_key(&voter));
        let awaited = self.successor.is_some_and(|successor| !self.reports.contains_key(&successor));
        if !Guard::MajorityReports.allows(majority) || awaited {
            return None;
        }
        let best = self.reports.iter().max_by_key(|(voter, position)| {
            let timeline = if Guard::TimelineBeforeLsn.applies() { position.timeline } else { Term(0) };
            (timeline, position.lsn, Some(**voter) == self.successor, **voter == proposer)
        });
        best.map(|(voter, _)| *voter)
    }
}

impl Pilot {
    pub(super) fn time_out(&mut self) {
        if let Some(campaign) = &mut self.current.campaign
            && campaign.successor.take().is_some()
        {
            return;
        }
        // A primary that has retired needs no second opinion.
        if self.memory.won && *self.role() == Role::Retired {
            self.propose(None);
        } else {
            self.current.canvass = Some(BTreeSet::from([self.memory.id]));
        }
    }

    pub(super) fn propose(&mut self, successor: Option<VoterId>) {
        let Some(term) = self.memory.promised.0.checked_add(1) else {
            return;
        };
        self.enter(Term(term));
        self.memory.proposer = Some(self.memory.id);
        let voters = self.memory.voters.clone();
        self.current.campaign = Some(Campaign { voters, reports: BTreeMap::new(), successor, winner: None });
    }

    pub(super) fn advance_campaign(&mut self) {
        let id = self.memory.id;
        if let Some(agreed) = &self.current.canvass
            && self.memory.voters.members.contains(&id)
            && self.memory.voters.majority(|voter| agreed.contains(&voter))
        {
            self.propose(None);
        }
        if let Some(position) = self.report() {
            self.count_report(id, position);
        }
        let Some(campaign) = &mut self.current.campaign else {
            return;
        };
        if Guard::ChooseOnce.allows(campaign.winner.is_none())
            && let Some(winner) = campaign.choose(id)
        {
            campaign.winner = Some(winner);
            if winner == id {
                let voters = campaign.voters.clone();
                self.win(voters);
            }
        }
    }

    /// The position that this voter may report. A seal of an earlier term does not count: the server may have followed since.
    pub(super) fn report(&self) -> Option<Position> {
        let current = Guard::SealBeforeReport.allows(self.status.term == self.memory.promised);
        if current && let Role::Sealed(position) = self.status.role { Some(position) } else { None }
    }

    pub(super) fn count_report(&mut self, voter: VoterId, position: Position) {
        if let Some(campaign) = &mut self.current.campaign
            && Guard::ChooseOnce.allows(campaign.winner.is_none())
            && campaign.voters.members.contains(&voter)
        {
            campaign.reports.insert(voter, position);
        }
    }

    /// Takes over the list that decided the election. The new stamp outranks every unfinished change of an earlier term.
    pub(super) fn win(&mut self, voters: Voters) {
        if self.memory.won {
            return;
        }
        self.memory.won = true;
        if Guard::InheritList.applies() {
            self.memory.voters = voters;
        }
        if Guard::Restamp.applies() {
            self.memory.voters.stamp.term = self.memory.promised;
        }
    }
}
