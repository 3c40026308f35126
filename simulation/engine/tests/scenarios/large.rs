//! Many members. Larger clusters run in release: `simulate --gate`.

use crate::support::{at_rest, epoch, pass, size, until, world};
use engine::world::World;
use engine::world::mass::MassRestart;
use engine::world::rack_rollout::by_rack;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn thirty_members_whose_power_was_cut_come_back_under_one_coordinator_and_bear_its_death() {
    let mut world = world(Options::large(170, 30));
    at_rest(&mut world, 600_000);
    let (before, starts) = (epoch(&world), world.database_starts());
    assert!(starts.values().all(|count| *count == 1), "each was started once");
    world.act(&Action::KillAgent(Whom::Coordinator));
    pass(&mut world, 10_000);
    assert!(epoch(&world) > before, "another coordinates");
    at_rest(&mut world, 120_000);
    assert_eq!(world.database_starts(), starts);
}

/// A thousand are restarted so by `simulate --gate`.
#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f54_ten_of_a_hundred_pilots_restarted_at_once_cost_the_api_little_and_are_known_again_in_seconds() {
    let came = MassRestart::of(171, 100).unwrap_or_else(|why| panic!("{why}"));
    assert_eq!((came.restarted, came.coordinators), (10, 1));
    println!("{came:?}");
}

/// `MEMBERS` sets another size, and `RESTARTS` ends the rollout after that many operations. Above 100, use `--profile simulator`.
#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn large_ring_grows_by_a_member_and_rolls_by_rack() {
    let members: u32 = std::env::var("MEMBERS").map_or(45, |members| members.parse().unwrap());
    let mut options = by_rack(Options { racks: 3, budget: Some(1), ..Options::large(172, members) });
    options.rules.limits.max = members + 1;
    let mut world = world(options);
    let is_done = |world: &World, operations| {
        let record = world.kubernetes().record();
        record.is_some_and(|record| record.next_operation >= operations && record.intent.is_none())
    };
    let first = world.kubernetes().record().unwrap().next_operation;

    world.act(&Action::Scale(members + 1));
    until(&mut world, 1_800_000, "the join has ended", |world| is_done(world, first + 1));
    assert_eq!(size(&world), members as usize + 1);
    let joined = world.now();
    println!("{} members after {} simulated seconds", members + 1, joined / 1_000);

    world.act(&Action::Template(1));
    let restarted = |world: &World| world.database_starts().values().filter(|starts| **starts == 2).count();
    let limit = std::env::var("RESTARTS").map_or(u64::MAX, |restarts| restarts.parse().unwrap());
    for restarts in 1..=limit {
        let before = restarted(&world);
        until(&mut world, 3_600_000, "a restart has ended", |world| is_done(world, first + 1 + restarts));
        let (count, seconds) = (restarted(&world), (world.now() - joined) / 1_000);
        println!("{count} members have restarted after {seconds} simulated seconds");
        assert!(count > before);
        if count == size(&world) {
            assert!(restarts <= 1 + 3 * u64::from((members / 3 + 1).div_ceil(40)), "{restarts} restarts");
            return;
        }
    }
}
