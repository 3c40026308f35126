//! Orders: given, fetched and delivered, and obeyed once.

use crate::story::*;
use policies::world::PodFacts;
use protocol::command::{Command, CommandKind, CommandName, OldData, Outcome};
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, Generation, OperationId, PilotId, PilotName, Uid};
use protocol::launcher::{LauncherStatus, LeaveState, ProcessState};
use protocol::message::Message;
use protocol::promise::Promise;
use protocol::time::Millis;
use steps::durable::{Accepted, Durable};
use steps::effect::{LocalAct, StartAs};
use steps::event::Event;

#[test]
fn a_member_that_left_in_the_life_it_returned_in_can_ask_to_join_anew() {
    let mut story = Story::beside(member(), status(ProcessState::Held));
    story.tell(holds());
    story.pass(SECOND);
    story.launcher(running());
    story.acts_are(Ok(()));
    story.is_ordered(1, "2-leave-c-0", CommandKind::EndAfterLeave);
    story.acts_are(Ok(()));
    story.launcher(status(ProcessState::Stopped));
    story.tell(holds());
    assert!(story.wants_start());
}

#[test]
fn a_leave_that_the_launcher_refused_is_asked_again_until_the_launcher_shows_it() {
    let mut story = Story::beside(member(), running());
    story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
    assert_eq!(story.acts_are(Err("busy".to_owned())).len(), 1);
    assert!(story.acts.is_empty(), "not in the same instant");
    story.pass(SECOND);
    assert!(matches!(story.acts_are(Ok(()))[..], [LocalAct::Leave { .. }]));
    let mut shown = running();
    shown.leave = Some(LeaveState {
        operation: OperationId::new("2-leave-c-0"),
        tries: 1,
        running: true,
        last: None,
        done: false,
    });
    story.launcher(shown);
    story.pass(20 * SECOND);
    assert!(story.acts.is_empty());
}

#[test]
fn an_end_after_a_leave_that_an_earlier_life_did_not_bring_about_is_brought_about() {
    let mut durable = member();
    durable.left = true;
    durable.accept(Accepted {
        operation: OperationId::new("2-leave-c-0"),
        command: CommandName::EndAfterLeave,
        pod: Uid::new("pod"),
        epoch: Epoch(1),
    });
    let mut story = Story::beside(durable, running());
    assert!(matches!(story.acts_are(Ok(()))[..], [LocalAct::EndAfterLeave { .. }]));
    story.launcher(status(ProcessState::Stopped));
    story.pass(20 * SECOND);
    assert!(story.acts.is_empty());
}

#[test]
fn a_join_ordered_twice_while_it_is_under_way_starts_once() {
    let mut story = Story::new(Durable { claim: Some(Uid::new("claim-0")), ..Durable::default() });
    story.members = vec![1];
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Empty));
    let join = CommandKind::Join { cluster: ClusterId::new("k"), move_aside: None };
    story.is_ordered(1, "2-join-c-0", join.clone());
    story.is_ordered(2, "2-join-c-0", join.clone());
    assert_eq!(story.acts_are(Err("nobody to join".to_owned())).len(), 1);
    assert!(!story.wants_start(), "the pause runs");
    story.pass(SECOND);
    assert!(story.wants_start());
    story.is_ordered(3, "2-join-c-0", join);
    assert_eq!(story.acts_are(Ok(())).len(), 1);
}

#[test]
fn repeated_join_command_is_not_recorded_as_a_refusal() {
    let mut joiner = Story::new(Durable { claim: Some(claim(0)), ..Durable::default() });
    joiner.members = vec![1];
    joiner.launcher(status(ProcessState::Held));
    joiner.tell(Event::Volume(VolumeState::Empty));
    let join = CommandKind::Join { cluster: ClusterId::new("k"), move_aside: None };
    joiner.is_ordered(1, "2-join-c-0", join.clone());
    assert_eq!(joiner.acts_are(Ok(())).len(), 1);
    joiner.launcher(running());
    joiner.is_ordered(2, "2-join-c-0", join.clone());
    let Some((_, Message::Outcome { outcome, .. })) = joiner.sent.last().cloned() else { panic!("{:?}", joiner.sent) };
    assert!(joiner.acts.is_empty() && !joiner.says("rejected"), "{:?}", joiner.decisions());

    let mut coordinator = ordering();
    let [(epoch, sequence)] = announced(&coordinator, 1)[..] else { panic!("{:?}", coordinator.sent) };
    coordinator.hears(1, Message::Outcome { epoch, sequence, outcome });
    assert!(!coordinator.says("rejected"), "{:?}", coordinator.decisions());

    joiner.is_ordered(3, "3-join-c-0", join);
    assert!(joiner.says("rejected the join command of operation 3-join-c-0"), "{:?}", joiner.decisions());
}

#[test]
fn a_replacement_is_a_joiner_that_names_whom_it_replaces_and_is_nobody_it_was_before() {
    // The database's folder was lost, and what its pilot remembers was not.
    let mut story = Story::beside(member(), status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Empty));
    let replace = CommandKind::Replace { cluster: ClusterId::new("k"), identity: identity(), move_aside: None };
    story.is_ordered(1, "2-replace-c-0", replace);
    let acts = story.acts_are(Ok(()));
    let [LocalAct::Start { role: StartAs::Joiner, identity: None, replaces, .. }] = acts.as_slice() else {
        panic!("{acts:?}");
    };
    assert_eq!(replaces, &Some(identity()));
    assert_eq!(story.pilot.durable().identity, None);
    // The next one that joins on this volume replaces nobody.
    let mut next = Story::beside(story.pilot.durable().clone(), status(ProcessState::Held));
    next.tell(Event::Volume(VolumeState::Empty));
    next.is_ordered(2, "3-join-c-0", CommandKind::Join { cluster: ClusterId::new("k"), move_aside: None });
    let acts = next.acts_are(Ok(()));
    assert!(matches!(acts.as_slice(), [LocalAct::Start { role: StartAs::Joiner, replaces: None, .. }]), "{acts:?}");
}

#[test]
fn a_member_whose_database_may_come_up_refuses_to_end_for_good() {
    let told = |process: LauncherStatus, phase: DatabasePhase| {
        let mut story = Story::beside(member(), process);
        story.tell(probed(DatabaseState::bare(phase)));
        story.is_ordered(1, "2-leave-c-0", CommandKind::EndAfterLeave);
        story.acts_are(Ok(())).iter().any(|act| matches!(act, LocalAct::EndAfterLeave { .. }))
    };
    assert!(!told(running(), DatabasePhase::Starting));
    assert!(!told(running(), DatabasePhase::Serving));
    assert!(told(running(), DatabasePhase::Left));
    assert!(told(status(ProcessState::Held), DatabasePhase::Held));
}

#[test]
fn f06_an_order_of_the_coordinators_life_before_is_refused_once_its_next_life_has_asked() {
    let mut story = Story::beside(member(), running());
    story.hears(1, Message::Announce { epoch: Epoch(3), sequence: 1 });
    let Some((_, Message::Fetch { nonce, .. })) = story.sent.last().cloned() else { panic!("{:?}", story.sent) };
    // The same pod in its next life, within the Lease of the one before.
    let again = PilotId { generation: Generation(6), ..life(1) };
    let promise = Promise { epoch: Epoch(4), holder: again.clone() };
    story.tell(Event::Message(again, Message::Ask { promise, round: 1, cluster: None, roster: vec![] }));
    let command = Command {
        epoch: Epoch(3),
        sequence: 1,
        operation: OperationId::new("2-leave-c-0"),
        pod: Uid::new("pod"),
        kind: CommandKind::Decommission { identity: identity() },
    };
    story.hears(1, Message::Deliver { nonce, valid_for: Millis(3 * SECOND), command });
    let Some((_, Message::Outcome { outcome: Outcome::Refused(why), .. })) = story.sent.last() else {
        panic!("{:?}", story.sent)
    };
    assert!(why.to_string().contains("epoch 3 is lower than"), "{why}");
    assert!(story.acts.is_empty());
    // What is announced at the old epoch from now on is not even fetched.
    let before = story.sent.len();
    story.hears(1, Message::Announce { epoch: Epoch(3), sequence: 2 });
    assert_eq!(story.sent.len(), before);
}

/// A coordinator whose member c-1 ends with its pod, and is to return.
fn ordering() -> Story {
    let mut story = Story::coordinating_three();
    story.sent.clear();
    story.has_all_pods();
    story.pods.insert(name(1), PodFacts { terminating: true, ..pod(1) });
    story.sees_peers([story.peer(1, |report| report.database.terminating = true), story.peer(2, |_| {})]);
    story
}

/// The orders announced to this pilot, by epoch and number.
fn announced(story: &Story, whom: u32) -> Vec<(Epoch, u64)> {
    let announced = |(to, message): &(PilotName, Message)| {
        let Message::Announce { epoch, sequence } = message else { return None };
        (*to == name(whom)).then_some((*epoch, *sequence))
    };
    story.sent.iter().filter_map(announced).collect()
}

/// The orders delivered, each with its nonce and with how long it holds.
fn delivered(story: &Story) -> Vec<(u64, Millis, Command)> {
    let delivered = |(_, message): &(PilotName, Message)| {
        let Message::Deliver { nonce, valid_for, command } = message else { return None };
        Some((*nonce, *valid_for, command.clone()))
    };
    story.sent.iter().filter_map(delivered).collect()
}

#[test]
fn an_order_goes_to_the_one_it_is_for_once_it_is_fetched_and_a_majority_has_promised_anew() {
    let mut story = ordering();
    let [(epoch, sequence)] = announced(&story, 1)[..] else { panic!("{:?}", story.sent) };
    story.followers = vec![];
    let fetch = |epoch, nonce| Message::Fetch { epoch, sequence, nonce };
    story.hears(2, fetch(epoch, 7));
    story.hears(1, fetch(Epoch(1), 8));
    story.hears(1, fetch(epoch, 9));
    story.hears(1, fetch(epoch, 10));
    assert_eq!(delivered(&story), [], "nobody has promised since");
    story.followers = vec![2];
    story.pass(2 * SECOND);
    let [(nonce, valid_for, command)] = &delivered(&story)[..] else { panic!("{:?}", story.sent) };
    assert_eq!((*nonce, *valid_for), (9, Millis(3 * SECOND)));
    assert_eq!((command.epoch, command.sequence, &command.kind), (epoch, sequence, &CommandKind::DrainForRestart));
    assert_eq!(command.pod, Uid::new("pod-1"));
}

#[test]
fn next_drain_waits_only_until_the_last_member_serves_in_a_new_pod() {
    for (reported_pod, drains) in [("pod-1", false), ("new-pod", true)] {
        let mut story = ordering();
        story.pods.insert(name(1), PodFacts { object: object("c-1", reported_pod), ..pod(1) });
        story.pods.insert(name(2), PodFacts { terminating: true, ..pod(2) });
        story.sees_peers([
            story.peer(1, |report| report.about.pod = Uid::new(reported_pod)),
            story.peer(2, |report| report.database.terminating = true),
        ]);
        story.pass(2 * SECOND);
        assert_eq!(!announced(&story, 2).is_empty(), drains, "{reported_pod}");
    }
}

#[test]
fn an_order_whose_majority_comes_too_late_lapses_and_is_announced_anew_under_another_number() {
    let mut story = ordering();
    let [(epoch, sequence)] = announced(&story, 1)[..] else { panic!("{:?}", story.sent) };
    story.followers = vec![];
    story.hears(1, Message::Fetch { epoch, sequence, nonce: 9 });
    story.pass(3 * SECOND);
    let round = story.round();
    story.hears(2, Message::Promised { epoch, round, claim: Some(claim(2)) });
    story.followers = vec![1, 2];
    story.pass(20 * SECOND);
    assert_eq!(delivered(&story), []);
    let anew = announced(&story, 1);
    assert!(anew.len() > 1 && anew.windows(2).all(|pair| pair[0] < pair[1]), "{anew:?}");
}

#[test]
fn a_coordinator_says_which_order_was_refused_and_why() {
    let mut story = ordering();
    let [(epoch, sequence)] = announced(&story, 1)[..] else { panic!("{:?}", story.sent) };
    story.hears(1, Message::Outcome { epoch, sequence, outcome: Outcome::Refused("it is another pod".into()) });
    assert!(story.says("c-1: rejected the coordinator's command: it is another pod"));
    story.hears(1, Message::Fetch { epoch, sequence, nonce: 9 });
    assert_eq!(delivered(&story), [], "it is over");
}

/// What a pilot answers to an order of c-1.
fn answer(durable: Durable, process: LauncherStatus, volume: VolumeState, kind: CommandKind) -> Outcome {
    let mut story = Story::new(durable);
    // Nobody has recorded it.
    story.members = vec![1];
    story.launcher(process);
    story.tell(Event::Volume(volume));
    story.is_ordered(1, "2-op-c-0", kind);
    let outcome = |message: &Message| {
        if let Message::Outcome { outcome, .. } = message { Some(outcome.clone()) } else { None }
    };
    let obeyed = story.sent.iter().find_map(|(_, message)| outcome(message)).expect("answered");
    assert_eq!(story.acts.is_empty(), obeyed != Outcome::Obeyed);
    obeyed
}

#[test]
fn an_order_to_start_is_obeyed_only_where_it_can_overwrite_nothing() {
    let (held, runs) = (|| status(ProcessState::Held), running);
    let nobody = || Durable { claim: Some(claim(0)), ..Durable::default() };
    let of = |cluster: &str| Durable { cluster: Some(ClusterId::new(cluster)), ..nobody() };
    let begun = |under: &str| Durable { begun_under: Some(OperationId::new(under)), ..of("k") };
    let cluster = || ClusterId::new("k");
    let found = || CommandKind::Initialize { cluster: cluster() };
    let join = |move_aside| CommandKind::Join { cluster: cluster(), move_aside };
    let replace = || CommandKind::Replace { cluster: cluster(), identity: another(), move_aside: None };
    let under = |operation: &str| Some(OldData::BegunUnder(OperationId::new(operation)));
    let (empty, unknown) = (VolumeState::Empty, VolumeState::HoldsUnknown);
    let holds = || VolumeState::Holds(another());
    let (no, foreign, busy) = ("", "belongs to another cluster", "is already running");
    let (full, unnamed) = ("not known to be empty", "data that the command does not expect");
    let cases = [
        (nobody(), held(), empty.clone(), found(), no),
        (of("k"), held(), empty.clone(), found(), no),
        (of("another"), held(), empty.clone(), found(), foreign),
        (nobody(), held(), holds(), found(), full),
        (nobody(), held(), unknown.clone(), found(), full),
        (nobody(), held(), VolumeState::Unreadable, found(), full),
        (nobody(), runs(), empty.clone(), found(), busy),
        (begun("2-op-c-0"), held(), unknown.clone(), found(), no),
        (begun("1-op-c-0"), held(), unknown.clone(), found(), full),
        (nobody(), held(), empty.clone(), join(None), no),
        (of("k"), held(), empty.clone(), join(None), no),
        (of("another"), held(), empty.clone(), join(None), foreign),
        (of("another"), held(), empty.clone(), replace(), foreign),
        (nobody(), held(), empty.clone(), replace(), no),
        (nobody(), runs(), empty, join(None), busy),
        (nobody(), held(), holds(), join(None), unnamed),
        (nobody(), held(), holds(), join(Some(OldData::Of(identity()))), unnamed),
        (nobody(), held(), holds(), join(Some(OldData::Of(another()))), no),
        (begun("2-op-c-0"), held(), unknown.clone(), join(None), no),
        (begun("1-op-c-0"), held(), unknown.clone(), join(None), unnamed),
        (begun("1-op-c-0"), held(), unknown.clone(), join(under("1-op-c-0")), no),
        (begun("1-op-c-0"), held(), unknown.clone(), join(under("0-op-c-0")), unnamed),
        (nobody(), held(), unknown, join(under("2-op-c-0")), no),
    ];
    for (durable, process, volume, kind, why) in cases {
        let case = format!("{:?}, {volume:?}, {kind:?}, under {:?}", process.process, durable.begun_under);
        match answer(durable, process, volume, kind) {
            Outcome::Obeyed => assert_eq!(why, no, "{case}"),
            Outcome::Refused(because) => {
                assert!(!why.is_empty() && because.to_string().contains(why), "{case}: {because}")
            }
        }
    }
}

#[test]
fn an_order_to_leave_is_obeyed_only_by_the_member_it_names_and_where_its_database_runs() {
    let leave = |status, identity| {
        answer(member(), status, VolumeState::Holds(self::identity()), CommandKind::Decommission { identity })
    };
    assert_eq!(leave(running(), identity()), Outcome::Obeyed);
    assert_eq!(leave(running(), another()), Outcome::Refused("this member's host ID is not another".into()));
    let held = status(ProcessState::Held);
    assert_eq!(leave(held, identity()), Outcome::Refused("the database is not running".into()));
}

#[test]
fn old_data_is_moved_aside_before_a_member_joins_and_without_that_nothing_is_started() {
    let joining = || {
        let mut story = Story::new(Durable { left: true, ..member() });
        story.members = vec![1];
        story.launcher(status(ProcessState::Stopped));
        story.tell(holds());
        let move_aside = Some(OldData::Of(identity()));
        story.is_ordered(1, "3-join-c-0", CommandKind::Join { cluster: ClusterId::new("k"), move_aside });
        story
    };
    let moves =
        |acts: &[LocalAct]| matches!(acts, [LocalAct::MoveAside { data: OldData::Of(of), .. }] if *of == identity());
    let mut story = joining();
    assert!(!story.wants_start());
    assert!(moves(&story.acts_are(Ok(()))));
    assert_eq!(starts(story.acts_are(Ok(()))), [(StartAs::Joiner, None)]);
    let durable = story.pilot.durable();
    assert_eq!((&durable.identity, durable.left), (&None, false));

    let mut story = joining();
    assert!(moves(&story.acts_are(Err("the disk is read-only".to_owned()))));
    story.pass(10 * SECOND);
    assert_eq!(story.acts, []);
    let trouble = story.pilot.state(at(story.now)).me.trouble;
    assert_eq!(trouble.as_deref(), Some("moving old data aside: the disk is read-only"));
    assert!(story.wants_start(), "it can be ordered again");
}

#[test]
fn an_order_that_was_not_fetched_from_its_sender_or_comes_too_late_is_not_obeyed() {
    let told = |from: u32, epoch: u64, pod: &str, later: u64, nonce_off: u64| {
        let mut story = Story::beside(member(), running());
        story.hears(1, Message::Announce { epoch: Epoch(3), sequence: 1 });
        let nonce = story.sent.iter().find_map(|(_, message)| nonce(message)).expect("fetches it") + nonce_off;
        story.hears(1, Message::Announce { epoch: Epoch(3), sequence: 2 });
        story.now += later;
        let command = Command {
            epoch: Epoch(epoch),
            sequence: 1,
            operation: OperationId::new("2-return-c-0"),
            pod: Uid::new(pod),
            kind: CommandKind::DrainForRestart,
        };
        let deliver = Message::Deliver { nonce, valid_for: Millis(2 * SECOND), command };
        story.hears(from, deliver.clone());
        let obeyed = story.acts.len();
        story.hears(from, deliver);
        assert_eq!(story.acts.len(), obeyed, "a number is good for one order");
        obeyed == 1
    };
    assert!(told(1, 3, "pod", 2 * SECOND - 1, 0));
    assert!(!told(2, 3, "pod", 0, 0), "from another");
    assert!(!told(1, 4, "pod", 0, 0), "of another epoch");
    assert!(!told(1, 3, "another pod", 0, 0), "for another pod");
    assert!(!told(1, 3, "pod", 2 * SECOND, 0), "too late");
    assert!(!told(1, 3, "pod", 0, 9), "by a number that was never drawn");
}

#[test]
fn an_order_to_return_is_given_again_every_five_seconds_for_as_long_as_its_member_serves_on() {
    let mut story = ordering();
    let mut times = vec![story.now];
    for _ in 0..160 {
        let before = announced(&story, 1).len();
        story.pass(100);
        story.hears(1, Message::LookAtMe);
        if announced(&story, 1).len() > before {
            times.push(story.now);
        }
    }
    let pauses: Vec<u64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(pauses, [5 * SECOND; 3]);
}

#[test]
fn an_order_is_delivered_only_while_somebody_is_heard() {
    for lonely in [false, true] {
        let mut story = ordering();
        let peers = [story.peer(1, |report| report.database.terminating = true), story.peer(2, |_| {})];
        story.pass(3 * SECOND - 500);
        story.sees_lately(lonely, peers);
        let [(epoch, sequence)] = announced(&story, 1)[..] else { panic!("{:?}", story.sent) };
        story.hears(1, Message::Fetch { epoch, sequence, nonce: 7 });
        assert_eq!(delivered(&story).is_empty(), lonely);
    }
}

#[test]
fn a_member_may_begin_with_any_version_where_there_is_no_data() {
    for (volume, joins) in [(VolumeState::Empty, true), (VolumeState::HoldsUnknown, false)] {
        let mut story = Story::new(Durable { begun_under: Some(OperationId::new("2-join-c-0")), ..Durable::default() });
        story.members = vec![1];
        story.launcher(status(ProcessState::Held));
        story.tell(versions("4.1.10", "5.0.9"));
        story.tell(Event::Volume(volume));
        story.is_ordered(1, "2-join-c-0", CommandKind::Join { cluster: ClusterId::new("k"), move_aside: None });
        assert_eq!(story.starts(), joins);
    }
}

#[test]
fn member_outside_its_group_is_stopped_only_for_its_replacement() {
    let stops = |operation: &str| {
        let mut story = Story::of_database(&policies::database::mysql::TRAITS);
        story.launcher(running());
        story.tell(probed(DatabaseState::bare(DatabasePhase::Starting)));
        story.is_ordered(1, operation, CommandKind::EndAfterLeave);
        story.acts_are(Ok(())).iter().any(|act| matches!(act, LocalAct::EndAfterLeave { .. }))
    };
    assert!(stops("2-replace-c-0"));
    assert!(!stops("2-leave-c-0"));
}
