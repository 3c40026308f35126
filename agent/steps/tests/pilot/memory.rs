//! What a pilot remembers, and what it does where that is gone, older or cannot be written.

use crate::story::*;
use protocol::command::{Command, CommandKind, CommandName, Outcome};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{DatabaseIdentity, OperationId, Uid, Voter};
use protocol::launcher::{LauncherStatus, ProcessState, StartPermission};
use protocol::message::Message;
use protocol::promise::{Promise, Refusal};
use protocol::record::{ClusterState, MemberRecord, Operation, OperationKind, Retirement};
use protocol::time::Millis;
use steps::durable::{Accepted, Durable};
use steps::effect::{Effect, LocalAct};
use steps::event::Event;
use steps::kubernetes::call::Call;

#[test]
fn a_member_whose_memory_was_lost_returns_by_the_records_word_for_its_claim() {
    let mut story = Story::beside(Durable::default(), status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::HoldsUnknown));
    story.pass(SECOND);
    assert!(story.acts_are(Ok(())).iter().any(is_start));
    assert_eq!(story.pilot.durable().identity, Some(identity()));
}

#[test]
fn a_member_whose_memory_was_lost_while_its_database_runs_is_that_member_again_and_obeys_its_leave() {
    let mut story = Story::beside(Durable::default(), running());
    let mut seen = DatabaseState::bare(DatabasePhase::Serving);
    seen.identity = Some(identity());
    story.tell(probed(seen));
    story.pass(SECOND);
    story.acts_are(Ok(()));
    story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
    assert!(story.acts_are(Ok(())).iter().any(|a| matches!(a, LocalAct::Leave { .. })));
}

#[test]
fn what_a_replacement_began_is_not_the_lost_members_whatever_an_older_record_says_of_its_claim() {
    let begun_under = OperationId::new("2-replace-c-0");
    let replaces = Some(identity());
    let durable = Durable { begun_under: Some(begun_under.clone()), replaces, ..Durable::default() };
    let mut story = Story::beside(durable, status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Begun(begun_under)));
    story.pass(10 * SECOND);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
    assert_eq!(story.pilot.durable().identity, None);
}

#[test]
fn who_waits_to_start_on_the_claim_before_its_own_learns_of_its_own_and_asks_ever_less_often() {
    let mut story = Story::new(Durable::default());
    story.members = vec![1];
    story.claims.insert(name(0), unmarked(7));
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Empty));
    assert_eq!(story.report().about.claim, Some(claim(7)), "as the server says that lags behind");
    story.claims.insert(name(0), unmarked(0));
    story.pass(10 * SECOND);
    assert_eq!(story.report().about.claim, Some(claim(0)));
    let readings = |story: &Story| story.calls.iter().filter(|(_, call)| *call == Call::GetOwnClaim).count();
    story.pass(1_000 * SECOND);
    let before = readings(&story);
    assert!(before < 12, "{before} readings in 1,000 s");
    story.pass(1_000 * SECOND);
    assert!((3..=4).contains(&(readings(&story) - before)), "one in five minutes");
}

#[test]
fn who_runs_on_the_claim_before_its_own_learns_of_its_own_too_and_soon_asks_no_more_than_once_an_hour() {
    let mut story = Story::new(member());
    story.claims.insert(name(0), unmarked(7));
    story.launcher(running());
    story.pass(2 * SECOND);
    assert_eq!(story.report().about.claim, Some(claim(7)), "as the server says that lags behind");
    story.claims.insert(name(0), unmarked(0));
    story.pass(120 * SECOND);
    assert_eq!(story.report().about.claim, Some(claim(0)));
    let readings = |story: &Story| story.calls.iter().filter(|(_, call)| *call == Call::GetOwnClaim).count();
    story.pass(7_200 * SECOND);
    let before = readings(&story);
    assert!(before < 9, "{before} readings in two hours");
    story.pass(7_200 * SECOND);
    assert!((1..=2).contains(&(readings(&story) - before)), "one an hour");
}

#[test]
fn data_on_a_claim_that_the_record_does_not_name_is_adopted_by_nobody() {
    let mut story = Story::new(Durable::default());
    story.members = vec![1];
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::HoldsUnknown));
    story.pass(10 * SECOND);
    assert!(story.acts.is_empty());
    assert_eq!(story.pilot.durable().identity, None);
}

#[test]
fn what_could_not_be_kept_is_neither_answered_nor_reported_and_is_done_when_it_can_be_kept() {
    let mut story = Story::beside(member(), running());
    story.disk = false;
    for sequence in 0..2 {
        story.is_ordered(sequence, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
        assert!(!story.said_obeyed());
        assert_eq!(story.reports_obeyed(), None);
        assert!(story.acts.is_empty());
    }
    story.disk = true;
    story.is_ordered(2, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
    assert!(story.said_obeyed());
    assert!(story.acts.iter().any(|(_, a)| matches!(a, LocalAct::Leave { .. })));
}

#[test]
fn what_failed_to_be_kept_but_was_kept_by_a_later_writing_is_done() {
    let mut story = Story::beside(member(), running());
    story.pass(SECOND);
    let deliver = |story: &mut Story| {
        let out = story
            .pilot
            .handle(at(story.now), Event::Message(life(1), Message::Announce { epoch: Epoch(3), sequence: 1 }));
        let nonce = out
            .iter()
            .find_map(|e| if let Effect::Send(_, message) = e { nonce(message) } else { None })
            .expect("fetches");
        let command = Command {
            epoch: Epoch(3),
            sequence: 1,
            operation: OperationId::new("2-leave-c-0"),
            pod: Uid::new("pod"),
            kind: CommandKind::Decommission { identity: identity() },
        };
        story.pilot.handle(
            at(story.now),
            Event::Message(life(1), Message::Deliver { nonce, valid_for: Millis(3 * SECOND), command }),
        )
    };
    let keeps = |out: &[Effect]| -> Vec<u64> {
        out.iter().filter_map(|e| if let Effect::Keep(number, _) = e { Some(*number) } else { None }).collect()
    };
    let first = keeps(&deliver(&mut story));
    let promise = Promise { epoch: Epoch(4), holder: life(2) };
    let ask = Message::Ask { promise, round: 1, cluster: None, roster: vec![] };
    let second = keeps(&story.pilot.handle(at(story.now), Event::Message(life(2), ask)));
    let out = story.pilot.handle(at(story.now), Event::NotKept(first[0], "full".to_owned()));
    assert!(!out.iter().any(|e| matches!(e, Effect::Local(..))));
    let out = story.pilot.handle(at(story.now), Event::Kept(second[0]));
    assert!(out.iter().any(|e| matches!(e, Effect::Local(_, LocalAct::Leave { .. }))));
    assert!(out.iter().any(|e| matches!(e, Effect::Send(_, Message::Promised { .. }))));
}

#[test]
fn a_pilot_whose_memory_is_of_a_member_before_this_one_ends_nobody_and_learns_who_runs() {
    let mut older = member();
    older.identity = Some(DatabaseIdentity::new("left-long-ago"));
    older.left = true;
    older.accept(Accepted {
        operation: OperationId::new("1-leave-c-0"),
        command: CommandName::EndAfterLeave,
        pod: Uid::new("pod"),
        epoch: Epoch(1),
    });
    let mut status = running();
    status.permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None });
    let mut story = Story::beside(older, status);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
    let mut state = DatabaseState::bare(DatabasePhase::Serving);
    state.identity = Some(identity());
    story.tell(probed(state));
    story.pass(20 * SECOND);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
    let durable = story.pilot.durable();
    assert_eq!((&durable.identity, durable.left), (&Some(identity()), false));
}

#[test]
fn what_an_older_memory_has_accepted_is_not_done_to_who_joins_here_now() {
    for command in [CommandName::Decommission, CommandName::EndAfterLeave] {
        let mut older = member();
        older.identity = Some(DatabaseIdentity::new("left-long-ago"));
        older.accept(Accepted {
            operation: OperationId::new("5-leave-c-0"),
            command,
            pod: Uid::new("pod"),
            epoch: Epoch(1),
        });
        let mut status = running();
        let begun_under = Some(OperationId::new("7-join-c-0"));
        status.permission = Some(StartPermission { pod: Uid::new("pod"), identity: None, begun_under });
        let mut story = Story::new(older);
        story.fails = |_| Some(unanswered());
        story.launcher(status);
        story.pass(20 * SECOND);
        assert!(story.acts.is_empty(), "{command:?}: {:?}", story.acts);
    }
}

/// Memories that are older than what Lease or record say: gone, and restored from a copy.
fn older_memories() -> [Durable; 2] {
    let promise = Some(Promise { epoch: Epoch(3), holder: life(1) });
    [Durable::default(), Durable { promise, floor: Epoch(3), ..member() }]
}

#[test]
fn a_pilot_whose_memory_is_gone_or_older_promises_nothing_below_what_lease_or_record_say() {
    for durable in older_memories() {
        for (in_lease, in_record) in [(7, 1), (1, 7), (7, 7)] {
            let mut story = Story::new(durable.clone());
            story.lease = Some(lease(1, Some(life(1)), in_lease));
            story.record_epoch = in_record;
            story.held = |call| matches!(call, Call::GetLease | Call::GetRecord);
            story.launcher(running());
            story.pass(SECOND);
            for epoch in [2, 5, 8] {
                let unknown = Message::Refused { round: epoch, why: Refusal::FloorUnknown };
                assert_eq!(story.is_asked(2, epoch), unknown, "the floor is not read yet");
            }
            story.answers_come();
            for asked in [2, 5, 6] {
                let why = Refusal::BelowFloor { asked: Epoch(asked), floor: Epoch(7) };
                assert_eq!(story.is_asked(2, asked), Message::Refused { round: asked, why });
            }
            let claim = Some(Uid::new("claim-0"));
            assert_eq!(story.is_asked(2, 8), Message::Promised { epoch: Epoch(8), round: 8, claim });
            assert_eq!(story.pilot.durable().promise, Some(Promise { epoch: Epoch(8), holder: life(2) }));
        }
    }
}

#[test]
fn a_pilot_that_has_read_the_lease_alone_or_the_record_alone_promises_nothing_yet() {
    let unread: [fn(&Call) -> bool; 2] = [|c| matches!(c, Call::GetLease), |c| matches!(c, Call::GetRecord)];
    for held in unread {
        let mut story = Story::new(Durable::default());
        story.lease = Some(lease(1, Some(life(1)), 7));
        story.held = held;
        story.launcher(running());
        story.pass(5 * SECOND);
        assert_eq!(story.is_asked(2, 9), Message::Refused { round: 9, why: Refusal::FloorUnknown });
    }
}

#[test]
fn a_pilot_whose_memory_is_gone_or_older_obeys_no_order_below_what_the_lease_says() {
    for durable in older_memories() {
        let mut story = Story::new(Durable { promise: None, ..durable });
        story.lease = Some(lease(1, Some(life(2)), 7));
        story.held = |call| matches!(call, Call::GetLease | Call::GetRecord);
        story.launcher(running());
        story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
        story.answers_come();
        story.is_ordered(2, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
        assert!(!story.said_obeyed());
        assert!(story.acts.is_empty());
        let refused = |m: &Message| matches!(m, Message::Outcome { outcome: Outcome::Refused(_), .. });
        assert_eq!(story.sent.iter().filter(|(_, m)| refused(m)).count(), 2);
    }
}

#[test]
fn whose_data_it_is_is_taken_from_the_record_only_where_nothing_here_says_otherwise() {
    let cases = [
        (status(ProcessState::Held), VolumeState::HoldsUnknown, None, true),
        (status(ProcessState::Held), VolumeState::Holds(identity()), None, true),
        (status(ProcessState::Held), VolumeState::Holds(another()), None, false),
        (status(ProcessState::Held), VolumeState::Empty, None, false),
        (status(ProcessState::Held), VolumeState::Unreadable, None, false),
        (running(), VolumeState::HoldsUnknown, Some(identity()), true),
        (running(), VolumeState::HoldsUnknown, Some(another()), false),
        (running(), VolumeState::HoldsUnknown, None, false),
        (status(ProcessState::Stopped), VolumeState::Empty, Some(identity()), false),
    ];
    for (process, volume, says, taken) in cases {
        let mut story = Story::beside(Durable::default(), process.clone());
        story.tell(Event::Volume(volume.clone()));
        let state = DatabaseState { identity: says.clone(), ..DatabaseState::bare(DatabasePhase::Serving) };
        story.tell(probed(state));
        story.pass(10 * SECOND);
        let known = &story.pilot.durable().identity;
        assert_eq!(*known, taken.then(identity), "{:?} on {volume:?}, says {says:?}", process.process);
    }
}

#[test]
fn what_a_new_life_could_not_read_it_reads_again_every_two_seconds_until_it_is_read() {
    let reads: [Fails; 4] = [
        |call| (*call == Call::GetLease).then(unanswered),
        |call| (*call == Call::GetRecord).then(unanswered),
        |call| (*call == Call::GetOwnClaim).then(unanswered),
        |call| (*call == Call::GetOwnPod).then(unanswered),
    ];
    for fails in reads {
        let mut story = Story::new(member());
        story.fails = fails;
        story.launcher(running());
        story.pass(9 * SECOND);
        assert_eq!(story.count(|call| fails(call).is_some()), 5, "{:?}", story.calls);
        story.fails = |_| None;
        story.pass(2 * SECOND);
        story.calls.clear();
        story.pass(60 * SECOND);
        assert_eq!(story.count(|call| *call != Call::GetOwnClaim), 0, "all is known: {:?}", story.calls);
    }
}

#[test]
fn the_last_sixteen_orders_are_remembered_each_once_for_the_pod_it_was_for() {
    let mut durable = Durable::default();
    let mut obey = |number: u32, command, pod: &str| {
        let operation = OperationId::new(format!("{number}"));
        durable.accept(Accepted { operation, command, pod: Uid::new(pod), epoch: Epoch(1) });
        durable.clone()
    };
    obey(1, CommandName::Join, "old");
    obey(1, CommandName::Decommission, "pod");
    obey(2, CommandName::Join, "pod");
    let known = obey(1, CommandName::Join, "pod");
    let (one, two) = (OperationId::new("1"), OperationId::new("2"));
    let (old, pod) = (Uid::new("old"), Uid::new("pod"));
    assert_eq!(known.accepted.len(), 4);
    assert_eq!(known.last_accepted(&pod), Some((one.clone(), CommandName::Join)));
    assert_eq!(known.last_accepted(&old), Some((one.clone(), CommandName::Join)));
    assert_eq!(known.last_accepted(&Uid::new("new")), None);
    let obeyed = [
        known.has_accepted(&one, CommandName::Decommission, &pod),
        known.has_accepted(&one, CommandName::Decommission, &old),
        known.has_accepted(&two, CommandName::Decommission, &pod),
        known.has_accepted(&two, CommandName::Join, &old),
        known.has_accepted(&two, CommandName::Join, &pod),
    ];
    assert_eq!(obeyed, [true, false, false, false, true]);
    let again = obey(2, CommandName::Join, "pod");
    assert_eq!((again.accepted.len(), again.last_accepted(&pod)), (4, Some((two, CommandName::Join))));
    for number in 3..=20 {
        obey(number, CommandName::Decommission, "pod");
    }
    let last = obey(21, CommandName::Decommission, "pod");
    let numbers: Vec<String> = last.accepted.iter().map(|accepted| accepted.operation.to_string()).collect();
    assert_eq!(numbers, (6..=21).map(|number| number.to_string()).collect::<Vec<_>>());
}

#[test]
fn a_promise_is_given_when_it_is_on_disk_and_then_again_without_the_disk() {
    let mut story = Story::beside(member(), running());
    story.disk = false;
    story.is_asked_by(life(1), 3);
    assert_eq!(story.sent, []);
    assert_eq!(story.pilot.state(at(story.now)).me.trouble.as_deref(), Some("the disk is full"));
    story.disk = true;
    assert!(matches!(story.is_asked(1, 3), Message::Promised { .. }));
    assert_eq!(story.pilot.state(at(story.now)).me.trouble, None);
    story.disk = false;
    assert!(matches!(story.is_asked(1, 3), Message::Promised { .. }), "it is there already");
}

#[test]
fn data_is_no_members_where_the_record_names_another_claim_or_has_retired_it() {
    type Change = fn(&mut ClusterState);
    let cases: [(Change, bool); 3] = [
        (|_| {}, true),
        (|record| record.members.get_mut(&name(0)).expect("a member").claim = claim(9), false),
        (
            |record| {
                let retirement =
                    Retirement { name: name(0), claim: claim(0), operation: OperationId::new("1-leave-c-0") };
                record.retired.insert(identity(), retirement);
            },
            false,
        ),
    ];
    for (change, taken) in cases {
        let mut story = Story::new(Durable::default());
        let mut record = story.record();
        change(&mut record);
        story.written = Some(record);
        story.launcher(status(ProcessState::Held));
        story.tell(Event::Volume(VolumeState::HoldsUnknown));
        story.pass(20 * SECOND);
        assert_eq!(story.pilot.durable().identity, taken.then(identity));
    }
}

#[test]
fn what_was_read_from_others_is_known_although_it_cannot_be_written() {
    let mut story = Story::new(Durable::default());
    (story.disk, story.members, story.record_epoch) = (false, vec![1, 2], 7);
    story.launcher(running());
    story.pass(SECOND);
    let known = story.pilot.durable();
    assert_eq!((known.floor, &known.claim, &known.roster), (Epoch(7), &Some(claim(0)), &voters([1, 2])));
    let why = Refusal::BelowFloor { asked: Epoch(3), floor: Epoch(7) };
    assert_eq!(story.is_asked(1, 3), Message::Refused { round: 3, why });
}

#[test]
fn a_roster_that_was_told_is_not_replaced_by_a_record_of_which_it_is_no_member() {
    for (members, remembered, known) in [
        (vec![1, 2], voters([3]), voters([3])),
        (vec![1, 2], vec![], voters([1, 2])),
        (vec![0, 1], voters([3]), voters([0, 1])),
    ] {
        let mut story = Story::new(Durable { roster: remembered, ..member() });
        story.members = members;
        story.launcher(running());
        assert_eq!(story.pilot.durable().roster, known);
    }
}

#[test]
fn who_lacks_something_that_the_record_will_say_reads_it_every_five_seconds() {
    let (nobody, known) = (Durable::default, member);
    let cases = [
        (
            "a member that runs and has forgotten who it is",
            nobody(),
            running(),
            VolumeState::Empty,
            Some(identity()),
            true,
        ),
        ("one that does not know it itself", nobody(), running(), VolumeState::Empty, None, false),
        ("one that runs and knows", known(), running(), VolumeState::Empty, Some(identity()), false),
        (
            "a held one with data of nobody known",
            nobody(),
            status(ProcessState::Held),
            VolumeState::HoldsUnknown,
            None,
            true,
        ),
        ("a held one that remembers who it was", known(), status(ProcessState::Held), VolumeState::Empty, None, true),
        ("a held one that is new", nobody(), status(ProcessState::Held), VolumeState::Empty, None, false),
    ];
    for (who, durable, process, volume, says, reads) in cases {
        let mut story = Story::new(durable);
        story.members = vec![1];
        story.launcher(process);
        story.tell(Event::Volume(volume));
        let state = DatabaseState { identity: says, ..DatabaseState::bare(DatabasePhase::Serving) };
        story.tell(probed(state));
        story.pass(10 * SECOND);
        story.calls.clear();
        story.pass(30 * SECOND);
        assert_eq!(story.count(|call| *call == Call::GetRecord), if reads { 6 } else { 0 }, "{who}");
        story.held = |_| true;
        story.pass(30 * SECOND);
        assert_eq!(story.count(|call| *call == Call::GetRecord), if reads { 12 } else { 0 }, "{who}, unanswered");
    }
}

#[test]
fn whether_the_pod_ends_is_read_anew_for_each_life_of_the_launcher() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    let read = |story: &mut Story, status: Option<LauncherStatus>| {
        story.calls.clear();
        story.tell(Event::Launcher(status.map(Box::new)));
        story.pass(10 * SECOND);
        story.count(|call| *call == Call::GetOwnPod)
    };
    assert_eq!(read(&mut story, Some(running())), 0);
    assert_eq!(read(&mut story, Some(LauncherStatus { life: 2, ..running() })), 1);
    assert_eq!(read(&mut story, None), 0);
}

#[test]
fn data_that_only_an_older_memory_names_is_that_of_whom_the_launcher_may_start() {
    let permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None });
    let older = Durable { identity: Some(another()), left: true, ..member() };
    for (found, taken) in [(another(), true), (identity(), true), (DatabaseIdentity::new("a third"), false)] {
        let held = LauncherStatus { permission: permission.clone(), ..status(ProcessState::Held) };
        let mut story = Story::beside(older.clone(), held);
        story.tell(Event::Volume(VolumeState::Holds(found.clone())));
        story.pass(10 * SECOND);
        assert_eq!(story.pilot.durable().identity == Some(identity()), taken, "{found}");
        assert_eq!(story.starts(), taken, "{found}");
    }
}

#[test]
fn a_claim_that_is_only_remembered_proves_whose_data_it_is_in_the_same_pod_alone() {
    for (pod, taken) in [("pod", true), ("another pod", false)] {
        let mut story = Story::new(Durable { claim: Some(claim(0)), pod: Some(Uid::new(pod)), ..Durable::default() });
        story.held = |call| *call == Call::GetOwnClaim;
        story.launcher(status(ProcessState::Held));
        story.tell(Event::Volume(VolumeState::HoldsUnknown));
        story.pass(10 * SECOND);
        assert_eq!(story.pilot.durable().identity.is_some(), taken, "{pod}");
    }
}

#[test]
fn what_a_new_member_began_goes_on_under_its_join_whomever_an_older_memory_names() {
    let began = OperationId::new("2-join-c-0");
    for (remembered, found, goes_on) in [
        (None, VolumeState::Holds(another()), true),
        (Some(began.clone()), VolumeState::Holds(another()), false),
        (None, VolumeState::Empty, false),
    ] {
        let older = Durable { identity: Some(another()), left: true, begun_under: remembered, ..member() };
        let mut story = Story::new(older);
        let mut record = story.record();
        record.members.clear();
        let retirement = Retirement { name: name(0), claim: claim(0), operation: OperationId::new("1-leave-c-0") };
        record.retired.insert(another(), retirement);
        let joiner = Voter { name: name(0), claim: claim(0) };
        let kind = OperationKind::Replace { joiner, identity: DatabaseIdentity::new("lost") };
        record.intent = Some(Operation { operation: began.clone(), begun: Epoch(1), kind });
        story.written = Some(record);
        let permission = StartPermission { pod: Uid::new("pod"), identity: None, begun_under: Some(began.clone()) };
        story.launcher(LauncherStatus { permission: Some(permission), ..status(ProcessState::Held) });
        story.tell(Event::Volume(found));
        story.pass(10 * SECOND);
        let knows = story.pilot.durable();
        if goes_on {
            assert_eq!((&knows.identity, &knows.begun_under), (&None, &Some(began.clone())));
            assert_eq!(knows.replaces, Some(DatabaseIdentity::new("lost")), "whose part it takes over");
            assert_eq!(story.report().database.volume, Some(VolumeState::Begun(began.clone())));
        } else {
            assert_eq!(knows.identity, Some(another()));
        }
    }
}

/// What a pilot may remember that had joined as [`identity`], and what a driver says of its data then.
fn memories_of_before() -> [(Durable, VolumeState); 3] {
    let older = Durable { identity: Some(another()), left: true, ..member() };
    let begun = Durable { identity: None, begun_under: Some(OperationId::new("1-join-c-0")), ..member() };
    [
        (Durable::default(), VolumeState::HoldsUnknown),
        (older, VolumeState::Holds(another())),
        (begun, VolumeState::HoldsUnknown),
    ]
}

/// Held, where it had joined in the pod before and nobody has recorded that, and the other one's database tells this of it.
fn had_joined(durable: &Durable, seen: RingStatus, change: impl FnOnce(&mut ClusterState)) -> Story {
    let mut story = Story::new(durable.clone());
    story.members = vec![1];
    let mut record = story.record();
    change(&mut record);
    story.written = Some(record);
    let permission = StartPermission { pod: Uid::new("before"), identity: Some(identity()), begun_under: None };
    story.launcher(LauncherStatus { permission: Some(permission), ..status(ProcessState::Held) });
    let line = RingMember { identity: identity(), status: seen, up: Some(false) };
    story.sees_peers([story.peer(1, |report| report.ring = Some(vec![line].into()))]);
    story
}

#[test]
fn who_joined_and_was_not_recorded_yet_is_named_by_its_launcher_where_its_memory_is_gone_or_older() {
    for (durable, volume) in memories_of_before() {
        for (seen, owns) in [(RingStatus::Shutdown, true), (RingStatus::Normal, true), (RingStatus::Left, false)] {
            let mut story = had_joined(&durable, seen, |_| {});
            story.tell(Event::Volume(volume.clone()));
            story.pass(20 * SECOND);
            let told = story.report();
            assert_eq!(told.database.volume == Some(VolumeState::Holds(identity())), owns, "{volume:?}, {seen:?}");
            assert_eq!(told.about.cluster.is_some(), owns || durable.cluster.is_some());
            assert_eq!(story.starts(), owns, "by the word of its peers");
            let told = story
                .decisions()
                .iter()
                .filter(|fact| fact.contains("which the other members see in the cluster"))
                .count();
            assert_eq!(told, usize::from(owns));
        }
    }
}

#[test]
fn whom_the_launcher_names_is_not_believed_to_lie_here_where_the_record_or_the_volume_says_otherwise() {
    type Change = fn(&mut ClusterState);
    let recorded: [Change; 3] = [
        |record| {
            let retirement = Retirement { name: name(0), claim: claim(0), operation: OperationId::new("1-leave-c-0") };
            record.retired.insert(identity(), retirement);
        },
        |record| record.members.get_mut(&name(1)).expect("a member").identity = identity(),
        |record| {
            let elsewhere = MemberRecord { claim: claim(9), identity: another() };
            record.members.insert(name(0), elsewhere);
        },
    ];
    for (durable, volume) in memories_of_before() {
        let mut stories: Vec<(Story, VolumeState)> =
            recorded.map(|change| (had_joined(&durable, RingStatus::Normal, change), volume.clone())).into();
        for other in [VolumeState::Empty, VolumeState::Unreadable, VolumeState::Holds(DatabaseIdentity::new("a third"))]
        {
            stories.push((had_joined(&durable, RingStatus::Normal, |_| {}), other));
        }
        for (number, (mut story, volume)) in stories.into_iter().enumerate() {
            story.tell(Event::Volume(volume));
            story.pass(20 * SECOND);
            assert_ne!(story.pilot.durable().identity, Some(identity()), "{number} of {durable:?}");
        }
    }
}

#[test]
fn what_a_new_member_began_goes_on_although_its_pilot_has_forgotten_it_while_that_join_is_open() {
    let began = OperationId::new("2-join-c-0");
    for (open, goes_on) in [(Some(began.clone()), true), (Some(OperationId::new("3-join-c-0")), false), (None, false)] {
        let mut story = Story::new(Durable::default());
        let mut record = story.record();
        record.members.clear();
        record.intent = open.map(|operation| {
            let kind = OperationKind::Join { joiner: Voter { name: name(0), claim: claim(0) }, move_aside: None };
            Operation { operation, begun: Epoch(1), kind }
        });
        story.written = Some(record);
        let permission = StartPermission { pod: Uid::new("pod"), identity: None, begun_under: Some(began.clone()) };
        story.launcher(LauncherStatus { permission: Some(permission), ..status(ProcessState::Held) });
        story.tell(Event::Volume(VolumeState::HoldsUnknown));
        story.pass(10 * SECOND);
        assert_eq!(story.pilot.durable().begun_under, goes_on.then(|| began.clone()));
        assert_eq!(story.pilot.durable().cluster, goes_on.then(|| story.record().cluster), "nothing starts without it");
        let told = story.decisions().iter().filter(|fact| fact.contains("was written during operation")).count();
        assert_eq!(told, usize::from(goes_on), "once");
    }
}
