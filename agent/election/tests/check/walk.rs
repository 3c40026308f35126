//! Seeded random runs, for bounds that no complete search reaches.
//!
//! A run is a series of episodes. Each cuts off some nodes, disturbs the rest, and lets them work for a while.

use super::recovery::recovers;
use super::replication::Amount;
use super::run::{ALL, Run};
use super::step::{Move, Step};
use super::world::{Nodes, Violation, World, has, mix};

const EPISODES: usize = 16;

struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        (mix(mix(self.0)) % limit as u64) as usize
    }

    fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> Option<T> {
        if choices.is_empty() { None } else { Some(choices[self.below(choices.len())].clone()) }
    }
}

struct Walk {
    run: Run,
    random: Random,
    /// Each run has its own mix, because a fault that is frequent in all of them would hide the others.
    fault_percent: usize,
    changes_voters: bool,
    loses_volumes: bool,
}

/// One run, which ends at its first violation or with a check of recovery.
pub(super) fn walk(start: &World, seed: u64) -> Run {
    let mut random = Random(mix(seed));
    let mut walk = Walk {
        run: Run::from(start),
        fault_percent: [0, 5, 20][random.below(3)],
        changes_voters: random.percent(50),
        loses_volumes: random.percent(30),
        random,
    };
    for _ in 0..EPISODES {
        walk.episode();
    }
    check_recovery(&mut walk.run.world);
    walk.run
}

pub(super) fn check_recovery(world: &mut World) {
    if world.violation.is_none() && !recovers(world) {
        world.violate(Violation::Stuck);
    }
}

/// Leaves out every step that the violation does not need.
pub(super) fn shorten(start: &World, run: &Run) -> Vec<Step> {
    let mut steps = run.steps.clone();
    for index in (0..steps.len()).rev() {
        let step = steps.remove(index);
        let mut shorter = Run::from(start);
        steps.iter().for_each(|step| shorter.step(step.clone()));
        if run.world.violation == Some(Violation::Stuck) {
            check_recovery(&mut shorter.world);
        }
        if shorter.world.violation != run.world.violation {
            steps.insert(index, step);
        }
    }
    steps
}

impl Walk {
    fn episode(&mut self) {
        let nodes = self.run.world.nodes.len();
        let mut group = ALL;
        for _ in 0..self.random.below(nodes) {
            group &= !(1 << self.random.below(nodes));
        }
        let inside: Vec<usize> = (0..nodes).filter(|node| has(group, *node)).collect();
        for _ in 0..=self.random.below(2) {
            let node = inside[self.random.below(inside.len())];
            let cause = self.disturbance(node);
            self.step(cause);
        }
        if self.random.percent(40) {
            self.run.retry(group);
        }
        for _ in 0..[3, 8, 20, 60][self.random.below(4)] {
            let Some(cause) = self.progress(group) else {
                break;
            };
            self.step(cause);
        }
    }

    fn disturbance(&mut self, node: usize) -> Move {
        let nodes = self.run.world.nodes.len();
        let primaries: Vec<usize> = self.run.world.writable().collect();
        let primary = self.random.pick(&primaries).unwrap_or(node);
        let other = self.random.below(nodes);
        match self.random.below(24) {
            0..=5 => Move::Propose(node),
            6..=10 if self.changes_voters => Move::Goal(primary, self.random.below(1 << nodes) as Nodes),
            11 if self.loses_volumes => Move::LoseVolume(other),
            12 => Move::CrashPilot(node),
            13 => Move::CrashServer(node),
            14 => Move::CrashPod(node),
            15 => Move::WalMissing(node),
            16 => Move::Switchover(primary, other),
            17 => Move::Timeout(node),
            18 if other != node => Move::Stream { node, source: other, amount: Amount::All },
            _ => Move::Write(primary),
        }
    }

    fn progress(&mut self, group: Nodes) -> Option<Move> {
        let world = &self.run.world;
        let amount = [Amount::HistoryFile, Amount::OneRecord, Amount::All, Amount::All][self.random.below(4)];
        let mut moves: Vec<Move> = world.deliveries(group).chain(world.streams(group, amount)).collect();
        if moves.is_empty() {
            moves.extend(world.streams(group, Amount::All));
        }
        if self.random.percent(30) {
            moves.extend(world.completions(group));
        }
        let cause = self.random.pick(&moves)?;
        if let Move::Deliver(message) = &cause
            && self.random.percent(10)
        {
            return Some(Move::Repeat(message.clone()));
        }
        Some(cause)
    }

    fn step(&mut self, cause: Move) {
        let mut step = Step::from(cause);
        if self.random.percent(self.fault_percent) {
            let sites = self.run.world.clone().apply(&step);
            if !sites.is_empty() {
                let at = self.random.below(sites.len());
                step.fault = self.random.pick(&self.run.world.faults(sites[at])).map(|fault| (at, fault));
            }
        }
        self.run.step(step);
    }
}
