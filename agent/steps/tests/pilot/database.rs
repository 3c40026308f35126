//! The start of the own database.

use crate::story::*;
use policies::database::{etcd, mongodb};
use policies::plan::Rule;
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, Uid, Voter};
use protocol::launcher::{LauncherStatus, ProcessState, StartPermission};
use protocol::record::{ClusterState, MemberRecord, Missed, Operation, OperationKind, Retirement};
use protocol::report::Report;
use protocol::time::Millis;
use steps::durable::{Accepted, Durable};
use steps::effect::{LocalAct, StartAs};
use steps::event::Event;
use steps::kubernetes::call::Call;

#[test]
fn a_refused_start_is_tried_again_after_a_pause_that_grows() {
    let mut story = Story::beside(member(), status(ProcessState::Held));
    story.tell(holds());
    let mut tries = Vec::new();
    for _ in 0..300 {
        if story.acts_are(Err("no".to_owned())).iter().any(is_start) {
            tries.push(story.now);
        }
        // That it is still held is no news.
        story.launcher(status(ProcessState::Held));
        story.pass(100);
    }
    let pauses: Vec<u64> = tries.windows(2).map(|w| w[1] - w[0]).collect();
    assert_eq!(pauses[..5], [500, 1_000, 2_000, 4_000, 8_000]);
}

#[test]
fn a_database_whose_join_broke_off_is_started_again_and_given_time_to_begin_anew() {
    let joining = Durable {
        identity: None,
        claim: Some(Uid::new("claim-0")),
        begun_under: Some(OperationId::new("2-join-c-0")),
        ..Durable::default()
    };
    let mut story = Story::beside(joining, running());
    let broke_off = || probed(DatabaseState::bare(DatabasePhase::JoinFailed));
    let mut restarts = Vec::new();
    for _ in 0..800 {
        story.tell(broke_off());
        if story.acts_are(Ok(())).contains(&LocalAct::Restart) {
            restarts.push(story.now);
        }
        story.pass(100);
    }
    let pauses: Vec<u64> = restarts.windows(2).map(|w| w[1] - w[0]).collect();
    assert_eq!(pauses, [30_000, 30_000]);
    story.tell(probed(DatabaseState::bare(DatabasePhase::Joining)));
    story.pass(60 * SECOND);
    assert!(!story.acts_are(Ok(())).contains(&LocalAct::Restart), "one that streams is left alone");
    story.tell(broke_off());
    story.pass(60 * SECOND);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::Restart], "once, until that is done");
    story.tell(Event::Terminate);
    story.pass(60 * SECOND);
    assert_eq!(story.acts, [], "nor by a pilot that ends");
}

#[test]
fn a_member_whose_api_is_away_returns_by_the_word_of_a_majority_of_peers_in_the_pod_it_lived_in() {
    let cases = [
        ("pod", 2, 3, identity(), RingStatus::Shutdown, true),
        ("pod", 2, 3, identity(), RingStatus::Normal, true),
        ("pod", 2, 3, identity(), RingStatus::Left, false),
        ("pod", 2, 3, another(), RingStatus::Normal, false),
        ("pod", 1, 3, identity(), RingStatus::Normal, false),
        ("pod", 2, 4, identity(), RingStatus::Normal, false),
        ("pod", 2, 5, identity(), RingStatus::Normal, false),
        ("pod", 3, 5, identity(), RingStatus::Normal, true),
        ("pod", 1, 2, identity(), RingStatus::Normal, true),
        ("pod", 1, 2, identity(), RingStatus::Left, false),
        ("pod", 0, 1, identity(), RingStatus::Normal, false),
        ("another pod", 2, 3, identity(), RingStatus::Shutdown, false),
    ];
    for (pod, tell, all, identity, status_seen, returns) in cases {
        let mut story = Story::new(Durable { pod: Some(Uid::new(pod)), roster: voters(0..all), ..member() });
        story.held = |_| true;
        story.launcher(status(ProcessState::Held));
        story.tell(holds());
        let line = RingMember { identity, status: status_seen, up: Some(false) };
        let tells = |report: &mut Report| report.ring = Some(vec![line.clone()].into());
        let peers: Vec<_> = (1..=tell).map(|ordinal| story.peer(ordinal, tells)).collect();
        story.sees_peers(peers);
        // Longer than it waits for the addresses of those who are not heard.
        story.pass(20 * SECOND);
        assert_eq!(story.starts(), returns, "in {pod}, {tell} of {all} see it as {line:?}");
    }
}

#[test]
fn a_member_whose_image_does_not_fit_its_data_is_held_and_says_why_until_another_image_does() {
    for unfit in [versions("4.1.10", "5.0.9"), versions("6.0.1", "4.1.10")] {
        let mut story = Story::beside(member(), status(ProcessState::Held));
        story.tell(unfit);
        story.tell(holds());
        story.pass(60 * SECOND);
        assert!(story.acts.is_empty(), "{:?}", story.acts);
        let state = story.pilot.state(at(story.now));
        assert!(
            state.me.trouble.as_ref().is_some_and(|why| why.contains("its image has version")),
            "{:?}",
            state.me.trouble
        );
        let decisions = story.pilot.decisions().own;
        assert!(
            decisions.iter().flat_map(|entry| &entry.reasons).any(|r| r.rule == Rule::VersionFits),
            "{decisions:?}"
        );
        story.tell(versions("5.0.2", "5.0.9"));
        story.pass(SECOND);
        assert!(story.acts_are(Ok(())).iter().any(is_start));
        assert_eq!(story.pilot.state(at(story.now)).me.trouble, None);
    }
}

#[test]
fn a_member_that_hears_nobody_does_not_go_on_while_the_record_says_that_one_is_two_versions_behind() {
    let mut story = Story::new(member());
    story.members = vec![0, 1, 2];
    story.behind = Some("4.1".to_owned());
    story.launcher(status(ProcessState::Held));
    story.tell(versions("6.0.1", "5.0.9"));
    story.tell(holds());
    story.pass(60 * SECOND);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
    let trouble = story.pilot.state(at(story.now)).me.trouble;
    assert!(trouble.as_ref().is_some_and(|why| why.contains("may run 4.1")), "{trouble:?}");
    let mut hears_all = story.pilot.clone();
    story.behind = Some("5.0".to_owned());
    story.pass(20 * SECOND);
    assert!(story.acts_are(Ok(())).iter().any(is_start));
    // Where all others are heard, what the record says of them is of before.
    story.behind = Some("4.1".to_owned());
    std::mem::swap(&mut story.pilot, &mut hears_all);
    story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
    assert!(story.starts());
}

#[test]
fn a_version_that_nobody_can_tell_holds_no_member_back() {
    for unknown in [versions("", "5.0.9"), versions("4.1.10", ""), versions("", "")] {
        let mut story = Story::beside(member(), status(ProcessState::Held));
        story.tell(unknown);
        story.tell(holds());
        story.pass(SECOND);
        assert!(story.acts_are(Ok(())).iter().any(is_start));
    }
}

#[test]
fn why_a_version_holds_a_member_back_is_told_once() {
    let mut story = Story::beside(member(), status(ProcessState::Held));
    story.tell(versions("4.1.10", "5.0.9"));
    story.tell(holds());
    story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: another() });
    story.pass(10 * SECOND);
    let told = |story: &Story| {
        let own = story.pilot.decisions().own;
        own.iter().flat_map(|entry| &entry.reasons).filter(|reason| reason.rule == Rule::VersionFits).count()
    };
    assert!(story.says("rejected the leave command of operation 2-leave-c-0"));
    assert_eq!(told(&story), 1);
    story.tell(versions("6.0.1", "4.1.10"));
    assert_eq!(told(&story), 2, "another reason");
}

#[test]
fn a_returning_member_waits_up_to_ten_seconds_for_the_addresses_of_all_others() {
    for (heard, seconds) in [(vec![], 10), (vec![1], 10), (vec![1, 2], 0)] {
        let mut story = Story::new(member());
        story.members = vec![0, 1, 2];
        story.launcher(status(ProcessState::Held));
        let peers: Vec<_> = heard.iter().map(|ordinal| story.peer(*ordinal, |_| {})).collect();
        story.sees_peers(peers);
        story.tell(holds());
        assert!(!story.wants_start(), "it needs no grant");
        assert_eq!(story.until("started", Story::starts), seconds * SECOND, "{heard:?} are heard");
    }
}

#[test]
fn a_member_returns_by_itself_only_where_the_record_has_it_as_current_on_this_claim() {
    type Change = fn(&mut ClusterState);
    let cases: [(&str, bool, Change); 8] = [
        ("it is current", true, |_| {}),
        ("its leave may still be withdrawn", true, |record| leaves(record, false)),
        ("its leave was granted", false, |record| leaves(record, true)),
        ("it is not in the record", false, |record| record.members.clear()),
        ("another has its name", false, |record| own(record).identity = another()),
        ("it is current on another claim", false, |record| own(record).claim = claim(9)),
        ("it is retired", false, retires),
        ("others have dropped tombstones since", false, outlives),
    ];
    for (case, returns, change) in cases {
        let story = held_beside(member(), change);
        assert_eq!(story.starts(), returns, "{case}");
        assert_eq!(story.wants_start(), !returns, "{case}");
    }
}

#[test]
fn who_obeyed_a_leave_returns_by_the_word_of_no_record_from_before_its_end() {
    type Change = fn(&mut ClusterState);
    let cases: [(&str, bool, Change); 5] = [
        ("before the leave", false, |_| {}),
        ("before it was granted", false, |record| leaves(record, false)),
        ("before it was over", false, |record| leaves(record, true)),
        ("after it was given up", true, |record| record.next_operation = 3),
        ("before another one is granted", true, |record| {
            leaves(record, false);
            record.next_operation = 4;
            record.intent.as_mut().expect("a leave").operation = OperationId::new("3-leave-c-0");
        }),
    ];
    for (written, returns, change) in cases {
        let mut durable = member();
        let (operation, pod) = (OperationId::new("2-leave-c-0"), Uid::new("a pod before"));
        durable.accept(Accepted { operation, command: CommandName::Decommission, pod, epoch: Epoch(1) });
        assert_eq!(held_beside(durable, change).starts(), returns, "a record written {written}");
    }
}

#[test]
fn peers_who_see_a_member_still_start_none_that_the_record_has_retired_or_that_has_missed_too_much() {
    type Change = fn(&mut ClusterState);
    let cases: [(bool, Change); 4] =
        [(true, |record| record.members.clear()), (false, retires), (false, outlives), (false, is_anothers)];
    for (returns, change) in cases {
        let mut story = Story::new(Durable { pod: Some(Uid::new("pod")), roster: voters(0..3), ..member() });
        let mut record = story.record();
        change(&mut record);
        story.written = Some(record);
        story.launcher(status(ProcessState::Held));
        let line = RingMember { identity: identity(), status: RingStatus::Normal, up: Some(false) };
        let tells = |report: &mut Report| report.ring = Some(vec![line.clone()].into());
        story.sees_peers([story.peer(1, tells), story.peer(2, tells)]);
        story.tell(holds());
        story.pass(20 * SECOND);
        assert_eq!(story.starts(), returns);
    }
}

#[test]
fn a_database_that_its_launcher_started_alone_is_stopped_where_it_has_missed_too_much() {
    let stopped = |change: fn(&mut ClusterState), phase| {
        let mut story = Story::new(member());
        let mut record = story.record();
        change(&mut record);
        story.written = Some(record);
        story.launcher(running());
        story.tell(probed(DatabaseState::bare(phase)));
        story.pass(5 * SECOND);
        story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop)
    };
    assert!(stopped(outlives, DatabasePhase::Starting));
    assert!(!stopped(outlives, DatabasePhase::Serving), "it is too late");
    assert!(!stopped(|_| {}, DatabasePhase::Starting));
}

#[test]
fn a_new_launcher_that_starts_alone_is_stopped_also_where_this_pilot_had_let_the_one_before_start() {
    let mut story = Story::beside(member(), status(ProcessState::Held));
    story.tell(holds());
    assert!(story.acts_are(Ok(())).iter().any(is_start));
    let mut record = story.record();
    outlives(&mut record);
    story.written = Some(record);
    story.launcher(LauncherStatus { life: 2, ..running() });
    story.tell(probed(DatabaseState::bare(DatabasePhase::Starting)));
    story.pass(10 * SECOND);
    assert!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop));
}

/// What lies here is a copy of that one's volume.
fn is_anothers(record: &mut ClusterState) {
    record.members.clear();
    record.members.insert(name(1), MemberRecord { claim: claim(1), identity: identity() });
}

#[test]
fn whom_the_record_has_kept_from_starting_stays_held_when_somebody_deletes_it() {
    for (change, starts) in
        [(outlives as fn(&mut ClusterState), false), (retires, false), (|r| r.members.clear(), true)]
    {
        let mut story = Story::new(Durable { pod: Some(Uid::new("pod")), roster: voters(0..3), ..member() });
        let mut record = story.record();
        change(&mut record);
        story.written = Some(record);
        story.launcher(status(ProcessState::Held));
        story.tell(holds());
        story.pass(10 * SECOND);
        assert!(!story.starts());
        story.recorded = false;
        let line = RingMember { identity: identity(), status: RingStatus::Normal, up: Some(false) };
        let tells = |report: &mut Report| report.ring = Some(vec![line.clone()].into());
        story.sees_peers([story.peer(1, tells), story.peer(2, tells)]);
        story.pass(30 * SECOND);
        assert_eq!(story.starts(), starts);
    }
}

#[test]
fn a_copy_of_the_volume_of_a_member_that_runs_is_not_started_beside_it() {
    for (phase, returns) in [(DatabasePhase::Serving, false), (DatabasePhase::Held, true)] {
        let mut story = Story::new(Durable { pod: Some(Uid::new("pod")), roster: voters(0..3), ..member() });
        story.fails = |_| Some(unanswered());
        story.launcher(status(ProcessState::Held));
        let line = RingMember { identity: identity(), status: RingStatus::Normal, up: Some(true) };
        let tells = |report: &mut Report| report.ring = Some(vec![line.clone()].into());
        let runs = |report: &mut Report| (report.database.identity, report.database.phase) = (Some(identity()), phase);
        story.sees_peers([story.peer(1, tells), story.peer(2, tells), story.peer(3, runs)]);
        story.tell(holds());
        story.pass(20 * SECOND);
        assert_eq!(story.starts(), returns, "{phase:?}");
    }
}

fn retires(record: &mut ClusterState) {
    let retirement = Retirement { name: name(0), claim: claim(0), operation: OperationId::new("1-leave-c-0") };
    record.retired.insert(identity(), retirement);
}

fn outlives(record: &mut ClusterState) {
    record.missed.insert(identity(), Missed { time: Millis(1), too_long: true });
}

/// Twenty seconds of a held member beside a record that was changed so.
fn held_beside(durable: Durable, change: fn(&mut ClusterState)) -> Story {
    let mut story = Story::new(durable);
    let mut record = story.record();
    change(&mut record);
    story.written = Some(record);
    story.launcher(status(ProcessState::Held));
    story.tell(holds());
    story.pass(20 * SECOND);
    story
}

fn leaves(record: &mut ClusterState, granted: bool) {
    let leaver = Voter { name: name(0), claim: claim(0) };
    let kind = OperationKind::Decommission { leaver, identity: identity(), granted };
    record.intent = Some(Operation { operation: OperationId::new("2-leave-c-0"), begun: Epoch(1), kind });
    record.next_operation = 3;
}

fn own(record: &mut ClusterState) -> &mut MemberRecord {
    record.members.get_mut(&name(0)).expect("a member")
}

#[test]
fn who_waits_for_a_grant_says_so() {
    let held = || status(ProcessState::Held);
    let ending = LauncherStatus { terminating: true, ..held() };
    let never: fn(&Call) -> bool = |_| false;
    let cases = [
        ("a new member", true, held(), VolumeState::Empty, never),
        ("one on data of somebody else", true, held(), VolumeState::Holds(another()), never),
        ("one on data that nobody knows", true, held(), VolumeState::HoldsUnknown, never),
        ("one that cannot look at its volume", false, held(), VolumeState::Unreadable, never),
        ("one that runs", false, running(), VolumeState::Empty, never),
        ("one that ends", false, ending, VolumeState::Empty, never),
        ("one that does not know its claim", false, held(), VolumeState::Empty, |c| *c == Call::GetOwnClaim),
        ("one that does not know of a cluster", false, held(), VolumeState::HoldsUnknown, |c| *c == Call::GetRecord),
    ];
    for (who, wants, process, volume, held) in cases {
        let mut story = Story::new(Durable::default());
        (story.members, story.held) = (vec![1], held);
        story.launcher(process);
        story.tell(Event::Volume(volume));
        assert_eq!(story.wants_start(), wants, "{who}");
        story.tell(Event::Terminate);
        assert!(!story.wants_start(), "{who}, whose pilot ends");
    }
}

#[test]
fn volume_is_not_reported_as_empty_after_the_database_has_run_on_it() {
    let mut story = Story::new(Durable::default());
    story.members = vec![1];
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Empty));
    story.launcher(LauncherStatus { starts: 1, ..running() });
    story.launcher(LauncherStatus { starts: 1, ..status(ProcessState::Stopped) });
    assert!(!story.wants_start());
    story.tell(Event::Volume(VolumeState::Empty));
    assert!(story.wants_start(), "a new inspection counts");
}

#[test]
fn member_that_crashes_on_an_empty_volume_is_stopped_for_its_replacement() {
    let crashed = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(60_000) };
    for (traits, permitted, volume, is_stopped) in [
        (&mongodb::TRAITS, Some(identity()), VolumeState::Empty, true),
        (&etcd::TRAITS, Some(identity()), VolumeState::Empty, true),
        (&mongodb::TRAITS, Some(identity()), VolumeState::Holds(identity()), false),
        (&mongodb::TRAITS, Some(identity()), VolumeState::Unreadable, false),
        (&mongodb::TRAITS, None, VolumeState::Empty, false),
    ] {
        let mut story = Story::of_database(traits);
        let permission = Some(StartPermission { pod: Uid::new("pod"), identity: permitted, begun_under: None });
        story.launcher(LauncherStatus { permission, starts: 2, ..status(crashed.clone()) });
        story.acts_are(Ok(()));
        story.tell(Event::Volume(volume.clone()));
        assert_eq!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop), is_stopped, "{volume:?}");
    }
}

#[test]
fn a_crashed_database_is_told_the_present_addresses_every_ten_seconds_as_what_it_began() {
    let operation = || Some(OperationId::new("1-form-c-0"));
    let mut founder = Durable { identity: None, begun_under: operation(), ..member() };
    founder.accept(Accepted {
        operation: OperationId::new("1-form-c-0"),
        command: CommandName::Initialize,
        pod: Uid::new("pod"),
        epoch: Epoch(1),
    });
    let joiner = Durable { begun_under: Some(OperationId::new("2-join-c-0")), ..founder.clone() };
    let cases = [
        (member(), "pod", Some(identity()), Some(StartAs::Returner)),
        (Durable { left: true, ..member() }, "pod", Some(identity()), None),
        (founder, "pod", None, Some(StartAs::Founder)),
        (joiner, "pod", None, Some(StartAs::Joiner)),
        (member(), "another pod", Some(identity()), None),
        // Of a lost memory nobody knows whether it took somebody's part over.
        (Durable::default(), "pod", None, None),
    ];
    for (durable, pod, permitted, role) in cases {
        let mut story = Story::new(durable);
        story.members = vec![1];
        let crashed = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(60_000) };
        let permission = Some(StartPermission { pod: Uid::new(pod), identity: permitted.clone(), begun_under: None });
        story.launcher(LauncherStatus { permission, ..status(crashed) });
        let mut told = Vec::new();
        for _ in 0..35 {
            told.extend(starts(story.acts_are(Ok(()))));
            story.pass(SECOND);
        }
        let each = role.map_or(vec![], |role| vec![(role, permitted.clone()); 4]);
        assert_eq!(told, each, "{role:?}");
        story.pass(20 * SECOND);
        assert_eq!(story.acts.len(), usize::from(role.is_some()), "once, until that is done");
        story.acts_are(Ok(()));
        story.tell(Event::Terminate);
        story.pass(20 * SECOND);
        assert_eq!(story.acts, [], "nor by a pilot that ends");
    }
}

#[test]
fn a_crashed_member_that_hears_nobody_yet_waits_ten_seconds_for_the_addresses_of_the_others() {
    let permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None });
    let crashed = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(60_000) };
    for (hears, within) in [(false, 10), (true, 1)] {
        let mut story = Story::new(Durable { roster: voters(0..3), ..member() });
        story.members = vec![0, 1, 2];
        story.launcher(LauncherStatus { permission: permission.clone(), ..status(crashed.clone()) });
        if hears {
            let peers = [story.peer(1, |_| {}), story.peer(2, |_| {})];
            story.sees_peers(peers);
        }
        story.pass((within - 1) * SECOND);
        assert!(!story.starts() || hears, "it would be told of none");
        story.pass(2 * SECOND);
        assert!(story.starts(), "the others may be away for long");
    }
}

#[test]
fn the_ten_seconds_count_from_the_first_of_several_crashes() {
    let permission = || Some(StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None });
    let mut story = Story::new(Durable { roster: voters(0..3), ..member() });
    story.members = vec![0, 1, 2];
    for failures in 1..5 {
        let crashed = ProcessState::Backoff { failures, crash_loop: false, left: Millis(2 * SECOND) };
        story.launcher(LauncherStatus { permission: permission(), ..status(crashed) });
        story.pass(2 * SECOND);
        story.launcher(LauncherStatus { permission: permission(), ..running() });
        story.tell(probed(DatabaseState::bare(DatabasePhase::Starting)));
        story.pass(2 * SECOND);
    }
    assert!(story.starts());
}

#[test]
fn a_database_that_does_not_see_another_one_which_serves_is_told_where_that_is() {
    let told = |up: Option<bool>, phase: DatabasePhase| {
        let mut story = Story::beside(Durable { cluster: Some(ClusterId::new("k")), ..member() }, running());
        let line = |n: u32, up| RingMember {
            identity: DatabaseIdentity::new(format!("host-{n}")),
            status: RingStatus::Normal,
            up,
        };
        let ring = Some(vec![line(0, Some(true)), line(1, up)].into());
        let serves = DatabaseState { identity: Some(identity()), ring, ..DatabaseState::bare(DatabasePhase::Serving) };
        story.tell(probed(serves));
        let peer = story.peer(1, |report| report.database.phase = phase);
        story.sees_peers([peer]);
        let mut told = 0;
        for _ in 0..100 {
            story.pass(SECOND);
            told += story.acts_are(Ok(())).iter().filter(|act| matches!(act, LocalAct::TellSeeds { .. })).count();
        }
        told
    };
    assert_eq!(told(Some(false), DatabasePhase::Serving), 2, "once a minute");
    assert_eq!(told(Some(true), DatabasePhase::Serving), 0);
    assert_eq!(told(None, DatabasePhase::Serving), 0, "it has only just begun to look");
    assert_eq!(told(Some(false), DatabasePhase::Starting), 0, "it is down");
}

#[test]
fn a_member_that_was_replaced_and_whose_disk_is_back_is_stopped() {
    for (recorded, stops) in [(DatabaseIdentity::new("replacement"), true), (identity(), false)] {
        let mut story = Story::new(member());
        let mut record = story.record();
        retires(&mut record);
        own(&mut record).identity = recorded;
        story.written = Some(record);
        story.launcher(running());
        story.tell(serving());
        story.pass(5 * SECOND);
        assert_eq!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop), stops);
    }
}

#[test]
fn a_pilot_without_its_memory_takes_whom_its_launcher_starts_in_vain_for_who_is_recorded() {
    for (permitted, knows) in [(identity(), true), (another(), false)] {
        let mut story = Story::new(Durable::default());
        let crashed = ProcessState::Backoff { failures: 5, crash_loop: true, left: Millis(60_000) };
        let permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(permitted), begun_under: None });
        story.launcher(LauncherStatus { permission, ..status(crashed) });
        story.acts_are(Err("to which cluster this member belongs is not known yet".to_owned()));
        story.pass(15 * SECOND);
        let told = starts(story.acts_are(Ok(())));
        let returns = told.contains(&(StartAs::Returner, Some(identity())));
        assert_eq!(returns, knows, "{told:?}");
    }
}

#[test]
fn who_crashes_and_is_in_no_record_yet_stays_who_it_is_whatever_its_pilot_remembers() {
    for (memory, durable) in [("lost", Durable::default()), ("older", member())] {
        let mut story = Story::new(durable);
        story.members = vec![1];
        let crashed = ProcessState::Backoff { failures: 5, crash_loop: true, left: Millis(60_000) };
        let permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(another()), begun_under: None });
        story.launcher(LauncherStatus { permission, ..status(crashed) });
        story.acts_are(Ok(()));
        story.pass(15 * SECOND);
        let (identity, cluster) = (Some(another()), Some(story.record().cluster));
        let start = LocalAct::Start {
            role: StartAs::Returner,
            identity,
            begun_under: None,
            cluster,
            replaces: None,
            storage_mode: None,
        };
        assert_eq!(story.acts_are(Ok(())), [start], "{memory}");
        assert_eq!(story.pilot.durable().cluster, None, "no record says that this data is that cluster's");
    }
}

#[test]
fn a_crashed_database_whose_join_is_over_by_the_record_returns_as_that_member_although_its_pilot_has_forgotten() {
    for (begun_under, returns) in [("0-join-c-0", true), ("99-join-c-0", false)] {
        let mut story = Story::new(Durable::default());
        let crashed = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(60_000) };
        let begun_under = Some(OperationId::new(begun_under));
        let permission = Some(StartPermission { pod: Uid::new("pod"), identity: None, begun_under });
        story.launcher(LauncherStatus { permission, ..status(crashed) });
        story.pass(15 * SECOND);
        let told = starts(story.acts_are(Ok(())));
        assert_eq!(told.first(), returns.then(|| (StartAs::Returner, Some(identity()))).as_ref(), "{told:?}");
    }
}

#[test]
fn trouble_with_a_start_is_over_when_the_launcher_shows_it_and_no_other_trouble_is() {
    let permission =
        |pod: &str| Some(StartPermission { pod: Uid::new(pod), identity: Some(identity()), begun_under: None });
    let shown = |process: LauncherStatus, pod: &str| {
        let mut story = Story::beside(member(), status(ProcessState::Held));
        story.tell(holds());
        story.acts_are(Err("no".to_owned()));
        let trouble = |story: &Story| story.pilot.state(at(story.now)).me.trouble;
        assert_eq!(trouble(&story).as_deref(), Some("starting the database: no"));
        story.launcher(LauncherStatus { permission: permission(pod), ..process });
        story.tell(serving());
        trouble(&story).is_none()
    };
    assert!(shown(running(), "pod"));
    assert!(!shown(running(), "another pod"));
    assert!(!shown(status(ProcessState::Held), "pod"));

    let mut story = Story::beside(member(), LauncherStatus { permission: permission("pod"), ..running() });
    story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
    story.acts_are(Err("busy".to_owned()));
    story.tell(serving());
    assert_eq!(story.pilot.state(at(story.now)).me.trouble.as_deref(), Some("decommissioning: busy"));
}
