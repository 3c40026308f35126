//! Who founds a cluster and when nobody may: one world for each case in `docs/concepts/membership.md`.

use super::world::{EPOCH, all_empty, all_empty_from, claim_of, mint, name, object, pilot, report_of, voter};
use policies::formation::found;
use policies::plan::{Action, Plan, Rule, Verdict};
use policies::world::{ObservedState, RecordFacts};
use protocol::database::VolumeState;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, Uid, Voter};
use protocol::record::{ClusterState, OperationKind};
use protocol::view::Liveness;
use std::collections::BTreeMap;

fn plan(world: &ObservedState) -> Plan {
    found(world, &mint())
}

/// Nothing is founded, for this one reason.
#[track_caller]
fn nothing_but(world: &ObservedState, verdict: Verdict, subject: &str, fact: &str) {
    let plan = plan(world);
    assert_eq!(plan.act, None);
    match &plan.reasons[..] {
        [reason] => {
            assert_eq!((reason.verdict, reason.subject.as_str(), reason.rule), (verdict, subject, Rule::FoundOnce));
            assert!(reason.fact.contains(fact), "{:?} does not say {fact:?}", reason.fact);
        }
        others => panic!("not one reason: {others:?}"),
    }
}

fn founder(world: &ObservedState) -> Option<Voter> {
    match plan(world).act {
        Some(Action::CreateRecord(record)) => match record.intent.map(|i| i.kind) {
            Some(OperationKind::Initialize { founder, .. }) => Some(founder),
            other => panic!("a record without the intent to form: {other:?}"),
        },
        None => None,
        Some(other) => panic!("another act than to make the record: {other:?}"),
    }
}

#[test]
fn a_cluster_with_a_record_is_never_founded_again_even_if_all_volumes_are_empty() {
    let mut world = all_empty(3);
    let record = ClusterState {
        roster: vec![voter(0)],
        next_operation: 2,
        ..ClusterState::of_members(ClusterId::new("k"), Epoch(1), BTreeMap::new())
    };
    world.record = Some(RecordFacts { object: object("c-pilots", Uid::new("record")), record });
    nothing_but(&world, Verdict::Refuse, "c", "the cluster state ConfigMap already exists");
}

#[test]
fn a_lease_that_names_a_cluster_without_its_record_refuses_and_says_to_restore_the_record() {
    let mut world = all_empty(3);
    world.lease_cluster = Some(ClusterId::new("of-before"));
    nothing_but(&world, Verdict::Refuse, "c", "whose state ConfigMap is missing; restore that ConfigMap");
}

#[test]
fn a_claim_that_carries_an_identity_refuses_also_when_it_is_retired_or_of_no_declared_pod() {
    for retired in [false, true] {
        let mut world = all_empty(3);
        let marked = claim_of(&mut world, 1);
        (marked.identity, marked.retired) = (Some(DatabaseIdentity::new("host-1")), retired);
        nothing_but(&world, Verdict::Refuse, "c-1", "annotated with host ID host-1");
    }
    // What a larger set left behind.
    let mut world = all_empty(4);
    claim_of(&mut world, 3).identity = Some(DatabaseIdentity::new("host-3"));
    world.set.replicas = 3;
    nothing_but(&world, Verdict::Refuse, "c-3", "annotated with host ID host-3");
}

#[test]
fn a_claim_of_another_cluster_refuses() {
    let mut world = all_empty(3);
    claim_of(&mut world, 2).cluster = Some(ClusterId::new("another"));
    nothing_but(&world, Verdict::Refuse, "c-2", "belongs to an existing cluster (ID another)");
}

#[test]
fn one_declared_volume_with_data_refuses_whatever_is_known_of_the_data() {
    let data = [
        (VolumeState::Holds(DatabaseIdentity::new("host-2")), "holds the data of host ID host-2"),
        (VolumeState::HoldsUnknown, "data with an unknown host ID"),
        (VolumeState::Begun(OperationId::new("1-form-c-2")), "data with an unknown host ID"),
    ];
    for (volume, fact) in data {
        let mut world = all_empty(3);
        report_of(&mut world, 2).database.volume = Some(volume);
        nothing_but(&world, Verdict::Refuse, "c-2", fact);
    }
}

#[test]
fn a_volume_that_could_not_be_looked_at_is_waited_for_and_is_not_empty() {
    for volume in [Some(VolumeState::Unreadable), None] {
        let mut world = all_empty(3);
        report_of(&mut world, 0).database.volume = volume;
        nothing_but(&world, Verdict::Wait, "c-0", "has not been able to inspect its volume");
    }
}

#[test]
fn one_declared_member_that_has_not_answered_is_waited_for_though_all_others_have() {
    let silent: [fn(&mut ObservedState); 4] = [
        |w| pilot(w, 1).liveness = Liveness::Silent,
        |w| pilot(w, 1).liveness = Liveness::Departed,
        |w| drop(w.pilots.remove(&name(1))),
        // The one that answers lives in a pod that is no more.
        |w| report_of(w, 1).about.pod = Uid::new("pod of before"),
    ];
    for silence in silent {
        let mut world = all_empty(3);
        silence(&mut world);
        nothing_but(&world, Verdict::Wait, "c-1", "waiting for its pilot to report");
    }
}

#[test]
fn a_member_without_a_claim_or_with_another_one_than_the_api_shows_is_waited_for() {
    let mut world = all_empty(3);
    world.claims.remove(&name(1));
    nothing_but(&world, Verdict::Wait, "c-1", "waiting for its PVC to be created");
    for said in [Some(Uid::new("claim of before")), None] {
        let mut world = all_empty(3);
        report_of(&mut world, 1).about.claim = said;
        nothing_but(&world, Verdict::Wait, "c-1", "waiting for its pilot to confirm its PVC");
    }
}

#[test]
fn an_empty_volume_whose_pilot_does_not_ask_to_start_yet_is_waited_for() {
    let mut world = all_empty(3);
    report_of(&mut world, 2).database.wants_start = false;
    nothing_but(&world, Verdict::Wait, "c-2", "waiting for its pilot to request a start");
}

#[test]
fn a_set_of_size_0_waits() {
    nothing_but(&all_empty(0), Verdict::Wait, "c", "the replica count is 0");
}

#[test]
fn everything_that_stands_in_the_way_is_said_at_once() {
    let mut world = all_empty(4);
    claim_of(&mut world, 0).cluster = Some(ClusterId::new("another"));
    pilot(&mut world, 1).liveness = Liveness::Silent;
    report_of(&mut world, 2).database.volume = Some(VolumeState::HoldsUnknown);
    let plan = plan(&world);
    assert_eq!(plan.act, None);
    let subjects: Vec<&str> = plan.reasons.iter().map(|r| r.subject.as_str()).collect();
    assert_eq!(subjects, ["c-0", "c-1", "c-2"]);
}

#[test]
fn when_all_are_empty_the_record_is_made_and_exactly_the_lowest_founds() {
    let world = all_empty(3);
    let plan = plan(&world);
    let Some(Action::CreateRecord(record)) = plan.act else { panic!("{plan:?}") };
    let intent = record.intent.as_ref().expect("to form");
    assert_eq!(intent.kind, OperationKind::Initialize { founder: voter(0), reseed: None });
    assert_eq!((intent.operation.as_str(), intent.begun), ("1-form-c-0", EPOCH));
    assert_eq!((&record.cluster, record.epoch), (&mint(), EPOCH));
    // Who has not joined yet does not count: the others join one by one.
    assert_eq!(record.roster, [voter(0)]);
    assert!(record.members.is_empty() && record.retired.is_empty() && record.conditions.is_empty());
    assert!(matches!(&plan.reasons[..], [reason] if reason.verdict == Verdict::Act));
}

#[test]
fn the_lowest_is_the_lowest_number_also_beyond_ten_and_where_the_set_starts_elsewhere() {
    assert_eq!(founder(&all_empty_from(9, 3)), Some(voter(9)), "and not c-10, which sorts before it");
    assert_eq!(founder(&all_empty(1)), Some(voter(0)));
}

#[test]
fn a_pod_beyond_the_size_neither_founds_nor_is_waited_for() {
    let mut world = all_empty(4);
    world.set.replicas = 3;
    world.pilots.remove(&name(3));
    assert_eq!(founder(&world), Some(voter(0)));
    let mut world = all_empty_from(0, 4);
    (world.set.start, world.set.replicas) = (1, 3);
    assert_eq!(founder(&world), Some(voter(1)), "c-0 is not declared");
}

#[test]
fn nothing_is_founded_before_the_members_of_every_rack_have_answered() {
    let mut world = all_empty(2);
    let first = world.set.object.name.clone();
    let second = format!("{first}-b");
    world.racks.refused = Some("no right".to_owned());
    nothing_but(&world, Verdict::Refuse, &first, "no right");
    (world.racks.refused, world.racks.named) = (None, vec![first, second.clone()]);
    nothing_but(&world, Verdict::Wait, &second, "waiting for the StatefulSet of this rack");
    let mut set = world.set.clone();
    (set.object.name, set.replicas) = (second.clone(), 1);
    world.racks.sets.insert(second.clone(), set);
    nothing_but(&world, Verdict::Wait, &format!("{second}-0"), "waiting for its pilot to report");
    world.racks.named.pop();
    nothing_but(&world, Verdict::Wait, &format!("{second}-0"), "delete its StatefulSet");
}
