//! Pausing, stopping and volume growth.

use super::*;
use policies::decide::without_majority;
use policies::plan::Rule;
use policies::plan::condition::{EXPANSION_FAILED, EXPANSION_REFUSED, PAUSED, VOLUMES_EXPANDING};
use policies::world::{ClaimSize, Drift, Expansion, ExpansionStage, Owned, Pool};
use serde_json::{Value, json};

const GI: u64 = 1 << 30;

fn patch(plan: Plan) -> Option<(String, Value)> {
    let Some(Action::Correct(owned, _, patch)) = plan.act else { return None };
    Some((owned.to_string(), patch["spec"].clone()))
}

fn sized(world: &mut ObservedState, ordinal: u32, requested: u64, capacity: u64) {
    world.claims.get_mut(&name(ordinal)).expect("a PVC").size =
        Some(ClaimSize { requested: requested * GI, capacity: capacity * GI });
}

#[test]
fn pause_stops_operations_jobs_and_drift_correction_until_it_ends() {
    let mut world = cluster(3, "");
    request(&mut world, "repair", "1 now");
    request(&mut world, "pause", "network work");
    assert_eq!(worker(&world), None);
    assert!(condition(&world, PAUSED).is_some_and(|why| why.contains("network work")));
    outdated(&mut world, &[2]);
    restarting(&mut world);
    world.drift.insert(Owned::Service("c".to_owned()), Drift::Missing(json!({})));
    assert!(waits_for(&plan(&world), Rule::Paused));
    assert_eq!(without_majority(&world).map(|plan| plan.act), Ok(None));
    assert!(matches!(request(&mut world, "pause", "false").act, Some(Action::Evict(_))));
    assert_eq!(condition(&world, PAUSED), None);
}

#[test]
fn paused_cluster_gets_the_limit_that_the_chart_leaves_out() {
    let mut world = cluster(3, "");
    request(&mut world, "pause", "network work");
    let fields = vec!["spec.maxUnavailable".to_owned()];
    let drift = Drift::Changed { object: world.set.object.clone(), fields, patch: json!({}) };
    world.drift.insert(Owned::Budget("c".to_owned()), drift);
    assert_eq!(plan(&world).act, None);
    world.set.requests.insert("members".to_owned(), "3".to_owned());
    assert!(matches!(plan(&world).act, Some(Action::Correct(Owned::Budget(_), ..))));
}

#[test]
fn zero_replicas_are_neither_refused_nor_a_scale_in() {
    let mut world = cluster(3, "");
    asks(&mut world, 3);
    world.set.replicas = 0;
    assert!(waits_for(&plan(&world), Rule::Stopped));
}

#[test]
fn start_with_a_minority_restores_the_size_only_after_a_stop() {
    let mut world = cluster(3, "");
    for (was_stopped, replicas, restored) in [(true, 1, true), (false, 1, false), (true, 2, false), (true, 0, false)] {
        (world.was_stopped, world.set.replicas) = (was_stopped, replicas);
        let expected = restored.then(|| ("statefulset/c".to_owned(), json!({ "replicas": 3 })));
        assert_eq!(patch(without_majority(&world).expect("coordinates")), expected);
    }
}

#[test]
fn replicas_reset_to_one_is_undone_without_a_majority() {
    let mut world = cluster(3, "");
    world.set.requests.insert("members".to_owned(), "3".to_owned());
    world.set.replicas = 1;
    let restored = Some(("statefulset/c".to_owned(), json!({ "replicas": 3 })));
    assert_eq!(patch(without_majority(&world).expect("coordinates")), restored);
    request(&mut world, "pause", "network work");
    assert_eq!(patch(without_majority(&world).expect("coordinates")), restored);
}

#[test]
fn smaller_pvcs_are_expanded_and_a_refusal_is_reported() {
    let mut world = cluster(3, "");
    [(0, 30), (1, 10), (2, 10)].into_iter().for_each(|(ordinal, size)| sized(&mut world, ordinal, size, size));
    assert_eq!(plan(&world).act, None);
    world.set.storage = Some(20 * GI);
    let expands = |pvc: &str| Some((pvc.to_owned(), json!({ "resources": { "requests": { "storage": "20Gi" } } })));
    assert_eq!(patch(plan(&world)), expands("pvc/data-c-1"));
    world.corrections_paused.insert(Owned::Claim("data-c-1".to_owned()), "forbidden".to_owned());
    assert_eq!(patch(plan(&world)), expands("pvc/data-c-2"));
    sized(&mut world, 2, 20, 10);
    reconcile(&mut world);
    assert!(condition(&world, EXPANSION_REFUSED).is_some_and(|why| why.contains("data-c-1 to 20Gi: forbidden")));
    assert!(condition(&world, VOLUMES_EXPANDING).is_some_and(|why| why.contains("data-c-2")));
    (1..3).for_each(|ordinal| sized(&mut world, ordinal, 20, 20));
    reconcile(&mut world);
    assert_eq!(record(&mut world).conditions, []);
}

/// The PVC of c-1 requests 20Gi and has 10Gi.
fn expanding(stage: ExpansionStage) -> ObservedState {
    let mut world = cluster(3, "");
    world.set.storage = Some(20 * GI);
    [(0, 20), (1, 10), (2, 20)].into_iter().for_each(|(ordinal, capacity)| sized(&mut world, ordinal, 20, capacity));
    world.claims.get_mut(&name(1)).expect("a PVC").expansion = Expansion { stage, error: Some("why".to_owned()) };
    reconcile(&mut world);
    world
}

#[test]
fn infeasible_expansion_is_reported_and_follows_a_lower_size() {
    let mut world = expanding(ExpansionStage::Infeasible);
    assert!(condition(&world, EXPANSION_FAILED).is_some_and(|why| why.contains("data-c-1 to 20Gi (why)")));
    assert!(condition(&world, VOLUMES_EXPANDING).is_none());
    world.set.storage = Some(10 * GI);
    assert_eq!(patch(plan(&world)), None, "Kubernetes refuses a return to the capacity");
    world.set.storage = Some(15 * GI);
    let request = json!({ "resources": { "requests": { "storage": "15Gi" } } });
    assert_eq!(patch(plan(&world)), Some(("pvc/data-c-1".to_owned(), request)));
}

#[test]
fn pending_expansion_fails_at_its_deadline() {
    for (stage, minutes, remedy) in
        [(ExpansionStage::Pending, 30, "kubectl describe pvc"), (ExpansionStage::AwaitsNode, 5, "pilot restart c-1")]
    {
        let mut world = expanding(stage);
        at(&mut world, minutes * 60 - 1);
        assert!(condition(&world, EXPANSION_FAILED).is_none() && condition(&world, VOLUMES_EXPANDING).is_some());
        at(&mut world, minutes * 60);
        assert!(condition(&world, EXPANSION_FAILED).is_some_and(|why| why.contains(remedy)));
        sized(&mut world, 1, 20, 20);
        reconcile(&mut world);
        assert!(condition(&world, EXPANSION_FAILED).is_none() && record(&mut world).expansions.is_empty());
    }
}

#[test]
fn pvc_of_a_new_member_is_expanded_before_it_joins() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, protocol::database::VolumeState::Empty);
    world.set.automation.grown = Some(20 * GI);
    sized(&mut world, 3, 10, 10);
    let request = json!({ "resources": { "requests": { "storage": "20Gi" } } });
    assert_eq!(patch(plan(&world)), Some(("pvc/data-c-3".to_owned(), request)));
    let mut refused = world.clone();
    refused.corrections_paused.insert(Owned::Claim("data-c-3".to_owned()), "forbidden".to_owned());
    sized(&mut world, 3, 20, 10);
    for world in [world, refused] {
        assert!(matches!(intent_of(&plan(&world)), Some(protocol::record::OperationKind::Join { .. })));
    }
}

#[test]
fn size_in_the_resource_applies_unless_the_pool_has_its_own() {
    let mut world = cluster(3, "");
    sized(&mut world, 0, 10, 10);
    asks(&mut world, 3);
    world.document.as_mut().expect("a resource").storage = Some(20 * GI);
    assert!(patch(plan(&world)).is_some());
    world.racks.pools.insert("c".to_owned(), Pool { storage: Some(10 * GI), ..Pool::default() });
    assert_eq!(patch(plan(&world)), None);
}
