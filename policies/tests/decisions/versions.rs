//! Members of different versions.

use crate::world::*;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Rule, Verdict};
use policies::reconcile::versions::VERSION_REFUSED;
use policies::world::{ObservedState, Size};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{OperationId, Uid};
use protocol::record::{Operation, OperationKind};

#[test]
fn the_record_says_how_far_behind_a_member_is_also_one_that_is_not_heard() {
    let mut world = healthy(&[0, 1, 2], 3);
    for (ordinal, version) in [(0, "4.1.10"), (1, "5.0.9"), (2, "5.0.9")] {
        runs(&mut world, ordinal, version);
    }
    record(&mut world).behind = None;
    assert!(
        plan(&world).reasons.iter().any(|r| r.fact == "all members run version 4.1 or later"),
        "{:?}",
        plan(&world)
    );
    written(&mut world);
    assert_eq!(record(&mut world).behind.as_deref(), Some("4.1"));
    let pilot = world.pilots.remove(&name(0)).expect("there");
    assert!(intent_of(&plan(&world)).is_none() && rewritten(&plan(&world)).is_none(), "{:?}", plan(&world));
    world.pilots.insert(name(0), pilot);
    runs(&mut world, 0, "5.0.9");
    record(&mut world).behind = Some("4.1".to_owned());
    written(&mut world);
    assert_eq!(record(&mut world).behind.as_deref(), Some("5.0"));
}

#[test]
fn while_members_run_two_release_lines_nobody_joins_and_the_roll_goes_on() {
    let world = half_upgraded();
    let plan = plan(&world);
    assert!(matches!(intent_of(&plan), Some(OperationKind::Restart { member, .. }) if member == voter(1)), "{plan:?}");
    assert!(plan.reasons.iter().any(|r| r.rule == Rule::OneVersion && r.subject == "c-3"), "{plan:?}");
}

#[test]
fn a_pod_that_waits_for_a_roll_which_a_budget_stops_because_of_it_gives_way() {
    let mut world = half_upgraded();
    world.evictions_refused.insert(Uid::new("uid-c-1"), "the budget lets one pod be away".to_owned());
    written(&mut world);
    assert!(record(&mut world).conditions.iter().any(|c| c.kind == SIZE_REFUSED && c.message.contains("c-3")));
    assert!(matches!(plan(&world).act, Some(Action::Scale(_, Size { now: 3, .. }))), "{:?}", plan(&world));
}

#[test]
fn who_runs_the_oldest_version_is_the_first_to_get_an_image_that_nobody_knows_yet() {
    let mut world = half_upgraded();
    outdated(&mut world, &[2]);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { member, .. }) if member == voter(1)));
}

#[test]
fn a_join_that_has_not_begun_gives_way_to_the_roll_that_makes_all_members_one_version() {
    let mut world = half_upgraded();
    joining(&mut world, 3);
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
}

#[test]
fn a_member_that_is_scaled_away_in_the_middle_of_an_upgrade_leaves_after_it_for_it_would_stop_the_roll() {
    let mut world = half_upgraded();
    one_copy(&mut world);
    world.set.replicas = 2;
    gone(&mut world, 3);
    assert_eq!(scaled(&mut world), Size { now: 3, wanted: 2 });
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { .. })), "{:?}", plan(&world));
}

#[test]
fn a_pod_whose_image_is_older_than_the_members_is_made_anew_before_it_joins() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    holds(&mut world, 3, "4.1.10");
    for ordinal in 0..3 {
        runs(&mut world, ordinal, "5.0.9");
    }
    assert!(waits_for(&plan(&world), Rule::OneVersion), "the present template holds it: nothing is gained");
    outdated(&mut world, &[3]);
    assert!(matches!(plan(&world).act, Some(Action::Evict(pod)) if pod.name() == "c-3"));
}

#[test]
fn a_member_held_for_its_version_is_on_record_and_another_template_makes_its_pod_anew_whoever_else_is_away() {
    let mut world = healthy(&[0, 1, 2], 3);
    for ordinal in 0..3 {
        runs(&mut world, ordinal, "5.0.9");
    }
    holds(&mut world, 2, "4.1.10");
    outdated(&mut world, &[0, 1]);
    assert!(
        plan(&world)
            .reasons
            .iter()
            .any(|r| r.verdict == Verdict::Act && r.fact.contains("c-2 is blocked from starting"))
    );
    written(&mut world);
    let message = record(&mut world).conditions.iter().find(|c| c.kind == VERSION_REFUSED).map(|c| c.message.clone());
    assert!(message.is_some_and(|why| why.contains("c-2 is blocked from starting")
        && why.contains("4.1.10")
        && why.contains("5.0.9")));
    let stopped = plan(&world);
    assert_eq!(stopped.act, None, "who serves is not taken away for the same image");
    assert!(stopped.reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.rule == Rule::VersionFits));
    world.pilots.remove(&name(0));
    outdated(&mut world, &[2]);
    written(&mut world);
    assert!(matches!(plan(&world).act, Some(Action::Evict(pod)) if pod.name() == "c-2"));
    let mut healed = healthy(&[0, 1, 2], 3);
    record(&mut healed).conditions = record(&mut world).conditions.clone();
    written(&mut healed);
    assert_eq!(record(&mut healed).conditions, vec![]);
}

#[test]
fn a_member_that_crashes_on_an_older_template_is_made_anew_before_anybody_who_waits_for_it() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    pilot(&mut world, 1).database.phase = DatabasePhase::CrashLooping;
    outdated(&mut world, &[1]);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { member, .. }) if member == voter(1)));
}

#[test]
fn what_lies_in_a_pod_that_has_left_keeps_no_member_from_the_next_version() {
    let mut world = healthy(&[0, 1, 2], 4);
    for ordinal in 0..3 {
        runs(&mut world, ordinal, "5.0.9");
    }
    newcomer(&mut world, 3, VolumeState::HoldsUnknown);
    pilot(&mut world, 3).database.versions.last = Some("4.1.10".to_owned());
    holds(&mut world, 2, "6.0.1");
    let held = |world: &ObservedState| {
        plan(world).reasons.iter().any(|r| r.fact.contains("c-2 is blocked from starting: its image"))
    };
    assert!(!held(&world), "{:?}", plan(&world));
    joining(&mut world, 3);
    assert!(held(&world), "what joins may be a member whom nobody has recorded yet");
}

#[test]
fn nobody_takes_a_lost_members_part_over_with_a_version_that_the_others_could_not_follow() {
    let with_image = |mut world: ObservedState, version: &str| {
        holds(&mut world, 2, version);
        [0, 1].into_iter().for_each(|ordinal| runs(&mut world, ordinal, "4.1.10"));
        // What it began with the same version as the others is moved aside.
        pilot(&mut world, 2).database.versions.last = Some("4.1.10".to_owned());
        // What is only told comes first.
        while let Some(Action::WriteRecord(_, told)) = plan(&world).act
            && told.members == self::record(&mut world).members
        {
            *self::record(&mut world) = *told;
        }
        plan(&world).act
    };
    let lost = || {
        let mut world = with_a_lost_disk();
        approve(&mut world, "9-replace-c-2");
        world
    };
    assert!(matches!(with_image(lost(), "5.0.9"), Some(Action::WriteRecord(..))), "it begins");
    assert_eq!(with_image(lost(), "6.0.1"), None, "before it is retired");
    assert!(matches!(with_image(replacing(), "5.0.9"), Some(Action::Command { .. })), "it starts");
    assert_eq!(with_image(replacing(), "6.0.1"), None, "the template has changed since");
}

#[test]
fn who_serves_is_not_restarted_for_an_image_that_does_not_read_its_data() {
    // The present template was put back to an earlier version, and member 2 is of it.
    let mut world = healthy(&[0, 1, 2], 3);
    for (ordinal, version) in [(0, "5.0.9"), (1, "5.0.9"), (2, "4.1.10")] {
        runs(&mut world, ordinal, version);
    }
    outdated(&mut world, &[0, 1]);
    written(&mut world);
    let stays = plan(&world);
    assert!(stays.act.is_none(), "{stays:?}");
    assert!(
        stays.reasons.iter().any(|r| r.rule == Rule::VersionFits && r.fact.contains("c-1 is not restarted, because"))
    );
    let kind = OperationKind::Restart { member: voter(1), pod: Uid::new("uid-c-1") };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("9-restart"), begun: EPOCH, kind });
    let withdrawn = plan(&world);
    assert!(rewritten(&withdrawn).is_some_and(|record| record.intent.is_none()), "{withdrawn:?}");
}
