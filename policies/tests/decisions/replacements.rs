//! Members whose data is lost.

use crate::world::*;
use policies::assess::approval::with_repairs_done;
use policies::assess::fence::questions;
use policies::job::repair::repair_wanted;
use policies::plan::record::DATA_LOST;
use policies::plan::{Action, Rule};
use policies::policy::Limits;
use policies::world::{Finding, ObservedState, Question};
use protocol::command::CommandKind;
use protocol::database::{DatabasePhase, RingMember, RingStatus, VolumeState};
use protocol::id::{ClusterId, OperationId, Uid, Voter};
use protocol::job::JobKind;
use protocol::job::replication::{ChangeStage, FactorStep, ReplicationChange};
use protocol::record::{Approval, MemberRecord, Operation, OperationKind};
use protocol::repair::{RepairState, RepairWish};
use std::collections::BTreeMap;

#[test]
fn a_lost_disk_is_told_in_the_record_with_what_a_person_may_do_and_nothing_else_is_done() {
    let mut world = with_a_lost_disk();
    written(&mut world);
    let condition = record(&mut world).conditions.first().cloned().expect("told");
    assert_eq!(condition.kind, "DataLost");
    assert!(
        condition.message.contains("data-c-2 with pilotmesh.io/approve=9-repair-and-replace-c-2"),
        "{}",
        condition.message
    );
    let approval = Approval { operation: OperationId::new("9-repair-and-replace-c-2"), claim: "data-c-2".to_owned() };
    assert_eq!(record(&mut world).awaited().map(|(_, awaited)| awaited.clone()).collect::<Vec<_>>(), [approval]);
    assert_eq!(plan(&world).act, None, "it is told once");
    assert_eq!(intent_of(&plan(&world)), None);
}

#[test]
fn an_approval_names_the_operation_and_another_one_approves_nothing() {
    let mut world = with_a_lost_disk();
    written(&mut world);
    for other in ["8-replace-c-2", "9-replace-c-1", "9-join-c-2", "true", ""] {
        approve(&mut world, other);
        assert_eq!(plan(&world).act, None, "{other}");
    }
    approve(&mut world, "9-replace-c-2");
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn before_a_replacement_the_others_are_repaired_one_after_the_other_each_for_just_this_operation() {
    let mut world = with_a_lost_disk();
    let wanted = |world: &ObservedState| repair_wanted(world, &world.record.as_ref().expect("there").record);
    assert_eq!(wanted(&world), None, "nobody has approved anything");
    let operation = OperationId::new("9-repair-and-replace-c-2");
    approve(&mut world, operation.as_str());
    for (by, others_state) in [
        (0, RepairState::Done(OperationId::new("8-repair-and-replace-c-2"))),
        (1, RepairState::Running(operation.clone())),
    ] {
        let wish = RepairWish { before: operation.clone(), by: name(by), without: vec![identity(2)] };
        assert_eq!(wanted(&world), Some(wish.clone()));
        pilot(&mut world, by).database.repair = Some(others_state);
        assert_eq!(wanted(&world), Some(wish));
        assert!(waits_for(&plan(&world), Rule::ReplaceByApproval) && plan(&world).act.is_none(), "{:?}", plan(&world));
        pilot(&mut world, by).database.repair = Some(RepairState::Done(operation.clone()));
    }
    assert_eq!(wanted(&world), None);
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn without_a_repair_job_the_wait_names_the_approval_that_ends_it() {
    let says = |world: &ObservedState, text: &str| plan(world).reasons.iter().any(|reason| reason.fact.contains(text));
    let mut world = with_a_lost_disk();
    approve(&mut world, "9-repair-and-replace-c-2");
    assert!(waits_for(&plan(&world), Rule::ReplaceByApproval));
    assert!(says(&world, "no repair job") && says(&world, "`pilot approve 9-replace-c-2`"), "{:?}", plan(&world));

    // Only c-1 has reported its jobs so far.
    let mut mixed = world.clone();
    pilot(&mut mixed, 1).jobs.supported = vec![JobKind::Repair];
    assert!(says(&mixed, "repair is starting on c-0"), "{:?}", plan(&mixed));

    approve(&mut world, "9-replace-c-2");
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn nobody_is_repaired_where_a_person_has_done_it_or_the_database_reads_no_copy_that_lacks_anything() {
    let mut world = with_a_lost_disk();
    approve(&mut world, "9-replace-c-2");
    assert_eq!(intent_of(&plan(&world)), Some(replacement()), "a person has");
    let of = |operation| with_repairs_done(&OperationId::new(operation));
    assert_eq!(of("9-repair-and-replace-c-1+c-2"), Some(OperationId::new("9-replace-c-1+c-2")));
    assert_eq!(of("9-replace-c-2"), None);
    let mut world = healthy(&[0, 2], 2);
    newcomer(&mut world, 2, VolumeState::Empty);
    marked(&mut world, 2);
    approve(&mut world, "9-repair-and-replace-c-2");
    assert_eq!(repair_wanted(&world, &record(&mut world.clone()).clone()), None, "nobody is there to agree with");
    let mut world = with_a_lost_disk();
    change_traits(&mut world, |traits| traits.rebalances_itself = true);
    written(&mut world);
    assert!(record(&mut world).awaited().any(|(_, awaited)| awaited.operation.as_str() == "9-replace-c-2"));
}

/// Its volume was on a node of its own, and its claim has been deleted since.
fn with_a_deleted_claim() -> ObservedState {
    let mut world = with_a_lost_disk();
    record(&mut world).only_on.insert(claim(2), "worker-3".to_owned());
    let another = Uid::new("another");
    world.claims.get_mut(&name(2)).expect("there").object.uid = another.clone();
    pilot(&mut world, 2).about.claim = Some(another);
    world
}

#[test]
fn whose_claim_was_deleted_and_whose_node_is_out_of_service_is_replaced_without_another_word() {
    let node = Question::Node("worker-3".to_owned());
    let says = |is_out| Finding::OutOfService(is_out);
    let mut world = with_a_deleted_claim();
    assert_eq!(questions(&world, &record(&mut world.clone()).clone()).collect::<Vec<_>>(), std::slice::from_ref(&node));
    assert!(waits_for(&plan(&world), Rule::UnknownHolds) && plan(&world).act.is_none(), "{:?}", plan(&world));
    world.outside.insert(node.clone(), says(false));
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.condition(DATA_LOST).is_some()), "a person is asked");
    world.outside.insert(node, says(true));
    assert!(waits_for(&plan(&world), Rule::ReplaceByApproval), "{:?}", plan(&world));
    repaired(&mut world, "9-repair-and-replace-c-2");
    let subject = intent_of(&plan(&world)).map(|kind| kind.subject().name.clone());
    assert_eq!(subject, Some(name(2)));
}

#[test]
fn unrepaired_step_to_two_replicas_needs_an_approval_despite_the_taint() {
    let mut world = with_a_deleted_claim();
    world.outside.insert(Question::Node("worker-3".to_owned()), Finding::OutOfService(true));
    let change = ReplicationChange::new(FactorStep::new("shop", 1, 2), ChangeStage::RepairAfter);
    record(&mut world).jobs.replication_change = Some(change);
    repaired(&mut world, "9-repair-and-replace-c-2");
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    let message = &record(&mut world).condition(DATA_LOST).expect("a condition").message;
    assert!(message.contains("factor of shop from 1 to 2") && message.contains("only copy"), "{message}");

    approve(&mut world, "9-repair-and-replace-c-2");
    let subject = intent_of(&plan(&world)).map(|kind| kind.subject().name.clone());
    assert_eq!(subject, Some(name(2)));
}

#[test]
fn a_node_out_of_service_says_nothing_of_who_lost_its_data_on_the_claim_that_it_has() {
    let mut world = with_a_lost_disk();
    record(&mut world).only_on.insert(claim(2), "worker-3".to_owned());
    world.outside.insert(Question::Node("worker-3".to_owned()), Finding::OutOfService(true));
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.condition(DATA_LOST).is_some()), "{:?}", plan(&world));
}

#[test]
fn on_which_nodes_volumes_are_is_recorded_in_one_write_when_all_have_been_read() {
    let mut world = healthy(&[0, 1, 2], 3);
    for ordinal in 0..3 {
        marked(&mut world, ordinal);
        world.claims.get_mut(&name(ordinal)).expect("there").volume = Some(format!("pv-{ordinal}"));
    }
    for (ordinal, node) in [(0, Some("worker-1".to_owned())), (1, None), (2, Some("worker-3".to_owned()))] {
        let asked = questions(&world, &record(&mut world.clone()).clone()).next();
        assert_eq!(asked, Some(Question::Volume(format!("pv-{ordinal}"))));
        assert_eq!(rewritten(&plan(&world)), None);
        world.outside.extend(asked.map(|question| (question, Finding::OnlyOn(node))));
    }
    let known = BTreeMap::from([(claim(0), "worker-1".to_owned()), (claim(2), "worker-3".to_owned())]);
    written(&mut world);
    assert_eq!(record(&mut world).only_on, known);
    assert_eq!(rewritten(&plan(&world)), None);
}

#[test]
fn a_replacement_retires_the_lost_identity_in_the_write_that_opens_it() {
    let mut world = with_a_lost_disk();
    approve(&mut world, "9-replace-c-2");
    written(&mut world);
    let record = record(&mut world);
    assert!(!record.members.contains_key(&name(2)));
    let retired = record.retired.get(&identity(2)).expect("retired");
    assert_eq!((&retired.claim, retired.operation.as_str()), (&claim(2), "9-replace-c-2"));
    assert_eq!(record.roster, [voter(0), voter(1), voter(2)], "on its claim it is the voter it was");
    assert!(record.conditions.is_empty());
}

#[test]
fn a_replacement_on_another_claim_is_no_voter_before_it_has_joined() {
    let mut world = with_a_lost_disk();
    let other = Uid::new("another");
    world.claims.get_mut(&name(2)).expect("there").object.uid = other.clone();
    assert_eq!(plan(&world).act, None, "what lies on the other claim is not known yet");
    pilot(&mut world, 2).about.claim = Some(other.clone());
    approve(&mut world, "9-replace-c-2");
    written(&mut world);
    assert_eq!(record(&mut world).roster, [voter(0), voter(1)]);
    assert_eq!(record(&mut world).retired.get(&identity(2)).map(|r| r.claim.clone()), Some(claim(2)));
    let subject = record(&mut world).intent.as_ref().map(|i| i.kind.subject().clone());
    assert_eq!(subject, Some(Voter { name: name(2), claim: other }));
}

#[test]
fn nothing_is_replaced_while_anything_else_is_not_as_it_should_be() {
    let refuses = |rule: Rule, change: fn(&mut ObservedState)| {
        let mut world = with_a_lost_disk();
        approve(&mut world, "9-replace-c-2");
        change(&mut world);
        assert!(waits_for(&plan(&world), rule), "{rule:?}: {:?}", plan(&world));
    };
    refuses(Rule::AllServing, |world| pilot(world, 1).database.phase = DatabasePhase::Starting);
    refuses(Rule::AllServing, |world| sees(world, 0, 1, |line| line.up = Some(false)));
    refuses(Rule::SchemaAgreed, |world| pilot(world, 1).database.schema_agreed = None);
    refuses(Rule::PeersDecide, |world| sees(world, 0, 2, |line| line.up = Some(true)));
    refuses(Rule::PeersDecide, |world| sees(world, 0, 2, |line| line.up = None));
    refuses(Rule::ReplicasKeepHomes, one_copy);
    refuses(Rule::ReplicasKeepHomes, |world| pilot(world, 1).database.unreplicated = true);
    refuses(Rule::UnknownHolds, |world| {
        for ordinal in 0..3 {
            pilot(world, ordinal).database.replication = None;
        }
    });
    refuses(Rule::OneOldLease, |world| world.patience = true);
    refuses(Rule::OneAtATime, |world| {
        let mut lines = pilot(world, 0).ring.as_ref().expect("told").to_vec();
        lines.push(RingMember { identity: identity(7), status: RingStatus::Joining, up: Some(true) });
        pilot(world, 0).ring = Some(lines.into());
    });
}

#[test]
fn a_replacement_is_told_whose_part_it_takes_over_and_is_a_member_when_its_peers_see_it() {
    let mut world = replacing();
    let Some(Action::Command { to, kind, .. }) = plan(&world).act else { panic!("{:?}", plan(&world)) };
    let cluster = ClusterId::new("k");
    assert_eq!((to, kind), (name(2), CommandKind::Replace { cluster, identity: identity(2), move_aside: None }));
    pilot(&mut world, 2).database.wants_start = false;
    pilot(&mut world, 2).database.phase = DatabasePhase::Serving;
    pilot(&mut world, 2).database.identity = Some(identity(5));
    pilot(&mut world, 2).ring = Some(ring(&[0, 1, 5]).into());
    assert_eq!(plan(&world).act, None, "it says so itself, and its peers do not");
    for other in [0, 1] {
        pilot(&mut world, other).ring = Some(ring(&[0, 1, 5]).into());
    }
    written(&mut world);
    let record = record(&mut world);
    assert_eq!(record.members.get(&name(2)).map(|m| m.identity.clone()), Some(identity(5)));
    assert_eq!((&record.intent, record.roster.len()), (&None, 3));
}

#[test]
fn a_replacement_is_not_given_up_because_its_pod_is_scaled_away_or_its_claim_is_another_one() {
    let mut world = replacing();
    world.set.replicas = 2;
    let pod = world.pods.remove(&name(2));
    sized(&mut world);
    assert_eq!(world.set.replicas, 3);
    world.pods.extend(pod.map(|pod| (name(2), pod)));
    let other = Uid::new("another");
    world.claims.get_mut(&name(2)).expect("there").object.uid = other.clone();
    pilot(&mut world, 2).about.claim = Some(other.clone());
    written(&mut world);
    let again = OperationKind::Replace { joiner: Voter { name: name(2), claim: other }, identity: identity(2) };
    assert_eq!(record(&mut world).intent.as_ref().map(|i| i.kind.clone()), Some(again));
}

#[test]
fn what_has_not_begun_gives_way_to_a_member_whose_data_is_lost() {
    let mut world = with_a_lost_disk();
    world.set.replicas = 4;
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    assert_eq!(rewritten(&plan(&world)).map(|r| r.intent.is_none()), Some(true));

    let mut world = healthy(&[0, 1, 2, 3], 3);
    newcomer(&mut world, 2, VolumeState::Empty);
    leaving(&mut world, 3);
    sized(&mut world);
    assert_eq!(rewritten(&plan(&world)).map(|r| r.intent.is_none()), Some(true));

    let mut world = with_a_lost_disk();
    let pod = Uid::new("the old one");
    let kind = OperationKind::Restart { member: voter(2), pod };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("9-restart"), begun: EPOCH, kind });
    assert_eq!(rewritten(&plan(&world)).map(|r| r.intent.is_none()), Some(true));
}

#[test]
fn nothing_is_lost_where_a_pod_ends_or_its_database_runs_or_nobody_wants_the_member() {
    let told = |change: fn(&mut ObservedState)| {
        let mut world = with_a_lost_disk();
        change(&mut world);
        rewritten(&plan(&world)).is_some_and(|record| record.condition(DATA_LOST).is_some())
    };
    assert!(told(|_| {}));
    assert!(!told(|world| world.pods.get_mut(&name(2)).expect("there").terminating = true));
    assert!(!told(|world| pilot(world, 2).database.wants_start = false));
    assert!(!told(|world| world.set.replicas = 2));
}

#[test]
fn a_member_that_was_taken_out_of_the_ring_long_ago_is_replaced_as_well() {
    let mut world = with_a_lost_disk();
    approve(&mut world, "9-replace-c-2");
    for other in [0, 1] {
        pilot(&mut world, other).ring = Some(ring(&[0, 1]).into());
    }
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
    pilot(&mut world, 1).ring = Some(ring(&[0, 1, 2]).into());
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "one of them sees it up");
}

#[test]
fn a_restart_gives_way_to_a_lost_disk_whoever_has_lost_it() {
    let mut world = with_a_lost_disk();
    let kind = OperationKind::Restart { member: voter(1), pod: Uid::new("the old one") };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("9-restart"), begun: EPOCH, kind });
    assert_eq!(rewritten(&plan(&world)).map(|r| r.intent.is_none()), Some(true));
}

#[test]
fn nobody_leaves_as_long_as_the_data_of_one_is_lost() {
    let mut world = with_a_lost_disk();
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    marked(&mut world, 3);
    let lives = MemberRecord { claim: claim(3), identity: identity(3) };
    record(&mut world).members.insert(name(3), lives);
    record(&mut world).roster.push(voter(3));
    sized(&mut world);
    written(&mut world);
    assert!(record(&mut world).condition(DATA_LOST).is_some());
    for approved in [false, true] {
        let mut world = world.clone();
        if approved {
            approve(&mut world, "9-replace-c-2");
        }
        assert!(!matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })), "approved: {approved}");
    }
}

#[test]
fn who_has_lost_its_disk_and_is_wanted_no_more_leaves_when_a_person_has_taken_it_out_of_the_ring() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    kept_for(&mut world, 3);
    newcomer(&mut world, 3, VolumeState::Empty);
    marked(&mut world, 3);
    for other in 0..3 {
        sees(&mut world, other, 3, |line| line.up = Some(false));
    }
    written(&mut world);
    assert!(record(&mut world).condition(DATA_LOST).is_some());
    assert_eq!(plan(&world).act, None, "it is in the ring");

    for other in 0..3 {
        pilot(&mut world, other).ring = Some(ring(&[0, 1, 2]).into());
    }
    written(&mut world);
    assert_eq!(record(&mut world).intent.as_ref().map(|intent| intent.kind.subject()), Some(&voter(3)));
    written(&mut world);
    assert!(record(&mut world).retired.contains_key(&identity(3)));
    assert!(matches!(plan(&world).act, Some(Action::MarkClaim(_, marks)) if marks.retired));
    world.claims.get_mut(&name(3)).expect("there").retired = true;
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    assert_eq!(scaled(&mut world), plainly(3));
    assert_eq!((plan(&world).act, record(&mut world).condition(DATA_LOST)), (None, None));
}

#[test]
fn who_was_to_leave_and_has_lost_its_disk_stays_to_be_replaced() {
    for granted in [false, true] {
        let mut world = with_a_lost_disk();
        one_copy(&mut world);
        leaving(&mut world, 2);
        kept_for(&mut world, 2);
        if let Some(Operation { kind: OperationKind::Decommission { granted: is, .. }, .. }) =
            &mut record(&mut world).intent
        {
            *is = granted;
        }
        written(&mut world);
        assert_eq!(record(&mut world).intent, None, "granted: {granted}");
        written(&mut world);
        assert!(record(&mut world).condition(DATA_LOST).is_some(), "granted: {granted}");
    }
}

#[test]
fn a_leave_that_breaks_off_tells_of_the_lost_disk_and_how_its_leaver_stays() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    broke_off(&mut world, 3);
    for other in [0, 1, 3] {
        sees(&mut world, other, 2, |line| line.up = Some(false));
    }
    newcomer(&mut world, 2, VolumeState::Empty);
    marked(&mut world, 2);
    sized(&mut world);
    written(&mut world);
    let told = record(&mut world).condition(DATA_LOST).expect("told").message.clone();
    assert!(told.contains("run `kubectl delete pod c-3` to keep it as a member"), "{told}");
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "{:?}", plan(&world));
    // In its next pod nobody has told it to leave.
    in_a_new_pod(&mut world, 3, DatabasePhase::Held);
    (pilot(&mut world, 3).mesh.obeyed, pilot(&mut world, 3).ring) = (None, None);
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
}

#[test]
fn a_lost_member_that_was_leaving_has_to_be_out_of_the_ring_before_it_is_replaced() {
    let mut world = with_a_lost_disk();
    for other in [0, 1] {
        sees(&mut world, other, 2, |line| line.status = RingStatus::Leaving);
    }
    written(&mut world);
    let told = record(&mut world).condition(DATA_LOST).expect("told").message.clone();
    assert!(told.contains(&format!("remove {} from the ring", identity(2))), "{told}");
    approve(&mut world, "9-replace-c-2");
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "{:?}", plan(&world));
    for other in [0, 1] {
        sees(&mut world, other, 2, |line| line.status = RingStatus::Left);
    }
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn a_member_that_is_lost_in_the_middle_of_an_upgrade_is_replaced() {
    let mut world = with_a_lost_disk();
    approve(&mut world, "9-replace-c-2");
    for (ordinal, version) in [(0, "4.1.10"), (1, "5.0.9")] {
        runs(&mut world, ordinal, version);
        pilot(&mut world, ordinal).database.schema_agreed = Some(false);
    }
    holds(&mut world, 2, "5.0.9");
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Replace { .. })), "{:?}", plan(&world));
    runs(&mut world, 0, "5.0.9");
    assert!(waits_for(&plan(&world), Rule::SchemaAgreed), "of one release line they agree in a moment");
}

#[test]
fn what_was_approved_for_a_loss_that_cured_itself_counts_for_no_later_one() {
    let mut world = with_a_lost_disk();
    written(&mut world);
    let first = record(&mut world).condition(DATA_LOST).and_then(|told| told.approval.clone()).expect("asked");
    let (healthy, mut lost) = (healthy(&[0, 1, 2], 3), world.clone());
    (world.pilots, world.claims) = (healthy.pilots, healthy.claims);
    written(&mut world);
    assert_eq!(record(&mut world).condition(DATA_LOST), None);

    lost.record = world.record;
    approve(&mut lost, first.operation.as_str());
    written(&mut lost);
    let again = record(&mut lost).condition(DATA_LOST).and_then(|told| told.approval.clone()).expect("asked again");
    assert_ne!(again.operation, first.operation);
}

#[test]
fn data_of_who_was_replaced_is_no_data_of_its_replacement() {
    let mut world = with_a_lost_disk();
    retired(&mut world, 7, "5-replace-c-2");
    pilot(&mut world, 2).database.volume = Some(VolumeState::Holds(identity(7)));
    written(&mut world);
    let told = record(&mut world).condition(DATA_LOST).expect("told").message.clone();
    assert!(told.contains("its volume holds the data of retired host ID host-7"), "{told}");
    approve(&mut world, "9-replace-c-2");
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Replace { .. })), "{:?}", plan(&world));
}

#[test]
fn who_replaces_the_last_of_more_members_than_are_allowed_by_now_stays() {
    let world = replacing();
    let limits = Limits { max: 2, ..LIMITS };
    assert!(!matches!(plan_under(limits, &world).act, Some(Action::Scale(..))), "{:?}", plan_under(limits, &world));
}
