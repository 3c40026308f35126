//! What a pilot tells of itself, of others and of its decisions.

use crate::story::*;
use policies::plan::{Reason, Rule, Verdict};
use policies::world::{Kept, PodFacts};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::epoch::Epoch;
use protocol::id::{OperationId, PilotName, Uid};
use protocol::launcher::{LauncherStatus, LeaveState, ProcessState};
use protocol::report::{Brief, OperationReport, Report, Role};
use protocol::time::Millis;
use steps::decisions::Log;
use steps::event::Event;
use steps::kubernetes::call::{Call, Failure};

fn reason(fact: &str) -> Reason {
    Reason { verdict: Verdict::Wait, subject: "c-1".to_owned(), rule: Rule::AllServing, fact: fact.to_owned() }
}

#[test]
fn the_log_keeps_the_last_hundred_decisions_and_none_that_only_counts_on() {
    let mut log = Log::default();
    let mut enter = |fact: &str| log.enter(at(1), Epoch(1), vec![reason(fact)]).map(|entry| entry.number);
    let entered = [enter("1 of 9 bytes"), enter("2 of 9 bytes"), enter("all bytes"), enter("3 of 9 bytes")];
    assert_eq!(entered, [Some(1), None, Some(2), Some(3)]);
    for round in 0..60 {
        enter(if round % 2 == 0 { "it joins" } else { "it leaves" });
    }
    assert_eq!(log.entries().count(), 63);
    for round in 0..60 {
        log.enter(at(1), Epoch(1), vec![reason(if round % 2 == 0 { "it joins" } else { "it leaves" })]);
    }
    let numbers: Vec<u64> = log.entries().map(|entry| entry.number).collect();
    assert_eq!(numbers, (24..=123).collect::<Vec<u64>>());
}

#[test]
fn a_decision_names_what_was_done_or_refused_before_what_waits_and_nothing_is_no_decision() {
    let mut log = Log::default();
    let all = [Verdict::Wait, Verdict::Done, Verdict::Refuse].map(|verdict| Reason { verdict, ..reason("so it is") });
    let entry = log.enter(at(1), Epoch(1), all.to_vec()).expect("new");
    let order: Vec<Verdict> = entry.reasons.iter().map(|reason| reason.verdict).collect();
    assert_eq!(order, [Verdict::Refuse, Verdict::Done, Verdict::Wait]);
    assert_eq!(log.enter(at(1), Epoch(1), vec![]), None);
    assert!(log.enter(at(1), Epoch(1), all.to_vec()).is_some(), "it is so again");
}

#[test]
fn the_last_hundred_decisions_heard_of_others_are_kept() {
    let mut story = Story::one_of_three();
    let brief = |number| Brief { epoch: Epoch(2), number, text: String::new(), age: None };
    for (from, to) in [(0, 60), (60, 100), (100, 160)] {
        let tells = |report: &mut Report| report.why = (from..to).map(brief).collect();
        story.sees_peers([story.peer(1, tells)]);
    }
    assert_eq!(story.pilot.decisions().heard, (60..160).map(brief).collect::<Vec<_>>());
}

#[test]
fn long_decision_of_a_rule_keeps_its_values_and_gets_an_age() {
    let mut log = Log::default();
    let fact = format!("scaling c from 4 to 3 members, because {} (cpu.cores is 0.1)", "é".repeat(200));
    log.enter(at(1_000), Epoch(1), vec![Reason { rule: Rule::PolicyRule, ..reason(&fact) }]);
    log.renew_ages(at(51_000));
    let brief = log.briefs().remove(0);
    assert!(brief.text.len() <= Brief::LONGEST);
    assert!(brief.text.contains("from 4 to 3 members") && brief.text.contains("é…é"), "{}", brief.text);
    assert!(brief.text.ends_with("(cpu.cores is 0.1)"), "{}", brief.text);
    assert_eq!(brief.age, Some(at(51_000).since(at(1_000)).into()));
}

#[test]
fn a_coordinator_tells_its_last_four_decisions_each_cut_to_what_gossip_carries() {
    let mut story = Story::coordinating_three();
    story.fails = |call| {
        let long = || Failure::Unreadable("what it says goes on ".repeat(20));
        (*call == Call::ListPods).then(long)
    };
    story.pass(15 * SECOND);
    story.fails = |_| None;
    story.set = false;
    story.pass(15 * SECOND);
    let why = story.report().why;
    let starts: Vec<&str> = why.iter().map(|brief| brief.text.split(']').next().expect("some")).collect();
    assert_eq!(
        starts,
        ["c acts [StampFirst", "c acts [StampFirst", "api waits [UnknownHolds", "StatefulSet waits [UnknownHolds"]
    );
    assert_eq!(why[2].text.len(), Brief::LONGEST);
    story.tell(Event::Terminate);
    assert_eq!(story.report().why, [], "whoever does not coordinate decides nothing");
}

#[test]
fn people_are_told_of_acts_and_of_refusals_and_not_of_what_waits() {
    let mut story = Story::one_of_three_with(|setup| setup.document = Some(Kept::Object));
    story.fails = |call| matches!(call, Call::GetDocument(_)).then(forbidden);
    story.pass(15 * SECOND);
    story.has_all_pods();
    story.pods.insert(name(1), PodFacts { terminating: true, ..pod(1) });
    story.sees_peers([story.peer(1, |report| report.database.terminating = true), story.peer(2, |_| {})]);
    story.set = false;
    story.pass(15 * SECOND);
    assert!(story.says("the StatefulSet does not exist"));
    let mut events: Vec<(&str, bool)> = story
        .calls
        .iter()
        .filter_map(|(_, call)| if let Call::PostEvent(event) = call { Some(event) } else { None })
        .map(|event| (event.reason.as_str(), event.warning))
        .collect();
    events.dedup();
    assert_eq!(events, [("DocumentSize", true), ("ReturnOnClaim", false)]);
}

#[test]
fn what_changes_is_published_once_and_at_most_ten_times_a_second() {
    let mut story = Story::beside(member(), running());
    story.pass(5 * SECOND);
    story.published.clear();
    story.pass(5 * SECOND);
    assert!(story.published.is_empty(), "{:?}", story.published);
    let from = story.now;
    for load in 0..100 {
        story.now += 10;
        story.tell(probed(DatabaseState { load: Some(load), ..DatabaseState::bare(DatabasePhase::Serving) }));
    }
    let after: Vec<u64> = story.published.iter().map(|published| published - from).collect();
    assert_eq!(after, (0..10).map(|n| 10 + 100 * n).collect::<Vec<u64>>());
}

#[test]
fn where_a_database_stands_is_told_by_its_launcher_and_by_itself() {
    use DatabasePhase::*;
    let running = || Some(ProcessState::Running { pid: 7, since: Millis(1) });
    let backoff = |crash_loop| Some(ProcessState::Backoff { failures: 1, crash_loop, left: Millis(1) });
    let cases = [
        (None, Serving, Unknown),
        (None, Joining, Unknown),
        (None, Left, Left),
        (None, Starting, Unknown),
        (None, Held, Unknown),
        (Some(ProcessState::Held), Serving, Held),
        (Some(ProcessState::Stopped), Serving, Stopped),
        (backoff(true), Serving, CrashLooping),
        (backoff(false), Serving, Restarting),
        (Some(ProcessState::Draining { pid: 7 }), Serving, Draining),
        (Some(ProcessState::Stopping { pid: 7 }), Serving, Draining),
        (running(), Held, Starting),
        (running(), Stopped, Starting),
        (running(), Serving, Serving),
        (running(), CrashLooping, Starting),
        (running(), Unresponsive, Unresponsive),
        (running(), Draining, Unresponsive),
    ];
    for (process, seen, told) in cases {
        let mut story = Story::new(member());
        let runs = process.as_ref().is_some_and(|process| {
            !matches!(process, ProcessState::Held | ProcessState::Stopped | ProcessState::Backoff { .. })
        });
        story.tell(Event::Launcher(process.clone().map(|process| Box::new(status(process)))));
        story.tell(probed(DatabaseState::bare(seen)));
        let database = story.report().database;
        assert_eq!((database.phase, database.pid), (told, runs.then_some(7)), "{process:?}, {seen:?}");
    }
}

#[test]
fn a_database_whose_leave_runs_is_leaving_as_long_as_it_says_nothing_else() {
    for (running_leave, seen, told) in [
        (true, DatabasePhase::Serving, DatabasePhase::Leaving),
        (true, DatabasePhase::Unknown, DatabasePhase::Leaving),
        (true, DatabasePhase::Left, DatabasePhase::Left),
        (false, DatabasePhase::Serving, DatabasePhase::Serving),
    ] {
        let operation = OperationId::new("2-leave-c-0");
        let leave = Some(LeaveState { operation, tries: 1, running: running_leave, last: None, done: false });
        let mut story = Story::beside(member(), LauncherStatus { leave, ..running() });
        story.tell(probed(DatabaseState::bare(seen)));
        assert_eq!(story.report().database.phase, told);
    }
}

#[test]
fn what_a_database_sees_of_the_others_is_told_anew_when_it_changes() {
    let mut story = Story::beside(member(), running());
    for status in [RingStatus::Normal, RingStatus::Normal, RingStatus::Leaving] {
        let ring = || Some(vec![RingMember { identity: another(), status, up: Some(true) }].into());
        let state = DatabaseState { ring: ring(), ..DatabaseState::bare(DatabasePhase::Serving) };
        story.tell(probed(state));
        assert_eq!(story.report().ring, ring());
    }
}

#[test]
fn the_state_names_everybody_in_order_and_those_that_run_another_policy() {
    let mut story = Story::one_of_three();
    let other = |report: &mut Report| report.about.policy = "another".to_owned();
    story.sees_peers([story.peer(10, other), story.peer(2, |_| {})]);
    let state = story.pilot.state(at(story.now));
    let names: Vec<&PilotName> = state.members.iter().map(|member| &member.name).collect();
    assert_eq!(names, [&name(0), &name(2), &name(10)]);
    assert_eq!(state.policy.differing, [name(10)]);
}

#[test]
fn policy_of_a_pilot_that_was_scaled_in_does_not_differ() {
    let mut story = Story::one_of_three();
    let silent = |ordinal| {
        let (ordinal, mut peer) = story.peer(ordinal, |report| report.about.policy = "another".to_owned());
        peer.liveness = protocol::view::Liveness::Silent;
        (ordinal, peer)
    };
    let peers = [silent(2), silent(3)];
    story.sees_peers(peers);
    assert_eq!(story.pilot.state(at(story.now)).policy.differing, [name(2)]);
}

#[test]
fn the_operation_under_way_and_why_nothing_is_decided_are_known_from_the_coordinators_word() {
    let mut story = Story::one_of_three();
    let operation = OperationReport {
        operation: OperationId::new("3-join-c-2"),
        kind: "join".to_owned(),
        subject: "c-2".to_owned(),
        step: "it streams".to_owned(),
    };
    let leads = |report: &mut Report| {
        report.mesh.role = Role::Coordinator { epoch: Epoch(3), degraded: Some("nobody answers".to_owned()) };
        report.operation = Some(operation.clone());
    };
    story.sees_peers([story.peer(1, leads), story.peer(2, |_| {})]);
    let state = story.pilot.state(at(story.now));
    assert_eq!(state.operation, Some(operation.clone()));
    let coordinator = state.coordinator.expect("it is named");
    assert_eq!((coordinator.degraded.as_deref(), coordinator.promises), (Some("nobody answers"), None));
}

#[test]
fn people_are_told_the_same_once_a_minute_where_the_api_keeps_nothing_of_it() {
    let mut story = Story::one_of_three_with(|setup| setup.document = Some(Kept::Object));
    story.objects = true;
    story.pods = [0, 1, 2].map(|ordinal| (name(ordinal), pod(ordinal))).into();
    story.pass(15 * SECOND);
    let told = |story: &Story| story.count(|call| matches!(call, Call::TellPilot { .. }));
    let before = told(&story);
    assert!(before >= 3, "each pilot's object is made");
    story.pass(60 * SECOND);
    assert!((1..=6).contains(&(told(&story) - before)), "{} times", told(&story) - before);
}

#[test]
fn what_people_were_told_before_counts_no_more_once_the_answer_to_something_newer_was_lost() {
    let mut story = Story::one_of_three_with(|setup| setup.document = Some(Kept::Object));
    story.objects = true;
    story.pods = [0, 1, 2].map(|ordinal| (name(ordinal), pod(ordinal))).into();
    story.pods.get_mut(&name(0)).expect("its own").object.uid = Uid::new("pod");
    story.pass(15 * SECOND);
    story.lost = |call| matches!(call, Call::TellPilot { .. });
    let hangs = DatabaseState { identity: Some(identity()), ..DatabaseState::bare(DatabasePhase::Unresponsive) };
    story.tell(probed(hangs));
    story.pass(12 * SECOND);
    story.lost = |_| false;
    story.tell(serving());
    story.pass(12 * SECOND);
    let own = |(_, call): &(_, Call)| {
        if let Call::TellPilot { name: of, status, .. } = call {
            (*of == name(0)).then_some(status.database)
        } else {
            None
        }
    };
    let told: Vec<DatabasePhase> = story.calls.iter().filter_map(own).collect();
    assert!(told.contains(&DatabasePhase::Unresponsive), "{told:?}");
    assert_eq!(told.last(), Some(&DatabasePhase::Serving), "{told:?}");
}
