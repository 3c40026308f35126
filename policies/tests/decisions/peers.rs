//! What peers must say before anything is believed of a member.

use crate::world::*;
use policies::plan::{Action, Rule};
use protocol::command::CommandName;
use protocol::database::{DatabasePhase, RingStatus};
use protocol::id::OperationId;
use protocol::record::OperationKind;

/// The leaver has done what it was told, by its own account, and these of its peers see it gone.
fn left(members: &[u32], leaver: u32, seen_gone_by: &[u32]) -> policies::world::ObservedState {
    let mut world = healthy(members, u32::try_from(members.len() - 1).expect("few"));
    one_copy(&mut world);
    leaving(&mut world, leaver);
    pilot(&mut world, leaver).mesh.obeyed = Some((OperationId::new("9-leave"), CommandName::Decommission));
    pilot(&mut world, leaver).database.phase = DatabasePhase::Left;
    for peer in seen_gone_by {
        sees(&mut world, *peer, leaver, |line| line.status = RingStatus::Left);
    }
    world
}

fn is_retired(world: &policies::world::ObservedState, leaver: u32) -> bool {
    let mut world = world.clone();
    sized(&mut world);
    rewritten(&plan(&world)).is_some_and(|record| record.retired.contains_key(&identity(leaver)))
}

#[test]
fn a_leave_is_believed_by_just_a_majority_of_the_others_where_all_who_are_asked_agree() {
    let mut world = left(&[0, 1, 2, 3], 3, &[0, 1]);
    assert!(!is_retired(&world, 3), "one of three sees it normal");
    world.pilots.remove(&name(2));
    assert!(is_retired(&world, 3), "two of three were asked");
    world.pilots.remove(&name(1));
    let mut five = left(&[0, 1, 2, 3, 4], 4, &[0, 1, 2]);
    five.pilots.remove(&name(3));
    assert!(is_retired(&five, 4), "three of four were asked");
    five.pilots.remove(&name(2));
    assert!(!is_retired(&five, 4), "half of the others is no majority");
    sized(&mut world);
    let one = plan(&world);
    assert!(one.reasons.iter().any(|reason| {
        reason.fact.contains("1 of 3 other members have reported their view of the cluster, 2 are required")
    }));
}

#[test]
fn who_sees_a_member_and_who_does_not_is_told_in_numbers() {
    let plan = plan(&left(&[0, 1, 2, 3], 3, &[0]));
    let said = &plan.reasons.last().expect("a reason").fact;
    assert!(said.contains("2 see it normal and up") && said.contains("1 of the members do not see it"), "{said}");
    let mut nobody_sure = left(&[0, 1, 2], 2, &[]);
    for peer in [0, 1] {
        sees(&mut nobody_sure, peer, 2, |line| line.status = RingStatus::Leaving);
    }
    let plan = self::plan(&nobody_sure);
    let said = &plan.reasons.last().expect("a reason").fact;
    assert!(said.contains("c-0 sees it leaving") && !said.contains("0 see it"), "{said}");
}

#[test]
fn a_ring_that_has_only_just_begun_says_of_nobody_that_he_is_gone() {
    let mut world = left(&[0, 1, 2], 2, &[]);
    for peer in [0, 1] {
        pilot(&mut world, peer).ring = Some(ring(&[0, 1]).into());
    }
    assert!(is_retired(&world, 2), "both see each other, and not the leaver");
    pilot(&mut world, 1).ring = Some(ring(&[1]).into());
    assert!(!is_retired(&world, 2), "one sees nobody else yet");
}

#[test]
fn a_joiner_whose_pilot_is_silent_is_a_member_where_a_majority_was_asked_and_all_see_that_it_owns_data() {
    let silent = |asked: &[u32]| {
        let mut world = healthy(&[0, 1, 2, 3], 4);
        record(&mut world).members.remove(&name(3));
        joining(&mut world, 3);
        world.pilots.remove(&name(3));
        for member in (0..3).filter(|member| !asked.contains(member)) {
            world.pilots.remove(&name(member));
        }
        rewritten(&plan(&world)).is_some_and(|record| record.members.contains_key(&name(3)))
    };
    assert_eq!([silent(&[0, 1, 2]), silent(&[0, 1]), silent(&[0])], [true, true, false]);
}

#[test]
fn why_not_all_serve_names_who_sees_whom_and_how() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, protocol::database::VolumeState::Empty);
    for (phase, said) in [
        (DatabasePhase::Starting, "c-2 is starting"),
        (DatabasePhase::CrashLooping, "c-2 is in a crash loop"),
        (DatabasePhase::Serving, ""),
    ] {
        pilot(&mut world, 2).database.phase = phase;
        let plan = plan(&world);
        assert_eq!(plan.reasons.iter().any(|r| r.rule == Rule::AllServing && r.fact == said), !said.is_empty());
    }
    for (status, up, said) in [
        (RingStatus::Normal, None, "c-0 does not know yet whether c-2 is up"),
        (RingStatus::Normal, Some(false), "c-0 sees c-2 normal, down"),
        (RingStatus::Leaving, None, "c-0 sees c-2 leaving"),
    ] {
        sees(&mut world, 0, 2, |line| (line.status, line.up) = (status, up));
        let plan = plan(&world);
        assert!(plan.reasons.iter().any(|r| r.rule == Rule::AllServing && r.fact == said), "{said}: {plan:?}");
    }
}

#[test]
fn a_leave_without_known_replication_waits_and_one_below_it_is_withdrawn() {
    let mut world = healthy(&[0, 1, 2], 2);
    leaving(&mut world, 2);
    sized(&mut world);
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true), "three copies, two members");
    for member in 0..3 {
        pilot(&mut world, member).database.replication = None;
    }
    assert!(waits_for(&plan(&world), Rule::UnknownHolds));
}

#[test]
fn a_leave_is_over_when_the_pod_is_wanted_again_and_its_process_has_ended() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    leaving(&mut world, 3);
    retired(&mut world, 3, "9-leave");
    record(&mut world).members.remove(&name(3));
    record(&mut world).roster.retain(|voter| voter.name != name(3));
    let claim = world.claims.get_mut(&name(3)).expect("there");
    (claim.identity, claim.retired) = (Some(identity(3)), true);
    pilot(&mut world, 3).mesh.obeyed = Some((OperationId::new("9-leave"), CommandName::EndAfterLeave));
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true));
    world.set.replicas = 3;
    assert!(waits_for(&plan(&world), Rule::LeaveByGrant), "its pod is about to be told");
}

#[test]
fn each_operation_has_a_number_of_its_own_and_who_joins_stays_in_the_roster() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, protocol::database::VolumeState::Empty);
    record(&mut world).roster.push(voter(3));
    let plan = plan(&world);
    let record = rewritten(&plan).expect("a join begins");
    assert_eq!((record.next_operation, record.roster.len()), (10, 4));
    assert!(matches!(record.intent.as_ref().map(|i| &i.kind), Some(OperationKind::Join { .. })));
}

#[test]
fn a_member_with_foreign_data_is_refused_by_name_and_one_with_its_own_is_not() {
    for (found, refused) in [(identity(7), true), (identity(2), false)] {
        let mut world = healthy(&[0, 1, 2], 3);
        let database = &mut pilot(&mut world, 2).database;
        (database.phase, database.wants_start) = (DatabasePhase::Held, true);
        database.volume = Some(protocol::database::VolumeState::Holds(found));
        let plan = plan(&world);
        assert_eq!(plan.reasons.iter().any(|r| r.rule == Rule::UnknownDataStays), refused, "{plan:?}");
    }
}

#[test]
fn what_a_join_began_itself_is_gone_on_with() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, protocol::database::VolumeState::Begun(OperationId::new("9-join")));
    joining(&mut world, 3);
    for _ in 0..3 {
        match plan(&world).act {
            Some(Action::Command { kind: protocol::command::CommandKind::Join { move_aside, .. }, .. }) => {
                assert_eq!(move_aside, None);
                return;
            }
            Some(Action::MarkClaim(..) | Action::StampPod(_)) => {
                let claim = world.claims.get_mut(&name(3)).expect("there");
                claim.cluster = Some(protocol::id::ClusterId::new("k"));
            }
            other => panic!("{other:?}"),
        }
    }
    panic!("it is not told to join");
}

#[test]
fn a_wait_names_at_most_five_members() {
    let mut world = left(&[0, 1, 2, 3, 4, 5, 6, 7], 7, &[]);
    for peer in 0..7 {
        sees(&mut world, peer, 7, |line| line.status = RingStatus::Leaving);
    }
    let plan = plan(&world);
    let message = &plan.reasons.last().expect("a reason").fact;
    assert!(message.ends_with("c-4 sees it leaving and up, and 2 more have not confirmed it"), "{message}");
}
