//! When the record of a cluster that somebody has deleted is written anew.

use super::world::{EPOCH, add, all_empty, all_serve, claim, claim_of, identity, line, name, pilot, report_of, voter};
use policies::database::mysql;
use policies::formation::restore;
use policies::plan::{Action, Plan, Verdict};
use policies::world::{ObservedState, Size};
use protocol::command::CommandName;
use protocol::database::{DatabasePhase, RingMember, VolumeState};
use protocol::id::{ClusterId, DatabaseIdentity, OperationId};
use protocol::record::ClusterState;
use protocol::view::Liveness;

fn cluster() -> ClusterId {
    ClusterId::new("of-before")
}

/// Members that serve, and whose claims say so; their record is missing.
pub(crate) fn without_record(members: u32) -> ObservedState {
    let mut world = all_serve(members);
    for ordinal in 0..members {
        let marked = claim_of(&mut world, ordinal);
        (marked.cluster, marked.identity) = (Some(cluster()), Some(identity(ordinal)));
        report_of(&mut world, ordinal).about.cluster = Some(cluster());
    }
    world
}

fn planned(world: &ObservedState, last: Option<&ClusterState>) -> Option<Plan> {
    restore(world, last).expect("nobody outranks it")
}

fn restored(world: &ObservedState) -> Option<ClusterState> {
    match planned(world, None)?.act {
        Some(Action::CreateRecord(record)) => Some(*record),
        Some(other) => panic!("{other:?}"),
        None => None,
    }
}

fn down(world: &mut ObservedState, ordinal: u32) {
    let database = &mut report_of(world, ordinal).database;
    (database.phase, database.volume) = (DatabasePhase::Held, Some(VolumeState::Holds(identity(ordinal))));
    report_of(world, ordinal).ring = None;
}

#[test]
fn it_is_that_of_the_same_cluster_with_the_members_that_claims_name_and_new_names_for_operations() {
    let mut world = without_record(3);
    world.lease_cluster = Some(cluster());
    let record = restored(&world).expect("it is written");
    assert_eq!((record.cluster.clone(), record.epoch, record.intent.clone()), (cluster(), EPOCH, None));
    assert_eq!(record.roster, [voter(0), voter(1), voter(2)]);
    let members: Vec<_> =
        record.members.iter().map(|(name, m)| (name.clone(), m.claim.clone(), m.identity.clone())).collect();
    assert_eq!(members, [0, 1, 2].map(|ordinal| (name(ordinal), claim(ordinal), identity(ordinal))));
    assert!(record.knows(&OperationId::new("4999999-join-c-2")), "{}", record.next_operation);
    report_of(&mut world, 1).mesh.obeyed = Some((OperationId::new("5000017-join-c-1"), CommandName::Join));
    assert_eq!(restored(&world).expect("once more").next_operation, 5_000_018);
}

#[test]
fn who_has_left_stays_retired_whether_its_claim_says_so_yet_or_not() {
    for retired in [true, false] {
        let mut world = without_record(3);
        add(&mut world, 3);
        let marked = claim_of(&mut world, 3);
        (marked.cluster, marked.identity, marked.retired) = (Some(cluster()), Some(identity(3)), retired);
        world.pilots.remove(&name(3));
        let record = restored(&world).expect("it is written");
        assert_eq!(record.retired.keys().collect::<Vec<_>>(), [&identity(3)]);
        assert_eq!(record.members.len(), 3);
    }
}

#[test]
fn who_is_down_and_in_no_ring_is_still_a_member_where_nothing_says_that_it_has_left() {
    let mut world = without_record(3);
    down(&mut world, 2);
    for ordinal in 0..2 {
        report_of(&mut world, ordinal).ring = Some(RingMember::in_order((0..2).map(line).collect()));
    }
    assert_eq!(restored(&world).map(|record| (record.members.len(), record.retired.len())), Some((3, 0)));
    report_of(&mut world, 2).database.phase = DatabasePhase::Left;
    assert_eq!(restored(&world).map(|record| (record.members.len(), record.retired.len())), Some((2, 1)));
}

#[test]
fn who_has_joined_just_before_is_a_member_though_no_claim_says_so() {
    let mut world = without_record(3);
    let unmarked = claim_of(&mut world, 2);
    (unmarked.cluster, unmarked.identity) = (None, None);
    assert_eq!(restored(&world).expect("it is written").members.len(), 3);
    // Likewise who came back onto the claim of one that had left.
    let before = claim_of(&mut world, 2);
    (before.cluster, before.identity, before.retired) = (Some(cluster()), Some(identity(9)), true);
    for retired in [true, false] {
        claim_of(&mut world, 2).retired = retired;
        let record = restored(&world).expect("it is written");
        assert_eq!((record.members.len(), record.retired.len()), (3, 1), "marked as retired: {retired}");
    }
}

#[test]
fn it_waits_until_each_member_is_heard_and_agrees() {
    let ring_of = |world: &mut ObservedState, ordinals: std::ops::Range<u32>| {
        report_of(world, 1).ring = Some(RingMember::in_order(ordinals.map(line).collect()));
    };
    type Change<'a> = &'a dyn Fn(&mut ObservedState);
    let cases: [(&str, Change<'_>); 7] = [
        ("its pilot is unreachable", &|w| pilot(w, 1).liveness = Liveness::Silent),
        ("has not confirmed its PVC", &|w| report_of(w, 1).about.claim = Some(claim(7))),
        ("another cluster", &|w| report_of(w, 1).about.cluster = Some(ClusterId::new("another"))),
        ("does not report host ID host-1", &|w| report_of(w, 1).database.identity = Some(identity(7))),
        ("it is leaving", &|w| report_of(w, 1).database.phase = DatabasePhase::Leaving),
        ("it does not see c-2", &|w| ring_of(w, 0..2)),
        ("it sees host ID host-3, which matches no PVC", &|w| ring_of(w, 0..4)),
    ];
    for (why, change) in cases {
        let mut world = without_record(3);
        change(&mut world);
        let plan = planned(&world, None).expect("a cluster was here");
        assert_eq!(plan.act, None, "{why}");
        let said = plan.reasons.iter().any(|reason| reason.verdict == Verdict::Wait && reason.fact.contains(why));
        assert!(said && plan.reasons.len() == 1, "{why}: {:?}", plan.reasons);
    }
    let mut world = without_record(3);
    world.patience = true;
    assert_eq!(restored(&world), None, "an order of a coordinator before may run");
}

#[test]
fn members_beyond_the_size_get_their_pods_back_before() {
    let mut world = without_record(4);
    world.set.replicas = 3;
    world.pilots.remove(&name(3));
    assert!(matches!(planned(&world, None).expect("a plan").act, Some(Action::StampSet(_))));
    world.set.object.stamp = EPOCH;
    let Some(Action::Scale(_, size)) = planned(&world, None).expect("a plan").act else { panic!("no size") };
    assert_eq!(size, Size { now: 4, wanted: 3 });
    world.sizes_refused.insert(world.set.object.uid.clone(), "a quota".to_owned());
    assert_eq!(planned(&world, None).expect("a plan").act, None);
}

#[test]
fn where_no_database_runs_a_person_has_to_say_that_the_volumes_are_no_copies_of_a_cluster_elsewhere() {
    for marked in [true, false] {
        let mut world = without_record(3);
        for ordinal in 0..3 {
            down(&mut world, ordinal);
            if !marked {
                let restored = claim_of(&mut world, ordinal);
                (restored.cluster, restored.identity) = (None, None);
            }
        }
        let plan = planned(&world, None).expect("a cluster was here");
        assert_eq!(plan.act, None);
        let said = &plan.reasons[0].fact;
        assert!(said.contains("annotate --overwrite pvc data-c-0 pilotmesh.io/approve=0-restore-claim-0"), "{said}");
        claim_of(&mut world, 0).approved = Some(OperationId::new("0-restore-claim-0"));
        assert_eq!(restored(&world).map(|record| record.members.len()), Some(3), "marked: {marked}");
    }
}

#[test]
fn members_on_new_claims_are_known_by_their_data_and_by_who_serves_and_no_two_are_one() {
    let mut world = without_record(3);
    for ordinal in 1..3 {
        down(&mut world, ordinal);
        let bound = claim_of(&mut world, ordinal);
        (bound.cluster, bound.identity) = (None, None);
    }
    assert_eq!(restored(&world).map(|record| record.members.len()), Some(3));
    report_of(&mut world, 2).database.volume = Some(VolumeState::Holds(identity(1)));
    report_of(&mut world, 2).database.identity = Some(identity(1));
    let plan = planned(&world, None).expect("a cluster was here");
    assert_eq!(plan.act, None);
    assert!(plan.reasons[0].fact.contains("one volume is a copy of the other"), "{:?}", plan.reasons);
}

#[test]
fn a_record_of_other_claims_is_not_written_again() {
    let mut world = without_record(3);
    let last = restored(&world).expect("a record");
    for ordinal in 0..3 {
        down(&mut world, ordinal);
        claim_of(&mut world, ordinal).object.uid = claim(ordinal + 10);
        report_of(&mut world, ordinal).about.claim = Some(claim(ordinal + 10));
    }
    assert_eq!(planned(&world, Some(&last)).expect("a plan").act, None);
}

#[test]
fn who_is_down_is_a_member_whether_others_serve_or_not_and_whose_volume_is_empty_has_lost_its_data() {
    for all in [false, true] {
        let mut world = without_record(3);
        (0..3).filter(|ordinal| all || *ordinal == 1).for_each(|ordinal| down(&mut world, ordinal));
        claim_of(&mut world, 0).approved = Some(OperationId::new("0-restore-claim-0"));
        assert_eq!(restored(&world).map(|record| (record.members.len(), record.missed.len())), Some((3, 0)));
        report_of(&mut world, 1).database.volume = Some(VolumeState::Empty);
        report_of(&mut world, 1).database.identity = None;
        assert_eq!(restored(&world).map(|record| record.members.len()), Some(3));
        report_of(&mut world, 1).database.volume = Some(VolumeState::HoldsUnknown);
        assert_eq!(restored(&world), None);
    }
}

#[test]
fn whom_the_record_had_kept_from_starting_it_keeps_again() {
    let mut world = without_record(3);
    down(&mut world, 1);
    report_of(&mut world, 1).database.wants_start = true;
    let missed = restored(&world).expect("it is written").missed;
    assert_eq!(missed.get(&identity(1)).map(|missed| missed.too_long), Some(true));
}

#[test]
fn who_coordinates_writes_it_as_it_was_whoever_is_heard() {
    let mut world = without_record(3);
    let mut last = restored(&world).expect("a record");
    last.next_operation = 17;
    world.pilots.clear();
    world.epoch = EPOCH.next();
    let Some(Action::CreateRecord(record)) = planned(&world, Some(&last)).expect("a plan").act else {
        panic!("nothing")
    };
    assert_eq!(*record, ClusterState { epoch: world.epoch, ..last });
}

#[test]
fn claims_of_two_clusters_are_left_to_a_person_and_where_none_names_a_member_nothing_is_restored() {
    let mut world = without_record(3);
    claim_of(&mut world, 1).cluster = Some(ClusterId::new("another"));
    let plan = planned(&world, None).expect("a cluster was here");
    assert_eq!((plan.act, plan.reasons[0].verdict), (None, Verdict::Refuse));
    let mut world = all_empty(3);
    assert_eq!(planned(&world, None), None);
    world.lease_cluster = Some(cluster());
    let marked = claim_of(&mut world, 1);
    (marked.cluster, marked.identity, marked.retired) = (Some(cluster()), Some(DatabaseIdentity::new("host-1")), true);
    assert_eq!(planned(&world, None), None);
}

#[test]
fn joiner_that_waits_in_its_group_to_be_recorded_is_a_member() {
    let mut world = without_record(3);
    claim_of(&mut world, 2).cluster = None;
    claim_of(&mut world, 2).identity = None;
    report_of(&mut world, 2).database.phase = DatabasePhase::Joining;
    report_of(&mut world, 2).database.volume = None;
    assert!(restored(&world).is_none());
    world.traits = &mysql::TRAITS;
    let plan = restore(&world, None).expect("not outranked");
    let Some(Action::CreateRecord(record)) = plan.and_then(|plan| plan.act) else { panic!("nothing is written") };
    assert_eq!(record.members.len(), 3);
}
