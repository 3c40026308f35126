//! Who leaves, and which size that needs.

use crate::world::*;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, ClaimMarks, Rule, Verdict};
use policies::policy::Limits;
use policies::world::{ObservedState, Size};
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, OperationId};
use protocol::record::OperationKind;
use std::time::Duration;

#[test]
fn one_that_stayed_after_its_leave_and_is_wanted_again_is_told_to_end() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Holds(identity(3)));
    retired(&mut world, 3, "8-leave-c-3");
    pilot(&mut world, 3).database.identity = Some(identity(3));
    pilot(&mut world, 3).database.phase = DatabasePhase::Left;
    pilot(&mut world, 3).database.wants_start = false;
    let Some(Action::Command { operation, kind: CommandKind::EndAfterLeave, .. }) = plan(&world).act else {
        panic!("it is not told: {:?}", plan(&world));
    };
    pilot(&mut world, 3).mesh.obeyed = Some((operation, CommandName::EndAfterLeave));
    assert!(waits_for(&plan(&world), Rule::JoinByGrant));
}

#[test]
fn whose_pod_ended_before_it_left_is_brought_back_whatever_is_under_way() {
    let nothing = |_: &mut ObservedState| {};
    let it_leaves = |world: &mut ObservedState| broke_off(world, 4);
    let one_restarts = |world: &mut ObservedState| restarting(world);
    for under_way in [nothing, it_leaves, one_restarts] {
        let mut world = healthy(&[0, 1, 2, 3, 4], 4);
        one_copy(&mut world);
        under_way(&mut world);
        assert!(!matches!(plan(&world).act, Some(Action::Scale(..))), "as long as it has a pod it may leave");
        world.pods.remove(&name(4));
        world.pilots.remove(&name(4));
        sees(&mut world, 0, 4, |line| (line.status, line.up) = (RingStatus::Shutdown, Some(false)));
        assert_eq!(scaled(&mut world), Size { now: 5, wanted: 4 });
    }
}

#[test]
fn whatever_size_a_user_sets_while_another_one_is_kept_is_the_one_that_is_wanted() {
    for (set, kept) in [(3, Size { now: 6, wanted: 3 }), (5, Size { now: 6, wanted: 5 }), (7, plainly(7))] {
        let mut world = healthy(&[0, 1, 2, 3, 4, 5], 6);
        one_copy(&mut world);
        kept_for(&mut world, 3);
        leaving(&mut world, 5);
        world.set.replicas = set;
        assert_eq!(scaled(&mut world), kept);
        assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_some()), Some(set < 6), "{:?}", plan(&world));
    }
}

#[test]
fn nothing_joins_or_leaves_before_the_pause_after_an_operation_is_over() {
    let mut grow = healthy(&[0, 1, 2], 4);
    newcomer(&mut grow, 3, VolumeState::Empty);
    let shrink = healthy(&[0, 1, 2, 3], 3);
    for mut world in [grow, shrink] {
        world.quiet_for = Duration::from_secs(4);
        assert!(waits_for(&plan(&world), Rule::Settle));
        let quick = Limits { settle: Duration::from_secs(4), ..LIMITS };
        assert!(intent_of(&plan_under(quick, &world)).is_some());
    }
}

#[test]
fn a_size_that_will_never_be_allowed_makes_nobody_leave() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 1);
    written(&mut world);
    assert_eq!(scaled(&mut world), plainly(5));
    // What is allowed may change while members leave.
    let mut world = healthy(&[0, 1, 2, 3, 4], 3);
    assert_eq!(scaled(&mut world), Size { now: 5, wanted: 3 });
    for ordinal in 0..5 {
        pilot(&mut world, ordinal).database.replication = Some(4);
    }
    written(&mut world);
    assert_eq!(scaled(&mut world), plainly(5));
}

#[test]
fn a_joiner_gets_a_member_back_that_was_scaled_away_under_it_and_that_one_leaves_when_it_has_joined() {
    let mut world = joining_without_a_source();
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "as long as it has a pod it may serve again");
    world.pods.remove(&name(4));
    assert_eq!(scaled(&mut world), Size { now: 5, wanted: 3 });

    add(&mut world, 4, report(4, ring(&[0, 1, 2, 4])));
    for ordinal in [0, 2, 4] {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2, 4]).into());
    }
    pilot(&mut world, 1).database.phase = DatabasePhase::Serving;
    pilot(&mut world, 1).ring = Some(ring(&[0, 1, 2, 4]).into());
    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(1)));
    for ordinal in [1, 4] {
        marked(&mut world, ordinal);
    }
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { leaver, .. }) if leaver == voter(4)));
}

#[test]
fn a_member_beyond_the_size_leaves_under_an_intent() {
    let world = healthy(&[0, 1, 2, 3], 3);
    let leave = OperationKind::Decommission { leaver: voter(3), identity: identity(3), granted: false };
    assert_eq!(intent_of(&plan(&world)), Some(leave));
}

#[test]
fn of_several_surplus_members_the_highest_ordinal_leaves_first_also_beyond_nine() {
    let members: Vec<u32> = (0..12).collect();
    let mut world = healthy(&members, 9);
    sized(&mut world);
    match intent_of(&plan(&world)) {
        Some(OperationKind::Decommission { leaver, .. }) => assert_eq!(leaver, voter(11)),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_scale_in_below_the_replication_factor_is_recorded_then_undone_and_nobody_leaves() {
    let mut world = healthy(&[0, 1, 2], 2);
    let Some(Action::WriteRecord(_, written)) = plan(&world).act else {
        panic!("the refusal is recorded first");
    };
    assert!(written.conditions.iter().any(|c| c.kind == SIZE_REFUSED && c.status));
    assert_eq!(written.intent, None);
    *record(&mut world) = *written;
    let plan = plan(&world);
    assert!(matches!(plan.act, Some(Action::Scale(_, Size { now: 3, .. }))));
    assert!(plan.reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.rule == Rule::ReplicasKeepHomes));
}

#[test]
fn an_unknown_replication_factor_holds_a_scale_in() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    for n in 0..4 {
        pilot(&mut world, n).database.replication = None;
    }
    assert!(waits_for(&plan(&world), Rule::UnknownHolds));
}

#[test]
fn a_terminating_member_that_is_wanted_is_told_to_return() {
    let mut world = healthy(&[0, 1, 2], 3);
    world.pods.get_mut(&name(1)).expect("there").terminating = true;
    pilot(&mut world, 1).database.terminating = true;
    match plan(&world).act {
        Some(Action::Command { to, kind: CommandKind::DrainForRestart, .. }) => assert_eq!(to, name(1)),
        other => panic!("{other:?}"),
    }
}

#[test]
fn of_several_that_end_at_once_one_returns_after_the_other_and_that_holds_nothing_else_back() {
    let mut world = healthy(&[0, 1, 2], 3);
    for n in [0, 1] {
        world.pods.get_mut(&name(n)).expect("there").terminating = true;
        pilot(&mut world, n).database.terminating = true;
    }
    let told = |world: &ObservedState| match plan(world).act {
        Some(Action::Command { to, kind: CommandKind::DrainForRestart, .. }) => Some(to),
        Some(_) | None => None,
    };
    assert_eq!(told(&world), Some(name(0)));
    world.told_to_return.insert(name(0));
    let mut begins_anew = world.clone();
    begins_anew.told_to_return.clear();
    let first = &mut pilot(&mut begins_anew, 0).database;
    (first.phase, first.terminating) = (DatabasePhase::Unknown, false);
    let mut does_not_serve = world.clone();
    pilot(&mut does_not_serve, 1).database.phase = DatabasePhase::Unresponsive;
    for (case, world, next) in [
        ("no quorum of the copies would stay", &world, None),
        ("nor before the first one has a launcher again", &begins_anew, None),
        ("nothing is lost with it", &does_not_serve, Some(name(1))),
    ] {
        assert_eq!(told(world), next, "{case}");
    }
    world.claims.get_mut(&name(2)).expect("there").identity = None;
    assert!(matches!(plan(&world).act, Some(Action::MarkClaim(..))));
}

#[test]
fn a_member_that_obeyed_an_earlier_ending_is_told_again_in_the_next() {
    let mut world = healthy(&[0, 1, 2], 3);
    world.pods.get_mut(&name(1)).expect("there").terminating = true;
    pilot(&mut world, 1).database.terminating = true;
    pilot(&mut world, 1).mesh.obeyed = Some((OperationId::new("9-return"), CommandName::DrainForRestart));
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })));
    pilot(&mut world, 1).database.phase = DatabasePhase::Draining;
    assert!(!matches!(plan(&world).act, Some(Action::Command { .. })));
}

#[test]
fn a_claim_touched_by_an_operation_carries_our_epoch_before_anything_is_aimed_at_it() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    let claim = world.claims.get_mut(&name(3)).expect("there");
    claim.object.stamp = Epoch(4);
    let (cluster, identity) = (ClusterId::new("k"), claim.identity.clone());
    match plan(&world).act {
        Some(Action::MarkClaim(_, marks)) => assert_eq!(marks, ClaimMarks { cluster, identity, retired: false }),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_leave_is_granted_once_and_then_only_watched() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    written(&mut world);
    assert!(matches!(
        record(&mut world).intent.as_ref().map(|i| &i.kind),
        Some(OperationKind::Decommission { granted: true, .. })
    ));
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::Decommission { .. }, .. })));
    pilot(&mut world, 3).mesh.obeyed = Some((OperationId::new("9-leave"), CommandName::Decommission));
    pilot(&mut world, 3).database.phase = DatabasePhase::Leaving;
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
}

#[test]
fn no_leave_is_withdrawn_while_an_order_of_an_earlier_coordinator_may_run() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    leaving(&mut world, 3);
    world.patience = true;
    assert!(waits_for(&plan(&world), Rule::OneOldLease));
}

#[test]
fn no_leave_is_withdrawn_while_it_streams_and_the_report_of_its_order_lags() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    leaving(&mut world, 3);
    pilot(&mut world, 3).database.phase = DatabasePhase::Leaving;
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
}

#[test]
fn a_granted_leave_of_who_serves_is_withdrawn_only_where_it_is_needed_and_no_order_can_run() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    written(&mut world);
    world.set.replicas = 4;
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::Decommission { .. }, .. })));
    for n in 0..4 {
        pilot(&mut world, n).database.replication = Some(4);
    }
    world.told_to_leave.insert(name(3));
    assert!(waits_for(&plan(&world), Rule::ReplicasKeepHomes));
    world.told_to_leave.clear();
    let mut seen = world.clone();
    sees(&mut seen, 0, 3, |line| line.status = RingStatus::Leaving);
    assert!(waits_for(&plan(&seen), Rule::ReplicasKeepHomes), "it has begun");
    let mut asked = world.clone();
    pilot(&mut asked, 3).database.leave = Some((OperationId::new("9-leave"), false));
    assert!(
        waits_for(&plan(&asked), Rule::ReplicasKeepHomes),
        "its launcher tries again, and its pilot has forgotten it"
    );
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
}

#[test]
fn a_granted_leave_is_withdrawn_where_too_few_would_stay_and_its_leaver_is_held_in_a_new_pod() {
    let held = || {
        let mut world = healthy(&[0, 1, 2, 3], 3);
        leaving(&mut world, 3);
        written(&mut world);
        for other in 0..3 {
            pilot(&mut world, other).database.replication = Some(4);
            sees(&mut world, other, 3, |line| (line.status, line.up) = (RingStatus::Shutdown, Some(false)));
        }
        let leaver = pilot(&mut world, 3);
        (leaver.database.phase, leaver.ring) = (DatabasePhase::Held, None);
        sized(&mut world);
        world
    };
    let mut world = held();
    written(&mut world);
    assert_eq!(record(&mut world).intent, None, "nobody else would let it start, and it is needed");

    type Change = fn(&mut ObservedState);
    let begun: [(&str, Change); 6] = [
        ("its database was started in this pod", |world| pilot(world, 3).database.phase = DatabasePhase::Restarting),
        ("its pod ends", |world| pilot(world, 3).database.terminating = true),
        ("somebody sees it gone", |world| sees(world, 0, 3, |line| line.status = RingStatus::Left)),
        ("somebody does not see it", |world| pilot(world, 0).ring = Some(ring(&[0, 1, 2]).into())),
        ("an earlier order may run", |world| world.patience = true),
        ("an order may still reach it", |world| _ = world.told_to_leave.insert(name(3))),
    ];
    for (case, change) in begun {
        let mut world = held();
        change(&mut world);
        assert!(plan(&world).act.is_none(), "{case}: {:?}", plan(&world));
    }
}

#[test]
fn who_was_let_leave_and_is_the_last_whose_data_is_not_lost_stays() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    written(&mut world);
    record(&mut world).members.retain(|member, _| *member == name(3));
    for n in 0..4 {
        let pilot = pilot(&mut world, n);
        (pilot.database.phase, pilot.ring) = (DatabasePhase::Held, None);
    }
    sized(&mut world);
    let mut streams = world.clone();
    pilot(&mut streams, 3).database.phase = DatabasePhase::Leaving;
    assert!(plan(&streams).act.is_none(), "{:?}", plan(&streams));
    written(&mut world);
    assert_eq!(record(&mut world).intent, None, "it would be held for ever");
}

#[test]
fn a_member_seen_gone_that_cannot_start_any_more_is_told_to_end_and_then_retired() {
    for phase in [DatabasePhase::CrashLooping, DatabasePhase::Restarting] {
        let mut world = healthy(&[0, 1, 2, 3], 4);
        leaving(&mut world, 3);
        kept_for(&mut world, 3);
        for n in 0..3 {
            pilot(&mut world, n).ring = Some(ring(&[0, 1, 2]).into());
        }
        pilot(&mut world, 3).database.phase = phase;
        pilot(&mut world, 3).ring = None;
        let mut starts = world.clone();
        pilot(&mut starts, 3).database.phase = DatabasePhase::Starting;
        assert_eq!(plan(&starts).act, None, "it may come up as a member");
        assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::EndAfterLeave, .. })));
        pilot(&mut world, 3).database.phase = DatabasePhase::Stopped;
        written(&mut world);
        assert!(record(&mut world).retired.contains_key(&identity(3)));
    }
}

#[test]
fn a_leave_is_done_when_peers_say_so_and_not_when_the_leaver_says_so() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    pilot(&mut world, 3).mesh.obeyed = Some((OperationId::new("9-leave"), CommandName::Decommission));
    pilot(&mut world, 3).database.phase = DatabasePhase::Left;
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2]).into());
    }
    match plan(&world).act {
        Some(Action::WriteRecord(_, record)) => {
            assert!(record.retired.contains_key(&identity(3)));
            assert!(!record.members.contains_key(&name(3)));
            assert!(record.intent.is_some(), "the pod and the size still have to follow");
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_size_that_is_kept_falls_with_each_member_that_has_left() {
    let mut world = healthy(&[0, 1, 3, 4, 6], 8);
    one_copy(&mut world);
    kept_for(&mut world, 3);
    for (ordinal, size) in [(6, 7), (4, 5), (3, 4)] {
        assert_eq!(scaled(&mut world), Size { now: size, wanted: 3 });
        written(&mut world);
        let leaver = record(&mut world).intent.take().map(|intent| intent.kind.subject().clone());
        assert_eq!(leaver, Some(voter(ordinal)));
        gone(&mut world, ordinal);
        retired(&mut world, ordinal, "9-leave");
    }
    assert_eq!(scaled(&mut world), plainly(3));
}

#[test]
fn the_pod_of_who_has_left_stays_until_its_leave_is_over() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    kept_for(&mut world, 3);
    leaving(&mut world, 3);
    retired(&mut world, 3, "9-leave");
    record(&mut world).members.remove(&name(3));
    world.claims.remove(&name(3));
    pilot(&mut world, 3).database.phase = DatabasePhase::Left;
    assert!(
        matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::EndAfterLeave, .. })),
        "{:?}",
        plan(&world)
    );
    record(&mut world).intent = None;
    assert_eq!(scaled(&mut world), plainly(3));
}

#[test]
fn only_who_is_wanted_joins_while_the_pods_of_others_are_kept() {
    let mut world = healthy(&[0, 1, 4], 5);
    kept_for(&mut world, 3);
    newcomer(&mut world, 3, VolumeState::Empty);
    assert_eq!(plan(&world).act, None);
    let mut begun = world.clone();
    joining(&mut begun, 3);
    assert_eq!(rewritten(&plan(&begun)).map(|record| record.intent.is_none()), Some(true), "{:?}", plan(&begun));
    newcomer(&mut world, 2, VolumeState::Empty);
    assert_eq!(intent_of(&plan(&world)), Some(OperationKind::Join { joiner: voter(2), move_aside: None }));
}

#[test]
fn one_whose_database_ended_by_itself_after_its_leave_is_told_to_end_before_the_next_leaves() {
    // Its pod ends much later, when the size falls, and nobody would have a word for it then.
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    leaving(&mut world, 4);
    kept_for(&mut world, 3);
    world.claims.remove(&name(4));
    record(&mut world).members.remove(&name(4));
    let operation = OperationId::new("9-leave");
    let left = pilot(&mut world, 4);
    (left.database.phase, left.mesh.obeyed) =
        (DatabasePhase::Stopped, Some((operation.clone(), CommandName::Decommission)));
    retired(&mut world, 4, "9-leave");
    assert!(
        matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::EndAfterLeave, .. })),
        "{:?}",
        plan(&world)
    );
    pilot(&mut world, 4).mesh.obeyed = Some((operation, CommandName::EndAfterLeave));
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true), "{:?}", plan(&world));
}

#[test]
fn one_that_is_given_a_part_again_after_its_leave_hands_that_over_before_it_is_told_to_end() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    world.claims.remove(&name(3));
    record(&mut world).members.remove(&name(3));
    retired(&mut world, 3, "9-leave");
    pilot(&mut world, 3).database.phase = DatabasePhase::Leaving;
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "{:?}", plan(&world));
    pilot(&mut world, 3).database.phase = DatabasePhase::Left;
    assert!(
        matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::EndAfterLeave, .. })),
        "{:?}",
        plan(&world)
    );
}

#[test]
fn members_whose_pods_end_together_leave_in_turn_while_the_size_is_kept() {
    let halved = healthy(&[0, 1, 2, 3, 4, 5], 3);
    let two_of_five = healthy(&[0, 1, 2, 3, 4], 3);
    for mut world in [halved, two_of_five] {
        let (after, size) = (world.set.replicas, u32::try_from(world.pods.len()).expect("few"));
        for ordinal in after..size {
            world.pods.get_mut(&name(ordinal)).expect("a pod").terminating = true;
            pilot(&mut world, ordinal).database.terminating = true;
        }
        assert_eq!(scaled(&mut world), Size { now: size, wanted: after });
        written(&mut world);
        let next = plan(&world);
        assert!(!matches!(next.act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })), "{next:?}");
        assert!(
            matches!(intent_of(&next), Some(OperationKind::Decommission { leaver, granted: true, .. }) if leaver == voter(size - 1))
        );
    }
}

#[test]
fn after_a_size_that_was_a_slip_those_that_stay_return_one_by_one_before_anybody_leaves() {
    for (set, wanted) in [(1, 5), (3, 3)] {
        let mut world = healthy(&[0, 1, 2, 3, 4], set);
        for ordinal in 1..5 {
            world.pods.get_mut(&name(ordinal)).expect("a pod").terminating = true;
            pilot(&mut world, ordinal).database.terminating = true;
        }
        sized(&mut world);
        assert_eq!(world.set.wanted(), wanted);
        assert!(
            matches!(plan(&world).act, Some(Action::Command { to, kind: CommandKind::DrainForRestart, .. }) if to == name(1))
        );
        world.told_to_return.insert(name(1));
        assert_eq!(plan(&world).act, None, "the others serve on");
    }
}

#[test]
fn who_is_to_leave_next_is_not_restarted_when_the_first_has_left_and_its_pod_is_gone() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    kept_for(&mut world, 3);
    leaving(&mut world, 4);
    record(&mut world).members.remove(&name(4));
    retired(&mut world, 4, "9-leave");
    world.pods.remove(&name(4));
    world.pilots.remove(&name(4));
    world.pods.get_mut(&name(3)).expect("a pod").terminating = true;
    pilot(&mut world, 3).database.terminating = true;
    assert!(!matches!(plan(&world).act, Some(Action::Command { .. })), "{:?}", plan(&world));
}

#[test]
fn a_leaver_that_was_taken_out_of_the_ring_by_hand_has_left_though_its_pod_cannot_come_up() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    kept_for(&mut world, 3);
    leaving(&mut world, 3);
    world.pilots.remove(&name(3));
    for ordinal in 0..3 {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2]).into());
    }
    assert!(waits_for(&plan(&world), Rule::UnknownHolds), "{:?}", plan(&world));
    world.pods.get_mut(&name(3)).expect("a pod").untouched = true;
    written(&mut world);
    assert!(!record(&mut world).members.contains_key(&name(3)));
}

#[test]
fn who_was_taken_out_of_the_ring_by_hand_leaves_however_few_stay_unless_it_may_come_up() {
    for (phase, leaves) in [(DatabasePhase::CrashLooping, true), (DatabasePhase::Starting, false)] {
        let mut world = healthy(&[0, 1, 3], 4);
        kept_for(&mut world, 3);
        pilot(&mut world, 3).database.phase = phase;
        assert!(plan(&world).act.is_none(), "it is in the ring: {:?}", plan(&world));
        for ordinal in [0, 1] {
            pilot(&mut world, ordinal).ring = Some(ring(&[0, 1]).into());
        }
        assert_eq!(
            matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })),
            leaves,
            "{:?}",
            plan(&world)
        );
    }
}

#[test]
fn a_size_that_the_api_refuses_keeps_nobody_else_waiting() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 3);
    kept_for(&mut world, 3);
    world.set.replicas = 4;
    let set = world.set.object.uid.clone();
    world.sizes_refused.insert(set, "denied by a webhook".to_owned());
    assert!(!matches!(plan(&world).act, Some(Action::Scale(..))), "{:?}", plan(&world));
    assert!(plan(&world).act.is_some(), "{:?}", plan(&world));
}

#[test]
fn the_pod_of_the_only_one_to_leave_is_kept_where_the_majority_would_end_with_it() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    one_copy(&mut world);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })));
    world.pilots.remove(&name(1));
    assert_eq!(scaled(&mut world), Size { now: 4, wanted: 3 });
}

#[test]
fn one_that_ends_does_not_wait_for_another_one_that_is_away_for_long() {
    let mut world = with_a_lost_disk();
    world.pods.get_mut(&name(1)).expect("there").terminating = true;
    pilot(&mut world, 1).database.terminating = true;
    assert!(
        matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })),
        "{:?}",
        plan(&world)
    );
}

#[test]
fn a_member_whose_container_ends_alone_is_told_to_return() {
    let mut world = healthy(&[0, 1, 2], 3);
    pilot(&mut world, 1).database.terminating = true;
    assert!(
        matches!(plan(&world).act, Some(Action::Command { to, kind: CommandKind::DrainForRestart, .. }) if to == name(1))
    );
}

#[test]
fn a_leave_that_has_not_begun_makes_room_for_an_unknown_owner_of_data_to_be_recorded() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    for ordinal in 0..4 {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2, 3, 4]).into());
    }
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true), "{:?}", plan(&world));
}

#[test]
fn who_is_to_leave_later_returns_at_once_where_its_pod_alone_ends() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    leaving(&mut world, 4);
    kept_for(&mut world, 3);
    world.pods.get_mut(&name(3)).expect("a pod").terminating = true;
    pilot(&mut world, 3).database.terminating = true;
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })));
}

#[test]
fn whose_pod_has_ended_is_brought_back_to_leave_while_another_one_is_away() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 4);
    world.pilots.remove(&name(1));
    assert!(waits_for(&plan(&world), Rule::AllServing), "as long as its pod is there");
    world.pods.remove(&name(4));
    world.pilots.remove(&name(4));
    let mut was_taken_out = world.clone();
    for ordinal in [0, 2, 3] {
        sees(&mut was_taken_out, ordinal, 4, |line| line.status = RingStatus::Left);
    }
    assert!(waits_for(&plan(&was_taken_out), Rule::AllServing), "who is away may still know it");
    assert_eq!(scaled(&mut world), Size { now: 5, wanted: 4 });
}

#[test]
fn nobody_is_let_leave_before_all_members_have_one_schema() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    pilot(&mut world, 0).database.schema_agreed = Some(false);
    assert!(waits_for(&plan(&world), Rule::SchemaAgreed));
}

#[test]
fn a_member_that_is_wanted_again_before_its_grant_stays() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    leaving(&mut world, 3);
    match plan(&world).act {
        Some(Action::WriteRecord(_, record)) => assert_eq!(record.intent, None),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_size_below_the_fewest_members_is_raised_back_with_the_rule_on_record_and_one_at_it_is_followed() {
    for (min, leaves) in [(5, false), (4, true)] {
        let mut world = healthy(&[0, 1, 2, 3, 4], 4);
        let plan = plan_within(Limits { min, max: 100, ..LIMITS }, &mut world);
        assert_eq!(
            matches!(intent_of(&plan), Some(OperationKind::Decommission { .. })),
            leaves,
            "at least {min}: {plan:?}"
        );
        assert_eq!(
            matches!(plan.act, Some(Action::Scale(_, Size { now: 5, .. }))),
            !leaves,
            "at least {min}: {plan:?}"
        );
        let condition = record(&mut world).conditions.iter().find(|c| c.kind == SIZE_REFUSED).cloned();
        assert_eq!(condition.is_some_and(|c| c.reason == Rule::Bounds.word()), !leaves);
    }
}

#[test]
fn each_refusal_is_on_record_before_it_is_acted_upon() {
    let mut world = healthy(&[0, 1, 2], 2);
    written(&mut world);
    world.set.replicas = 1;
    let again = plan(&world);
    let said = rewritten(&again).and_then(|record| record.condition(SIZE_REFUSED)).map(|said| said.message.as_str());
    assert!(said.is_some_and(|said| said.contains("cannot change the replica count to 1:")), "{again:?}");
}

#[test]
fn a_size_is_refused_by_the_policy_unless_replication_asks_for_more() {
    for (min, rule) in [(2, Rule::ReplicasKeepHomes), (3, Rule::Bounds), (4, Rule::Bounds)] {
        let mut world = healthy(&[0, 1, 2, 3], 1);
        plan_within(Limits { min, ..LIMITS }, &mut world);
        let reason = record(&mut world).condition(SIZE_REFUSED).map(|said| said.reason.clone());
        assert_eq!(reason.as_deref(), Some(rule.word()), "at least {min}");
    }
}

#[test]
fn who_leaves_is_not_told_to_return_although_its_pod_ends_and_is_wanted() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    leaving(&mut world, 3);
    kept_for(&mut world, 3);
    world.pods.get_mut(&name(3)).expect("there").terminating = true;
    pilot(&mut world, 3).database.terminating = true;
    assert!(!matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::DrainForRestart, .. })));
}

#[test]
fn a_leaver_that_is_not_heard_is_retired_only_when_its_pod_is_gone_as_well() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    leaving(&mut world, 3);
    for n in 0..3 {
        sees(&mut world, n, 3, |line| line.status = RingStatus::Left);
    }
    world.pilots.remove(&name(3));
    assert!(waits_for(&plan(&world), Rule::UnknownHolds), "it may still hand over: {:?}", plan(&world));
    world.pods.remove(&name(3));
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.retired.contains_key(&identity(3))));
}

/// Member 3 has left under this operation, which is not over.
fn has_left(size: u32) -> ObservedState {
    let mut world = healthy(&[0, 1, 2, 3], size);
    leaving(&mut world, 3);
    retired(&mut world, 3, "9-leave");
    record(&mut world).members.remove(&name(3));
    record(&mut world).roster.retain(|voter| voter.name != name(3));
    world
}

#[test]
fn the_claim_of_who_has_left_is_marked_as_retired_and_a_new_one_under_its_name_is_not() {
    let mut world = has_left(3);
    let cluster = ClusterId::new("k");
    let marks = ClaimMarks { cluster, identity: Some(identity(3)), retired: true };
    assert!(matches!(plan(&world).act, Some(Action::MarkClaim(_, marked)) if marked == marks));
    world.claims.get_mut(&name(3)).expect("there").object.uid = claim(33);
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::EndAfterLeave, .. })));
}

#[test]
fn after_a_leave_only_what_waits_for_the_word_is_told_to_end_and_the_pods_end_is_waited_for() {
    let mut world = has_left(4);
    world.claims.remove(&name(3));
    // A later life of the pod, in which nothing was ever started.
    pilot(&mut world, 3).database.phase = DatabasePhase::Held;
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.intent.is_none()));
    world.pods.get_mut(&name(3)).expect("there").terminating = true;
    assert!(waits_for(&plan(&world), Rule::LeaveByGrant));
    // Its launcher was told to end, and asks.
    pilot(&mut world, 3).database.terminating = true;
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::EndAfterLeave, .. })));
}

#[test]
fn a_claim_that_is_going_or_is_another_one_is_not_stamped() {
    let stamps = |change: fn(&mut policies::world::ClaimFacts)| {
        let mut world = healthy(&[0, 1, 2, 3], 3);
        leaving(&mut world, 3);
        let claim = world.claims.get_mut(&name(3)).expect("there");
        claim.object.stamp = Epoch(4);
        change(claim);
        matches!(plan(&world).act, Some(Action::MarkClaim(..)))
    };
    assert!(stamps(|_| {}));
    assert!(!stamps(|claim| claim.terminating = true));
    assert!(!stamps(|found| found.object.uid = claim(33)));
}

#[test]
fn of_a_thousand_that_have_left_the_last_are_remembered() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    for ordinal in 100..1_100 {
        retired(&mut world, ordinal, &format!("{ordinal}-leave-c-{ordinal}"));
    }
    retired(&mut world, 99, "99-leave-c-99");
    let record = rewritten(&plan(&world)).expect("a leave begins").clone();
    assert_eq!((record.retired.len(), record.retired.contains_key(&identity(99))), (1_000, false));
}
