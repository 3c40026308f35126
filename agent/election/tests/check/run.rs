//! A recorded run, and the fair scheduler that drives it without faults.

use super::replication::Amount;
use super::server::{Flaw, Mode};
use super::step::{Move, Step};
use super::world::{Nodes, World, has};
use std::fmt::Write;

pub(super) const ALL: Nodes = Nodes::MAX;

#[derive(Debug, Clone)]
pub(super) struct Run {
    pub(super) world: World,
    pub(super) steps: Vec<Step>,
    /// Keeps the fair scheduler from releasing what was held up in a pod.
    pub(super) holds_late: bool,
}

impl Run {
    pub(super) fn from(world: &World) -> Self {
        Self { world: world.clone(), steps: Vec::new(), holds_late: false }
    }

    /// Steps after a violation are ignored.
    pub(super) fn step(&mut self, step: impl Into<Step>) {
        if self.world.violation.is_none() {
            let step = step.into();
            self.world.apply(&step);
            self.steps.push(step);
        }
    }

    /// Lets `group` work, cut off from the others, until `done` holds or nothing is left to do.
    pub(super) fn until(&mut self, group: Nodes, done: impl Fn(&World) -> bool) {
        while self.world.violation.is_none() && !done(&self.world) {
            let world = &self.world;
            let completions = world.completions(if self.holds_late { 0 } else { group });
            let next = completions.chain(world.deliveries(group)).chain(world.streams(group, Amount::All)).next();
            let Some(next) = next else {
                return;
            };
            self.step(next);
        }
    }

    pub(super) fn settle(&mut self, group: Nodes) {
        self.until(group, |_| false);
    }

    pub(super) fn retry(&mut self, group: Nodes) {
        for node in (0..self.world.nodes.len()).filter(|node| has(group, *node)) {
            self.step(Move::Retry(node));
        }
    }
}

/// A quiet cluster that has grown from its founder, node 0, which is the primary. Further nodes are empty.
pub(super) fn formed(voters: usize, nodes: usize, flaw: Option<Flaw>) -> World {
    let mut run = Run::from(&World::new(nodes));
    run.retry(ALL);
    run.step(Move::Timeout(0));
    for size in 2..=voters {
        run.step(Move::Goal(0, (1 << size) - 1));
        run.settle(ALL);
    }
    let settled = run.world.nodes[0].pilot.settled_voters().map(|voters| voters.members.len());
    assert_eq!(settled, Some(voters), "{}", describe(&World::new(nodes), &run.steps));
    World { flaw, milestones: 0, ..run.world }
}

/// The steps, each with the servers after it: promised term, role and WAL.
pub(super) fn describe(start: &World, steps: &[Step]) -> String {
    let mut world = start.clone();
    let mut text = String::new();
    for step in steps {
        world.apply(step);
        let cause = if let Move::Deliver(message) | Move::Repeat(message) = &step.cause {
            format!("{} -> {} in term {}: {:?}", message.from.0, message.to.0, message.term.0, message.body)
        } else {
            format!("{:?}", step.cause)
        };
        let fault = step.fault.map(|(at, fault)| format!(", {fault:?} at effect {at}")).unwrap_or_default();
        write!(text, "{cause}{fault}\n   ").unwrap();
        for (number, node) in world.live() {
            let role = match node.server.mode {
                Mode::Down => "down",
                Mode::Standby(None) => "sealed",
                Mode::Standby(Some(_)) => "standby",
                Mode::Primary(_) => "primary",
            };
            write!(text, " {number}: term {} {role} {:?} |", node.pilot_disk.promised.0, node.server.wal).unwrap();
        }
        writeln!(text, " acknowledged {:?}", world.acknowledged).unwrap();
    }
    text
}
