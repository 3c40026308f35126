//! Who may join, and what becomes of the data that lies there.

use crate::world::*;
use policies::decide::decide;
use policies::plan::record::DATA_LOST;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Plan, Rule, Verdict};
use policies::policy::Limits;
use policies::world::ObservedState;
use protocol::command::{CommandKind, CommandName, OldData};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, OperationId, Uid, Voter};
use protocol::record::{Operation, OperationKind};

#[test]
fn a_healthy_cluster_of_the_wanted_size_is_left_alone() {
    let plan = plan(&healthy(&[0, 1, 2], 3));
    assert_eq!(plan, Plan::default());
}

#[test]
fn a_new_pod_joins_under_an_intent_when_all_members_serve() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    assert_eq!(intent_of(&plan(&world)), Some(OperationKind::Join { joiner: voter(3), move_aside: None }));
}

#[test]
fn of_two_new_pods_only_the_lower_one_joins() {
    let mut world = healthy(&[0, 1, 2], 5);
    newcomer(&mut world, 4, VolumeState::Empty);
    newcomer(&mut world, 3, VolumeState::Empty);
    assert_eq!(intent_of(&plan(&world)), Some(OperationKind::Join { joiner: voter(3), move_aside: None }));
}

#[test]
fn nobody_joins_while_a_member_is_seen_down() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    sees(&mut world, 0, 2, |line| line.up = Some(false));
    assert!(waits_for(&plan(&world), Rule::AllServing));
}

#[test]
fn nobody_joins_while_it_is_not_known_whether_a_member_is_up() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    sees(&mut world, 0, 2, |line| line.up = None);
    assert!(waits_for(&plan(&world), Rule::AllServing));
}

#[test]
fn nobody_joins_while_schemas_differ_or_are_unknown() {
    for agreed in [Some(false), None] {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::Empty);
        pilot(&mut world, 1).database.schema_agreed = agreed;
        assert!(waits_for(&plan(&world), Rule::SchemaAgreed));
    }
}

#[test]
fn nobody_joins_beside_a_stranger_in_the_ring() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 9]).into());
        sees(&mut world, n, 9, |line| line.status = RingStatus::Joining);
    }
    assert!(waits_for(&plan(&world), Rule::OneAtATime));
}

#[test]
fn only_a_member_that_a_reseed_has_retired_joins_without_settling() {
    for (operation, waits) in [("4-leave", true), ("4-restore-db-0", false), ("4-recover-db-0", false)] {
        let mut world = healthy(&[0, 1, 2], 4);
        world.quiet_for = std::time::Duration::ZERO;
        newcomer(&mut world, 3, VolumeState::Holds(identity(3)));
        retired(&mut world, 3, operation);
        let plan = plan(&world);
        assert_eq!(waits_for(&plan, Rule::Settle), waits, "{operation}");
        assert_eq!(intent_of(&plan).is_none(), waits, "{operation}");
    }
}

#[test]
fn data_of_a_retired_identity_is_moved_aside_before_its_claim_is_used_again() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Holds(identity(3)));
    retired(&mut world, 3, "4-leave");
    assert_eq!(
        intent_of(&plan(&world)),
        Some(OperationKind::Join { joiner: voter(3), move_aside: Some(OldData::Of(identity(3))) })
    );
}

#[test]
fn data_that_nobody_knows_is_never_started_or_moved() {
    for volume in [VolumeState::HoldsUnknown, VolumeState::Holds(identity(42))] {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, volume);
        pilot(&mut world, 3).about.cluster = Some(protocol::id::ClusterId::new("another"));
        let plan = plan(&world);
        assert_eq!(plan.act, None);
        assert!(plan.reasons.iter().any(|r| r.rule == Rule::UnknownDataStays && r.verdict == Verdict::Refuse));
    }
}

#[test]
fn data_whose_identity_was_never_heard_is_moved_aside_if_this_clusters_join_began_it() {
    let begun = OperationId::new("3-join-c-3");
    let healthy_with = |volume: VolumeState| {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, volume);
        world
    };
    let mut world = healthy_with(VolumeState::Begun(begun.clone()));
    let joins = Some(OperationKind::Join { joiner: voter(3), move_aside: Some(OldData::BegunUnder(begun.clone())) });
    assert_eq!(intent_of(&plan(&world)), joins);
    // Who came of that join has left since, and its pilot was given an older copy of its memory.
    retired(&mut world, 3, "4-leave");
    assert_eq!(intent_of(&plan(&world)), joins);
    // A member is on that claim after all, whatever its name.
    record(&mut world).members.get_mut(&name(2)).expect("a member").claim = claim(3);
    assert_eq!(intent_of(&plan(&world)), None);
    // Another cluster began it.
    let mut world = healthy_with(VolumeState::Begun(begun));
    pilot(&mut world, 3).about.cluster = Some(protocol::id::ClusterId::new("another"));
    assert_eq!(plan(&world).act, None);
}

#[test]
fn who_left_or_whose_join_was_given_up_joins_anew_although_its_pilot_has_forgotten_whose_data_lies_there() {
    let happened: [fn(&mut ObservedState); 2] =
        [|world| retired(world, 3, "4-leave"), |world| drop(record(world).abandoned.insert(name(3), claim(3)))];
    for happens in happened {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::HoldsUnknown);
        pilot(&mut world, 3).about.cluster = None;
        assert_eq!(plan(&world).act, None, "nobody is known to have been on this claim");
        happens(&mut world);
        assert_eq!(
            intent_of(&plan(&world)),
            Some(OperationKind::Join { joiner: voter(3), move_aside: None }),
            "the join moves aside what lies there"
        );
        pilot(&mut world, 3).about.cluster = Some(protocol::id::ClusterId::new("another"));
        assert_eq!(plan(&world).act, None);
    }
}

#[test]
fn what_a_join_began_is_moved_aside_when_its_pilot_has_lost_its_memory_and_nobody_unknown_is_in_the_ring() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::HoldsUnknown);
    let operation = OperationId::new("8-join-c-3");
    let kind = OperationKind::Join { joiner: voter(3), move_aside: None };
    record(&mut world).intent = Some(Operation { operation: operation.clone(), begun: EPOCH, kind });
    let ordered = |world: &ObservedState| match plan(world).act {
        Some(Action::Command { kind: CommandKind::Join { move_aside, .. }, .. }) => move_aside,
        other => {
            assert_eq!(other, None);
            None
        }
    };
    assert_eq!(ordered(&world), Some(OldData::BegunUnder(operation)));
    // An older copy of its memory names somebody from before.
    pilot(&mut world, 3).database.volume = Some(VolumeState::Holds(identity(42)));
    assert_eq!(ordered(&world), Some(OldData::Of(identity(42))));
    pilot(&mut world, 3).database.volume = Some(VolumeState::HoldsUnknown);
    // Somebody unknown is in the ring: that may be whose data it is.
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 42]).into());
        sees(&mut world, n, 42, |line| line.up = Some(false));
    }
    assert_eq!(ordered(&world), None);
    // Also where an older copy of its memory names who had left before the join began, and whose data was to be moved aside then.
    retired(&mut world, 3, "4-leave");
    pilot(&mut world, 3).database.volume = Some(VolumeState::Holds(identity(3)));
    let kind = OperationKind::Join { joiner: voter(3), move_aside: Some(OldData::Of(identity(3))) };
    record(&mut world).intent.as_mut().expect("a join").kind = kind;
    for status in [RingStatus::Normal, RingStatus::Shutdown] {
        for n in 0..3 {
            sees(&mut world, n, 42, |line| line.status = status);
        }
        assert_eq!(ordered(&world), None, "{status:?}");
    }
}

#[test]
fn what_a_joiners_pilot_says_of_old_data_is_not_believed_while_nobody_else_has_what_an_unknown_member_owns() {
    let (before, open) = (OperationId::new("7-join-c-3"), OperationId::new("8-join-c-3"));
    let old = [
        (VolumeState::Holds(identity(3)), OldData::Of(identity(3))),
        (VolumeState::Holds(identity(41)), OldData::Of(identity(41))),
        (VolumeState::Begun(before.clone()), OldData::BegunUnder(before)),
        (VolumeState::HoldsUnknown, OldData::BegunUnder(open.clone())),
    ];
    for (volume, data) in old {
        let mut world = healthy(&[0, 1, 2], 5);
        newcomer(&mut world, 3, volume);
        newcomer(&mut world, 4, VolumeState::Empty);
        retired(&mut world, 3, "4-leave");
        let kind = OperationKind::Join { joiner: voter(3), move_aside: Some(data.clone()) };
        record(&mut world).intent = Some(Operation { operation: open.clone(), begun: EPOCH, kind });
        for n in 0..3 {
            pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 42]).into());
            sees(&mut world, n, 42, |line| (line.status, line.up) = (RingStatus::Shutdown, Some(false)));
        }
        assert!(waits_for(&plan(&world), Rule::UnknownDataStays), "{data:?}");
        pilot(&mut world, 4).database.volume = Some(VolumeState::Holds(identity(42)));
        match plan(&world).act {
            Some(Action::Command { kind: CommandKind::Join { move_aside, .. }, .. }) => {
                assert_eq!(move_aside, Some(data))
            }
            other => panic!("{data:?}: {other:?}"),
        }
    }
}

#[test]
fn a_joiner_that_ended_while_only_some_saw_it_own_data_starts_again_on_it() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Holds(identity(42)));
    let kind = OperationKind::Join { joiner: voter(3), move_aside: None };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("8-join-c-3"), begun: EPOCH, kind });
    for (n, status) in [(0, RingStatus::Normal), (1, RingStatus::Joining), (2, RingStatus::Joining)] {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 42]).into());
        sees(&mut world, n, 42, |line| (line.status, line.up) = (status, Some(false)));
    }
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::Join { move_aside: None, .. }, .. })));
}

#[test]
fn data_of_a_join_that_was_given_up_is_moved_aside_but_not_while_a_member_sees_its_identity() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Holds(identity(42)));
    assert_eq!(
        intent_of(&plan(&world)),
        Some(OperationKind::Join { joiner: voter(3), move_aside: Some(OldData::Of(identity(42))) })
    );
    pilot(&mut world, 1).ring = Some(ring(&[0, 1, 2, 42]).into());
    assert_eq!(plan(&world).act, None);
}

#[test]
fn a_new_coordinator_waits_one_old_lease_before_it_changes_membership() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    world.patience = true;
    assert!(waits_for(&plan(&world), Rule::OneOldLease));
}

#[test]
fn a_joiner_becomes_a_member_only_when_peers_see_it_normal_and_up() {
    let mut world = healthy(&[0, 1, 2], 4);
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    joining(&mut world, 3);
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    match plan(&world).act {
        Some(Action::WriteRecord(_, record)) => {
            assert!(record.members.contains_key(&name(3)));
            assert!(record.roster.contains(&voter(3)));
            assert_eq!(record.intent, None);
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_joiner_that_peers_see_while_its_pilot_is_silent_becomes_a_member_and_counts_only_when_it_is_heard() {
    let mut world = healthy(&[0, 1, 2], 4);
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    joining(&mut world, 3);
    let heard = world.pilots.remove(&name(3)).expect("there");
    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(3)), "peers see it own data");
    assert!(!record(&mut world).roster.contains(&voter(3)), "who is silent would make a majority harder to reach");
    assert_eq!(record(&mut world).intent, None);

    world.pilots.insert(name(3), heard);
    let claim = world.claims.get_mut(&name(3)).expect("there");
    (claim.cluster, claim.identity) = (Some(ClusterId::new("k")), Some(identity(3)));
    written(&mut world);
    assert!(record(&mut world).roster.contains(&voter(3)));
}

#[test]
fn a_member_that_does_not_count_yet_is_counted_before_and_during_the_leave_of_another_one() {
    let uncounted = |size, leaver: Option<u32>| {
        let mut world = healthy(&[0, 1, 2, 3], size);
        record(&mut world).roster.retain(|voter| voter.name != name(1));
        if let Some(leaver) = leaver {
            leaving(&mut world, leaver);
        }
        world
    };
    for leaver in [None, Some(3)] {
        let mut world = uncounted(3, leaver);
        written(&mut world);
        assert_eq!(record(&mut world).roster, [voter(0), voter(1), voter(2), voter(3)], "{leaver:?} leaves");
        assert_eq!(record(&mut world).intent.is_some(), leaver.is_some(), "nothing else has changed");
    }
    let counts = |world: &mut ObservedState| {
        written(world);
        record(world).roster.contains(&voter(1))
    };
    let mut ends = uncounted(3, None);
    ends.pods.get_mut(&name(1)).expect("there").terminating = true;
    ends.pods.get_mut(&name(1)).expect("there").object.stamp = EPOCH;
    assert!(!rewritten(&plan(&ends)).is_some_and(|record| record.roster.contains(&voter(1))), "it is about to go");
    assert!(!counts(&mut uncounted(3, Some(1))), "it leaves itself");
}

#[test]
fn a_joiner_whose_pod_ends_becomes_a_member_that_does_not_count() {
    let mut world = healthy(&[0, 1, 2], 3);
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    world.pods.get_mut(&name(3)).expect("there").terminating = true;
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    joining(&mut world, 3);
    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(3)));
    assert!(!record(&mut world).roster.contains(&voter(3)), "its pilot is about to go");
}

#[test]
fn a_joiner_without_a_pod_that_one_member_saw_own_data_becomes_a_member_although_another_never_heard_of_it() {
    let mut world = healthy(&[0, 1, 2], 2);
    joining(&mut world, 3);
    world.pods.remove(&name(2));
    world.pilots.remove(&name(2));
    pilot(&mut world, 1).ring = Some(ring(&[0, 1, 2, 3]).into());
    sees(&mut world, 1, 3, |line| line.up = Some(false));
    sized(&mut world);
    let mut streams = world.clone();
    sees(&mut streams, 1, 3, |line| line.status = RingStatus::Joining);
    assert!(waits_for(&plan(&streams), Rule::JoinByGrant), "it is still taking its part over");

    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(3)), "it has to leave like a member");
    assert!(!record(&mut world).roster.contains(&voter(3)), "its pilot is gone");
}

#[test]
fn a_member_that_was_scaled_away_and_taken_out_of_the_ring_is_not_waited_for_to_confirm_a_join() {
    let mut world = healthy(&[0, 6], 2);
    one_copy(&mut world);
    add(&mut world, 1, report(1, ring(&[0, 1, 6])));
    pilot(&mut world, 0).ring = Some(ring(&[0, 1, 6]).into());
    joining(&mut world, 1);
    world.pilots.remove(&name(6));
    sees(&mut world, 0, 6, |line| line.status = RingStatus::Left);
    let mut has_a_pod = world.clone();
    sized(&mut has_a_pod);
    assert!(waits_for(&plan(&has_a_pod), Rule::PeersDecide), "it may speak again");
    world.pods.remove(&name(6));
    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(1)));
}

#[test]
fn members_whose_data_is_lost_are_not_waited_for_to_confirm_a_join() {
    let mut world = healthy(&[0, 2, 3], 4);
    add(&mut world, 1, report(1, ring(&[0, 1, 2, 3])));
    pilot(&mut world, 0).ring = Some(ring(&[0, 1, 2, 3]).into());
    joining(&mut world, 1);
    for lost in [2, 3] {
        pilot(&mut world, lost).ring = None;
    }
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "they may tell their ring in a moment");
    for lost in [2, 3] {
        newcomer(&mut world, lost, VolumeState::Empty);
    }
    written(&mut world);
    assert!(record(&mut world).condition(DATA_LOST).is_some(), "that is told first");
    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(1)));
}

#[test]
fn a_joiner_that_came_to_own_data_and_lost_it_before_anybody_recorded_that_is_a_member() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    for n in 0..3 {
        sees(&mut world, n, 3, |line| line.up = Some(false));
    }
    let mut begun = world.clone();
    for n in 0..3 {
        sees(&mut begun, n, 3, |line| line.status = RingStatus::Joining);
    }
    assert!(matches!(plan(&begun).act, Some(Action::Command { .. })), "it owned nothing yet, and begins anew");
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    assert_eq!(record(&mut world).members.get(&name(3)).map(|m| m.identity.clone()), Some(identity(3)));
}

#[test]
fn a_joiner_that_ended_with_the_data_it_owns_is_a_member_and_returns_whoever_else_is_down() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Holds(identity(3)));
    joining(&mut world, 3);
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    for n in 0..3 {
        sees(&mut world, n, 3, |line| line.up = Some(false));
    }
    for n in 0..2 {
        sees(&mut world, n, 2, |line| line.up = Some(false));
    }
    let mut another = world.clone();
    pilot(&mut another, 3).database.volume = Some(VolumeState::Holds(identity(4)));
    assert!(waits_for(&plan(&another), Rule::AllServing), "what lies there is somebody else's: {:?}", plan(&another));
    let mut ended_before_it_served = world.clone();
    pilot(&mut ended_before_it_served, 3).database.volume = Some(VolumeState::Begun(OperationId::new("9-join")));
    let mut either = ended_before_it_served.clone();
    record(&mut either).abandoned.insert(name(4), claim(4));
    newcomer(&mut either, 4, VolumeState::HoldsUnknown);
    assert!(waits_for(&plan(&either), Rule::AllServing), "{:?}", plan(&either));
    written(&mut ended_before_it_served);
    assert!(record(&mut ended_before_it_served).members.contains_key(&name(3)));
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    assert_eq!(record(&mut world).members.get(&name(3)).map(|m| m.identity.clone()), Some(identity(3)));
}

#[test]
fn who_ended_a_join_that_was_given_up_is_not_taken_for_the_joiner_that_has_not_said_who_it_is() {
    let mut world = healthy(&[0, 1, 2], 5);
    newcomer(&mut world, 4, VolumeState::Begun(OperationId::new("9-join")));
    pilot(&mut world, 4).database.phase = DatabasePhase::Joining;
    pilot(&mut world, 4).database.wants_start = false;
    joining(&mut world, 4);
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    let mut alone = world.clone();
    record(&mut world).abandoned.insert(name(3), claim(3));
    assert!(waits_for(&plan(&world), Rule::PeersDecide), "{:?}", plan(&world));
    pilot(&mut alone, 4).database.phase = DatabasePhase::Held;
    assert_eq!(rewritten(&plan(&alone)), None, "it does not run: {:?}", plan(&alone));
}

#[test]
fn a_joiner_that_lost_its_disk_as_it_had_joined_is_nobody_else_before_its_peers_see_it_down() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::Join { .. }, .. })));
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    assert!(waits_for(&plan(&world), Rule::UnknownDataStays), "{:?}", plan(&world));
    for n in 0..3 {
        sees(&mut world, n, 3, |line| line.up = Some(false));
    }
    written(&mut world);
    assert!(record(&mut world).members.contains_key(&name(3)), "its part is taken over like that of any other");
}

#[test]
fn what_a_join_began_may_own_data_until_most_members_have_told_that_they_do_not_see_it() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Begun(OperationId::new("9-join")));
    joining(&mut world, 3);
    newcomer(&mut world, 2, VolumeState::Empty);
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true), "{:?}", plan(&world));
    for n in 0..2 {
        pilot(&mut world, n).ring = None;
    }
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(false), "{:?}", plan(&world));
}

#[test]
fn a_join_of_a_pod_that_is_gone_is_given_up_only_when_most_members_have_told_that_they_do_not_see_it() {
    let mut world = healthy(&[0, 1, 2], 3);
    joining(&mut world, 3);
    let mut silent = world.clone();
    for n in 0..2 {
        pilot(&mut silent, n).ring = None;
    }
    assert!(waits_for(&plan(&silent), Rule::JoinByGrant), "one of three has told its ring");
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    assert_eq!(record(&mut world).abandoned.get(&name(3)), Some(&claim(3)), "it may have been cut off only");
}

#[test]
fn members_that_are_lost_or_were_taken_out_of_the_ring_are_not_waited_for_to_say_that_a_joiner_was_never_seen() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 3);
    joining(&mut world, 5);
    for gone in [3, 4] {
        world.pods.remove(&name(gone));
        pilot(&mut world, gone).ring = None;
        for other in 0..3 {
            sees(&mut world, other, gone, |line| line.status = RingStatus::Left);
        }
    }
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.as_ref()), Some(None), "three of three have told");
    let mut world = healthy(&[0, 1, 2], 3);
    joining(&mut world, 5);
    for lost in [0, 1] {
        newcomer(&mut world, lost, VolumeState::Empty);
    }
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.as_ref()), Some(None), "one of one has told");
}

#[test]
fn whoever_serves_although_its_join_was_given_up_is_recorded_as_the_member_that_its_peers_see() {
    let mut world = healthy(&[0, 1, 2], 4);
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
    }
    let mut another = world.clone();
    pilot(&mut another, 3).about.cluster = Some(ClusterId::new("another"));
    assert_eq!(plan(&another).act, None, "it is of another cluster");
    let mut unseen = world.clone();
    sees(&mut unseen, 1, 3, |line| line.up = Some(false));
    assert_eq!(plan(&unseen).act, None, "one of them does not see it up");
    let mut copy = world.clone();
    pilot(&mut copy, 3).database.identity = Some(identity(0));
    assert_eq!(plan(&copy).act, None, "another member is that one: its volume was copied");
    written(&mut world);
    assert_eq!(record(&mut world).members.get(&name(3)).map(|m| m.identity.clone()), Some(identity(3)));
    assert!(record(&mut world).roster.contains(&voter(3)));
}

#[test]
fn a_joiner_whose_start_failed_is_ordered_again() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    pilot(&mut world, 3).mesh.obeyed = Some((OperationId::new("9-join"), CommandName::Join));
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::Join { .. }, .. })));
    pilot(&mut world, 3).database.wants_start = false;
    assert!(plan(&world).act.is_none(), "while it tries, it is not told again");
}

#[test]
fn whoever_finds_a_higher_stamp_is_not_the_coordinator() {
    let mut world = healthy(&[0, 1, 2], 3);
    world.set.object.stamp = Epoch(6);
    assert!(decide(&world, LIMITS, world.record.as_ref().expect("there")).is_err());
}

#[test]
fn the_epoch_is_stamped_on_the_record_and_then_on_the_set_before_anything_else() {
    let mut world = healthy(&[0, 1, 2], 2);
    world.epoch = Epoch(6);
    match plan(&world).act {
        Some(Action::WriteRecord(_, written)) => {
            assert_eq!(written.epoch, Epoch(6));
            *record(&mut world) = *written;
        }
        other => panic!("{other:?}"),
    }
    assert!(matches!(plan(&world).act, Some(Action::StampSet(target)) if target.epoch() == Epoch(6)));
}

#[test]
fn another_claim_under_a_members_name_is_refused_by_name() {
    let mut world = healthy(&[0, 1, 2], 3);
    world.claims.get_mut(&name(2)).expect("there").object.uid = Uid::new("another");
    let plan = plan(&world);
    assert_eq!(plan.act, None);
    assert!(plan.reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.subject == "c-2"));
}

#[test]
fn a_size_beyond_the_most_members_is_set_back_with_the_rule_on_record_and_one_at_it_is_followed() {
    for (max, joins) in [(3, false), (5, true)] {
        let mut world = healthy(&[0, 1, 2], 5);
        newcomer(&mut world, 3, VolumeState::Empty);
        newcomer(&mut world, 4, VolumeState::Empty);
        let plan = plan_within(Limits { min: 1, max, ..LIMITS }, &mut world);
        assert_eq!(intent_of(&plan).is_some(), joins, "at most {max}: {plan:?}");
        assert_eq!(matches!(plan.act, Some(Action::Scale(_, size)) if size == plainly(3)), !joins, "{plan:?}");
        let said = plan.reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.rule == Rule::Bounds);
        assert_eq!(said, !joins);
        let condition = record(&mut world).conditions.iter().find(|c| c.kind == SIZE_REFUSED).cloned();
        assert_eq!(condition.is_some_and(|c| c.reason == Rule::Bounds.word()), !joins);
    }
}

#[test]
fn nobody_has_to_leave_because_the_policy_allows_fewer_now() {
    let world = healthy(&[0, 1, 2, 3, 4], 5);
    assert_eq!(plan_under(Limits { max: 4, ..LIMITS }, &world).act, None);
}

#[test]
fn whoever_founds_does_so_on_the_claim_that_was_named_and_is_the_first_member_when_it_serves() {
    let mut world = healthy(&[], 3);
    newcomer(&mut world, 0, VolumeState::Empty);
    let kind = OperationKind::Initialize { founder: voter(0), reseed: None };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("1-form"), begun: EPOCH, kind });
    assert!(matches!(plan(&world).act, Some(Action::Command { kind: CommandKind::Initialize { .. }, .. })));
    let mut another = world.clone();
    pilot(&mut another, 0).about.claim = Some(claim(7));
    assert!(waits_for(&plan(&another), Rule::FoundOnce), "{:?}", plan(&another));
    let founder = &mut pilot(&mut world, 0).database;
    (founder.phase, founder.identity) = (DatabasePhase::Serving, Some(identity(0)));
    written(&mut world);
    assert_eq!((record(&mut world).members.len(), &record(&mut world).intent), (1, &None));
}

#[test]
fn the_roster_has_a_new_revision_whenever_others_count() {
    let mut world = healthy(&[0, 1, 2], 4);
    let everybody = || Some(ring(&[0, 1, 2, 3]).into());
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    (0..3).for_each(|n| pilot(&mut world, n).ring = everybody());
    joining(&mut world, 3);
    written(&mut world);
    assert_eq!((record(&mut world).roster_revision, record(&mut world).roster.len()), (2, 4));

    world.set.replicas = 3;
    leaving(&mut world, 3);
    (0..3).for_each(|n| sees(&mut world, n, 3, |line| line.status = RingStatus::Left));
    pilot(&mut world, 3).database.phase = DatabasePhase::Left;
    let mut uncounted = world.clone();
    record(&mut uncounted).roster.retain(|voter| voter.name != name(3));
    for (mut world, revision) in [(world, 3), (uncounted, 2)] {
        written(&mut world);
        assert_eq!((record(&mut world).roster_revision, record(&mut world).roster.len()), (revision, 3));
    }
}

#[test]
fn a_voter_that_never_joined_counts_as_long_as_it_is_wanted_or_its_pod_is_there() {
    for (size, pod, counts) in [(3, false, false), (4, false, true), (3, true, true)] {
        let mut world = healthy(&[0, 1, 2], size);
        record(&mut world).roster.push(voter(3));
        if pod {
            newcomer(&mut world, 3, VolumeState::Empty);
        }
        let stays = rewritten(&plan(&world)).is_none_or(|record| record.roster.contains(&voter(3)));
        assert_eq!(stays, counts, "{size} wanted, its pod is there: {pod}");
    }
}

#[test]
fn nobody_joins_on_a_claim_that_is_going_or_that_its_pilot_does_not_know() {
    let joins = |change: fn(&mut policies::world::ClaimFacts)| {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::Empty);
        change(world.claims.get_mut(&name(3)).expect("there"));
        intent_of(&plan(&world)).is_some()
    };
    assert!(joins(|_| {}));
    assert!(!joins(|claim| claim.terminating = true));
    assert!(!joins(|found| found.object.uid = claim(33)));
}

#[test]
fn data_of_who_has_left_is_moved_aside_also_while_its_peers_remember_it() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Holds(identity(3)));
    retired(&mut world, 3, "4-leave");
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 3]).into());
        sees(&mut world, n, 3, |line| (line.status, line.up) = (RingStatus::Left, Some(false)));
    }
    let aside = Some(OldData::Of(identity(3)));
    assert_eq!(intent_of(&plan(&world)), Some(OperationKind::Join { joiner: voter(3), move_aside: aside }));
}

#[test]
fn a_joiner_that_still_says_who_it_was_before_it_left_becomes_the_member_that_its_peers_see() {
    let mut world = healthy(&[0, 1, 2], 4);
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 7])));
    retired(&mut world, 3, "4-leave");
    joining(&mut world, 3);
    for n in 0..3 {
        pilot(&mut world, n).ring = Some(ring(&[0, 1, 2, 7]).into());
    }
    written(&mut world);
    assert_eq!(record(&mut world).members.get(&name(3)).map(|m| m.identity.clone()), Some(identity(7)));
}

#[test]
fn a_joiner_that_is_not_heard_is_waited_for_on_its_claim_and_given_up_on_another_that_nobody_sees() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    world.pilots.remove(&name(3));
    joining(&mut world, 3);
    assert!(waits_for(&plan(&world), Rule::JoinByGrant));
    world.claims.get_mut(&name(3)).expect("there").object.uid = claim(33);
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.intent.is_none()));
    pilot(&mut world, 0).ring = Some(ring(&[0, 1, 2, 7]).into());
    sees(&mut world, 0, 7, |line| line.status = RingStatus::Joining);
    assert!(waits_for(&plan(&world), Rule::JoinByGrant), "somebody may be the old one");
}

#[test]
fn a_joiner_whose_pod_is_gone_is_a_member_that_has_to_leave_where_most_members_see_that_it_owned_data() {
    let recorded = |members: &[u32], size: u32, asked: usize, status: RingStatus| {
        let mut world = healthy(members, size);
        joining(&mut world, 9);
        let all: Vec<u32> = members.iter().copied().chain([9]).collect();
        for member in members {
            pilot(&mut world, *member).ring = Some(ring(&all).into());
            sees(&mut world, *member, 9, |line| (line.status, line.up) = (status, Some(false)));
        }
        for member in members.iter().skip(asked) {
            world.pilots.remove(&name(*member));
        }
        rewritten(&plan(&world)).is_some_and(|record| record.members.contains_key(&name(9)))
    };
    for (members, size, asked, status, is_member) in [
        (&[0, 1, 2][..], 3, 3, RingStatus::Normal, true),
        (&[0, 1, 2], 3, 2, RingStatus::Shutdown, true),
        (&[0, 1, 2], 3, 1, RingStatus::Shutdown, false),
        (&[0, 1], 2, 1, RingStatus::Shutdown, false),
        (&[0, 1, 2], 3, 3, RingStatus::Joining, false),
        (&[0, 1, 2], 10, 3, RingStatus::Shutdown, false),
    ] {
        let found = recorded(members, size, asked, status);
        assert_eq!(found, is_member, "{asked} of {members:?} see it {status:?}, and {size} are wanted");
    }
}

#[test]
fn half_of_the_members_are_not_most_of_them() {
    let mut world = healthy(&[0, 1], 2);
    joining(&mut world, 3);
    pilot(&mut world, 1).ring = None;
    assert!(waits_for(&plan(&world), Rule::JoinByGrant), "the other one may see it");
}

#[test]
fn what_a_joiner_finds_is_moved_aside_only_where_it_is_nobodys() {
    let ordered = |change: fn(&mut ObservedState)| {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::Empty);
        joining(&mut world, 3);
        for n in 0..3 {
            runs(&mut world, n, "5.0.9");
        }
        holds(&mut world, 3, "5.0.9");
        change(&mut world);
        match plan(&world).act {
            Some(Action::Command { kind: CommandKind::Join { move_aside, .. }, .. }) => move_aside,
            other => panic!("{other:?}"),
        }
    };
    fn finds(world: &mut ObservedState, volume: VolumeState) {
        pilot(world, 3).database.volume = Some(volume);
    }
    fn begun() -> OperationId {
        OperationId::new("9-join")
    }
    assert_eq!(ordered(|world| finds(world, VolumeState::Holds(identity(0)))), None, "a member's");
    assert_eq!(ordered(|world| finds(world, VolumeState::Begun(begun()))), None, "it goes on with that");
    let by_a_later_version = ordered(|world| {
        finds(world, VolumeState::Begun(begun()));
        let later = || Some("6.0.1".to_owned());
        let versions = &mut pilot(world, 3).database.versions;
        (versions.last, versions.readable_from) = (later(), later());
    });
    assert_eq!(by_a_later_version, Some(OldData::BegunUnder(begun())), "its version cannot go on with that");
}

#[test]
fn a_member_whose_volume_was_bound_to_another_claim_counts_there_as_soon_as_its_peers_see_it() {
    let moved = || {
        let mut world = healthy(&[0, 1, 2], 3);
        let another = Uid::new("another");
        world.claims.get_mut(&name(2)).expect("there").object.uid = another.clone();
        pilot(&mut world, 2).about.claim = Some(another);
        world
    };
    let mut world = moved();
    written(&mut world);
    let there = Voter { name: name(2), claim: Uid::new("another") };
    assert_eq!(record(&mut world).members[&name(2)].claim, there.claim);
    assert_eq!(record(&mut world).roster, [voter(0), voter(1)], "first it counts no more where it was");
    written(&mut world);
    assert_eq!(record(&mut world).roster, [voter(0), voter(1), there]);

    type Change = fn(&mut ObservedState);
    let cases: [(&str, Change); 4] = [
        ("it does not serve", |world| pilot(world, 2).database.phase = DatabasePhase::Starting),
        ("it is somebody else", |world| pilot(world, 2).database.identity = Some(identity(7))),
        ("a peer sees it down", |world| sees(world, 0, 2, |line| line.up = Some(false))),
        ("its pilot names another claim than the API", |world| pilot(world, 2).about.claim = Some(claim(2))),
    ];
    for (case, change) in cases {
        let mut world = moved();
        change(&mut world);
        assert_eq!(rewritten(&plan(&world)), None, "{case}");
    }
}

#[test]
fn a_new_pod_of_an_older_template_is_made_anew_before_it_joins() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    outdated(&mut world, &[3]);
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-3"));
    world.set.rolls_itself = true;
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Join { .. })), "the set's controller does that");
}

#[test]
fn that_a_set_begins_after_its_first_member_is_said() {
    let mut world = healthy(&[0, 1, 2], 3);
    world.set.start = 1;
    let said = plan(&world).reasons.into_iter().find(|reason| reason.fact.contains("ordinals.start"));
    assert!(said.is_some_and(|said| said.fact.contains("c-0 is a member") && said.verdict == Verdict::Refuse));
}

#[test]
fn a_join_whose_pod_cannot_come_up_any_more_is_given_up_when_it_is_not_wanted() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    kept_for(&mut world, 3);
    world.pilots.remove(&name(3));
    assert_eq!(rewritten(&plan(&world)), None, "{:?}", plan(&world));
    world.pods.get_mut(&name(3)).expect("a pod").untouched = true;
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
}

#[test]
fn a_join_is_not_given_up_as_long_as_the_order_to_begin_it_may_be_on_its_way() {
    let mut world = healthy(&[0, 1, 2], 3);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.intent.is_none()), "{:?}", plan(&world));
    let mut of_another = world.clone();
    of_another.patience = true;
    world.told_to_join.insert(name(3));
    assert_eq!((plan(&world).act, plan(&of_another).act), (None, None));
}
