//! When the pilot cuts the launcher's restart back-off short.

use crate::story::{SECOND, Story, member, running, serving, status};
use protocol::launcher::{LauncherStatus, ProcessEnd, ProcessState};
use protocol::time::Millis;
use steps::effect::LocalAct;

/// The launcher waits for 256 s, after this many exits in a row.
fn backing_off(failures: u32, code: Option<i32>) -> LauncherStatus {
    let end = ProcessEnd { code, signal: None, unintended: true, out_of_memory: false, ran: Millis(0) };
    let process = ProcessState::Backoff { failures, crash_loop: true, left: Millis(256_000) };
    LauncherStatus { starts: failures.into(), ends: vec![end], ..status(process) }
}

/// The seconds until the pilot asks for a restart, if it does within 20.
fn seconds_until_restart(story: &mut Story) -> Option<u64> {
    (1..=20).find(|_| {
        story.pass(SECOND);
        story.acts_are(Ok(())).contains(&LocalAct::Restart)
    })
}

#[test]
fn ninth_power_cut_counts_as_the_first_and_later_crashes_double() {
    let mut story = Story::new(member());
    story.launcher(backing_off(9, None));
    assert_eq!(seconds_until_restart(&mut story), Some(1));
    assert_eq!(seconds_until_restart(&mut story), None);
    story.launcher(backing_off(11, Some(1)));
    assert_eq!(seconds_until_restart(&mut story), Some(4));
}

#[test]
fn crash_loop_keeps_its_backoff_unless_the_database_has_served() {
    for (served, expected) in [(10, None), (31, Some(1))] {
        let mut story = Story::new(member());
        story.launcher(running());
        story.tell(serving());
        story.pass(served * SECOND);
        story.acts_are(Ok(()));
        story.launcher(backing_off(9, Some(1)));
        assert_eq!(seconds_until_restart(&mut story), expected, "{served}");
    }
}
