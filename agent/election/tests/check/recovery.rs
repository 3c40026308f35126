//! Checks that a run without further faults opens a primary again.

use super::run::{ALL, Run};
use super::step::Move;
use super::world::{World, index};
use crate::command::Role;

/// Enough for each node to propose twice.
const ROUNDS: usize = 12;

/// Whether the cluster recovers, or has lost the majority that it would need.
pub(super) fn recovers(world: &World) -> bool {
    let mut run = Run::from(world);
    heals(&mut run) || run.world.violation.is_none() && has_lost_majority(&run.world)
}

/// Whether the cluster recovers. Pilots do not time out while a primary commits, so an election cannot hide a stuck standby.
pub(super) fn heals(run: &mut Run) -> bool {
    for round in 0..ROUNDS {
        for _ in 0..2 {
            run.settle(ALL);
            run.retry(ALL);
        }
        run.settle(ALL);
        match commit(run) {
            Some(primary) if is_followed(&run.world, primary) => return true,
            Some(_) => {}
            None => time_out_in_turn(run, round),
        }
    }
    false
}

/// The primary, if it can commit a new write.
fn commit(run: &mut Run) -> Option<usize> {
    let primary = run.world.writable().max_by_key(|node| run.world.nodes[*node].gate_disk.term)?;
    run.step(Move::Write(primary));
    run.settle(ALL);
    let committed = run.world.nodes[primary].server.wal == run.world.acknowledged;
    if committed && run.world.violation.is_none() { Some(primary) } else { None }
}

/// The primary's list is settled, and each of its live voters follows.
fn is_followed(world: &World, primary: usize) -> bool {
    let Some(voters) = world.nodes[primary].pilot.settled_voters() else {
        return false;
    };
    let mut standbys = voters.members.iter().map(|voter| index(*voter)).filter(|node| *node != primary);
    standbys.all(|node| {
        let node = &world.nodes[node];
        node.lost || node.gate.status().role == Role::Following && node.server.wal == world.acknowledged
    })
}

/// Pilots time out one after another, and canvass each other, until one proposes.
fn time_out_in_turn(run: &mut Run, first: usize) {
    let highest = |world: &World| world.nodes.iter().map(|node| node.pilot_disk.promised).max();
    let before = highest(&run.world);
    let nodes = run.world.nodes.len();
    for turn in 0..nodes {
        if highest(&run.world) == before {
            run.step(Move::Timeout((first + turn) % nodes));
            run.settle(ALL);
        }
    }
}

/// A volume that is being rewound counts as lost, but only beside one that really is.
fn has_lost_majority(world: &World) -> bool {
    let usable = |node: usize| {
        let node = &world.nodes[node];
        !node.lost && node.gate_disk.intact && node.server.needs.is_empty()
    };
    world.nodes.iter().any(|node| node.lost) && !world.majority_everywhere(usable)
}
