//! Visits every state within a budget.
//!
//! A message stays in the network, so it may arrive at any time, any number of times, or never.

use super::recovery::recovers;
use super::replication::Amount;
use super::run::{ALL, describe};
use super::step::{Move, Step};
use super::world::{Milestone, Nodes, World, has, index, members};
use crate::message::{Body, Message};
use crate::pilot::Event;
use std::collections::HashSet;

/// How often each disturbance may occur in one run.
#[derive(Debug, Clone, Copy, Default, Hash)]
pub(super) struct Budget {
    pub(super) proposals: u8,
    pub(super) writes: u8,
    /// Crashes, delays, failed actions, misrouted copies and missing WAL.
    pub(super) faults: u8,
    pub(super) lost_volumes: u8,
    pub(super) goals: u8,
    pub(super) switchovers: u8,
    /// Interchangeable nodes that no step has named yet. Only the first of them may be named next.
    pub(super) twins: Nodes,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Bounds {
    pub(super) budget: Budget,
    pub(super) goals: Vec<Nodes>,
    /// Whether a standby may receive less than all WAL.
    pub(super) partial_streams: bool,
    /// Recovery is checked from one state in so many.
    pub(super) recover_every: usize,
}

struct Search<'a> {
    start: &'a World,
    bounds: &'a Bounds,
    seen: HashSet<u64>,
    states: usize,
    path: Vec<Step>,
    milestones: u8,
}

/// Panics with a counterexample, or if a milestone is never reached.
pub(super) fn explore(start: &World, bounds: &Bounds, milestones: &[Milestone]) {
    let mut search = Search { start, bounds, seen: HashSet::new(), states: 0, path: Vec::new(), milestones: 0 };
    search.visit(start.clone(), bounds.budget);
    println!("{} states", search.states);
    for milestone in milestones {
        assert!(has(search.milestones, *milestone as usize), "no run reaches {milestone:?}");
    }
}

impl Search<'_> {
    fn visit(&mut self, mut world: World, budget: Budget) {
        assert_eq!(world.violation, None, "\n{}", describe(self.start, &self.path));
        self.milestones |= world.milestones;
        drop_dead_messages(&mut world);
        if !self.seen.insert(world.fingerprint(budget)) {
            return;
        }
        if budget.faults == 0 && drop_known_messages(&mut world) && !self.seen.insert(world.fingerprint(budget)) {
            return;
        }
        self.states += 1;
        if self.states.is_multiple_of(self.bounds.recover_every) {
            assert!(recovers(&world), "stuck after\n{}", describe(self.start, &self.path));
        }
        self.note_resizing(&world);
        for (cause, mut left) in self.moves(&world, budget) {
            if !name_twins(&cause, &mut left.twins) {
                continue;
            }
            let mut next = world.clone();
            let step = Step::from(cause.clone());
            let sites = next.apply(&step);
            self.descend(step, next, left);
            if left.faults == 0 {
                continue;
            }
            left.faults -= 1;
            for (at, site) in sites.into_iter().enumerate() {
                for fault in world.faults(site) {
                    let step = Step { cause: cause.clone(), fault: Some((at, fault)) };
                    let mut next = world.clone();
                    next.apply(&step);
                    self.descend(step, next, left);
                }
            }
        }
    }

    fn descend(&mut self, step: Step, world: World, budget: Budget) {
        self.path.push(step);
        self.visit(world, budget);
        self.path.pop();
    }

    fn note_resizing(&mut self, world: &World) {
        let before = self.start.nodes[0].pilot_disk.voters.members.len();
        let settled = world.live().filter_map(|(_, node)| node.pilot.settled_voters());
        for voters in settled.filter(|voters| self.bounds.goals.contains(&members(voters))) {
            self.milestones |= u8::from(voters.members.len() > before) << Milestone::Grow as u8;
            self.milestones |= u8::from(voters.members.len() < before) << Milestone::Shrink as u8;
        }
    }

    fn moves(&self, world: &World, budget: Budget) -> Vec<(Move, Budget)> {
        let mut free: Vec<Move> = world.network.iter().cloned().map(Move::Repeat).collect();
        free.extend(world.completions(ALL).chain(world.streams(ALL, Amount::All)));
        if self.bounds.partial_streams {
            free.extend(world.streams(ALL, Amount::OneRecord).chain(world.streams(ALL, Amount::HistoryFile)));
        }
        free.extend(world.live().filter(|(_, node)| node.needs_retry).map(|(node, _)| Move::Retry(node)));
        let mut moves: Vec<_> = free.into_iter().map(|cause| (cause, budget)).collect();

        let mut offer = |cause: Move, counter: fn(&mut Budget) -> &mut u8| {
            let mut left = budget;
            if *counter(&mut left) > 0 {
                *counter(&mut left) -= 1;
                moves.push((cause, left));
            }
        };
        for (node, state) in world.live() {
            let memory = &state.pilot_disk;
            if memory.voters.members.contains(&memory.id) {
                offer(Move::Propose(node), |budget| &mut budget.proposals);
            }
            for fault in [Move::CrashPilot, Move::CrashServer, Move::CrashPod, Move::WalMissing] {
                offer(fault(node), |budget| &mut budget.faults);
            }
            offer(Move::LoseVolume(node), |budget| &mut budget.lost_volumes);
        }
        for node in world.writable() {
            offer(Move::Write(node), |budget| &mut budget.writes);
            for goal in &self.bounds.goals {
                offer(Move::Goal(node, *goal), |budget| &mut budget.goals);
            }
            for successor in (0..world.nodes.len()).filter(|successor| *successor != node) {
                offer(Move::Switchover(node, successor), |budget| &mut budget.switchovers);
            }
        }
        moves
    }
}

/// A message below its recipient's promise matters only if it is refused, which passes a term and a list to its sender.
/// `Propose` stands for every canvass.
fn drop_dead_messages(world: &mut World) {
    let nodes = &world.nodes;
    world.network.retain(|message| {
        let recipient = &nodes[index(message.to)];
        let canvass = matches!(message.body, Body::Canvass(_) | Body::Agree);
        let refused = matches!(message.body, Body::Ask(_) | Body::Lead { .. });
        !recipient.lost && !canvass && (refused || message.term >= recipient.pilot_disk.promised)
    });
}

/// Within a term, a pilot only forgets by crashing, or at a new goal, for which its followers answer again.
/// Once none can crash, a message that tells it nothing new never will. Returns whether there was one.
fn drop_known_messages(world: &mut World) -> bool {
    let nodes = &world.nodes;
    let before = world.network.len();
    world.network.retain(|message| {
        let pilot = &nodes[index(message.to)].pilot;
        let mut informed = pilot.clone();
        !informed.handle(Event::Message(Message::clone(message))).is_empty() || informed != *pilot
    });
    world.network.len() < before
}

/// False if the move names a twin other than the first, which is equivalent except in a tie that the ID decides.
fn name_twins(cause: &Move, twins: &mut Nodes) -> bool {
    let node = match *cause {
        Move::Deliver(ref message) | Move::Repeat(ref message) => index(message.to),
        Move::Switchover(_, node)
        | Move::Release(node, _)
        | Move::Finish(node)
        | Move::Stream { node, .. }
        | Move::Retry(node)
        | Move::Timeout(node)
        | Move::Propose(node)
        | Move::Write(node)
        | Move::Goal(node, _)
        | Move::WalMissing(node)
        | Move::CrashPilot(node)
        | Move::CrashServer(node)
        | Move::CrashPod(node)
        | Move::LoseVolume(node) => node,
    };
    let allowed = !has(*twins, node) || twins.trailing_zeros() as usize == node;
    *twins &= !(1 << node);
    allowed
}
