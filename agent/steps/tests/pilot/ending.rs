//! Ending: the pod, the database and this process.

use crate::story::*;
use protocol::command::CommandKind;
use protocol::id::{OperationId, Uid};
use protocol::launcher::{LauncherStatus, LeaveState, ProcessState};
use protocol::message::Message;
use protocol::time::Millis;
use std::collections::BTreeSet;
use steps::durable::Durable;
use steps::effect::LocalAct;
use steps::event::Event;
use steps::kubernetes::call::Call;
use steps::pilot::Setup;

#[test]
fn a_drain_that_was_refused_is_asked_again_in_the_same_ending_and_not_in_a_later_life_of_the_container() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), ending.clone());
    story.is_ordered(1, "2-return-c-0", CommandKind::DrainForRestart);
    assert_eq!(story.acts_are(Err("busy".to_owned())), [LocalAct::DrainAndStop]);
    story.pass(SECOND);
    assert_eq!(story.acts_are(Err("busy".to_owned())), [LocalAct::DrainAndStop]);
    ending.life = 2;
    story.launcher(ending);
    story.pass_led(20);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
    story.is_ordered(2, "2-return-c-0", CommandKind::DrainForRestart);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::DrainAndStop]);
}

#[test]
fn standby_stops_after_a_terminating_primary_has_archived() {
    for primary_stops in [true, false] {
        let mut story = Story::of_database(&policies::database::postgresql::TRAITS);
        story.launcher(running());
        story.set = false;
        let (ordinal, peer) = story.peer(1, |report| {
            report.database.terminating = true;
            report.database.phase = protocol::database::DatabasePhase::Serving;
        });
        let mut admin = protocol::admin::AdminReport::default();
        admin.role = Some(protocol::admin::MemberRole::Primary);
        admin.archive = Some(Default::default());
        let view = protocol::view::View { peers: [(name(ordinal), peer)].into(), ..Default::default() };
        let admin = [(name(ordinal), admin.into())].into();
        story.pilot.handle(
            at(story.now),
            steps::event::Event::View { view: Box::new(view), admin, health: Default::default() },
        );
        story.launcher(protocol::launcher::LauncherStatus { terminating: true, ..running() });
        story.pass(20 * SECOND);
        assert!(!story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop));
        if primary_stops {
            story.sees_peers([]);
        }
        story.pass(if primary_stops { SECOND } else { 21 * SECOND });
        assert!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop));
    }
}

#[test]
fn an_ending_member_whose_set_was_deleted_drains_without_anybodys_word() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), running());
    story.launcher(ending.clone());
    story.pass_led(20);
    assert!(story.acts_are(Ok(())).iter().all(|act| *act != LocalAct::DrainAndStop), "its set is there: it waits");
    let before = story.count(|call| matches!(call, Call::GetSet));
    story.set = false;
    story.pass(10 * SECOND);
    assert_eq!(story.acts_are(Err("busy".to_owned())), [LocalAct::DrainAndStop]);
    story.pass(20 * SECOND);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::DrainAndStop], "asked again, and once");
    assert!(story.count(|call| matches!(call, Call::GetSet)) - before <= 4, "it knows already");
}

#[test]
fn without_a_coordinator_a_terminating_member_drains_unless_it_is_scaled_in() {
    // A replica count of 0 stops the cluster.
    for (replicas, drains) in [(2, true), (1, false), (0, true)] {
        let mut ending = running();
        ending.terminating = true;
        let mut setup = Story::setup(rules(), member());
        setup.id = life(1);
        let mut story = Story::of(setup);
        story.size = Some(replicas);
        story.launcher(running());
        story.launcher(ending);
        story.pass(20 * SECOND);
        assert_eq!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop), drains);
    }
}

#[test]
fn terminating_member_without_permissions_drains_once_no_pilot_coordinates() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), running());
    story.fails = |_| Some(forbidden());
    story.launcher(ending);
    story.pass_led(20);
    assert!(!story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop), "a coordinator may still decommission it");
    story.pass(20 * SECOND);
    assert!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop));
}

#[test]
fn an_ending_member_whose_set_was_deleted_finishes_the_leave_it_was_granted() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), running());
    story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
    story.acts_are(Ok(()));
    story.set = false;
    story.launcher(ending);
    story.pass(20 * SECOND);
    assert!(story.acts_are(Ok(())).iter().all(|act| *act != LocalAct::DrainAndStop));
}

#[test]
fn one_that_has_left_and_whose_database_ended_by_itself_stays_until_it_is_told_that_others_know() {
    let mut left = status(ProcessState::Stopped);
    left.terminating = true;
    left.leave = Some(LeaveState {
        operation: OperationId::new("2-leave-c-0"),
        tries: 1,
        running: false,
        last: Some((Some(0), String::new())),
        done: true,
    });
    for set in [true, false] {
        let mut story = Story::beside(member(), running());
        story.is_ordered(1, "2-leave-c-0", CommandKind::Decommission { identity: identity() });
        story.acts_are(Ok(()));
        story.launcher(left.clone());
        story.pass(2 * SECOND);
        assert!(story.acts_are(Ok(())).iter().all(|act| *act != LocalAct::DrainAndStop), "its voice may be needed");
        story.set = set;
        story.pass(10 * SECOND);
        let drains = story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop);
        assert_eq!(drains, !set, "nobody is there to tell it only where its set is gone");
        story.is_ordered(2, "2-leave-c-0", CommandKind::EndAfterLeave);
        story.acts_are(Ok(()));
        story.pass(2 * SECOND);
        assert_eq!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop), set, "the others know");
    }
}

#[test]
fn a_pilot_that_was_told_to_end_ends_also_when_the_api_never_answers() {
    let mut story = Story::coordinating();
    story.held = |_| true;
    story.tell(Event::Terminate);
    assert!(!story.ended);
    story.pass(4 * SECOND);
    assert!(story.ended);
}

#[test]
fn in_an_ending_pod_the_pilot_stays_until_the_launcher_has_gone() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), ending);
    story.tell(Event::Terminate);
    story.pass(60 * SECOND);
    assert!(!story.ended);
    story.tell(Event::Launcher(None));
    assert!(story.ended);
}

#[test]
fn a_pod_that_was_deleted_before_anybody_in_it_could_hear_of_it_ends_all_the_same() {
    let mut story = Story::new(Durable::default());
    story.deleted = true;
    story.launcher(status(ProcessState::Held));
    story.pass(SECOND);
    let told = story.acts_are(Ok(()));
    assert!(matches!(told[..], [LocalAct::Deadline(_)]), "the launcher is told once: {told:?}");
    // In the other pod its container never started.
    let mut story = Story::new(Durable::default());
    story.deleted = true;
    story.pass(5 * SECOND);
    assert!(!story.ended);
    story.pass(10 * SECOND);
    assert!(story.ended);
}

#[test]
fn the_deadline_counts_from_when_the_launcher_was_first_seen_to_end() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.deleted = true;
    story.held = |call| *call == Call::GetOwnPod;
    let ending =
        |seconds| LauncherStatus { terminating: true, terminating_for: Some(Millis(seconds * SECOND)), ..running() };
    for passed in 0..10 {
        story.launcher(ending(5 + passed));
        story.pass(SECOND);
    }
    story.answers_come();
    let numbers: BTreeSet<u64> = story.acts.iter().map(|(id, _)| *id).collect();
    assert_eq!(numbers.len(), story.acts.len(), "each act has a number of its own");
    let deadline = |act: &LocalAct| if let LocalAct::Deadline(left) = act { Some(*left) } else { None };
    let told: Vec<Millis> = story.acts_are(Ok(())).iter().filter_map(deadline).collect();
    assert_eq!(told, [Millis(285 * SECOND)], "of 300 seconds");
}

#[test]
fn what_was_learnt_as_the_databases_container_ended_alone_is_not_believed_when_its_pod_ends() {
    let ending = |life| LauncherStatus { life, terminating: true, terminating_for: Some(Millis(0)), ..running() };
    let told = |story: &mut Story| {
        let acts = story.acts_are(Ok(()));
        acts.into_iter().filter(|act| matches!(act, LocalAct::Deadline(_) | LocalAct::DrainAndStop)).collect::<Vec<_>>()
    };
    let mut story = Story::beside(member(), running());
    story.members = vec![0];
    story.launcher(ending(1));
    story.pass(20 * SECOND);
    assert_eq!(told(&mut story), [LocalAct::DrainAndStop], "its pod has no deadline, and wants it back");
    story.launcher(LauncherStatus { life: 2, ..running() });
    story.pass(20 * SECOND);
    assert_eq!(told(&mut story), []);
    story.deleted = true;
    story.members = vec![];
    story.launcher(ending(2));
    story.pass(20 * SECOND);
    assert!(matches!(told(&mut story)[..], [LocalAct::Deadline(_)]), "it is beyond the size now, and may leave");
}

#[test]
fn an_ending_member_shows_itself_every_two_seconds_and_after_each_order() {
    let mut story = Story::beside(member(), running());
    story.is_asked_by(life(1), 3);
    story.launcher(LauncherStatus { terminating: true, ..running() });
    let shown = |story: &mut Story| {
        let sent = std::mem::take(&mut story.sent);
        sent.iter().filter(|sent| **sent == (name(1), Message::LookAtMe)).count()
    };
    assert!(shown(&mut story) > 0);
    story.pass(2 * SECOND - 100);
    assert_eq!(shown(&mut story), 0);
    story.pass(100);
    assert_eq!(shown(&mut story), 1);
    story.is_ordered(1, "2-return-c-0", CommandKind::DrainForRestart);
    assert_eq!(shown(&mut story), 1);
}

#[test]
fn the_end_of_another_pod_of_its_name_is_none_of_its_business() {
    let mut story = Story::of(Setup { pod: Uid::new("older"), ..Story::setup(rules(), member()) });
    story.deleted = true;
    story.launcher(running());
    story.pass(10 * SECOND);
    story.launcher(LauncherStatus { terminating: true, ..running() });
    story.pass(2 * SECOND);
    assert_eq!(story.acts, []);
}

#[test]
fn unanswered_read_of_the_statefulset_is_repeated_every_3s() {
    let mut story = Story::beside(member(), running());
    story.held = |call| *call == Call::GetSet;
    story.launcher(LauncherStatus { terminating: true, ..running() });
    story.pass(20 * SECOND);
    assert_eq!(story.count(|call| *call == Call::GetSet), 6);
}
