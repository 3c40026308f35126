//! OpenSearch and Elasticsearch: admissions, drains, allocation holds and conditions.

use crate::world::*;
use policies::database::search::conditions::{
    DISK_PRESSURE, DRAIN_BLOCKED, FOREIGN_VOLUME, INDEX_CREATION_BLOCKED, NO_MANAGER, SETTINGS_REJECTED,
    SHARDS_UNAVAILABLE,
};
use policies::database::search::{ELASTICSEARCH, OPENSEARCH};
use policies::plan::record::DATA_LOST;
use policies::plan::{Action, Rule};
use policies::world::version::VersionRules;
use policies::world::{ObservedState, Truth};
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, Disk, VolumeState};
use protocol::id::{OperationId, PilotName};
use protocol::record::{Operation, OperationKind};
use protocol::search::{Goal, Health, HealthStatus, SearchReport};

/// A green cluster whose manager is member 0.
fn cluster(members: &[u32], replicas: u32) -> ObservedState {
    let mut world = healthy(members, replicas);
    world.traits = &policies::database::search::TRAITS;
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

fn node(world: &mut ObservedState, ordinal: u32) -> &mut SearchReport {
    pilot(world, ordinal).database.search.get_or_insert_default()
}

fn commanded(world: &ObservedState) -> Option<(PilotName, Goal)> {
    let Some(Action::Command { to, kind: CommandKind::Administer { goal }, .. }) = plan(world).act else { return None };
    Some((to, goal))
}

/// The message of the condition that the next plan writes.
fn raised(world: &mut ObservedState, kind: &str) -> String {
    written(world);
    record(world).condition(kind).map(|condition| condition.message.clone()).expect("the condition")
}

fn draining() -> ObservedState {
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
    world.told_to_administer.insert((name(3), Some(Goal::Admit)));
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
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { granted: true, .. })));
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
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { member, .. }) if member == voter(0)));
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
    assert!(matches!(plan(&world).act, Some(Action::Evict(_))));
    in_a_new_pod(&mut world, 2, DatabasePhase::Starting);
    world.pods.get_mut(&name(2)).expect("a pod").revision = Some("new".into());
    assert_eq!(commanded(&world), None);
    pilot(&mut world, 2).database.phase = DatabasePhase::CrashLooping;
    assert_eq!(commanded(&world), Some((name(0), Goal::FinishRestart)));
}

#[test]
fn allocation_stays_held_until_the_new_pods_pilot_reports() {
    let mut world = cluster(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    restarting(&mut world);
    in_a_new_pod(&mut world, 2, DatabasePhase::Unknown);
    world.pilots.remove(&name(2));
    for ordinal in 0..2 {
        node(&mut world, ordinal).due = vec![Goal::FinishRestart];
        sees(&mut world, ordinal, 2, |line| line.up = Some(false));
    }
    assert_eq!(commanded(&world), None);
    (0..2).for_each(|ordinal| sees(&mut world, ordinal, 2, |line| line.up = Some(true)));
    assert_eq!(commanded(&world), None, "the peers have not noticed that the old process is gone");
    for ordinal in 0..2 {
        node(&mut world, ordinal).health = Some(Health { unassigned: 2, ..health(HealthStatus::Yellow) });
    }
    assert_eq!(commanded(&world), Some((name(0), Goal::FinishRestart)));
}

#[test]
fn next_restart_waits_until_the_hold_has_ended() {
    let mut world = cluster(&[0, 1, 2], 3);
    outdated(&mut world, &[1]);
    node(&mut world, 0).due = vec![Goal::FinishRestart];
    world.told_to_administer.insert((name(0), Some(Goal::FinishRestart)));
    assert!(waits_for(&plan(&world), Rule::AllocationHeld));
}

#[test]
fn terminating_member_serves_on_while_it_has_a_last_copy() {
    let mut world = cluster(&[0, 1, 2], 3);
    pilot(&mut world, 1).database.terminating = true;
    node(&mut world, 1).needed_by = Some("items".into());
    assert_eq!(plan(&world).act, None);
    node(&mut world, 1).needed_by = None;
    node(&mut world, 1).allocation_restricted = true;
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })));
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
    let fill = |world: &mut ObservedState, used| pilot(world, 1).database.disk = Some(Disk { used, total: 100 });
    fill(&mut world, 80);
    assert!(raised(&mut world, DISK_PRESSURE).contains("c-1"));
    fill(&mut world, 77);
    assert_eq!(plan(&world).act, None);
    fill(&mut world, 74);
    written(&mut world);
    assert_eq!(record(&mut world).condition(DISK_PRESSURE), None);
}

#[test]
fn members_are_listed_only_when_all_serve_and_before_any_join() {
    let mut world = cluster(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    for ordinal in 0..3 {
        (node(&mut world, ordinal).unlisted, node(&mut world, ordinal).due) = (true, vec![Goal::Enrol]);
    }
    assert_eq!(commanded(&world), Some((name(0), Goal::Enrol)));
    sees(&mut world, 0, 2, |line| line.up = Some(false));
    assert_eq!(plan(&world).act, None, "a member that is down would be left out of the list");
}

#[test]
fn dedicated_manager_is_recorded_together_with_its_first_data_node() {
    let mut world = cluster(&[0], 2);
    record(&mut world).members.clear();
    let operation = OperationId::new("1-form-c-0");
    let kind = OperationKind::Initialize { founder: voter(0), reseed: None };
    record(&mut world).intent = Some(Operation { operation: operation.clone(), begun: EPOCH, kind });
    newcomer(&mut world, 1, VolumeState::Empty);
    pilot(&mut world, 0).database.phase = DatabasePhase::Starting;
    assert_eq!(plan(&world).act, None);
    node(&mut world, 0).awaits_data_node = true;
    assert!(
        matches!(plan(&world).act, Some(Action::Command { to, kind: CommandKind::Join { .. }, .. }) if to == name(1))
    );

    pilot(&mut world, 0).database.phase = DatabasePhase::Serving;
    let second = pilot(&mut world, 1);
    (second.mesh.obeyed, second.database.wants_start) = (Some((operation, CommandName::Join)), false);
    assert!(waits_for(&plan(&world), Rule::FoundOnce));
    let second = &mut pilot(&mut world, 1).database;
    (second.phase, second.identity) = (DatabasePhase::Serving, Some(identity(1)));
    written(&mut world);
    assert_eq!(record(&mut world).members.keys().collect::<Vec<_>>(), [&name(0), &name(1)]);
}

#[test]
fn only_the_elected_manager_applies_settings_and_reports_a_rejection() {
    let mut world = cluster(&[0, 1, 2], 3);
    node(&mut world, 1).due = vec![Goal::Configure];
    assert_eq!(commanded(&world), None, "its copy of the settings may be older");
    node(&mut world, 0).due = vec![Goal::Configure];
    assert_eq!(commanded(&world), Some((name(0), Goal::Configure)));
    (node(&mut world, 0).due, node(&mut world, 0).settings_rejected) = (vec![], Some("[x.y] is not dynamic".into()));
    assert!(raised(&mut world, SETTINGS_REJECTED).contains("[x.y]"));
}

#[test]
fn overridden_setting_and_block_on_new_indices_are_conditions() {
    let mut world = cluster(&[0, 1, 2], 3);
    node(&mut world, 0).overridden_setting = Some("x.y".into());
    assert!(raised(&mut world, SETTINGS_REJECTED).starts_with("`x.y` in `clusterSettings` has no effect"));
    node(&mut world, 0).blocks_new_indices = true;
    assert!(raised(&mut world, INDEX_CREATION_BLOCKED).contains("`cluster.blocks.create_index`"));
}

#[test]
fn disk_pressure_follows_the_configured_watermark() {
    let mut world = cluster(&[0, 1, 2], 3);
    pilot(&mut world, 1).database.disk = Some(Disk { used: 82, total: 100 });
    node(&mut world, 1).low_watermark = Some(92);
    assert_eq!(plan(&world).act, None);
    node(&mut world, 1).low_watermark = None;
    pilot(&mut world, 1).database.phase = DatabasePhase::Starting;
    assert_eq!(plan(&world).act, None, "a starting node does not know its watermark");
    pilot(&mut world, 1).database.phase = DatabasePhase::Draining;
    node(&mut world, 0).low_watermark = Some(92);
    assert_eq!(plan(&world).act, None, "a stopping node has the watermark of the others");
}

#[test]
fn cache_of_a_frozen_node_is_no_disk_pressure() {
    let mut world = cluster(&[0, 1, 2], 3);
    pilot(&mut world, 1).database.disk = Some(Disk { used: 91, total: 100 });
    node(&mut world, 1).roles = ["data_frozen".to_owned()].into();
    assert_eq!(plan(&world).act, None);
    node(&mut world, 1).roles.insert("data_cold".to_owned());
    assert!(raised(&mut world, DISK_PRESSURE).contains("c-1"));
}

#[test]
fn no_restart_begins_while_the_revision_of_another_pool_is_unknown() {
    let mut world = cluster(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1, 2]);
    let pool = policies::world::SetFacts { object: object("c-b"), replicas: 1, revision: None, ..world.set.clone() };
    world.racks.sets.insert("c-b".into(), pool);
    let member = protocol::record::MemberRecord { claim: claim(9), identity: identity(9) };
    let data_node = protocol::id::PilotName::parse("c-b-0").expect("valid");
    record(&mut world).members.insert(data_node, member);
    for ordinal in 0..3 {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2, 9]).into());
    }
    let plan = plan_within(LIMITS, &mut world);
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("StatefulSet c-b has the latest")), "{plan:?}");
}

fn with_a_lost_member(status: HealthStatus) -> ObservedState {
    let mut world = cluster(&[0, 1, 2], 3);
    newcomer(&mut world, 2, VolumeState::Empty);
    marked(&mut world, 2);
    for other in [0, 1] {
        sees(&mut world, other, 2, |line| line.up = Some(false));
        node(&mut world, other).health = Some(health(status));
    }
    world
}

#[test]
fn lost_member_is_replaced_unasked_only_when_all_have_seen_it_go() {
    let mut world = with_a_lost_member(HealthStatus::Yellow);
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
    sees(&mut world, 1, 2, |line| line.up = Some(true));
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "that member's health still counts the lost shards");
}

#[test]
fn lost_last_copy_is_replaced_only_after_approval() {
    let mut world = with_a_lost_member(HealthStatus::Red);
    assert!(raised(&mut world, DATA_LOST).contains("[items]"));
    assert_eq!(record(&mut world).intent, None);
    approve(&mut world, "9-replace-c-2");
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn missing_manager_is_reported_when_a_minority_lost_its_data() {
    let mut world = with_a_lost_member(HealthStatus::Red);
    for other in [0, 1] {
        *node(&mut world, other) = SearchReport::default();
        runs(&mut world, other, "2.19.6");
    }
    assert!(raised(&mut world, NO_MANAGER).contains("bring back c-2 with their data"));
}

#[test]
fn lost_manager_majority_cannot_be_approved() {
    let mut world = with_a_lost_member(HealthStatus::Red);
    newcomer(&mut world, 1, VolumeState::Empty);
    marked(&mut world, 1);
    node(&mut world, 0).health = None;
    world.claims.get_mut(&name(1)).expect("a PVC").approved = Some(OperationId::new("9-replace-c-1+c-2"));
    assert!(raised(&mut world, DATA_LOST).contains("majority of the manager-eligible members"));
    assert_eq!((record(&mut world).awaited().count(), record(&mut world).retired.len()), (0, 0));
}

#[test]
fn major_upgrade_needs_the_last_minor_version_everywhere() {
    for (traits, last, others, image, remedy) in [
        (&OPENSEARCH, "2.11.1", "2.11.1", "3.8.0", Some("to 2.19 first")),
        (&OPENSEARCH, "2.19.6", "2.11.1", "3.8.0", Some("runs 2.11.1")),
        (&OPENSEARCH, "2.19.6", "2.19.6", "2.19.4", Some("2.19.6 or later")),
        (&OPENSEARCH, "2.19.6", "2.19.6", "3.8.0", None),
        (&ELASTICSEARCH, "8.18.2", "8.18.2", "9.0.4", None),
        (&ELASTICSEARCH, "8.18.2", "8.18.2", "9.5.4", Some("to 8.19 first")),
    ] {
        let mut world = cluster(&[0, 1, 2], 3);
        world.traits = traits;
        world.versions = Some(VersionRules { line: 3, step: 0 });
        for (ordinal, version) in [(0, others), (1, others), (2, last)] {
            runs(&mut world, ordinal, version);
        }
        holds(&mut world, 2, image);
        let refusal = plan(&world).reasons.into_iter().find(|reason| reason.rule == Rule::VersionFits);
        let says = |remedy| refusal.as_ref().is_some_and(|refusal| refusal.fact.contains(remedy));
        assert!(remedy.map_or(refusal.is_none(), says), "{last} to {image}: {refusal:?}");
    }
}

#[test]
fn status_is_not_ready_while_the_cluster_is_red() {
    let mut world = cluster(&[0, 1, 2], 3);
    asks(&mut world, 3);
    node(&mut world, 1).health = Some(Health { unassigned: 2, ..health(HealthStatus::Red) });
    written(&mut world);
    let Some(Action::Tell(_, _, status)) = plan(&world).act else { panic!("the status is not written") };
    let holds = |kind| status.conditions.iter().find(|condition| condition.kind == kind).map(|found| found.status);
    assert_eq!((holds("Ready"), holds("Healthy")), (Some(Truth::False), Some(Truth::False)));
    let search = status.search.as_ref().expect("status.search");
    assert_eq!((search.health.as_str(), search.unassigned_shards, search.members.len()), ("red", 2, 3));
}

/// This member of five is back on an empty volume, and the others see it down.
fn loses_its_data(world: &mut ObservedState, ordinal: u32) {
    newcomer(world, ordinal, VolumeState::Empty);
    marked(world, ordinal);
    for other in 0..5 {
        if pilot(world, other).ring.is_some() {
            sees(world, other, ordinal, |line| line.up = Some(false));
        }
    }
}

#[test]
fn second_loss_does_not_block_an_open_replacement() {
    let mut world = cluster(&[0, 1, 2, 3, 4], 5);
    loses_its_data(&mut world, 2);
    written(&mut world);
    loses_its_data(&mut world, 3);
    written(&mut world);
    assert!(record(&mut world).given_up.contains_key(&name(3)));
    assert!(
        matches!(plan(&world).act, Some(Action::Command { to, kind: CommandKind::Replace { .. }, .. }) if to == name(2))
    );
}

#[test]
fn granted_decommission_that_has_not_begun_gives_way_to_a_loss() {
    let mut world = cluster(&[0, 1, 2, 3, 4], 5);
    kept_for(&mut world, 4);
    leaving(&mut world, 4);
    node(&mut world, 4).drained = true;
    written(&mut world);
    loses_its_data(&mut world, 2);
    written(&mut world);
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn deleted_pod_stops_only_under_a_hold_that_lasts_until_it_is_back() {
    let mut world = cluster(&[0, 1, 2], 3);
    pilot(&mut world, 2).database.terminating = true;
    assert_eq!(commanded(&world), Some((name(2), Goal::PrepareRestart)));
    for ordinal in 0..3 {
        node(&mut world, ordinal).allocation_restricted = true;
        node(&mut world, ordinal).due = vec![Goal::FinishRestart];
    }
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })));
    pilot(&mut world, 2).database.terminating = false;
    pilot(&mut world, 2).database.phase = DatabasePhase::Starting;
    assert_eq!(commanded(&world), None);
    let mut with_last_copy = world.clone();
    pilot(&mut with_last_copy, 1).database.terminating = true;
    node(&mut with_last_copy, 1).needed_by = Some("logs".into());
    assert_eq!(commanded(&with_last_copy), Some((name(0), Goal::FinishRestart)));
    pilot(&mut world, 2).database.phase = DatabasePhase::CrashLooping;
    assert_eq!(commanded(&world), Some((name(0), Goal::FinishRestart)));
}

#[test]
fn node_for_searchable_snapshots_gets_a_hold_and_a_manager_does_not() {
    for (role, expected) in [("warm", Some((name(2), Goal::PrepareRestart))), ("cluster_manager", None)] {
        let mut world = cluster(&[0, 1, 2], 3);
        pilot(&mut world, 2).database.terminating = true;
        node(&mut world, 2).roles = [role.to_owned()].into();
        assert_eq!(commanded(&world), expected, "{role}");
    }
}

#[test]
fn condition_of_a_pilot_does_not_hold_up_its_drain() {
    let mut world = draining();
    node(&mut world, 3).drained = true;
    let mut sent = protocol::admin::AdminReport::default();
    sent.conditions.insert("UsersNotApplied".to_owned(), "cannot apply a template".to_owned());
    world.admin.insert(name(3), sent.into());
    let plan = plan(&world);
    assert!(matches!(intent_of(&plan), Some(OperationKind::Decommission { granted: true, .. })));
}
