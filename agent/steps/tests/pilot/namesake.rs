//! Another process under this pilot's name.

use crate::story::*;
use policies::world::ResourceVersion;
use protocol::database::VolumeState;
use protocol::id::{Generation, OperationId, Uid};
use protocol::launcher::{LauncherStatus, ProcessState, StartPermission};
use protocol::record::Retirement;
use protocol::view::View;
use steps::effect::LocalAct;
use steps::event::{CallId, Event};
use steps::kubernetes::call::{Answer, Call, OwnPod};

/// A member that serves, and another process speaks under its name in this life.
fn beside_another(generation: u64) -> Story {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.acts.clear();
    story.hears_namesake(generation);
    story
}

impl Story {
    fn hears_namesake(&mut self, generation: u64) {
        let namesake = Some(Generation(generation));
        self.tell(viewed(View { namesake, ..View::default() }));
    }
}

#[test]
fn whoever_has_the_name_by_the_api_begins_a_life_above_the_other_one() {
    let mut story = beside_another(9);
    story.pass(5 * SECOND);
    assert!(story.ended, "the next life of its process is above what is on disk");
    assert_eq!(story.pilot.durable().generation, Some(Generation(9)));
    assert!(story.acts.is_empty(), "its database runs on");
}

#[test]
fn as_long_as_the_api_does_not_say_whose_the_name_is_both_stay_as_they_are() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.acts.clear();
    story.fails = |call| (*call == Call::GetOwnPod).then(unanswered);
    story.hears_namesake(9);
    story.pass(60 * SECOND);
    assert!(!story.ended && story.acts.is_empty());
    story.fails = |_| None;
    story.pass(5 * SECOND);
    assert!(story.ended);
}

#[test]
fn in_a_pod_that_another_one_has_followed_the_database_is_stopped() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.acts.clear();
    story.own_pod = (Uid::new("the next"), 9);
    story.hears_namesake(9);
    story.pass(5 * SECOND);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::DrainAndStop]);
    assert!(!story.ended);
}

#[test]
fn an_ending_launcher_whose_pod_another_one_has_followed_is_not_left_the_permission_to_start() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.launcher(ending);
    story.pass(SECOND);
    story.acts.clear();
    story.own_pod = (Uid::new("the next"), 9);
    story.hears_namesake(9);
    story.pass(5 * SECOND);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::Stop]);
}

#[test]
fn a_database_that_drains_already_is_not_left_the_permission_to_start_either() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.acts.clear();
    let draining = ProcessState::Draining { pid: 1 };
    let permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None });
    let drains = LauncherStatus { terminating: true, permission, ..status(draining) };
    story.launcher(drains.clone());
    story.own_pod = (Uid::new("the next"), 9);
    story.hears_namesake(9);
    story.pass(5 * SECOND);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::Stop]);
    story.launcher(LauncherStatus { permission: None, ..drains });
    story.pass(20 * SECOND);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
}

#[test]
fn a_record_that_comes_after_the_word_that_its_pod_is_gone_says_whether_the_member_was_given_up() {
    for retired in [true, false] {
        let mut story = Story::beside(member(), running());
        story.pass(10 * SECOND);
        story.acts.clear();
        story.held = |call| *call == Call::GetRecord;
        story.gone = true;
        story.now += 60 * SECOND;
        story.pass(5 * SECOND);
        assert!(story.acts.is_empty());
        if retired {
            let (name, claim) = (name(0), claim(0));
            let retirement = Retirement { name, claim, operation: OperationId::new("5-replace-c-0") };
            let mut record = story.record();
            record.members.clear();
            record.retired.insert(identity(), retirement);
            story.written = Some(record);
        }
        story.answers_come();
        story.pass(5 * SECOND);
        assert_eq!(!story.acts.is_empty(), retired, "{:?}", story.acts);
    }
}

#[test]
fn nobody_coordinates_from_a_pod_that_another_one_has_followed() {
    let mut story = Story::coordinating_three();
    story.own_pod = (Uid::new("the next"), 9);
    story.hears_namesake(9);
    story.pass(5 * SECOND);
    assert!(!story.coordinates());
    story.pass(60 * SECOND);
    assert!(!story.coordinates());
}

#[test]
fn a_pod_of_before_that_a_server_still_shows_says_nothing() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.acts.clear();
    story.own_pod = (Uid::new("the one before"), 3);
    story.hears_namesake(9);
    story.pass(30 * SECOND);
    assert!(!story.ended && story.acts.is_empty());
}

#[test]
fn a_process_that_was_asleep_looks_whether_its_pod_is_still_there() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.acts.clear();
    story.own_pod = (Uid::new("the next"), 9);
    story.pass(30 * SECOND);
    assert!(story.acts.is_empty(), "it had no reason to look");
    story.now += 60 * SECOND;
    story.pass(5 * SECOND);
    assert_eq!(story.acts_are(Ok(())), [LocalAct::DrainAndStop]);
}

#[test]
fn a_later_process_in_a_pod_that_another_one_has_followed_starts_nothing() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    let remembered = story.pilot.durable().clone();
    assert!(remembered.shown.is_some(), "it has seen its own pod");
    let mut story = Story::new(remembered);
    story.own_pod = (Uid::new("the next"), 9);
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Holds(identity())));
    story.pass(60 * SECOND);
    assert!(story.acts.is_empty(), "{:?}", story.acts);
}

#[test]
fn what_was_asked_before_somebody_spoke_under_its_name_settles_nothing() {
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.held = |call| *call == Call::GetOwnPod;
    story.now += 60 * SECOND;
    story.pass(SECOND);
    let asked = |(_, call): &&(CallId, Call)| *call == Call::GetOwnPod;
    let (id, _) = story.calls.iter().rev().find(asked).cloned().expect("it was asleep");
    story.hears_namesake(9);
    let own = OwnPod { uid: Uid::new("pod"), version: ResourceVersion("7".to_owned()), grace: None };
    story.now += 100;
    story.tell(Event::Api { id, result: Ok(Answer::OwnPod(Some(own))) });
    story.pass(SECOND);
    assert!(!story.ended);
}

#[test]
fn in_an_ending_pod_no_life_is_ended_for_a_later_one() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), running());
    story.pass(10 * SECOND);
    story.launcher(ending);
    story.hears_namesake(9);
    story.pass(30 * SECOND);
    assert!(!story.ended);
}
