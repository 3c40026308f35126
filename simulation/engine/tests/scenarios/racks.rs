//! Clusters with a StatefulSet for each rack.

use crate::support::{at_rest, pass, size, until, world};
use engine::world::World;
use engine::world::racks::{Meddling, machine};
use engine::world::run::{Options, run};
use engine::world::schedule::Action;

const WITHIN: u64 = 1_200_000;

fn founded(members: u32, further: &[usize]) -> World {
    let mut world = world(Options { budget: Some(1), ..Options::calm(7, members) }.with_racks(further));
    at_rest(&mut world, WITHIN);
    world
}

/// How many members each rack has. Within one they join as they ask, not by their ordinals.
fn members(world: &World) -> [usize; 4] {
    let record = world.kubernetes().record();
    let of = |set| record.iter().flat_map(|record| record.members.keys()).filter(|name| name.set() == set).count();
    ["db", "db-b", "db-c", "db-d"].map(of)
}

/// Each of those that it has on the way to rest, after this.
fn way(world: &mut World, action: &Action) -> Vec<[usize; 4]> {
    world.act(action);
    let mut way = vec![members(world)];
    for _ in 0..600 {
        pass(world, 1_000);
        way.push(members(world));
    }
    at_rest(world, WITHIN);
    way.dedup();
    way
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn racks_grow_and_shrink_in_turn() {
    let mut world = founded(3, &[1, 2]);
    let mut steps = [[1, 1, 1, 0], [2, 1, 1, 0], [2, 2, 1, 0], [2, 2, 2, 0], [3, 2, 2, 0]];
    let mut grown = way(&mut world, &Action::Declare(Some(7)));
    assert_eq!(grown.last(), steps.last());
    // Among racks of equal size, the one whose pod is ready first grows first.
    grown.iter_mut().for_each(|sizes| sizes.sort_by(|a, b| b.cmp(a)));
    assert_eq!(grown, steps);
    steps.reverse();
    assert_eq!(way(&mut world, &Action::Declare(Some(3))), steps);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn the_members_of_a_rack_that_is_added_join_before_others_leave_and_so_where_one_is_given_up() {
    let mut world = founded(6, &[1]);
    let added = [[3, 3, 0, 0], [3, 3, 1, 0], [3, 3, 2, 0], [3, 2, 2, 0], [2, 2, 2, 0]];
    assert_eq!(way(&mut world, &Action::Racks(vec![1, 2])), added);
    let given_up = [[2, 2, 2, 0], [3, 2, 2, 0], [3, 2, 3, 0], [3, 1, 3, 0], [3, 0, 3, 0]];
    let mut taken = way(&mut world, &Action::Racks(vec![2]));
    // Among racks of equal size, the one whose pod is ready first grows first.
    taken[1].sort_by(|a, b| b.cmp(a));
    assert_eq!(taken, given_up);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn nobody_leaves_for_a_rack_whose_zone_is_dark() {
    let mut world = founded(4, &[1]);
    world.act(&Action::LoseNode(machine(2, 0), 900_000));
    world.act(&Action::Racks(vec![1, 2]));
    pass(&mut world, 600_000);
    assert_eq!(members(&world), [2, 2, 0, 0]);
    at_rest(&mut world, WITHIN);
    assert_eq!(members(&world), [2, 1, 1, 0]);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn fewer_members_than_racks_are_refused_and_sizes_of_single_sets_are_set_back() {
    let mut world = founded(4, &[1, 2, 3]);
    let before = world.identities();
    for action in
        [Action::Declare(Some(3)), Action::ToRack(1, Meddling::Scale(3)), Action::ToRack(2, Meddling::Scale(0))]
    {
        assert_eq!(way(&mut world, &action), [[1, 1, 1, 1]], "{action}");
    }
    assert_eq!(world.identities(), before);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn sets_that_are_deleted_are_made_again_although_the_majority_went_with_them() {
    let mut world = founded(6, &[1, 2]);
    let before = world.identities();
    world.act(&Action::ApiOutage(200_000));
    world.act(&Action::ToRack(1, Meddling::Delete));
    world.act(&Action::ToRack(2, Meddling::Delete));
    until(&mut world, 200_000, "two pods", |world| world.pilots() == 2);
    until(&mut world, WITHIN, "six pods", |world| world.pilots() == 6);
    at_rest(&mut world, WITHIN);
    assert_eq!((world.identities(), world.rescued()), (before, false));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_pod_of_a_deleted_set_that_serves_on_keeps_the_one_above_it_away_for_ten_minutes_and_not_for_its_grace() {
    let mut world = world(Options { grace: 3_600, ..Options::calm(7, 6) }.with_racks(&[1, 2]));
    at_rest(&mut world, WITHIN);
    let before = world.identities();
    world.act(&Action::DeletePod(machine(1, 1)));
    pass(&mut world, 1_500);
    world.act(&Action::ToRack(1, Meddling::Delete));
    pass(&mut world, 500_000);
    assert_eq!(world.pilots(), 5, "the limit that docs/reference/limits.md tells of is gone");
    at_rest(&mut world, 300_000);
    assert_eq!(world.identities(), before);
}

#[test]
fn drift_is_corrected_and_restarts_nobody() {
    let mut world = founded(4, &[1]);
    let before = world.database_starts();
    let of_rack = [Meddling::Template(2), Meddling::Orphan].map(|done| Action::ToRack(1, done));
    let of_service = [false, true].map(|deleted| Action::Drift { deleted });
    for action in of_rack.into_iter().chain(of_service).chain([Action::Budget(2)]) {
        world.act(&action);
        until(&mut world, 2_000, "drift", |world| world.unrest().is_some());
        at_rest(&mut world, 120_000);
        assert_eq!(world.database_starts(), before, "{action}");
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn all_racks_follow_the_first_template_and_its_pilots() {
    let mut world = founded(4, &[1, 2]);
    let mut starts = world.database_starts();
    world.act(&Action::PilotImage(1));
    at_rest(&mut world, WITHIN);
    assert_eq!(world.database_starts(), starts);
    world.act(&Action::Template(1));
    at_rest(&mut world, WITHIN);
    starts.values_mut().for_each(|starts| *starts += 1);
    assert_eq!(world.database_starts(), starts);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_record_that_is_lost_is_written_anew_with_the_members_of_all_racks() {
    let mut world = founded(5, &[1, 2]);
    let before = world.identities();
    world.act(&Action::DeleteRecord { lease: true });
    world.act(&Action::ToRack(1, Meddling::Delete));
    at_rest(&mut world, WITHIN);
    assert_eq!((size(&world), world.identities()), (5, before));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seeds_with_racks_that_showed_a_bug_show_none() {
    for (seed, fault) in [
        (38, "whether the document's size was followed went by the sum of the sizes, which following it changed"),
        (1247, "the judge's: a pod that was due for its rack's zone was taken to be at rest"),
        (100_692, "the judge's: a member that was declared between the founder's look and its write had to be asked"),
        (102_216, "the judge's: the stamps of four sets by three coordinators in turn were too many writes"),
        (102_218, "a leave waited for a join, that for a roll, and that for a pod which only the leave takes away"),
    ] {
        assert_eq!(run(Options::racked(seed)).verdict, None, "simulate --racks --seed {seed}: {fault}");
    }
}
