//! The programs that a launcher stored under an earlier release are replaced while its database runs.

use crate::story::*;
use protocol::id::{OperationId, Uid};
use protocol::launcher::{LauncherStatus, LeaveState, StartPermission};
use steps::durable::Durable;
use steps::effect::StartAs;

fn permitted() -> LauncherStatus {
    let permission = StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None };
    LauncherStatus { permission: Some(permission), ..running() }
}

/// A pilot that was upgraded beside this launcher.
fn upgraded(launcher: LauncherStatus) -> Story {
    let mut story = Story::beside(Durable { programs_revision: 0, ..member() }, launcher);
    story.tell(serving());
    story.pass(15 * SECOND);
    story
}

#[test]
fn upgraded_pilot_replaces_the_stored_programs_once() {
    let mut story = upgraded(permitted());
    assert_eq!(starts(story.acts_are(Ok(()))), [(StartAs::Returner, Some(identity()))]);
    story.pass(60 * SECOND);
    assert_eq!(story.acts, []);

    let mut restarted = Story::beside(story.pilot.durable().clone(), permitted());
    restarted.tell(serving());
    restarted.pass(60 * SECOND);
    assert_eq!(restarted.acts, []);
}

#[test]
fn refused_programs_are_sent_again() {
    let mut story = upgraded(permitted());
    story.acts_are(Err("busy".to_owned()));
    story.until("sends them again", Story::starts);
}

#[test]
fn programs_are_replaced_during_a_decommission() {
    let operation = OperationId::new("2-leave-c-0");
    let leave = LeaveState { operation, tries: 1, running: true, last: None, done: false };
    assert!(upgraded(LauncherStatus { leave: Some(leave), ..permitted() }).starts());
}

#[test]
fn replacing_programs_never_grants_a_start_permission() {
    assert!(!upgraded(running()).starts());
    let other_pod = permitted().permission.map(|permission| StartPermission { pod: Uid::new("other"), ..permission });
    assert!(!upgraded(LauncherStatus { permission: other_pod, ..running() }).starts());
    assert!(!upgraded(LauncherStatus { terminating: true, ..permitted() }).starts());
}
