//! The cluster document in the API.

use crate::world::*;
use policies::decide::without_majority;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Rule, Verdict};
use policies::policy::Limits;
use policies::world::digests::Digests;
use policies::world::{DocumentStatus, Kept, ObservedState, Size, StatusCondition, Truth};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::OperationId;
use protocol::rebuild::RebuildStage;
use protocol::record::{Condition, OperationKind};
use protocol::view::Liveness;

#[test]
fn a_set_gets_the_size_that_the_document_asks_for_whatever_somebody_set_there() {
    for stands in [3, 6] {
        let mut world = healthy(&[0, 1, 2], stands);
        asks(&mut world, 4);
        assert!(matches!(plan(&world).act, Some(Action::Scale(_, Size { now: 4, .. }))), "{:?}", plan(&world));
    }
}

#[test]
fn a_document_may_ask_for_as_many_as_the_policy_allows_and_no_more() {
    let limits = Limits { max: 5, ..LIMITS };
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 5);
    assert!(matches!(plan_under(limits, &world).act, Some(Action::Scale(_, Size { now: 5, .. }))));
    asks(&mut world, 6);
    let Some(Action::WriteRecord(_, written)) = plan_under(limits, &world).act else { panic!("it is not refused") };
    assert!(written.condition(SIZE_REFUSED).is_some_and(|said| said.message.contains("at most 5")));
}

#[test]
fn members_that_the_document_asks_no_more_for_leave_before_their_pods_end() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    asks(&mut world, 3);
    assert_eq!(scaled(&mut world), Size { now: 4, wanted: 3 });
    let Some(OperationKind::Decommission { leaver, .. }) = intent_of(&plan(&world)) else {
        panic!("{:?}", plan(&world));
    };
    assert_eq!(leaver, voter(3));
    world.pilots.get_mut(&name(0)).expect("there").liveness = Liveness::Silent;
    let plan = plan(&world);
    assert_eq!(intent_of(&plan), None);
    assert!(plan.reasons.iter().any(|r| r.verdict == Verdict::Wait && r.rule == Rule::AllServing), "{plan:?}");
}

#[test]
fn members_that_the_document_asks_for_again_stay_though_others_have_left_for_it() {
    let mut world = healthy(&[0, 1, 2, 3, 4, 5], 6);
    asks(&mut world, 3);
    sized(&mut world);
    written(&mut world);
    assert!(
        matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { granted: true, .. })),
        "{:?}",
        plan(&world)
    );
    asks(&mut world, 6);
    sized(&mut world);
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true), "{:?}", plan(&world));

    record(&mut world).intent = None;
    gone(&mut world, 5);
    retired(&mut world, 5, "9-leave");
    asks(&mut world, 3);
    sized(&mut world);
    written(&mut world);
    asks(&mut world, 5);
    assert_eq!(scaled(&mut world), plainly(5));
    assert_eq!(rewritten(&plan(&world)).map(|record| record.intent.is_none()), Some(true), "{:?}", plan(&world));
}

#[test]
fn a_join_that_fails_again_and_again_is_called_off_by_a_document_that_asks_for_it_no_more() {
    for phase in [DatabasePhase::CrashLooping, DatabasePhase::JoinFailed] {
        let mut world = healthy(&[0, 1, 2], 4);
        newcomer(&mut world, 3, VolumeState::Begun(OperationId::new("9-join")));
        joining(&mut world, 3);
        let database = &mut pilot(&mut world, 3).database;
        (database.phase, database.wants_start) = (phase, false);
        asks(&mut world, 3);
        let mut takes_over = world.clone();
        pilot(&mut takes_over, 3).database.phase = DatabasePhase::Joining;
        assert_eq!(scaled(&mut takes_over), Size { now: 4, wanted: 3 }, "it may be a member any moment");
        assert_eq!(scaled(&mut world), plainly(3), "{phase:?}");
        world.pods.remove(&name(3));
        written(&mut world);
        assert_eq!(record(&mut world).intent, None, "{phase:?}");
    }
}

#[test]
fn a_size_that_the_document_may_not_have_ends_nothing_and_is_told_until_it_is_withdrawn() {
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 2);
    written(&mut world);
    assert!(record(&mut world).condition(SIZE_REFUSED).is_some_and(|said| said.message.contains("at least 3")));
    let Some(Action::Tell(_, _, status)) = plan(&world).act else { panic!("{:?}", plan(&world)) };
    assert!(status.conditions.iter().any(|one| one.kind == SIZE_REFUSED && one.status == Truth::True));
    world.document.as_mut().expect("there").status = Some(*status);
    assert_eq!(plan(&world).act, None, "it is told once");
    asks(&mut world, 3);
    written(&mut world);
    assert_eq!(record(&mut world).conditions, vec![]);
}

#[test]
fn a_document_tells_who_serves_and_what_is_under_way_and_when_a_condition_changed() {
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 3);
    let told = |world: &ObservedState| match plan(world).act {
        Some(Action::Tell(_, _, status)) => *status,
        other => panic!("nothing is told: {other:?}"),
    };
    let mut first = told(&world);
    assert_eq!((first.members, first.serving, first.observed_generation), (3, 3, 2));
    assert!(first.conditions.iter().all(|condition| condition.observed_generation == 2), "{first:?}");
    for condition in &mut first.conditions {
        condition.last_transition_time = Some("then".to_owned());
    }
    let before = first.clone();
    world.document.as_mut().expect("there").status = Some(first);
    assert_eq!(plan(&world).act, None);
    world.pilots.get_mut(&name(2)).expect("there").liveness = Liveness::Silent;
    let then = told(&world);
    assert_eq!(then.serving, 2);
    let why = |status: &DocumentStatus| status.conditions.first().map(|ready| ready.reason.clone());
    assert_eq!((why(&before), why(&then)), (Some("AllServing".to_owned()), Some("MembersAway".to_owned())));
    let when =
        |kind: &str| then.conditions.iter().find(|one| one.kind == kind).expect("told").last_transition_time.clone();
    assert_eq!((when("Ready"), when("Progressing")), (None, Some("then".to_owned())));
    world.pods.get_mut(&name(2)).expect("there").stuck = Some("no node takes it".to_owned());
    let ready = told(&world).conditions.swap_remove(0);
    assert_eq!(ready.message, "2 of 3 members are serving; c-2: no node takes it");
}

#[test]
fn a_document_that_cannot_be_read_says_so_and_the_set_keeps_its_size() {
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 3);
    let document = world.document.as_mut().expect("there");
    (document.size, document.faults) = (None, Some("line 3: spec.members is `many`".to_owned()));
    let Some(Action::Tell(_, _, status)) = plan(&world).act else { panic!("{:?}", plan(&world)) };
    let rendered = status.conditions.iter().find(|one| one.kind == "Rendered").expect("told");
    assert_eq!((rendered.status, rendered.reason.as_str()), (Truth::False, "Unreadable"));
    assert!(rendered.message.contains("line 3"));
}

/// A size was refused for this.
fn was_refused(world: &mut ObservedState, rule: Rule) {
    let (kind, reason) = (SIZE_REFUSED.to_owned(), rule.word().to_owned());
    record(world).say(Condition { kind, status: true, reason, message: String::new(), approval: None });
}

#[test]
fn a_size_that_gave_way_to_a_roll_is_refused_until_that_is_over_and_every_other_until_it_is_withdrawn() {
    let refused = |rule: Rule, rolls: bool| {
        let mut world = healthy(&[0, 1, 2], 3);
        was_refused(&mut world, rule);
        asks(&mut world, 3);
        if rolls {
            runs(&mut world, 0, "4.1.10");
            runs(&mut world, 1, "5.0.9");
        }
        rewritten_by_size(&world).is_none_or(|record| record.condition(SIZE_REFUSED).is_some())
    };
    assert_eq!([refused(Rule::OneVersion, true), refused(Rule::OneVersion, false)], [true, false]);
    assert_eq!([refused(Rule::Bounds, true), refused(Rule::Bounds, false)], [false, false]);
}

fn rewritten_by_size(world: &ObservedState) -> Option<protocol::record::ClusterState> {
    match plan(world).act {
        Some(Action::WriteRecord(_, record)) => Some(*record),
        _ => None,
    }
}

#[test]
fn while_members_run_two_release_lines_a_document_gets_no_more_pods_and_may_have_fewer() {
    for (asked, scales) in [(5, false), (3, true)] {
        let mut world = healthy(&[0, 1, 2], 4);
        runs(&mut world, 0, "4.1.10");
        runs(&mut world, 1, "5.0.9");
        asks(&mut world, asked);
        assert_eq!(matches!(plan(&world).act, Some(Action::Scale(..))), scales, "{asked}: {:?}", plan(&world));
    }
}

#[test]
fn what_a_roll_has_refused_stays_refused_while_it_restarts_members_for_a_document_that_still_asks() {
    for document in [true, false] {
        let mut world = healthy(&[0, 1, 2], 3);
        was_refused(&mut world, Rule::OneVersion);
        if document {
            asks(&mut world, 4);
        }
        outdated(&mut world, &[2]);
        let plan = plan(&world);
        let record = rewritten(&plan).expect("a restart begins");
        assert!(matches!(record.intent.as_ref().map(|i| &i.kind), Some(OperationKind::Restart { .. })), "{plan:?}");
        assert_eq!(record.condition(SIZE_REFUSED).is_some(), document);
    }
}

#[test]
fn of_a_size_that_a_document_may_not_have_not_even_the_first_step_is_done() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    asks(&mut world, 1);
    written(&mut world);
    assert_eq!((intent_of(&plan(&world)), record(&mut world).intent.is_none()), (None, true), "{:?}", plan(&world));
}

#[test]
fn who_is_beyond_the_set_already_leaves_as_its_pod_ends_where_the_document_asks_for_no_other_size() {
    let mut world = healthy(&[0, 1, 2, 4], 3);
    one_copy(&mut world);
    asks(&mut world, 3);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })), "{:?}", plan(&world));
    asks(&mut world, 4);
    assert_eq!(scaled(&mut world), Size { now: 5, wanted: 4 });
}

/// What a document is told under this type.
fn told(world: &ObservedState, kind: &str) -> Option<(Truth, String)> {
    let Some(Action::Tell(_, _, status)) = without_majority(world).expect("coordinates").act else {
        panic!("nothing is told")
    };
    let said = |one: StatusCondition| (one.status, one.reason);
    status.conditions.into_iter().find(|one| one.kind == kind).map(said)
}

#[test]
fn a_document_tells_whether_the_cluster_is_as_it_was_asked() {
    let mut world = healthy(&[0, 1, 2], 3);
    for (asked, moving) in [(3, (Truth::False, "AtRest")), (4, (Truth::True, "Size"))] {
        asks(&mut world, asked);
        assert_eq!(told(&world, "Progressing"), Some((moving.0, moving.1.to_owned())));
    }
    assert_eq!(told(&world, "Rendered"), None, "the set was made from no document");
    for (made_of, rendered) in [
        ("heap=1,image=2", (Truth::True, "AsWritten")),
        ("heap=1,image=3", (Truth::False, "NotRendered")),
        ("0123456789abcdef", (Truth::Unknown, "NotComparable")),
    ] {
        world.set.document = Some(Digests::read(made_of));
        assert_eq!(told(&world, "Rendered"), Some((rendered.0, rendered.1.to_owned())));
    }
}

#[test]
fn a_document_names_the_fields_that_are_not_applied_and_tells_to_render_it_to_where_it_is_kept() {
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 3);
    world.set.document = Some(Digests::read("grace=0,heap=0,image=2"));
    for kept in Kept::ALL {
        world.document.as_mut().expect("there").kept = kept;
        let Some(Action::Tell(_, _, status)) = without_majority(&world).expect("coordinates").act else {
            panic!("nothing is told")
        };
        let remedy = format!("`pilot render --document={} -f FILE", kept.word());
        let tells = |message: &str| message.contains(&remedy) && message.contains(": spec.grace, spec.heap. ");
        assert!(status.conditions.iter().any(|one| tells(&one.message)), "{status:?}");
    }
}

#[test]
fn a_document_tells_that_a_roll_stops_at_a_member_whose_new_pod_does_not_come_up() {
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 3);
    outdated(&mut world, &[2]);
    written(&mut world);
    let reason = |world: &ObservedState| told(world, "Progressing").map(|(_, reason)| reason).unwrap_or_default();
    let pod = world.pods.get_mut(&name(2)).expect("there");
    pod.stuck = Some("its image cannot be had".to_owned());
    assert_eq!(reason(&world), "Operation", "it is still its old pod");
    world.pods.get_mut(&name(2)).expect("there").revision = Some("new".into());
    assert_eq!(reason(&world), "RollStops");
    world.pods.get_mut(&name(2)).expect("there").stuck = None;
    assert_eq!(reason(&world), "Operation");
}

#[test]
fn new_datacenter_is_ready_only_after_its_rebuild() {
    let mut world = healthy(&[0, 1, 2], 3);
    asks(&mut world, 3);
    for (stage, ready, reason) in
        [(RebuildStage::Awaited, Truth::False, "RebuildNeeded"), (RebuildStage::Complete, Truth::True, "AllServing")]
    {
        record(&mut world).jobs.rebuild.stage = Some(stage);
        assert_eq!(told(&world, "Ready"), Some((ready, reason.to_owned())));
    }
}

#[test]
fn a_cluster_without_members_is_not_ready() {
    let mut world = healthy(&[], 3);
    newcomer(&mut world, 0, VolumeState::Empty);
    asks(&mut world, 3);
    assert_eq!(told(&world, "Ready").map(|(ready, _)| ready), Some(Truth::False));
    world.record = None;
    assert_eq!(told(&world, "Ready"), Some((Truth::False, "NotFounded".to_owned())));
}

#[test]
fn fewer_members_are_not_followed_before_it_is_known_whether_they_are_enough() {
    let mut world = healthy(&[0, 1, 2, 3, 4, 5], 6);
    asks(&mut world, 2);
    for ordinal in 0..6 {
        pilot(&mut world, ordinal).database.replication = None;
    }
    assert!(!matches!(plan(&world).act, Some(Action::Scale(..))), "{:?}", plan(&world));
}
