//! A deployment that would surprise an existing cluster: by an omitted value, a stale size, or a size without redundancy.

use crate::world::*;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Rule};
use policies::policy::Limits;
use policies::policy::Policy;
use policies::world::{ObservedState, Size};
use protocol::defaults::{Field, hold};
use protocol::id::Uid;

const ALL: [Field; 3] = [Field::Secure, Field::FollowMembers, Field::SpreadNodes];

/// Sets the annotations of a manifest for `kubectl apply`.
fn deploy(world: &mut ObservedState, defaults: &[Field], omitted: &[Field]) {
    let requests = &mut world.set.requests;
    requests.insert("defaults".to_owned(), Field::list(defaults));
    requests.insert("omitted".to_owned(), Field::list(omitted));
    requests.remove("pause");
    if !omitted.is_empty() {
        requests.insert("pause".to_owned(), hold(omitted));
    }
}

fn declare(world: &mut ObservedState, members: u32) {
    world.set.requests.insert("members".to_owned(), members.to_string());
}

/// Makes the writes of the cluster state that only record or report, and returns the next action.
fn settle(limits: Limits, world: &mut ObservedState) -> Option<Action> {
    for _ in 0..10 {
        match plan_under(limits, world).act {
            Some(Action::WriteRecord(_, written)) if written.intent.is_none() => *record(world) = *written,
            other => return other,
        }
    }
    panic!("the writes do not end");
}

fn message(world: &mut ObservedState, condition: &str) -> String {
    record(world).condition(condition).map(|said| said.message.clone()).unwrap_or_default()
}

fn limits_of(spec: &str) -> Limits {
    let text = format!("apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: t }}\nspec: {spec}");
    Limits::from(&Policy::parse(&text, "test").expect("a policy"))
}

#[test]
fn omitted_values_hold_an_older_cluster_until_they_are_stated() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    outdated(&mut world, &[0, 1, 2, 3, 4]);
    deploy(&mut world, &ALL, &ALL);
    declare(&mut world, 3);
    assert_eq!(settle(LIMITS, &mut world), None);
    assert!(waits_for(&plan(&world), Rule::DefaultsKept));
    assert!(record(&mut world).defaults.is_empty());
    let paused = message(&mut world, "Paused");
    assert!(paused.contains("`secure: false`, `followMembers: false`, `spread: { nodes: preferred }`"), "{paused}");

    deploy(&mut world, &[], &[]);
    world.set.requests.remove("members");
    settle(LIMITS, &mut world);
    assert_eq!(message(&mut world, "Paused"), "");
}

#[test]
fn stated_default_may_be_omitted_afterwards() {
    let mut world = healthy(&[0, 1, 2], 3);
    deploy(&mut world, &[Field::Secure], &[]);
    settle(LIMITS, &mut world);
    deploy(&mut world, &[Field::Secure], &[Field::Secure]);
    assert!(!world.is_paused());

    deploy(&mut world, &[], &[]);
    settle(LIMITS, &mut world);
    deploy(&mut world, &[Field::Secure], &[Field::Secure]);
    assert!(world.is_paused(), "it has run with `secure: false` since");
}

#[test]
fn users_pause_counts_beside_the_hold_for_older_pilots() {
    let mut world = healthy(&[0, 1, 2], 3);
    deploy(&mut world, &ALL, &ALL);
    record(&mut world).defaults = world.selected_defaults();
    assert!(!world.is_paused());
    world.set.requests.insert("paused".to_owned(), "incident".to_owned());
    settle(LIMITS, &mut world);
    assert!(message(&mut world, "Paused").contains("incident"));
}

#[test]
fn first_declared_size_removes_no_member() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    declare(&mut world, 3);
    assert_eq!(settle(LIMITS, &mut world), None);
    assert!(message(&mut world, SIZE_REFUSED).contains("deploy `members: 5`"));

    declare(&mut world, 5);
    assert_eq!(settle(LIMITS, &mut world), None);
    assert_eq!(message(&mut world, SIZE_REFUSED), "");
    declare(&mut world, 3);
    assert!(matches!(settle(LIMITS, &mut world), Some(Action::Scale(_, Size { now: 5, wanted: 3 }))));
}

#[test]
fn reinstallation_with_a_stale_size_gets_all_members_back() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 1);
    record(&mut world).size_declared_on = Some(Uid::new("the earlier StatefulSet"));
    declare(&mut world, 3);
    assert!(matches!(settle(LIMITS, &mut world), Some(Action::Scale(_, Size { now: 5, wanted: 5 }))));
}

/// `kubectl apply` does that if the previous manifest had `replicas`. The sizes are stale, current and above the bounds.
#[test]
fn replicas_reset_to_one_removes_no_member() {
    for declared in [1, 2, 3, 4] {
        let mut world = healthy(&[0, 1, 2], 1);
        one_copy(&mut world);
        declare(&mut world, declared);
        let action = settle(limits_of("{ scale: { bounds: { min: 1, max: 3 } } }"), &mut world);
        assert!(matches!(action, Some(Action::Scale(_, Size { now: 3, wanted: 3 }))), "{declared}: {action:?}");
    }
}

#[test]
fn scale_in_that_an_older_coordinator_began_goes_on() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    declare(&mut world, 3);
    kept_for(&mut world, 3);
    assert!(matches!(settle(LIMITS, &mut world), Some(Action::WriteRecord(_, written)) if written.intent.is_some()));
}

#[test]
fn three_members_stay_unless_the_policy_has_a_lower_minimum() {
    for size in [1, 2] {
        let mut world = healthy(&[0, 1, 2], size);
        one_copy(&mut world);
        let mut allowed = world.clone();
        assert!(matches!(settle(limits_of("{}"), &mut world), Some(Action::Scale(_, Size { now: 3, wanted: 3 }))));
        assert!(message(&mut world, SIZE_REFUSED).contains(&format!("set `scale.bounds.min` to {size}")));

        settle(limits_of("{ scale: { bounds: { min: 1 } } }"), &mut allowed);
        assert_eq!(message(&mut allowed, SIZE_REFUSED), "");
    }
}

#[test]
fn two_members_may_become_one() {
    let mut world = healthy(&[0, 1], 1);
    one_copy(&mut world);
    settle(limits_of("{}"), &mut world);
    assert_eq!(message(&mut world, SIZE_REFUSED), "");
}
