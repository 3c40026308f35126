//! Shorthands for writing a schedule. Each is a series of ordinary steps.

use super::replication::Amount;
use super::run::Run;
use super::step::{Fault, Move, Site, Step};
use super::world::{Nodes, id};

pub(super) fn set(nodes: &[usize]) -> Nodes {
    nodes.iter().fold(0, |set, node| set | 1 << node)
}

impl Run {
    /// The deliveries that are possible from one node to another, oldest term first.
    fn between(&self, from: usize, to: usize) -> Vec<Move> {
        let messages = self.world.network.iter().filter(|message| message.from == id(from) && message.to == id(to));
        messages.cloned().map(Move::Deliver).collect()
    }

    pub(super) fn latest(&self, from: usize, to: usize) -> Move {
        self.between(from, to).pop().expect("no such message")
    }

    pub(super) fn deliver(&mut self, from: usize, to: usize) {
        self.between(from, to).into_iter().for_each(|delivery| self.step(delivery));
    }

    pub(super) fn late_event(&self) -> Move {
        let (node, late) = self.world.late.first().expect("nothing is held up");
        Move::Release(*node, late.clone())
    }

    pub(super) fn stream(&mut self, node: usize, source: usize) {
        self.step(Move::Stream { node, source, amount: Amount::All });
    }

    /// A client's commit, which only reaches `group`.
    pub(super) fn write(&mut self, primary: usize, group: &[usize]) {
        self.step(Move::Write(primary));
        self.settle(set(group));
    }

    /// A proposal, and all that follows from it within `group`.
    pub(super) fn elect(&mut self, proposer: usize, group: &[usize]) {
        self.step(Move::Propose(proposer));
        self.settle(set(group));
    }

    /// Node 1 opens a term with node 2. Node 0 is unaware, and has WAL that they lack.
    pub(super) fn depose(&mut self) {
        self.write(0, &[0]);
        self.elect(1, &[1, 2]);
    }

    /// The fault hits the first effect of this kind, if there is one.
    pub(super) fn hit_first(&mut self, cause: Move, site: Site, fault: Fault) {
        let at = self.sites(&cause).iter().position(|found| *found == site);
        self.step(Step { cause, fault: at.map(|at| (at, fault)) });
    }

    pub(super) fn hit_last(&mut self, cause: Move, site: Site, fault: Fault) {
        let at = self.sites(&cause).iter().rposition(|found| *found == site);
        self.step(Step { cause, fault: at.map(|at| (at, fault)) });
    }

    fn sites(&self, cause: &Move) -> Vec<Site> {
        self.world.clone().apply(&cause.clone().into())
    }
}
