//! `rollout.by: rack`.

use crate::world::*;
use policies::assess::rack_restart::further_evictions;
use policies::plan::{Action, Rule};
use policies::policy::Policy;
use policies::world::ObservedState;
use protocol::database::DatabasePhase;
use protocol::health::{MemberHealth, is_news};
use protocol::id::Uid;
use protocol::record::rack_restart::{Placement, RackRestart, label_step, split_step};
use protocol::search::{Health, HealthStatus, SearchReport};
use std::sync::Arc;

const BY_RACK: &str =
    "{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {name: t}, spec: {rollout: {by: rack}}}";
const RACK_A: [u32; 4] = [0, 1, 2, 3];

/// A cluster that has opened the restart of rack `a`. The members of its other racks serve on the new template.
fn restarting_rack(size: u32) -> ObservedState {
    restarting(&RACK_A, size)
}

fn restarting(rack_a: &[u32], size: u32) -> ObservedState {
    let members: Vec<u32> = (0..size).collect();
    let mut world = healthy(&members, size);
    world.policy = Arc::new(Policy::parse(BY_RACK, "test").expect("a valid policy"));
    outdated(&mut world, rack_a);
    for ordinal in members {
        let rack = if rack_a.contains(&ordinal) { "a".to_owned() } else { format!("other-{}", ordinal % 2) };
        let placement = Some(Placement { rack, obstacle: None });
        world.health.insert(name(ordinal), MemberHealth { placement, ..MemberHealth::default() });
    }
    let opening = plan(&world);
    *record(&mut world) = rewritten(&opening).expect("a restart is opened").clone();
    world
}

#[test]
fn rack_leaves_the_pilots_their_majority() {
    for (size, restarting) in [(9, 4), (8, 3), (7, 3), (6, 2)] {
        let mut world = restarting_rack(size);
        let rack = RackRestart::open_in(record(&mut world)).unwrap();
        assert_eq!(rack.pods.len() + 1, restarting, "of {size} members");
    }
}

#[test]
fn zone_with_every_ingest_node_goes_one_by_one() {
    for (ingest_outside, together) in [(false, None), (true, Some(3))] {
        let mut world = restarting(&[0, 1, 2], 9);
        world.traits = &policies::database::search::TRAITS;
        record(&mut world).intent = None;
        for ordinal in 0..9 {
            let has_ingest = ordinal < 3 || (ingest_outside && ordinal == 8);
            let roles = if has_ingest { vec!["data", "ingest"] } else { vec!["data", "cluster_manager"] };
            let status = HealthStatus::Green;
            let health = Health { status, unassigned: 0, initializing: 0, relocating: 0, red_indices: Vec::new() };
            let report = &mut pilot(&mut world, ordinal).database;
            report.dispensable = Some(true);
            report.search = Some(Box::new(SearchReport {
                roles: roles.into_iter().map(str::to_owned).collect(),
                health: Some(health),
                manager: ordinal == 5,
                ..SearchReport::default()
            }));
        }
        let plan = plan(&world);
        let opened = rewritten(&plan).filter(|record| record.intent.is_some()).unwrap_or_else(|| panic!("{plan:?}"));
        assert_eq!(RackRestart::open_in(opened).map(|rack| rack.pods.len() + 1), together, "{plan:?}");
    }
}

#[test]
fn new_obstacle_reaches_the_coordinator_at_once() {
    let health = |obstacle: Option<&str>| {
        let placement = Placement { rack: "a".to_owned(), obstacle: obstacle.map(str::to_owned) };
        MemberHealth { placement: Some(placement), ..MemberHealth::default() }
    };
    assert!(is_news(Some(&health(None)), Some(&health(Some("index solo has no replica")))));
    assert!(!is_news(Some(&health(None)), Some(&health(None))));
}

#[test]
fn large_rack_restarts_forty_members_at_a_time() {
    let mut world = restarting(&(0..42).collect::<Vec<_>>(), 90);
    assert_eq!(RackRestart::open_in(record(&mut world)).unwrap().pods.len() + 1, 40);
}

#[test]
fn budget_is_lowered_while_the_evictions_are_held_up() {
    let mut world = restarting_rack(9);
    assert_eq!(further_evictions(&world), 3);

    pilot(&mut world, 3).database.phase = DatabasePhase::Draining;
    assert_eq!(further_evictions(&world), 3, "a member of the rack is down");

    pilot(&mut world, 8).database.phase = DatabasePhase::Restarting;
    assert_eq!(further_evictions(&world), 0, "a member of another rack is down");

    pilot(&mut world, 8).database.phase = DatabasePhase::Serving;
    assert_eq!(further_evictions(&world), 3, "that member is back");

    world.policy = Arc::new(Policy::default());
    assert_eq!(further_evictions(&world), 0, "the policy no longer asks for racks");
}

#[test]
fn evictions_resume_only_after_the_budget_is_raised_again() {
    let mut world = restarting_rack(9);
    world.pods.get_mut(&name(3)).unwrap().terminating = true;

    world.budget_raised_for = Some(0);
    assert!(waits_for(&plan(&world), Rule::RollInBudget));

    world.budget_raised_for = Some(3);
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-2"));
}

#[test]
fn reported_step_names_the_rack_and_its_members() {
    let mut world = restarting_rack(9);
    let step = plan(&world).operation.unwrap().step;
    let expected = ("rack a (c-0, c-1, c-2, c-3)", "evicting its pod to apply the new pod template");
    assert_eq!(split_step(&step), Some(expected));

    let mut rack = RackRestart::open_in(record(&mut world)).unwrap().clone();
    rack.pods.insert(name(10), Uid::new("uid-c-10"));
    record(&mut world).rack_restart = Some(rack);
    assert_eq!(label_step(record(&mut world), "paused"), "rack a (c-0, c-1, c-2, c-3 and 1 more): paused");

    record(&mut world).intent = None;
    assert_eq!(label_step(record(&mut world), "paused"), "paused");
}
