//! Pods that follow their template.

use crate::world::*;
use policies::plan::record::DATA_LOST;
use policies::plan::{Action, Rule, Verdict};
use policies::policy::{Limits, Roll};
use policies::world::ObservedState;
use protocol::database::{DatabasePhase, RingMember, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{OperationId, Uid};
use protocol::job::replication::{ChangeStage, FactorStep, ReplicationChange};
use protocol::record::{Operation, OperationKind};
use protocol::view::Liveness;
use std::time::Duration;

#[test]
fn pods_of_an_older_template_are_made_anew_the_highest_ordinal_first() {
    let mut world = healthy(&[0, 1, 2], 3);
    assert_eq!(plan(&world).act, None, "all are of the present template");
    outdated(&mut world, &[0, 2]);
    let kind = OperationKind::Restart { member: voter(2), pod: Uid::new("uid-c-2") };
    assert_eq!(intent_of(&plan(&world)), Some(kind));
}

#[test]
fn rollout_waits_while_the_roles_get_their_replicas() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    let report = protocol::admin::AdminReport { replicates_roles: true, ..Default::default() };
    world.admin.insert(name(0), report.into());
    assert!(waits_for(&plan(&world), Rule::RollInBudget), "{:?}", plan(&world));
    world.admin.clear();
    assert!(intent_of(&plan(&world)).is_some());
}

#[test]
fn a_pod_that_only_its_revision_or_only_its_content_tells_apart_is_left_alone() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1]);
    // A sidecar was changed in place: the containers say the same.
    world.pods.get_mut(&name(0)).expect("a pod").template = template("new");
    // The API server changes each pod as it is made: another one would differ too.
    world.pods.get_mut(&name(1)).expect("a pod").revision = Some("new".into());
    assert_eq!(plan(&world).act, None);
    // The set's controller has not looked at the change yet.
    outdated(&mut world, &[0]);
    world.set.revision = None;
    assert_eq!(plan(&world).act, None);
}

#[test]
fn the_next_restart_waits_for_the_rollouts_pause() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[1]);
    world.quiet_for = Duration::from_secs(20);
    assert!(waits_for(&plan(&world), Rule::Settle));
    let quick = Limits { rollout: Roll { settle: Duration::from_secs(10), ..LIMITS.rollout }, ..LIMITS };
    assert!(intent_of(&plan_under(quick, &world)).is_some());
}

#[test]
fn a_roll_waits_until_those_that_were_restarted_have_served_for_a_while_and_for_no_other() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1]);
    world.steady_for = Duration::from_secs(20);
    assert!(waits_for(&plan(&world), Rule::Settle));
    world.steady_for = Duration::from_secs(30);
    assert!(intent_of(&plan(&world)).is_some());
    assert!(!world.is_unsteady());
    pilot(&mut world, 1).database.phase = DatabasePhase::Restarting;
    assert!(!world.is_unsteady(), "it is of the template before");
    pilot(&mut world, 2).database.phase = DatabasePhase::Restarting;
    assert!(world.is_unsteady());
    world.steady_for = Duration::ZERO;
    pilot(&mut world, 2).database.phase = DatabasePhase::Serving;
    assert!(intent_of(&plan(&world)).is_some(), "who is away is mended at once");
}

#[test]
fn terminating_member_counts_as_unavailable_while_it_still_serves() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    assert!(intent_of(&plan(&world)).is_some());
    world.pods.get_mut(&name(0)).expect("a pod").terminating = true;
    assert!(waits_for(&plan(&world), Rule::RollInBudget));
}

#[test]
fn a_restart_begins_within_what_may_be_unavailable_and_what_replication_tolerates() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    outdated(&mut world, &[4]);
    pilot(&mut world, 0).database.phase = DatabasePhase::Restarting;
    assert!(waits_for(&plan(&world), Rule::RollInBudget));
    let two = Limits { rollout: Roll { max_unavailable: 2, ..LIMITS.rollout }, ..LIMITS };
    assert!(waits_for(&plan_under(two, &world), Rule::RollInBudget), "three copies keep a quorum with one away");
    for n in 0..5 {
        pilot(&mut world, n).database.replication = Some(5);
    }
    assert!(waits_for(&plan(&world), Rule::RollInBudget), "whatever replication bears, the policy allows one");
    assert!(intent_of(&plan_under(two, &world)).is_some(), "five copies keep one with two away");
}

#[test]
fn replica_that_is_not_repaired_yet_allows_no_further_restart() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    outdated(&mut world, &[4]);
    pilot(&mut world, 0).database.phase = DatabasePhase::Restarting;
    pilot(&mut world, 1).database.replication = Some(5);
    let two = Limits { rollout: Roll { max_unavailable: 2, ..LIMITS.rollout }, ..LIMITS };
    assert!(intent_of(&plan_under(two, &world)).is_some());
    let change = ReplicationChange::new(FactorStep::new("shop", 4, 5), ChangeStage::RepairAfter);
    record(&mut world).jobs.replication_change = Some(change);
    assert_eq!(intent_of(&plan_under(two, &world)), None);
}

#[test]
fn a_member_that_alone_serves_some_data_is_restarted_only_when_another_has_a_copy() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    pilot(&mut world, 2).database.dispensable = Some(false);
    assert!(waits_for(&plan(&world), Rule::RollInBudget), "all serve, and this one alone has something");
    restarting(&mut world);
    assert_eq!(
        intent_of(&plan(&world)),
        None,
        "it was so only after its restart had been written down: that is put off"
    );
    pilot(&mut world, 2).database.dispensable = Some(true);
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-2"));
}

#[test]
fn self_rebalancing_member_is_not_restarted_before_it_reports() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    let begins = |world: &ObservedState| intent_of(&plan(world)).is_some();
    assert!(begins(&world), "this database has no word for it");
    change_traits(&mut world, |traits| traits.rebalances_itself = true);
    assert!(waits_for(&plan(&world), Rule::RollInBudget), "it serves, and has not been asked yet");
    pilot(&mut world, 2).database.phase = DatabasePhase::Unresponsive;
    assert!(begins(&world), "who answers nobody serves nobody");
    pilot(&mut world, 2).database.phase = DatabasePhase::Unknown;
    assert!(waits_for(&plan(&world), Rule::RollInBudget), "its pilot has only begun");
    pilot(&mut world, 2).database.phase = DatabasePhase::Serving;
    pilot(&mut world, 2).database.dispensable = Some(true);
    world.pilots.get_mut(&name(2)).expect("a pilot").liveness = Liveness::Silent;
    assert!(waits_for(&plan(&world), Rule::RollInBudget), "what it told before it was silent is not so any more");
}

#[test]
fn a_pod_is_stamped_then_evicted_and_the_restart_ends_when_peers_see_the_member_again() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    restarting(&mut world);
    world.pods.get_mut(&name(2)).expect("a pod").object.stamp = Epoch(4);
    assert!(matches!(plan(&world).act, Some(Action::StampPod(_))));
    world.pods.get_mut(&name(2)).expect("a pod").object.stamp = EPOCH;
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-2"));
    world.pods.get_mut(&name(2)).expect("a pod").terminating = true;
    assert_eq!(plan(&world).act, None);

    let mut world = healthy(&[0, 1, 2], 3);
    restarting(&mut world);
    in_a_new_pod(&mut world, 2, DatabasePhase::Starting);
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
    in_a_new_pod(&mut world, 2, DatabasePhase::Serving);
    sees(&mut world, 0, 2, |line| line.up = Some(false));
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
    sees(&mut world, 0, 2, |line| line.up = Some(true));
    assert!(rewritten(&plan(&world)).is_some_and(|r| r.intent.is_none()));
}

#[test]
fn a_restart_that_has_not_begun_makes_room_when_somebody_is_away() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    outdated(&mut world, &[2]);
    restarting(&mut world);
    world.pods.remove(&name(3));
    sized(&mut world);
    assert!(rewritten(&plan(&world)).is_some_and(|r| r.intent.is_none()));
}

#[test]
fn an_eviction_that_a_budget_refused_is_put_off_and_holds_up_nothing_else() {
    let mut world = healthy(&[0, 1, 2], 4);
    outdated(&mut world, &[2]);
    restarting(&mut world);
    world.evictions_refused.insert(Uid::new("uid-c-2"), "the budget needs 3 healthy pods".to_owned());
    assert!(rewritten(&plan(&world)).is_some_and(|r| r.intent.is_none()), "nothing has begun, so the operation ends");
    record(&mut world).intent = None;
    newcomer(&mut world, 3, VolumeState::Empty);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Join { .. })), "a join has its turn meanwhile");
    world.pods.remove(&name(3));
    world.set.replicas = 3;
    assert!(waits_for(&plan(&world), Rule::RollInBudget));
    world.evictions_refused.clear();
    assert!(
        matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { .. })),
        "after the pause it is asked again"
    );
}

#[test]
fn second_budget_needs_the_user() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    let answer = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
    world.evictions_refused.insert(Uid::new("uid-c-2"), answer.to_owned());
    let reasons = plan(&world).reasons;
    assert!(reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.fact.contains("Delete one")), "{reasons:?}");
}

#[test]
fn scale_out_stays_postponed_while_the_revision_is_unknown() {
    let resumes = |world: &ObservedState| rewritten(&plan(world)).is_some_and(|record| !record.scale_out_postponed);
    let mut world = healthy(&[0, 1, 2], 3);
    world.quiet_for = Duration::ZERO;
    record(&mut world).scale_out_postponed = true;
    world.set.revision = Some("current".to_owned());
    assert!(resumes(&world));
    world.set.revision = None;
    assert!(!resumes(&world));
}

#[test]
fn join_says_why_its_pod_does_not_start() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    world.pilots.remove(&name(3));
    world.pods.get_mut(&name(3)).expect("a pod").stuck = Some("no node fits".to_owned());
    let reasons = plan(&world).reasons;
    assert!(reasons.iter().any(|reason| reason.fact == "its pilot has not reported: no node fits"), "{reasons:?}");
}

#[test]
fn a_new_pod_that_has_never_run_holds_up_no_restart_and_is_made_anew_when_the_template_is_mended() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    world.pilots.remove(&name(3));
    world.pods.get_mut(&name(3)).expect("a pod").untouched = true;
    outdated(&mut world, &[2]);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { .. })), "a restart has its turn");
    outdated(&mut world, &[3]);
    world.pods.get_mut(&name(3)).expect("a pod").object.stamp = Epoch(4);
    assert!(matches!(plan(&world).act, Some(Action::StampPod(target)) if target.name() == "c-3"));
    world.pods.get_mut(&name(3)).expect("a pod").object.stamp = EPOCH;
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-3"));
    world.pods.get_mut(&name(3)).expect("a pod").untouched = false;
    assert!(!matches!(plan(&world).act, Some(Action::Evict(_))), "one that runs is left alone");
}

#[test]
fn a_template_put_back_before_the_eviction_leaves_the_pod_alone() {
    let mut world = healthy(&[0, 1, 2], 3);
    restarting(&mut world);
    assert!(rewritten(&plan(&world)).is_some_and(|r| r.intent.is_none()));
}

#[test]
fn a_roll_stops_at_a_member_that_does_not_come_back_and_goes_on_when_the_template_is_mended() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1]);
    restarting(&mut world);
    in_a_new_pod(&mut world, 2, DatabasePhase::CrashLooping);
    let stopped = plan(&world);
    assert_eq!(stopped.act, None);
    assert!(stopped.reasons.iter().any(|r| r.verdict == Verdict::Refuse && r.rule == Rule::RollStops));
    // The policy bears one: the operation ends, and what is unavailable decides about the next.
    let bears = Limits { rollout: Roll { stop_after: 2, ..LIMITS.rollout }, ..LIMITS };
    assert!(rewritten(&plan_under(bears, &world)).is_some_and(|r| r.intent.is_none()));
    // Mended: the broken pod is of an older template again, and is made anew whoever else is away.
    outdated(&mut world, &[2]);
    let again = rewritten(&plan(&world)).and_then(|r| r.intent.clone()).map(|i| i.kind);
    assert_eq!(again, Some(OperationKind::Restart { member: voter(2), pod: Uid::new("anew") }));
}

#[test]
fn a_member_scaled_away_while_it_restarts_is_free_to_leave() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    let kind = OperationKind::Restart { member: voter(3), pod: Uid::new("uid-c-3") };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("8-restart-c-3"), begun: EPOCH, kind });
    world.pods.get_mut(&name(3)).expect("a pod").terminating = true;
    assert!(rewritten(&plan(&world)).is_some_and(|r| r.intent.is_none()));
}

#[test]
fn a_member_that_does_not_come_back_from_its_restart_and_is_wanted_no_more_is_free_to_leave() {
    let crashes = |world: &mut ObservedState| in_a_new_pod(world, 3, DatabasePhase::CrashLooping);
    let is_stuck = |world: &mut ObservedState| {
        in_a_new_pod(world, 3, DatabasePhase::Held);
        world.pods.get_mut(&name(3)).expect("a pod").stuck = Some("no node takes it".to_owned());
    };
    for does_not_come_up in [crashes, is_stuck] {
        let mut world = healthy(&[0, 1, 2, 3], 4);
        let kind = OperationKind::Restart { member: voter(3), pod: Uid::new("uid-c-3") };
        record(&mut world).intent =
            Some(Operation { operation: OperationId::new("8-restart-c-3"), begun: EPOCH, kind });
        does_not_come_up(&mut world);
        assert_eq!(plan(&world).act, None, "the roll stops at it");
        kept_for(&mut world, 3);
        written(&mut world);
        assert_eq!(record(&mut world).intent, None);
        assert!(
            matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { leaver, .. }) if leaver == voter(3))
        );
    }
}

#[test]
fn a_pod_follows_whatever_else_its_template_says_and_keeps_what_others_put_into_it() {
    let mut world = healthy(&[0, 1, 2], 3);
    for pod in world.pods.values_mut() {
        pod.revision = Some("old".into());
        pod.template.pieces.insert(7);
    }
    assert_eq!(plan(&world).act, None, "somebody put that into the pods");
    world.set.template.pieces.insert(8);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { member, .. }) if member == voter(2)));
}

#[test]
fn where_its_revision_is_known_a_pod_goes_by_that_whatever_became_of_it() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1, 2]);
    world.revisions.insert("old".to_owned(), template("new"));
    assert_eq!(plan(&world).act, None, "another pilot, and a container that admission changed");
    world.revisions.entry("old".to_owned()).or_default().pieces.insert(7);
    let taken_out = plan(&world);
    assert!(matches!(intent_of(&taken_out), Some(OperationKind::Restart { member, .. }) if member == voter(2)));
}

#[test]
fn of_several_outdated_pods_that_of_a_broken_member_is_made_anew_first() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1, 2]);
    pilot(&mut world, 0).database.phase = DatabasePhase::CrashLooping;
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { member, .. }) if member == voter(0)));
}

#[test]
fn a_refused_eviction_is_told_with_what_the_budget_said() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    world.evictions_refused.insert(Uid::new("uid-c-2"), "one may be away".to_owned());
    assert!(plan(&world).reasons.iter().any(|reason| reason.fact.contains("refused (one may be away)")));
}

#[test]
fn whoever_another_member_does_not_see_up_counts_as_unavailable() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    outdated(&mut world, &[4]);
    sees(&mut world, 0, 1, |line| line.up = Some(false));
    let plan = plan(&world);
    assert!(waits_for(&plan, Rule::RollInBudget), "{plan:?}");
    assert!(plan.reasons.iter().any(|r| r.fact.contains("c-0 does not see c-1 up")), "{plan:?}");
}

#[test]
fn a_pod_that_never_ran_wholly_is_made_anew_whoever_is_away_but_not_one_that_serves() {
    for (pending, phase, restarts) in [
        (true, DatabasePhase::Starting, true),
        (true, DatabasePhase::Serving, false),
        (false, DatabasePhase::Starting, false),
    ] {
        let mut world = healthy(&[0, 1, 2], 3);
        outdated(&mut world, &[2]);
        world.pilots.remove(&name(0));
        world.pods.get_mut(&name(2)).expect("there").pending = pending;
        pilot(&mut world, 2).database.phase = phase;
        if phase == DatabasePhase::Starting {
            assert_eq!(intent_of(&plan(&world)), None, "c-1 sees it up: its pilot has only begun anew");
            sees(&mut world, 1, 2, |line| line.up = Some(false));
        }
        assert_eq!(intent_of(&plan(&world)).is_some(), restarts, "pending: {pending}, {phase:?}");
    }
}

#[test]
fn silence_makes_no_member_broken_one_of_whose_containers_has_never_run() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[1]);
    world.pods.get_mut(&name(1)).expect("a pod").pending = true;
    pilot(&mut world, 0).database.phase = DatabasePhase::Unresponsive;
    world.pilots.get_mut(&name(1)).expect("a pilot").liveness = Liveness::Silent;
    assert_eq!(intent_of(&plan(&world)), None, "its database may serve");
    world.pilots.get_mut(&name(1)).expect("a pilot").liveness = Liveness::Live;
    pilot(&mut world, 1).database.phase = DatabasePhase::Unknown;
    assert_eq!(intent_of(&plan(&world)), None, "its pilot has just begun, and has not asked it yet");
    pilot(&mut world, 1).database.phase = DatabasePhase::Restarting;
    assert!(intent_of(&plan(&world)).is_some());
}

#[test]
fn a_broken_member_that_nobody_wants_leaves_and_is_not_made_anew() {
    let mut world = healthy(&[0, 1, 2, 3], 3);
    outdated(&mut world, &[3]);
    pilot(&mut world, 3).database.phase = DatabasePhase::CrashLooping;
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })), "{:?}", plan(&world));
}

#[test]
fn a_restart_waits_for_the_new_pod() {
    let mut world = healthy(&[0, 1, 2], 3);
    restarting(&mut world);
    world.pods.remove(&name(2));
    assert!(waits_for(&plan(&world), Rule::RollInBudget));
}

#[test]
fn a_roll_says_what_keeps_a_new_pod_from_coming_up() {
    let mut world = healthy(&[0, 1, 2], 3);
    restarting(&mut world);
    in_a_new_pod(&mut world, 2, DatabasePhase::Held);
    world.pilots.remove(&name(2));
    world.pods.get_mut(&name(2)).expect("there").stuck = Some("no node takes it".to_owned());
    let plan = plan(&world);
    let said = plan.reasons.iter().find(|reason| reason.rule == Rule::RollStops && reason.verdict == Verdict::Refuse);
    assert!(plan.act.is_none() && said.is_some_and(|said| said.fact.contains("no node takes it")), "{plan:?}");
}

#[test]
fn the_restart_of_an_only_member_ends_without_anybody_who_sees_it() {
    let mut world = healthy(&[0], 1);
    let kind = OperationKind::Restart { member: voter(0), pod: Uid::new("uid-c-0") };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("8-restart-c-0"), begun: EPOCH, kind });
    in_a_new_pod(&mut world, 0, DatabasePhase::Starting);
    assert!(waits_for(&plan(&world), Rule::PeersDecide));
    in_a_new_pod(&mut world, 0, DatabasePhase::Serving);
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.intent.is_none()));
}

#[test]
fn of_all_that_is_due_the_first_has_its_turn_and_nothing_takes_its_place() {
    /// Whoever has nothing else to do counts this one no more.
    fn counts_a_stranger(world: &mut ObservedState) {
        record(world).roster.push(voter(9));
    }
    let mut broken = with_a_lost_disk();
    outdated(&mut broken, &[1]);
    pilot(&mut broken, 1).database.phase = DatabasePhase::CrashLooping;
    assert!(matches!(intent_of(&plan(&broken)), Some(OperationKind::Restart { .. })), "before a loss is told");

    let mut lost = with_a_lost_disk();
    counts_a_stranger(&mut lost);
    assert!(rewritten(&plan(&lost)).is_some_and(|record| record.condition(DATA_LOST).is_some()));

    let mut asked = healthy(&[0, 1, 2, 3], 4);
    asks(&mut asked, 3);
    let scaled = healthy(&[0, 1, 2, 3], 3);
    for mut world in [asked, scaled] {
        sized(&mut world);
        counts_a_stranger(&mut world);
        assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })), "{:?}", plan(&world));
    }

    let mut grows = healthy(&[0, 1, 2], 4);
    newcomer(&mut grows, 3, VolumeState::Empty);
    outdated(&mut grows, &[2]);
    assert!(matches!(intent_of(&plan(&grows)), Some(OperationKind::Join { .. })), "{:?}", plan(&grows));
}

#[test]
fn who_is_away_is_made_anew_before_anybody_who_serves() {
    type Change = fn(&mut ObservedState);
    let away: [(&str, Change); 2] = [
        ("it hangs", |world| pilot(world, 1).database.phase = DatabasePhase::Unresponsive),
        ("it is cut off", |world| sees(world, 0, 1, |line| line.up = Some(false))),
    ];
    for (case, change) in away {
        let mut world = healthy(&[0, 1, 2], 3);
        outdated(&mut world, &[0, 1, 2]);
        change(&mut world);
        let next = intent_of(&plan(&world));
        assert!(
            matches!(&next, Some(OperationKind::Restart { member, .. }) if *member == voter(1)),
            "{case}: {next:?}"
        );
    }
}

#[test]
fn a_member_that_hangs_in_its_new_pod_is_made_anew_when_the_template_has_changed_again() {
    let mut world = healthy(&[0, 1, 2], 3);
    restarting(&mut world);
    in_a_new_pod(&mut world, 2, DatabasePhase::Unresponsive);
    outdated(&mut world, &[2]);
    let anew = Some(OperationKind::Restart { member: voter(2), pod: Uid::new("anew") });
    assert_eq!(intent_of(&plan(&world)), anew);
    // Another one is away, too: it may be this one that still answers.
    world.pilots.remove(&name(0));
    assert_eq!(intent_of(&plan(&world)), None);
    pilot(&mut world, 2).database.phase = DatabasePhase::CrashLooping;
    assert_eq!(intent_of(&plan(&world)), anew, "this one does not");
}

#[test]
fn who_crashes_again_and_again_under_an_operation_is_made_anew_when_the_template_has_changed() {
    let evicted = |world: &ObservedState| match plan(world).act {
        Some(Action::Evict(target)) => Some(target.name().to_owned()),
        _ => None,
    };
    for phase in [DatabasePhase::CrashLooping, DatabasePhase::JoinFailed] {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::Empty);
        joining(&mut world, 3);
        let joiner = &mut pilot(&mut world, 3).database;
        (joiner.phase, joiner.wants_start) = (phase, false);
        assert_eq!(evicted(&world), None, "it is of the present template");
        outdated(&mut world, &[3]);
        assert_eq!(evicted(&world), Some("c-3".to_owned()), "{phase:?}");
        world.set.rolls_itself = true;
        assert_eq!(evicted(&world), None, "the set's controller does that");
    }
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    outdated(&mut world, &[1]);
    pilot(&mut world, 1).database.phase = DatabasePhase::CrashLooping;
    assert_eq!(evicted(&world), Some("c-1".to_owned()), "the join waits for it");
}

#[test]
fn who_serves_nobody_is_made_anew_whoever_else_is_away() {
    let begins = |phase, seen_up| {
        let mut world = healthy(&[0, 1, 2], 3);
        outdated(&mut world, &[1]);
        world.pilots.remove(&name(0));
        pilot(&mut world, 1).database.phase = phase;
        sees(&mut world, 2, 1, |line| line.up = Some(seen_up));
        assert_eq!(intent_of(&plan(&world)), None, "it may go on in a moment");
        pilot(&mut world, 1).database.hangs = true;
        intent_of(&plan(&world)).is_some()
    };
    assert!(begins(DatabasePhase::Unresponsive, false));
    assert!(!begins(DatabasePhase::Unresponsive, true), "another one hears it still");
    assert!(!begins(DatabasePhase::Serving, false), "it may serve clients that the other one does not");
    assert!(begins(DatabasePhase::Starting, false), "it has been starting for long");
}

#[test]
fn of_several_that_are_away_the_one_that_is_down_is_made_anew_first() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[0, 1, 2]);
    pilot(&mut world, 1).database.phase = DatabasePhase::Unresponsive;
    pilot(&mut world, 1).ring = None;
    pilot(&mut world, 1).database.hangs = true;
    for other in [0, 2] {
        sees(&mut world, other, 1, |line| line.up = Some(false));
    }
    sees(&mut world, 0, 2, |line| line.up = Some(false));
    let kind = OperationKind::Restart { member: voter(1), pod: Uid::new("uid-c-1") };
    assert_eq!(intent_of(&plan(&world)), Some(kind), "c-2 is only cut off, and has to wait for it");
}

#[test]
fn who_starts_for_ever_under_an_operation_is_made_anew_when_the_template_has_changed() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    outdated(&mut world, &[1]);
    pilot(&mut world, 1).database.phase = DatabasePhase::Starting;
    pilot(&mut world, 1).ring = None;
    for other in [0, 2] {
        sees(&mut world, other, 1, |line| line.up = Some(false));
    }
    assert_eq!(plan(&world).act, None, "it may come up in a moment");
    pilot(&mut world, 1).database.hangs = true;
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-1"));
}

#[test]
fn where_all_hang_one_is_made_anew_and_the_others_when_that_one_has_come_up() {
    let all_hang = || {
        let mut world = healthy(&[0, 1, 2], 3);
        outdated(&mut world, &[0, 1, 2]);
        for n in 0..3 {
            pilot(&mut world, n).database.phase = DatabasePhase::Unresponsive;
            pilot(&mut world, n).ring = None;
            pilot(&mut world, n).database.hangs = true;
        }
        world
    };
    let begins = |world: &ObservedState| intent_of(&plan(world)).is_some();
    let mut world = all_hang();
    assert!(begins(&world), "nobody is left to say that any of them is down");
    pilot(&mut world, 0).database.hangs = false;
    assert!(!begins(&world), "it may go on in a moment");

    let evicted = |world: &ObservedState| match plan(world).act {
        Some(Action::Evict(target)) => Some(target.name().to_owned()),
        _ => None,
    };
    let mut world = all_hang();
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    assert_eq!(evicted(&world), Some("c-0".to_owned()), "likewise where an operation waits for them");
    let there = world.clone();
    world.pods.get_mut(&name(0)).expect("a pod").terminating = true;
    assert_eq!(evicted(&world), None, "it is ending");
    world.pods.remove(&name(0));
    assert_eq!(evicted(&world), None, "its new pod is on its way");
    let mut world = there;
    in_a_new_pod(&mut world, 0, DatabasePhase::Held);
    world.pods.get_mut(&name(0)).expect("a pod").revision = Some("new".into());
    for phase in [DatabasePhase::Held, DatabasePhase::Starting, DatabasePhase::Restarting, DatabasePhase::Unresponsive]
    {
        pilot(&mut world, 0).database.phase = phase;
        assert_eq!(evicted(&world), None, "it may yet come up, or hangs again: {phase:?}");
    }
    pilot(&mut world, 0).database.phase = DatabasePhase::Serving;
    let ring = [0, 1, 2].map(|n| RingMember { up: Some(n == 0), ..ring(&[n]).remove(0) });
    pilot(&mut world, 0).ring = Some(ring.to_vec().into());
    pilot(&mut world, 0).database.hangs = false;
    assert_eq!(evicted(&world), Some("c-1".to_owned()));
}

#[test]
fn who_hangs_under_an_operation_keeps_its_pod_while_the_present_template_is_as_bad() {
    let mut world = healthy(&[0, 1, 2], 3);
    restarting(&mut world);
    in_a_new_pod(&mut world, 2, DatabasePhase::CrashLooping);
    outdated(&mut world, &[1]);
    pilot(&mut world, 1).database.phase = DatabasePhase::Unresponsive;
    pilot(&mut world, 1).database.hangs = true;
    sees(&mut world, 0, 1, |line| line.up = Some(false));
    pilot(&mut world, 2).ring = None;
    assert_eq!(plan(&world).act, None, "c-2 does not come up on it");
    pilot(&mut world, 2).database.phase = DatabasePhase::Starting;
    assert!(matches!(plan(&world).act, Some(Action::Evict(target)) if target.name() == "c-1"));
}

#[test]
fn a_new_pod_that_the_set_keeps_on_the_template_before_is_left_alone() {
    for (kept_back, anew) in [(3, false), (2, true)] {
        let mut world = healthy(&[0, 1, 2], 3);
        (world.set.rolls_itself, world.set.kept_back) = (true, kept_back);
        outdated(&mut world, &[2]);
        world.pods.get_mut(&name(2)).expect("a pod").untouched = true;
        assert_eq!(matches!(plan(&world).act, Some(Action::Evict(_))), anew, "{kept_back}: {:?}", plan(&world));
    }
}

#[test]
fn nobody_is_restarted_whose_claim_somebody_has_deleted_and_the_others_are() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[1, 2]);
    world.claims.get_mut(&name(2)).expect("a claim").terminating = true;
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { member, .. }) if member.name == name(1)));
    world.claims.get_mut(&name(1)).expect("a claim").terminating = true;
    let plan = plan(&world);
    assert_eq!(plan.act, None, "{plan:?}");
    assert!(plan.reasons.iter().any(|reason| reason.rule == Rule::UnknownDataStays), "{plan:?}");
}
