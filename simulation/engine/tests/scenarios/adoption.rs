//! Pilots are brought to a cluster that ran without.

use crate::support::{at_rest, pass, size, sound, until, world};
use engine::world::World;
use engine::world::outcome::report;
use engine::world::run::{Options, minimise, run};
use engine::world::schedule::Action;
use summary::sample;

/// Databases that serve, in pods without pilots.
fn plain(seed: u64, members: u32) -> World {
    let mut world = world(Options { adopts: true, ..Options::calm(seed, members) });
    pass(&mut world, 30_000);
    assert!((0..members).all(|n| world.database_runs(&format!("db-{n}"))));
    assert_eq!(world.coordinators(), []);
    world
}

/// So many pods have a pilot.
fn with_pilots(world: &World) -> usize {
    world.pilots()
}

#[test]
fn three_databases_get_pilots_one_by_one_and_are_adopted_as_who_they_are_and_then_are_a_cluster_like_any_other() {
    let mut world = plain(200, 3);
    let before = world.identities();
    world.act(&Action::Pilots(true));
    until(&mut world, 300_000, "two have pilots", |w| with_pilots(w) == 2);
    assert!(world.kubernetes().record().is_none(), "a majority is not enough");
    at_rest(&mut world, 600_000);
    assert_eq!(world.identities(), before);
    let record = world.kubernetes().record().expect("adopted");
    assert_eq!((record.members.len(), record.roster.len(), record.retired.len()), (3, 3, 0));
    world.act(&Action::Scale(4));
    at_rest(&mut world, 600_000);
    assert_eq!(size(&world), 4);
    world.act(&Action::Scale(3));
    at_rest(&mut world, 600_000);
    assert_eq!(size(&world), 3);
    assert_eq!(world.identities(), before);
}

#[test]
fn pilots_taken_out_again_half_way_or_later_leave_the_same_databases_and_may_come_back() {
    for (seed, many) in sample(1, [(201, 1), (202, 2), (203, 3)]) {
        let mut world = plain(seed, 3);
        let before = world.identities();
        world.act(&Action::Pilots(true));
        until(&mut world, 300_000, "so many have pilots", |w| with_pilots(w) == many);
        pass(&mut world, 60_000);
        world.act(&Action::Pilots(false));
        until(&mut world, 400_000, "nobody has a pilot", |w| with_pilots(w) == 0);
        pass(&mut world, 60_000);
        assert_eq!(world.identities(), before);
        assert!((0..3).all(|n| world.database_runs(&format!("db-{n}"))), "plain databases run on");
        world.act(&Action::Pilots(true));
        at_rest(&mut world, 900_000);
        assert_eq!(world.identities(), before);
    }
}

#[test]
fn a_member_that_is_made_again_before_the_record_or_forgets_everything_starts_as_who_it_is() {
    let mut world = plain(204, 3);
    let before = world.identities();
    world.act(&Action::Pilots(true));
    until(&mut world, 300_000, "the first has a pilot", |w| with_pilots(w) == 1);
    pass(&mut world, 5_000);
    world.act(&Action::LoseMemory(2));
    world.act(&Action::DeletePod(2));
    pass(&mut world, 15_000);
    world.act(&Action::KillDatabase(2));
    at_rest(&mut world, 900_000);
    assert_eq!(world.identities(), before);
}

#[test]
fn a_volume_that_is_lost_before_the_record_is_never_started_on_and_nothing_is_adopted() {
    let mut world = plain(205, 3);
    world.act(&Action::Pilots(true));
    until(&mut world, 300_000, "the first has a pilot", |w| with_pilots(w) == 1);
    world.act(&Action::LoseVolume(2));
    pass(&mut world, 600_000);
    assert!(!world.database_runs("db-2"));
    assert!(world.kubernetes().record().is_none());
    assert!((0..2).all(|n| world.database_runs(&format!("db-{n}"))), "the others serve on, and the roll has stopped");
    assert_eq!(with_pilots(&world), 1);
    sound(&world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn adoption_under_a_swarm_of_faults_breaks_no_rule() {
    for seed in 3_000..3_040 {
        let options = Options::adopted(seed);
        let outcome = run(options.clone());
        if outcome.verdict.is_some() {
            let (smaller, outcome) = minimise(&options, 10);
            panic!("{}", report(&smaller, &outcome, 60));
        }
        assert!(outcome.rested.is_some(), "seed {seed}: {:?}", outcome.excused);
    }
}
