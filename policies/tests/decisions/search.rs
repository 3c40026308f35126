//! OpenSearch and Elasticsearch: admissions, drains, allocation holds and conditions.

use crate::world::*;
use policies::plan::{Act, Rule};
use policies::search::{DISK_PRESSURE, DRAIN_BLOCKED, FOREIGN_VOLUME, NO_MANAGER, SHARDS_UNAVAILABLE};
use policies::world::{Capabilities, World};
use protocol::database::{DatabasePhase, Disk, VolumeState};
use protocol::id::PilotName;
use protocol::order::OrderKind;
use protocol::record::IntentKind;
use protocol::search::{Goal, Health, HealthStatus, SearchReport};

/// A green cluster whose manager is member 0.
fn cluster(members: &[u32], replicas: u32) -> World {
    let mut world = healthy(members, replicas);
    world.capabilities = Capabilities::SEARCH;
    for ordinal in members {
        pilot(&mut world, *ordinal).database.dispensable = Some(true);
        *node(&mut world, *ordinal) = SearchReport {
            cluster_uuid: Some("ours".into()),
            health: Some(health(HealthStatus::Green)),
            manager: *ordinal == 0,
            shards: Some(4),
            due: vec![Goal::Drain, Goal::Remove, Goal::PrepareRestart],
            ..SearchReport::default()
        };
    }
    world
}

fn health(status: HealthStatus) -> Health {
    Health { status, unassigned: 0, initializing: 0, relocating: 0, red_indices: vec!["items".into()] }
}

fn node(world: &mut World, ordinal: u32) -> &mut SearchReport {
    pilot(world, ordinal).database.search.get_or_insert_default()
}

fn commanded(world: &World) -> Option<(PilotName, Goal)> {
    let Some(Act::Order { to, kind: OrderKind::Administer { goal }, .. }) = plan(world).act else { return None };
    Some((to, goal))
}

/// The message of the condition that the next plan writes.
fn raised(world: &mut World, kind: &str) -> String {
    written(world);
    record(world).condition(kind).map(|condition| condition.message.clone()).expect("the condition")
}

fn draining() -> World {
    let mut world = cluster(&[0, 1, 2, 3], 4);
    kept_for(&mut world, 3);
    leaving(&mut world, 3);
    (node(&mut world, 3).draining, node(&mut world, 3).due) = (true, vec![Goal::CancelDrain]);
    world
}

#[test]
fn healthy_cluster_gets_no_command() {
    assert_eq!(plan(&cluster(&[0, 1, 2], 3)).act, None);
}

#[test]
fn node_is_admitted_only_under_its_join() {
    let mut world = cluster(&[0, 1, 2], 4);
    add(&mut world, 3, report(3, ring(&[0, 1, 2])));
    pilot(&mut world, 3).database.phase = DatabasePhase::Joining;
    node(&mut world, 3).due = vec![Goal::Admit];
    assert_eq!(commanded(&world), None);
    joining(&mut world, 3);
    assert_eq!(commanded(&world), Some((name(3), Goal::Admit)));
    world.told_to_administer.insert((name(3), Goal::Admit));
    assert_eq!(commanded(&world), None, "it was commanded a moment ago");
}

#[test]
fn decommission_is_granted_only_after_the_drain() {
    let mut world = draining();
    (node(&mut world, 3).draining, node(&mut world, 3).due) = (false, vec![Goal::Drain]);
    assert_eq!(commanded(&world), Some((name(3), Goal::Drain)));
    let mut world = draining();
    assert!(waits_for(&plan(&world), Rule::DrainFirst));
    node(&mut world, 3).drained = true;
    assert!(matches!(intent_of(&plan(&world)), Some(IntentKind::Leave { granted: true, .. })));
}

#[test]
fn raising_the_size_cancels_the_drain() {
    let mut world = draining();
    world.set.noted = None;
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    assert_eq!(commanded(&world), Some((name(3), Goal::CancelDrain)));
}

#[test]
fn blocked_drain_raises_a_condition_until_it_moves() {
    let mut world = draining();
    node(&mut world, 3).drain_blocked = Some("shard 0 of index items cannot be placed".into());
    assert!(raised(&mut world, DRAIN_BLOCKED).contains("index items"));
    node(&mut world, 3).drain_blocked = None;
    written(&mut world);
    assert_eq!(record(&mut world).condition(DRAIN_BLOCKED), None);
}

#[test]
fn elected_manager_restarts_last() {
    let mut world = cluster(&[0, 1, 2], 3);
    (node(&mut world, 0).manager, node(&mut world, 2).manager) = (false, true);
    outdated(&mut world, &[0, 2]);
    assert!(matches!(intent_of(&plan(&world)), Some(IntentKind::Restart { member, .. }) if member == voter(0)));
}

#[test]
fn allocation_is_held_from_before_the_eviction_until_the_member_fails() {
    let mut world = cluster(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    restarting(&mut world);
    assert_eq!(commanded(&world), Some((name(2), Goal::PrepareRestart)));
    for ordinal in 0..3 {
        let node = node(&mut world, ordinal);
        (node.allocation_restricted, node.due) = (true, vec![Goal::FinishRestart]);
    }
    assert!(matches!(plan(&world).act, Some(Act::Evict(_))));
    in_a_new_pod(&mut world, 2, DatabasePhase::Starting);
    assert_eq!(commanded(&world), None);
    pilot(&mut world, 2).database.phase = DatabasePhase::CrashLooping;
    assert_eq!(commanded(&world), Some((name(0), Goal::FinishRestart)));
}

#[test]
fn next_restart_waits_until_the_hold_has_ended() {
    let mut world = cluster(&[0, 1, 2], 3);
    outdated(&mut world, &[1]);
    node(&mut world, 0).due = vec![Goal::FinishRestart];
    world.told_to_administer.insert((name(0), Goal::FinishRestart));
    assert!(waits_for(&plan(&world), Rule::AllocationHeld));
}

#[test]
fn terminating_member_serves_on_while_it_has_a_last_copy() {
    let mut world = cluster(&[0, 1, 2], 3);
    pilot(&mut world, 1).database.terminating = true;
    node(&mut world, 1).needed_by = Some("items".into());
    assert_eq!(plan(&world).act, None);
    node(&mut world, 1).needed_by = None;
    assert!(matches!(plan(&world).act, Some(Act::Order { kind: OrderKind::EndAndReturn, .. })));
}

#[test]
fn one_red_report_outweighs_green_ones() {
    let mut world = cluster(&[0, 1, 2], 3);
    node(&mut world, 1).health = Some(health(HealthStatus::Red));
    assert!(raised(&mut world, SHARDS_UNAVAILABLE).contains("items"));
}

#[test]
fn lost_majority_names_the_members_that_are_down() {
    let mut world = cluster(&[0, 1, 2], 3);
    (0..3).for_each(|ordinal| *node(&mut world, ordinal) = SearchReport::default());
    runs(&mut world, 0, "2.19.6");
    assert!(raised(&mut world, NO_MANAGER).contains("c-1, c-2"));
}

#[test]
fn foreign_volume_is_reported_with_both_uuids() {
    let mut world = cluster(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::HoldsUnknown);
    pilot(&mut world, 3).about.cluster = Some(protocol::id::ClusterId::new("another"));
    node(&mut world, 3).cluster_uuid = Some("theirs".into());
    let message = raised(&mut world, FOREIGN_VOLUME);
    assert!(message.contains("theirs") && message.contains("ours"), "{message}");
}

#[test]
fn disk_pressure_ends_below_the_level_that_raised_it() {
    let mut world = cluster(&[0, 1, 2], 3);
    let fill = |world: &mut World, used| pilot(world, 1).database.disk = Some(Disk { used, total: 100 });
    fill(&mut world, 80);
    assert!(raised(&mut world, DISK_PRESSURE).contains("c-1"));
    fill(&mut world, 77);
    assert_eq!(plan(&world).act, None);
    fill(&mut world, 74);
    written(&mut world);
    assert_eq!(record(&mut world).condition(DISK_PRESSURE), None);
}
