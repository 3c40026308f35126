use super::*;
use crate::database::mysql::fixtures::{group, host, id, peers, up_to, view};
use crate::database::mysql::gtid::Source;
use crate::database::mysql::step_down::can_step_down;

fn pair() -> Vec<Peer> {
    peers(&view(1, 4, &[0, 1]), &[0, 1])
}

fn admit(executed: &GtidSet, peers: &[Peer]) -> Admission {
    admission(id(2), executed, 1, peers)
}

#[test]
fn member_that_is_behind_joins_through_the_online_members() {
    assert_eq!(course(id(2), &View::default(), 1, &pair()), Course::Prepare);
    assert_eq!(admit(&up_to(7), &pair()), Admission::Join { group: group(1), seeds: vec![host(0), host(1)] });
}

#[test]
fn promise_keeps_a_member_out_of_older_generations() {
    assert_eq!(course(id(2), &View::default(), 2, &pair()), Course::Wait);
    assert!(matches!(admission(id(2), &up_to(7), 2, &pair()), Admission::Wait(_)));
    assert_eq!(course(id(0), &view(1, 4, &[0, 1]), 2, &[]), Course::Leave);
}

#[test]
fn minority_is_not_joined() {
    let mut minority = view(1, 4, &[0, 1]);
    minority.members[1].state = State::Unreachable;
    assert_eq!(course(id(2), &View::default(), 1, &peers(&minority, &[0])), Course::Wait);
}

#[test]
fn member_leaves_for_a_later_generation_and_after_an_error() {
    let mut own = view(1, 9, &[2]);
    assert_eq!(course(id(2), &own, 1, &[]), Course::Stay);
    assert_eq!(course(id(2), &own, 1, &peers(&view(2, 1, &[0]), &[0])), Course::Leave);
    own.members[0].state = State::Error;
    assert_eq!(course(id(2), &own, 1, &[]), Course::Leave);
}

#[test]
fn restarted_member_waits_until_its_old_process_is_expelled() {
    assert!(matches!(admit(&up_to(7), &peers(&view(1, 3, &[0, 1, 2]), &[0, 1])), Admission::Wait(_)));
}

#[test]
fn own_transaction_is_errant_even_if_a_secondary_has_it_too() {
    let mut extra = GtidSet::default();
    extra.insert(&Source::untagged(id(2)), 1);
    let mut executed = up_to(7);
    executed.add(&extra);
    let mut members = pair();
    members[1].executed.add(&extra);
    assert_eq!(admit(&executed, &members), Admission::Refused(Obstacle::Errant(extra)));
}

#[test]
fn primary_that_lags_raises_no_false_alarm() {
    let mut members = pair();
    members[0].backlog = 2;
    assert!(matches!(admit(&up_to(12), &members), Admission::Wait(_)));
    assert!(matches!(admit(&up_to(12), &members[1..]), Admission::Wait(_)));
    members[0].backlog = 0;
    members[1].executed = up_to(12);
    assert!(matches!(admit(&up_to(12), &members), Admission::Join { .. }));
}

#[test]
fn member_is_stale_only_if_every_member_has_purged_what_it_needs() {
    let mut members = pair();
    members[0].purged = up_to(8);
    assert!(matches!(admit(&up_to(7), &members), Admission::Join { .. }));
    assert!(matches!(admit(&up_to(7), &members[..1]), Admission::Wait(_)));
    members[1].purged = up_to(8);
    assert_eq!(admit(&up_to(7), &members), Admission::Refused(Obstacle::Stale));
    assert!(matches!(admit(&up_to(8), &members), Admission::Join { .. }));
}

#[test]
fn donors_are_tried_in_turn_with_the_primary_last() {
    let mut members = peers(&view(1, 3, &[0, 1, 2]), &[0, 1, 2]);
    members[1].backlog = 50;
    let tried = [0, 1, 2, 3].map(|attempt| donor("8.4.5", &members, attempt).expect("a donor").id);
    assert_eq!(tried, [2, 1, 0, 2].map(id));
}

#[test]
fn donor_must_be_of_the_same_release_series() {
    let refusal = NoDonor::OtherSeries { own: "9.6.0".to_owned(), found: "8.4.2".to_owned() };
    assert_eq!(donor("9.6.0", &pair(), 0), Err(refusal));
    assert_eq!(donor("8.4.2", &[], 0), Err(NoDonor::NoGroup));
}

#[test]
fn member_whose_rows_conflict_is_refused_but_not_for_a_passing_error() {
    let admitted = admit(&up_to(7), &pair());
    assert_eq!(admitted.clone().after_errors(&[1317, 1062]), Admission::Refused(Obstacle::Conflict(1062)));
    assert_eq!(admitted.clone().after_errors(&[1021, 1205]), admitted);
    assert!(matches!(admit(&up_to(7), &[]).after_errors(&[1062]), Admission::Wait(_)));
    assert!(matches!(admit(&up_to(12), &pair()).after_errors(&[1062]), Admission::Refused(Obstacle::Errant(_))));
}

#[test]
fn member_leaves_a_group_that_was_bootstrapped_by_hand() {
    let mut own = view(1, 1, &[2]);
    assert_eq!(course(id(2), &own, 1, &pair()), Course::Leave);
    own.group = None;
    assert_eq!(course(id(2), &own, 1, &[]), Course::Leave);
    assert_eq!(
        course(id(2), &view(1, 5, &[2]), 1, &pair()),
        Course::Stay,
        "the others have stopped since they answered"
    );
}

#[test]
fn member_that_may_have_the_only_copy_does_not_leave_for_good() {
    assert!(may_leave(id(2), &View::default(), &pair()));
    assert!(!may_leave(id(2), &view(1, 5, &[2]), &[]));
    assert!(!may_leave(id(2), &View::default(), &peers(&View::default(), &[0, 1])));
    let mut recovering = view(1, 6, &[2, 0]);
    recovering.members[1].state = State::Recovering;
    assert!(!may_leave(id(2), &recovering, &peers(&recovering, &[0])));
}

#[test]
fn primary_leaves_only_once_its_successor_has_no_backlog() {
    let before = view(1, 3, &[2, 0]);
    assert!(!may_leave(id(2), &before, &peers(&before, &[0])));
    assert!(can_step_down(id(2), &before));

    let after = view(1, 3, &[0, 2]);
    let mut successor = peers(&after, &[0]);
    assert!(may_leave(id(2), &after, &successor));
    assert!(!may_leave(id(2), &after, &[]), "its own view may be out of date");
    successor[0].backlog = 1;
    assert!(!may_leave(id(2), &after, &successor));
}

#[test]
fn primary_stays_while_the_majority_needs_its_vote() {
    let mut three = view(1, 3, &[0, 1, 2]);
    assert!(can_step_down(id(0), &three));
    three.members[2].state = State::Unreachable;
    assert!(!can_step_down(id(0), &three));
}
