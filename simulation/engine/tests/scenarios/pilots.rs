//! Another image for the pilots: changed in place, and no database notices.

use crate::support::{at_rest, founded, pass, until};
use engine::world::World;
use engine::world::cluster::NO_IMAGE;
use engine::world::schedule::{Action, Whom};
use summary::sample;

fn all_have(world: &World, version: u32) -> bool {
    world.pilots_in_pods().values().all(|pilot| *pilot == (version, true))
}

/// How many pilots run no more, or have this image.
fn touched(world: &World, version: u32) -> usize {
    world.pilots_in_pods().values().filter(|(has, runs)| *has == version || !runs).count()
}

#[test]
fn pilots_get_another_image_one_after_the_other_and_no_database_is_started_anew() {
    for seed in sample(1, 0..10) {
        let mut world = founded(9_000 + seed, 5);
        let (starts, identities) = (world.database_starts(), world.identities());
        world.act(&Action::PilotImage(1));
        let mut most = 0;
        while !all_have(&world, 1) {
            pass(&mut world, 250);
            most = most.max(world.pilots_in_pods().values().filter(|(_, runs)| !runs).count());
            assert!(world.now() < 1_200_000, "{:?}", world.pilots_in_pods());
        }
        at_rest(&mut world, 300_000);
        assert_eq!(most, 1, "one at a time");
        assert_eq!((world.database_starts(), world.identities()), (starts, identities));
    }
}

#[test]
fn next_pilot_waits_until_the_last_pod_is_back_in_its_services() {
    let mut world = founded(9_010, 5);
    world.act(&Action::PilotImage(1));
    let updated = |w: &World| w.pilots_in_pods().values().filter(|pilot| **pilot == (1, true)).count();
    until(&mut world, 300_000, "one pilot is updated", |w| updated(w) == 1);
    pass(&mut world, 4_500);
    assert_eq!(touched(&world, 1), 1, "{}", world.story.last(30).join("\n"));
    until(&mut world, 30_000, "the next is updated", |w| updated(w) == 2);
}

#[test]
fn who_coordinates_gets_it_last() {
    let mut world = founded(9_020, 5);
    let led = world.coordinator_ordinal().expect("somebody leads");
    world.act(&Action::PilotImage(1));
    until(&mut world, 300_000, "four have it", |w| touched(w, 1) == 4);
    assert_eq!(world.coordinator_ordinal(), Some(led));
    assert_eq!(world.pilots_in_pods().get(&format!("db-{led}")), Some(&(0, true)));
    at_rest(&mut world, 300_000);
    assert!(all_have(&world, 1));
}

#[test]
fn an_image_that_cannot_be_had_costs_one_pilot_and_the_old_one_heals_it() {
    for seed in sample(1, 0..10) {
        let mut world = founded(9_030 + seed, 3);
        let starts = world.database_starts();
        world.act(&Action::PilotImage(NO_IMAGE));
        pass(&mut world, 120_000);
        assert_eq!(touched(&world, NO_IMAGE), 1, "{:?}", world.pilots_in_pods());
        // Whoever takes over stops at the same one.
        world.act(&Action::KillAgent(Whom::Coordinator));
        pass(&mut world, 120_000);
        assert_eq!(touched(&world, NO_IMAGE), 1, "{:?}", world.pilots_in_pods());
        world.act(&Action::PilotImage(0));
        at_rest(&mut world, 300_000);
        assert!(all_have(&world, 0));
        assert_eq!(world.database_starts(), starts);
    }
}

#[test]
fn a_member_joins_and_leaves_while_a_pilot_waits_for_its_image() {
    let mut world = founded(9_050, 3);
    world.act(&Action::PilotImage(NO_IMAGE));
    pass(&mut world, 60_000);
    world.act(&Action::PilotImage(2));
    world.act(&Action::Scale(4));
    at_rest(&mut world, 600_000);
    assert!(all_have(&world, 2) && world.pilots_in_pods().len() == 4);
}
