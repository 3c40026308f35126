//! When databases that ran before they had pilots become one cluster: a world for each row of the table in
//! `docs/concepts/membership.md`.

use super::world::{EPOCH, add, all_empty, all_serve, claim, claim_of, identity, mint, name, pilot, report_of, voter};
use policies::formation::adopt;
use policies::plan::{Action, Plan, Rule, Verdict};
use policies::world::ObservedState;
use protocol::database::{DatabasePhase, RingMember, RingStatus, VolumeState};
use protocol::id::{ClusterId, Uid};
use protocol::record::MemberRecord;
use protocol::view::Liveness;

fn ring_of(world: &mut ObservedState, ordinal: u32, change: impl FnOnce(&mut Vec<RingMember>)) {
    let report = report_of(world, ordinal);
    let mut ring = report.ring.as_deref().expect("there").to_vec();
    change(&mut ring);
    report.ring = Some(RingMember::in_order(ring));
}

fn plan(world: &ObservedState) -> Plan {
    adopt(world, &mint())
}

/// Nothing is adopted, for this one reason.
#[track_caller]
fn nothing_but(world: &ObservedState, verdict: Verdict, subject: &str, fact: &str) {
    let plan = plan(world);
    assert_eq!(plan.act, None);
    match &plan.reasons[..] {
        [reason] => {
            assert_eq!((reason.verdict, reason.subject.as_str(), reason.rule), (verdict, subject, Rule::AdoptWhole));
            assert!(reason.fact.contains(fact), "{:?} does not say {fact:?}", reason.fact);
        }
        others => panic!("not one reason: {others:?}"),
    }
}

#[test]
fn when_all_serve_and_see_just_each_other_they_are_recorded_as_who_they_are_and_all_count() {
    let Some(Action::CreateRecord(record)) = plan(&all_serve(3)).act else { panic!("nothing is adopted") };
    let members: Vec<_> = record.members.into_iter().collect();
    let wanted: Vec<_> = (0..3).map(|n| (name(n), MemberRecord { claim: claim(n), identity: identity(n) })).collect();
    assert_eq!(members, wanted);
    assert_eq!(record.roster, [voter(0), voter(1), voter(2)]);
    assert_eq!((record.cluster, record.epoch, record.intent), (mint(), EPOCH, None));
}

#[test]
fn a_majority_with_pilots_is_not_enough() {
    let without_pilot: [fn(&mut ObservedState); 4] = [
        |w| drop(w.pilots.remove(&name(0))),
        |w| pilot(w, 0).liveness = Liveness::Silent,
        |w| report_of(w, 0).about.pod = Uid::new("pod of before"),
        |w| pilot(w, 0).liveness = Liveness::Departed,
    ];
    for change in without_pilot {
        let mut world = all_serve(3);
        change(&mut world);
        nothing_but(&world, Verdict::Wait, "c-0", "has no pilot yet, or the pilot is unreachable");
    }
}

#[test]
fn who_does_not_serve_or_has_not_told_who_it_is_is_waited_for() {
    let mut world = all_serve(3);
    report_of(&mut world, 1).database.phase = DatabasePhase::Joining;
    nothing_but(&world, Verdict::Wait, "c-1", "its database is joining");
    let mut world = all_serve(3);
    report_of(&mut world, 1).database.identity = None;
    nothing_but(&world, Verdict::Wait, "c-1", "has not reported its host ID");
    let mut world = all_serve(3);
    report_of(&mut world, 1).ring = None;
    nothing_but(&world, Verdict::Wait, "c-1", "its view of the cluster");
    let mut world = all_serve(3);
    world.pods.remove(&name(1));
    nothing_but(&world, Verdict::Wait, "c-1", "has no pod");
    let mut world = all_serve(3);
    world.pods.get_mut(&name(1)).expect("there").terminating = true;
    nothing_but(&world, Verdict::Wait, "c-1", "its pod is terminating");
}

#[test]
fn an_empty_volume_among_them_is_refused_and_never_founded_upon() {
    let mut world = all_serve(3);
    add(&mut world, 3);
    world.set.replicas = 4;
    nothing_but(&world, Verdict::Refuse, "c-3", "its volume is empty");
    // Nor where all of them are.
    assert_eq!(plan(&all_empty(3)).act, None);
}

#[test]
fn a_node_of_the_ring_that_is_in_no_pod_of_the_set_is_refused_by_its_name() {
    for (status, up) in
        [(RingStatus::Normal, Some(true)), (RingStatus::Normal, Some(false)), (RingStatus::Joining, None)]
    {
        let mut world = all_serve(3);
        ring_of(&mut world, 2, |ring| ring.push(RingMember { identity: identity(9), status, up }));
        nothing_but(&world, Verdict::Refuse, "c-2", "sees host ID host-9 in the cluster");
    }
    // Who has left is told by a ring for days.
    let mut world = all_serve(3);
    let left = RingMember { identity: identity(9), status: RingStatus::Left, up: None };
    ring_of(&mut world, 2, |ring| ring.push(left));
    assert!(plan(&world).act.is_some());
}

#[test]
fn a_member_beyond_the_size_is_such_a_node() {
    let mut world = all_serve(4);
    world.set.replicas = 3;
    let plan = plan(&world);
    assert_eq!(plan.act, None);
    assert!(plan.reasons.iter().all(|r| r.verdict == Verdict::Refuse && r.fact.contains("host-3")), "{plan:?}");
}

#[test]
fn all_must_see_all_of_them_up_with_one_schema() {
    let mut world = all_serve(3);
    ring_of(&mut world, 1, |ring| ring[2].up = Some(false));
    nothing_but(&world, Verdict::Wait, "c-1", "does not see c-2 up");
    let mut world = all_serve(3);
    ring_of(&mut world, 0, |ring| drop(ring.remove(1)));
    nothing_but(&world, Verdict::Wait, "c-0", "does not see c-1 up");
    for agreed in [Some(false), None] {
        let mut world = all_serve(3);
        report_of(&mut world, 1).database.schema_agreed = agreed;
        nothing_but(&world, Verdict::Wait, "c-1", "schema agreement");
    }
}

#[test]
fn two_volumes_with_one_identity_are_refused() {
    let mut world = all_serve(3);
    report_of(&mut world, 2).database.identity = Some(identity(1));
    nothing_but(&world, Verdict::Refuse, "c", "the same host ID");
}

#[test]
fn what_belongs_to_a_cluster_of_pilots_is_never_adopted() {
    let mut world = all_serve(3);
    world.lease_cluster = Some(ClusterId::new("of-before"));
    nothing_but(&world, Verdict::Refuse, "c", "cannot adopt the cluster: the Lease belongs to an existing cluster");
    let mut world = all_serve(3);
    claim_of(&mut world, 1).identity = Some(identity(1));
    nothing_but(&world, Verdict::Refuse, "c-1", "annotated with host ID host-1");
    let mut world = all_serve(3);
    report_of(&mut world, 1).about.cluster = Some(ClusterId::new("another"));
    nothing_but(&world, Verdict::Refuse, "c-1", "belongs to a pilotmesh cluster (ID another)");
}

#[test]
fn what_is_missing_is_said_of_all_at_once() {
    let mut world = all_serve(3);
    world.pilots.remove(&name(0));
    report_of(&mut world, 1).database.phase = DatabasePhase::Starting;
    let held = report_of(&mut world, 2);
    (held.database.phase, held.database.volume) = (DatabasePhase::Held, Some(VolumeState::HoldsUnknown));
    let plan = plan(&world);
    let subjects: Vec<&str> = plan.reasons.iter().map(|r| r.subject.as_str()).collect();
    assert_eq!((plan.act, subjects), (None, vec!["c-0", "c-1", "c-2"]));
}
