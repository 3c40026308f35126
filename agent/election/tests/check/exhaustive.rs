//! Complete searches within small bounds.

use super::run::{Run, formed};
use super::script::set;
use super::search::{Bounds, Budget, explore};
use super::world::Milestone::{Clone, Failover, Grow, Rewind, Shrink};

const NONE: Budget = Budget { proposals: 0, writes: 0, faults: 0, lost_volumes: 0, goals: 0, switchovers: 0, twins: 0 };
/// The two standbys of a cluster of three are interchangeable.
const THREE: Budget = Budget { twins: 0b110, ..NONE };

fn within(budget: Budget) -> Bounds {
    Bounds { budget, goals: Vec::new(), partial_streams: false, recover_every: 100 }
}

fn towards(voters: &[usize], budget: Budget) -> Bounds {
    Bounds { goals: vec![set(voters)], ..within(Budget { goals: 1, ..budget }) }
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn failover_recovers_from_every_state() {
    let bounds = Bounds { recover_every: 1, ..within(Budget { proposals: 1, writes: 1, ..THREE }) };
    explore(&formed(3, 3, None), &bounds, &[Failover, Rewind, Clone]);
}

#[test]
fn failover_with_partial_streams() {
    let bounds = Bounds { partial_streams: true, ..within(Budget { proposals: 1, ..THREE }) };
    explore(&formed(3, 3, None), &bounds, &[Failover]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn failover_with_a_lost_volume() {
    explore(&formed(3, 3, None), &within(Budget { proposals: 1, writes: 1, lost_volumes: 1, ..THREE }), &[Failover]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn rejoin_with_faults() {
    let mut run = Run::from(&formed(3, 3, None));
    run.depose();
    explore(&run.world, &within(Budget { faults: 2, ..NONE }), &[Rewind, Clone]);
}

#[test]
fn switchover() {
    explore(&formed(3, 3, None), &within(Budget { switchovers: 1, writes: 1, ..THREE }), &[Failover]);
}

#[test]
fn grow_from_one_with_a_fault() {
    explore(&formed(1, 2, None), &towards(&[0, 1], Budget { writes: 1, faults: 1, ..NONE }), &[Grow]);
}

#[test]
fn grow_from_one_during_an_election() {
    explore(&formed(1, 2, None), &towards(&[0, 1], Budget { proposals: 1, writes: 1, ..NONE }), &[Grow]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn grow_from_two_during_an_election() {
    explore(&formed(2, 3, None), &towards(&[0, 1, 2], Budget { proposals: 1, ..NONE }), &[Grow, Failover]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn shrink_during_an_election() {
    explore(&formed(3, 3, None), &towards(&[0, 1], Budget { proposals: 1, ..NONE }), &[Shrink, Failover]);
}

#[test]
fn failover_of_two_voters_with_a_fault() {
    let bounds = within(Budget { proposals: 1, writes: 1, faults: 1, ..NONE });
    explore(&formed(2, 2, None), &bounds, &[Failover, Clone]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn failover_with_a_fault() {
    explore(&formed(3, 3, None), &within(Budget { proposals: 1, faults: 1, ..NONE }), &[Failover, Clone]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn two_elections() {
    explore(&formed(3, 3, None), &within(Budget { proposals: 2, ..NONE }), &[Failover, Rewind]);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn shrink_to_one_during_an_election() {
    explore(&formed(3, 3, None), &towards(&[0], Budget { proposals: 1, writes: 1, ..NONE }), &[Shrink, Failover]);
}
