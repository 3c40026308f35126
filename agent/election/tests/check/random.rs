//! Random runs of the whole protocol.

use super::run::{describe, formed};
use super::walk::{shorten, walk};
use super::world::{Milestone, has};
use summary::sample;

fn holds(voters: usize, nodes: usize, seeds: impl Iterator<Item = u64>) {
    let start = formed(voters, nodes, None);
    let mut milestones = 0;
    let mut steps = 0;
    for seed in seeds {
        let run = walk(&start, seed);
        assert_eq!(run.world.violation, None, "seed {seed}\n{}", describe(&start, &shorten(&start, &run)));
        milestones |= run.world.milestones;
        steps += run.steps.len();
    }
    println!("{steps} steps");
    assert!(has(milestones, Milestone::Failover as usize), "no run fails over");
    assert!(voters == 1 || has(milestones, Milestone::Rewind as usize), "no run rewinds");
}

/// Voters at the start, and nodes.
const SIZES: [(usize, usize); 4] = [(1, 3), (3, 3), (3, 5), (5, 6)];

#[test]
fn short_walks() {
    for (voters, nodes) in SIZES {
        holds(voters, nodes, sample(50, 0..300));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn long_walks_from_one_voter() {
    holds(1, 3, 300..5_300);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn long_walks_of_three_voters() {
    holds(3, 3, 300..5_300);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn long_walks_with_spare_nodes() {
    holds(3, 5, 300..5_300);
}

#[test]
#[ignore = "slow: cargo e2e --shard election"]
fn long_walks_of_five_voters() {
    holds(5, 6, 300..5_300);
}
