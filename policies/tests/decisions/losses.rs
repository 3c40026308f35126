//! The data of several members is lost at once, and with it, perhaps, the majority of those who decide.

use crate::world::*;
use policies::assess::approval::electorate;
use policies::decide::without_majority;
use policies::plan::record::DATA_LOST;
use policies::plan::{Action, Rule};
use policies::world::{ObservedState, Size};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use protocol::record::{Approval, ClusterState, OperationKind};

/// Members 1 and 2 of three have nothing on their volumes any more, and 2 was taken out of the ring.
fn two_of_three() -> ObservedState {
    let mut world = with_a_lost_disk();
    newcomer(&mut world, 1, VolumeState::Empty);
    marked(&mut world, 1);
    pilot(&mut world, 0).ring = Some(ring(&[0, 1]).into());
    sees(&mut world, 0, 1, |line| line.up = Some(false));
    world
}

/// Their claims were deleted, too.
fn with_their_claims(mut world: ObservedState, lost: &[u32]) -> ObservedState {
    for ordinal in lost {
        let other = another(*ordinal);
        let claim = world.claims.get_mut(&name(*ordinal)).expect("there");
        (claim.object.uid, claim.cluster, claim.identity) = (other.clone(), None, None);
        pilot(&mut world, *ordinal).about.claim = Some(other);
    }
    world
}

fn another(ordinal: u32) -> Uid {
    Uid::new(format!("another-{ordinal}"))
}

fn approves(world: &mut ObservedState, ordinal: u32, operation: &str) {
    world.claims.get_mut(&name(ordinal)).expect("there").approved = Some(OperationId::new(operation));
}

fn given_up(record: &ClusterState) -> Vec<(PilotName, DatabaseIdentity)> {
    record.given_up.iter().map(|(name, identity)| (name.clone(), identity.clone())).collect()
}

/// Those whose promises count.
fn counted(world: &ObservedState) -> Vec<Voter> {
    electorate(world, &world.record.as_ref().expect("there").record)
}

/// What is told without a majority: the record after it.
fn told(world: &ObservedState) -> Option<ClusterState> {
    let plan = without_majority(world).expect("coordinates");
    rewritten(&plan).cloned()
}

#[test]
fn the_loss_of_two_is_approved_as_that_of_both_and_by_no_word_for_one_of_them() {
    let mut world = two_of_three();
    written(&mut world);
    let approval =
        Approval { operation: OperationId::new("9-repair-and-replace-c-1+c-2"), claim: "data-c-1".to_owned() };
    let awaited: Vec<Approval> = record(&mut world).awaited().map(|(_, awaited)| awaited.clone()).collect();
    assert_eq!(awaited, [approval]);
    assert_eq!(plan(&world).act, None, "it is told once");
    for other in ["9-replace-c-1", "9-replace-c-2", "8-replace-c-1+c-2"] {
        approves(&mut world, 1, other);
        approves(&mut world, 2, other);
        assert_eq!(plan(&world).act, None, "{other}");
    }
    approves(&mut world, 1, "9-replace-c-1+c-2");
    written(&mut world);
    let record = record(&mut world);
    assert_eq!(record.members.keys().collect::<Vec<_>>(), [&name(0)]);
    assert!(record.retired.contains_key(&identity(1)) && record.retired.contains_key(&identity(2)));
    assert_eq!(given_up(record), [(name(2), identity(2))]);
    let first = OperationKind::Replace { joiner: voter(1), identity: identity(1) };
    assert_eq!(record.intent.as_ref().map(|intent| intent.kind.clone()), Some(first));
    assert_eq!(record.condition(DATA_LOST), None);
}

#[test]
fn a_third_that_is_lost_after_the_word_was_given_for_two_needs_another_one() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    for ordinal in [1, 2, 3] {
        newcomer(&mut world, ordinal, VolumeState::Empty);
        marked(&mut world, ordinal);
    }
    approves(&mut world, 1, "9-replace-c-1+c-2");
    written(&mut world);
    assert_eq!(record(&mut world).members.len(), 4);
    assert!(
        record(&mut world)
            .awaited()
            .any(|(_, awaited)| awaited.operation.as_str() == "9-repair-and-replace-c-1+c-2+c-3")
    );
}

#[test]
fn nothing_is_given_up_before_those_that_are_left_serve_and_all_but_one_of_the_lost_are_out_of_their_ring() {
    let refuses = |rule: Rule, change: fn(&mut ObservedState)| {
        let mut world = two_of_three();
        approves(&mut world, 1, "9-replace-c-1+c-2");
        change(&mut world);
        assert!(waits_for(&plan(&world), rule), "{rule:?}: {:?}", plan(&world));
    };
    refuses(Rule::AllServing, |world| pilot(world, 0).database.phase = DatabasePhase::Starting);
    refuses(Rule::PeersDecide, |world| sees(world, 0, 1, |line| line.up = Some(true)));
    refuses(Rule::PeersDecide, |world| {
        pilot(world, 0).ring = Some(ring(&[0, 1, 2]).into());
        for lost in [1, 2] {
            sees(world, 0, lost, |line| line.up = Some(false));
        }
    });
    refuses(Rule::OneOldLease, |world| world.patience = true);
}

#[test]
fn what_was_given_up_is_replaced_one_after_the_other_before_anything_else() {
    let mut world = two_of_three();
    world.set.replicas = 4;
    newcomer(&mut world, 3, VolumeState::Empty);
    approves(&mut world, 1, "9-replace-c-1+c-2");
    written(&mut world);
    // The first has joined.
    add(&mut world, 1, report(1, ring(&[0, 5])));
    pilot(&mut world, 1).database.identity = Some(identity(5));
    pilot(&mut world, 0).ring = Some(ring(&[0, 5]).into());
    written(&mut world);
    assert_eq!(record(&mut world).members.get(&name(1)).map(|member| member.identity.clone()), Some(identity(5)));
    marked(&mut world, 1);
    world.claims.get_mut(&name(1)).expect("there").identity = Some(identity(5));
    world.patience = true;
    assert!(waits_for(&plan(&world), Rule::OneOldLease));
    world.patience = false;
    assert_eq!(intent_of(&plan(&world)), Some(replacement()), "and not the join of the fourth");
    written(&mut world);
    assert_eq!(given_up(record(&mut world)), []);
}

#[test]
fn that_the_majority_went_with_its_volumes_is_told_without_one_and_only_then() {
    assert_eq!(told(&two_of_three()), None, "on their claims they count as before");
    assert_eq!(told(&with_their_claims(with_a_lost_disk(), &[2])), None, "two of three decide");
    let mut world = with_their_claims(two_of_three(), &[1, 2]);
    let after = told(&world).expect("told");
    assert_eq!(
        after.awaited().map(|(_, awaited)| awaited.operation.as_str()).collect::<Vec<_>>(),
        ["9-repair-and-replace-c-1+c-2"]
    );
    let before = ClusterState { conditions: vec![], ..after.clone() };
    assert_eq!(before, *record(&mut world), "and nothing else is changed");
    *record(&mut world) = after;
    assert_eq!(told(&world), None, "once");
}

#[test]
fn those_that_are_left_decide_alone_once_a_person_has_vouched_for_the_end_of_the_others() {
    let everybody = [voter(0), voter(1), voter(2)];
    let mut world = with_their_claims(two_of_three(), &[1, 2]);
    assert_eq!(counted(&world), everybody);
    approves(&mut world, 1, "9-replace-c-1");
    assert_eq!(counted(&world), everybody);
    approves(&mut world, 1, "9-replace-c-1+c-2");
    assert_eq!(counted(&world), [voter(0)]);
    assert_eq!(told(&world), None, "it can be done now");
    written(&mut world);
    assert_eq!(record(&mut world).roster, [voter(0)], "the others count when they have joined");
    assert_eq!(counted(&world), [voter(0)]);

    let mut world = with_their_claims(with_a_lost_disk(), &[2]);
    approves(&mut world, 2, "9-replace-c-2");
    assert_eq!(counted(&world), everybody, "two of three can decide that by themselves");
}

#[test]
fn a_cluster_of_two_that_lost_one_goes_on_by_a_persons_word() {
    let mut world = healthy(&[0, 1], 2);
    newcomer(&mut world, 1, VolumeState::Empty);
    sees(&mut world, 0, 1, |line| line.up = Some(false));
    pilot(&mut world, 0).database.replication = Some(2);
    let mut world = with_their_claims(world, &[1]);
    *record(&mut world) = told(&world).expect("told");
    approves(&mut world, 1, "9-replace-c-1");
    assert_eq!(counted(&world), [voter(0)]);
    written(&mut world);
    let joiner = Voter { name: name(1), claim: another(1) };
    let replacement = OperationKind::Replace { joiner, identity: identity(1) };
    assert_eq!(record(&mut world).intent.as_ref().map(|intent| intent.kind.clone()), Some(replacement));
}

#[test]
fn an_operation_that_waits_for_lost_members_ends_with_them() {
    let mut world = with_their_claims(two_of_three(), &[1, 2]);
    restarting(&mut world);
    assert!(told(&world).is_some(), "told under way as well");
    approves(&mut world, 1, "9-replace-c-1+c-2");
    written(&mut world);
    assert_eq!(record(&mut world).intent, None, "it was about one of them");
    assert_eq!(record(&mut world).given_up.len(), 2);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Replace { .. })));
}

#[test]
fn where_nobody_is_left_who_has_any_data_there_is_nothing_to_approve() {
    let mut world = healthy(&[0, 1, 2], 3);
    for ordinal in 0..3 {
        newcomer(&mut world, ordinal, VolumeState::Empty);
    }
    let world = with_their_claims(world, &[0, 1, 2]);
    let told = told(&world).expect("told");
    assert_eq!(told.awaited().count(), 0);
    assert!(told.condition(DATA_LOST).is_some_and(|condition| condition.message.contains("Restore a backup")));
    assert!(!matches!(plan(&world).act, Some(Action::Command { .. })));
    assert_eq!(electorate(&world, &told).len(), 3);
}

#[test]
fn a_database_that_moves_its_copies_by_itself_gives_up_no_two_at_once() {
    let mut world = with_their_claims(two_of_three(), &[1, 2]);
    change_traits(&mut world, |traits| traits.rebalances_itself = true);
    approves(&mut world, 1, "9-replace-c-1+c-2");
    let told = told(&world).expect("told");
    assert_eq!(told.awaited().count(), 0);
    assert_eq!(counted(&world).len(), 3);
    assert!(rewritten(&plan(&world)).is_none_or(|record| record.members.len() == 3));
}

#[test]
fn that_all_of_the_lost_were_taken_out_of_the_ring_is_no_reason_to_wait() {
    let mut world = two_of_three();
    pilot(&mut world, 0).ring = Some(ring(&[0]).into());
    approves(&mut world, 1, "9-replace-c-1+c-2");
    written(&mut world);
    assert_eq!(record(&mut world).given_up.len(), 1);
}

#[test]
fn a_leave_brings_its_pod_back_while_the_approved_loss_of_the_majority_waits_for_it() {
    let mut world = healthy(&[0, 1, 2, 3, 4, 5], 5);
    leaving(&mut world, 5);
    world.pods.remove(&name(5));
    world.pilots.remove(&name(5));
    for ordinal in [1, 2, 3] {
        newcomer(&mut world, ordinal, VolumeState::Empty);
    }
    let mut world = with_their_claims(world, &[1, 2, 3]);
    approves(&mut world, 1, "9-replace-c-1+c-2+c-3");
    assert_eq!(counted(&world), [voter(0), voter(4), voter(5)]);
    assert_eq!(scaled(&mut world), Size { now: 6, wanted: 5 });
}

#[test]
fn who_is_lost_while_another_is_replaced_is_given_up_out_of_the_ring_and_comes_next() {
    let mut world = replacing();
    newcomer(&mut world, 1, VolumeState::Empty);
    marked(&mut world, 1);
    sees(&mut world, 0, 1, |line| line.up = Some(false));
    change_traits(&mut world, |traits| traits.rebalances_itself = true);
    written(&mut world);
    let told = record(&mut world).condition(DATA_LOST).and_then(|told| told.approval.clone()).expect("told under way");
    approves(&mut world, 1, told.operation.as_str());
    assert_eq!(rewritten(&plan(&world)), None, "a database that moves its copies by itself goes on without it");
    change_traits(&mut world, |traits| traits.rebalances_itself = false);
    written(&mut world);
    let told = record(&mut world).condition(DATA_LOST).cloned().expect("told under way");
    assert!(told.message.contains(&format!("remove {} from the ring", identity(1))), "{}", told.message);
    let operation = told.approval.expect("can be approved").operation;
    approves(&mut world, 1, operation.as_str());
    repaired(&mut world, operation.as_str());
    assert!(!matches!(plan(&world).act, Some(Action::WriteRecord(..))), "it is in the ring still");
    // The one that joins for member 2 is there already, and in no record.
    pilot(&mut world, 0).ring = Some(ring(&[0, 2, 7]).into());
    written(&mut world);
    assert_eq!(given_up(record(&mut world)), [(name(1), identity(1))]);
    assert_eq!(record(&mut world).intent.as_ref().map(|intent| intent.kind.clone()), Some(replacement()));
    // Somebody who was away when it was taken out knew it still.
    let joiner = &mut pilot(&mut world, 2).database;
    (joiner.phase, joiner.wants_start) = (DatabasePhase::Joining, false);
    sees(&mut world, 0, 7, |line| line.status = RingStatus::Joining);
    let says = |world: &ObservedState| {
        plan(world).reasons.iter().any(|r| r.fact.contains("in its ring: run `nodetool removenode host-"))
    };
    assert!(!says(&world));
    pilot(&mut world, 0).ring = Some(ring(&[0, 1, 2, 7]).into());
    sees(&mut world, 0, 7, |line| line.status = RingStatus::Joining);
    assert!(says(&world), "{:?}", plan(&world));
}

#[test]
fn a_loss_is_told_while_somebody_takes_its_part_over_and_not_before_a_join_has_begun() {
    let mut world = with_a_lost_disk();
    world.set.replicas = 4;
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.intent.is_none()), "it gives way");
    let joiner = &mut pilot(&mut world, 3).database;
    (joiner.phase, joiner.wants_start) = (DatabasePhase::Joining, false);
    written(&mut world);
    let told = record(&mut world).condition(DATA_LOST).cloned().expect("told under way");
    assert!(told.message.contains(&format!("remove {} from the ring", identity(2))), "{}", told.message);
    let operation = told.approval.expect("can be approved").operation;
    approve(&mut world, operation.as_str());
    repaired(&mut world, operation.as_str());
    assert_eq!(rewritten(&plan(&world)), None, "it is in the ring still");
    for other in [0, 1] {
        pilot(&mut world, other).ring = Some(ring(&[0, 1]).into());
    }
    written(&mut world);
    assert_eq!(given_up(record(&mut world)), [(name(2), identity(2))]);
    assert!(
        matches!(record(&mut world).intent.as_ref().map(|i| &i.kind), Some(OperationKind::Join { .. })),
        "it goes on"
    );
}

#[test]
fn a_join_that_nobody_can_say_whether_it_has_begun_goes_on_without_the_lost_one() {
    let mut world = with_a_lost_disk();
    world.set.replicas = 4;
    newcomer(&mut world, 3, VolumeState::HoldsUnknown);
    joining(&mut world, 3);
    approve(&mut world, "9-replace-c-2");
    for other in [0, 1] {
        pilot(&mut world, other).ring = Some(ring(&[0, 1]).into());
    }
    written(&mut world);
    assert_eq!(given_up(record(&mut world)), [(name(2), identity(2))]);
}
