//! F57: newer versions of the database, older ones, and some that skip one.

use crate::support::{at_rest, pass, size, sound, until, world};
use engine::world::World;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use engine::world::versions::holding;
use policies::reconcile::versions::VERSION_REFUSED;
use std::collections::BTreeMap;
use summary::sample;

/// A founded cluster that runs the first release.
fn founded(seed: u64, members: u32) -> World {
    let mut world = world(Options { versions: true, ..Options::calm(seed, members) });
    at_rest(&mut world, 600_000);
    world
}

fn all_run(world: &World, release: u32) -> bool {
    world.releases().values().all(|runs| *runs == release)
}

/// What the record says of versions that do not fit.
fn refused(world: &World) -> Option<String> {
    let record = world.kubernetes().record()?;
    record.conditions.iter().find(|c| c.kind == VERSION_REFUSED).map(|c| c.message.clone())
}

/// How many writes have moved something on.
fn steps(world: &World) -> u64 {
    world.marks.taken().filter(|(path, _)| path.starts_with("step ")).map(|(_, count)| count).sum()
}

/// The worlds right after each write of an upgrade by one release.
fn boundaries(mut world: World) -> Vec<World> {
    let mut worlds = Vec::new();
    world.act(&Action::Template(holding(1)));
    while !(all_run(&world, 1) && world.kubernetes().record().is_some_and(|r| r.intent.is_none())) {
        let before = steps(&world);
        until(&mut world, 300_000, "the roll goes on", |w| steps(w) > before);
        worlds.push(world.clone());
    }
    worlds
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f57_an_upgrade_with_a_crash_at_each_boundary_comes_to_its_end_one_member_after_the_other() {
    let before = founded(570, 3);
    let identities = before.identities();
    let boundaries = boundaries(before);
    assert!(boundaries.len() >= 12, "three members with four writes each: {}", boundaries.len());
    let pods = (0..3).map(Action::DeletePod);
    let crashes: Vec<Action> = std::iter::once(Action::KillAgent(Whom::Coordinator)).chain(pods).collect();
    for (after, boundary) in sample(1, boundaries.iter().enumerate()) {
        for crash in &crashes {
            // That one member is away at a time is judged with each eviction, that no row is lost at rest.
            let mut world = boundary.clone();
            world.act(crash);
            at_rest(&mut world, 900_000);
            assert!(all_run(&world, 1), "{crash} after write {after}: {:?}", world.releases());
            assert_eq!(world.identities(), identities);
            assert_eq!(refused(&world), None);
        }
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f57_a_downgrade_in_the_middle_leaves_who_cannot_go_back_serving_and_the_upgrade_can_go_on() {
    let mut world = founded(571, 3);
    world.act(&Action::Template(holding(1)));
    until(&mut world, 300_000, "the first is upgraded", |w| w.releases().get("db-2") == Some(&1));
    until(&mut world, 300_000, "and serves", |w| w.kubernetes().record().is_some_and(|r| r.intent.is_none()));
    world.act(&Action::Template(0));
    pass(&mut world, 600_000);
    assert_eq!(world.releases(), BTreeMap::from([("db-0".into(), 0), ("db-1".into(), 0), ("db-2".into(), 1)]));
    assert!(refused(&world).is_some_and(|why| why.contains("db-2")), "{:?}", refused(&world));
    world.act(&Action::Scale(4));
    pass(&mut world, 300_000);
    assert_eq!(size(&world), 3, "nobody joins members of two releases");
    world.act(&Action::Template(holding(1)));
    at_rest(&mut world, 1_800_000);
    assert!(all_run(&world, 1));
    assert_eq!((size(&world), refused(&world)), (4, None));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f57_a_downgrade_after_the_end_costs_one_member_at_most_and_the_right_image_heals_it() {
    let mut world = founded(572, 3);
    world.act(&Action::Template(holding(1)));
    at_rest(&mut world, 900_000);
    let (identities, starts) = (world.identities(), world.database_starts());
    world.act(&Action::Template(0));
    pass(&mut world, 900_000);
    assert_eq!(world.releases().len(), 2, "one was taken away to see what the image holds");
    assert_eq!(world.database_starts(), starts, "and was not started");
    assert!(refused(&world).is_some_and(|why| why.contains("db-2 is blocked from starting")), "{:?}", refused(&world));
    world.act(&Action::Template(holding(1) + 1));
    at_rest(&mut world, 900_000);
    assert_eq!((world.identities(), refused(&world)), (identities, None));
}

#[test]
fn f57_an_image_put_back_before_the_data_was_written_anew_is_started_on_it() {
    for seed in sample(1, 0..10) {
        let mut world = founded(5_730 + seed, 3);
        let starts = world.database_starts();
        world.act(&Action::Template(holding(1)));
        until(&mut world, 300_000, "the first starts", |w| w.database_starts() != starts);
        world.act(&Action::Template(0));
        at_rest(&mut world, 900_000);
        assert!(all_run(&world, 0), "{:?}", world.releases());
        assert_eq!(refused(&world), None);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f57_an_image_that_skips_a_release_is_not_started_and_the_one_between_heals_it() {
    let mut world = founded(574, 3);
    let starts = world.database_starts();
    world.act(&Action::Template(holding(2)));
    pass(&mut world, 600_000);
    assert_eq!(world.database_starts(), starts);
    assert!(refused(&world).is_some_and(|why| why.contains("cannot skip a major version")), "{:?}", refused(&world));
    for release in 1..=2 {
        world.act(&Action::Template(holding(release)));
        at_rest(&mut world, 900_000);
        assert!(all_run(&world, release));
    }
}

#[test]
fn f57_members_of_two_releases_crash_and_come_back_and_none_leaves_before_all_are_of_one() {
    let mut world = founded(575, 4);
    world.act(&Action::Template(holding(1)));
    until(&mut world, 300_000, "the first is upgraded", |w| w.releases().get("db-3") == Some(&1));
    until(&mut world, 300_000, "and serves", |w| w.kubernetes().record().is_some_and(|r| r.intent.is_none()));
    world.act(&Action::Scale(3));
    world.act(&Action::KillDatabase(1));
    at_rest(&mut world, 1_800_000);
    sound(&world);
    assert!(all_run(&world, 1));
    assert_eq!(size(&world), 3, "asked for while nobody may leave: it is done when the roll is through");
}
