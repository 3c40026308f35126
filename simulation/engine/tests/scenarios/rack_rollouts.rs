//! `rollout.by: rack`.

use crate::support::{at_rest, pass, seeds, until, world};
use engine::world::World;
use engine::world::outcome::report;
use engine::world::rack_rollout::{by_rack, of_pools, of_ring};
use engine::world::run::{Options, run};
use engine::world::schedule::{Action, Whom};
use protocol::record::rack_restart::RackRestart;

const WITHIN: u64 = 3_600_000;

fn running(options: Options) -> World {
    let mut world = world(options);
    at_rest(&mut world, WITHIN);
    world
}

fn ring(members: u32, racks: u32) -> Options {
    Options { racks, budget: Some(1), ..Options::large(128, members) }
}

fn operations(world: &World) -> u64 {
    world.kubernetes().record().map_or(0, |record| record.next_operation)
}

fn restarts_a_rack(world: &World) -> bool {
    world.kubernetes().record().is_some_and(|record| RackRestart::open_in(&record).is_some())
}

/// How many operations a new template takes, and how many milliseconds.
fn roll(world: &mut World) -> (u64, u64) {
    let (before, begun) = (operations(world), world.now());
    world.act(&Action::Template(1));
    pass(world, 5_000);
    at_rest(world, WITHIN);
    assert!(world.database_starts().values().all(|starts| *starts == 2), "{:?}", world.database_starts());
    (operations(world) - before, world.now() - begun)
}

#[test]
fn nine_members_in_three_racks_take_a_first_member_and_three_racks() {
    let mut world = running(by_rack(ring(9, 3)));
    assert_eq!(roll(&mut world).0, 4);
    assert_eq!(world.kubernetes().max_unavailable(), Some(1));
}

#[test]
fn coordinator_reports_work_until_the_last_pod_is_updated() {
    let has_old_pilot = |world: &World| world.pilots_in_pods().values().any(|(version, _)| *version != 1);
    let has_old_pod = |world: &World| world.kubernetes().outdated().is_some();
    type Check = fn(&World) -> bool;
    let changes: [(Action, Check); 2] = [(Action::Template(1), has_old_pod), (Action::PilotImage(1), has_old_pilot)];
    for (change, is_unfinished) in changes {
        let mut world = running(by_rack(ring(6, 3)));
        world.act(&change);
        until(&mut world, WITHIN, "the rollout begins", |world| !world.reports_no_work());
        assert!(is_unfinished(&world));
        until(&mut world, WITHIN, "the rollout ends", World::reports_no_work);
        assert!(!is_unfinished(&world), "{change:?}\n{}", world.story.last(30).join("\n"));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn two_racks_go_one_by_one() {
    assert_eq!(roll(&mut running(by_rack(ring(6, 2)))).0, 6);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn users_own_budget_is_neither_raised_nor_exceeded() {
    let mut world = running(by_rack(Options { budget: Some(2), ..ring(12, 3) }));
    world.act(&Action::Template(1));
    for _ in 0..600 {
        pass(&mut world, 1_000);
        assert_eq!(world.kubernetes().max_unavailable(), Some(2));
    }
    at_rest(&mut world, WITHIN);
    assert!(world.database_starts().values().all(|starts| *starts == 2));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn next_coordinator_finishes_the_rack() {
    for after in [0, 700, 1_500, 4_000] {
        let mut world = running(by_rack(ring(9, 3)));
        world.act(&Action::Template(1));
        until(&mut world, WITHIN, "a rack restarts", restarts_a_rack);
        let opened = operations(&world);
        pass(&mut world, after);
        world.act(&Action::KillAgent(Whom::Coordinator));
        at_rest(&mut world, WITHIN);
        assert!(world.database_starts().values().all(|starts| *starts == 2), "killed after {after} ms");
        assert_eq!(operations(&world) - opened, 2, "killed after {after} ms");
        assert_eq!(world.kubernetes().max_unavailable(), Some(1));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn thirty_members_take_a_fifth_of_the_time() {
    let (_, one_by_one) = roll(&mut running(ring(30, 3)));
    let (_, racks) = roll(&mut running(by_rack(ring(30, 3))));
    println!("{racks} simulated ms by rack, {one_by_one} one by one");
    assert!(racks * 5 <= one_by_one);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn rollouts_by_rack_bear_faults() {
    for options in seeds(40).flat_map(|seed| [of_ring(seed), of_pools(seed)]) {
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none() && outcome.rested.is_some(), "{}", report(&options, &outcome, 60));
    }
}
