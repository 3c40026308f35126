//! A join that failed or crashed is retried without the data it had received.

use crate::story::*;
use protocol::command::CommandKind;
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::id::{ClusterId, OperationId, Uid};
use protocol::launcher::{LauncherStatus, ProcessEnd, ProcessState, StartPermission};
use protocol::time::Millis;
use steps::durable::Durable;
use steps::effect::{JoinCleanup, LocalAct, StartAs};
use steps::event::Event;

const OPERATION: &str = "2-join-c-0";
const CHECK: LocalAct = LocalAct::CleanUpJoin(JoinCleanup::Check);
const STOP: LocalAct = LocalAct::CleanUpJoin(JoinCleanup::Stop);
const DISCARD: LocalAct = LocalAct::CleanUpJoin(JoinCleanup::Discard);
const RUNNING: ProcessState = ProcessState::Running { pid: 7, since: Millis(0) };
const BACKOFF: ProcessState = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(1_000) };

struct Joiner {
    story: Story,
    launcher: LauncherStatus,
}

impl Joiner {
    /// A pilot with this state file and volume that has just been ordered to join.
    fn ordered(durable: Durable, volume: VolumeState) -> Self {
        let launcher = status(ProcessState::Held);
        let mut story = Story::new(durable);
        story.members = vec![1, 2];
        story.claims.insert(name(0), unmarked(0));
        story.launcher(launcher.clone());
        story.tell(Event::Volume(volume));
        story.is_ordered(1, OPERATION, CommandKind::Join { cluster: ClusterId::new("k"), move_aside: None });
        Self { story, launcher }
    }

    /// A first attempt that is streaming.
    fn streaming() -> Self {
        let mut joiner = Self::ordered(Durable::default(), VolumeState::Empty);
        joiner.accepts_the_start();
        joiner
    }

    fn process_is(&mut self, process: ProcessState) {
        self.launcher.process = process;
        self.story.launcher(self.launcher.clone());
    }

    fn phase_is(&mut self, phase: DatabasePhase) {
        self.story.tell(probed(DatabaseState::bare(phase)));
    }

    #[track_caller]
    fn accepts_the_start(&mut self) {
        assert_eq!(starts(self.story.acts_are(Ok(()))), [(StartAs::Joiner, None)]);
        let begun_under = Some(OperationId::new(OPERATION));
        self.launcher.permission = Some(StartPermission { pod: Uid::new("pod"), identity: None, begun_under });
        self.launcher.starts += 1;
        self.process_is(RUNNING);
        self.phase_is(DatabasePhase::Joining);
        self.story.pass(60 * SECOND);
        assert_eq!(self.story.acts, [], "a join that streams is left alone");
    }

    fn crashes(&mut self, then: ProcessState) {
        self.launcher.unintended_ends += 1;
        let end = ProcessEnd { code: None, signal: Some(9), unintended: true, out_of_memory: true, ran: Millis(1) };
        self.launcher.ends.push(end);
        self.process_is(then);
    }

    /// Lets check, stop and discard succeed.
    #[track_caller]
    fn cleans_up(&mut self) {
        assert_eq!(self.story.acts_are(Ok(())), [CHECK]);
        assert_eq!(self.story.acts_are(Ok(())), [STOP]);
        self.launcher.permission = None;
        self.process_is(ProcessState::Stopping { pid: 7 });
        self.story.pass(SECOND);
        assert_eq!(self.story.acts, [], "nothing is deleted under a running process");
        self.process_is(ProcessState::Stopped);
        self.phase_is(DatabasePhase::Stopped);
        assert_eq!(self.story.acts_are(Ok(())), [DISCARD]);
    }

    /// The seconds until the pilot acts.
    fn pause(&mut self) -> u64 {
        let from = self.story.now;
        while self.story.acts.is_empty() {
            assert!(self.story.now < from + 3_600 * SECOND, "never retried");
            assert_eq!(self.story.report().database.phase, DatabasePhase::JoinFailed);
            assert!(!self.story.wants_start());
            self.story.pass(SECOND);
        }
        (self.story.now - from) / SECOND
    }

    fn reported_failures(&self) -> Option<u32> {
        self.story.report().database.failed_joins.map(|(_, count)| count)
    }
}

#[test]
fn failed_join_is_cleaned_up_and_retried_with_growing_pauses() {
    let mut joiner = Joiner::streaming();
    for (failures, pause) in (1..).zip([0, 30, 60, 120, 240, 480, 600, 600]) {
        joiner.phase_is(DatabasePhase::JoinFailed);
        assert_eq!((joiner.pause(), joiner.reported_failures()), (pause, Some(failures)));
        joiner.cleans_up();
        joiner.accepts_the_start();
    }
}

#[test]
fn crashed_join_is_cleaned_up_and_retried_with_growing_pauses() {
    let mut joiner = Joiner::streaming();
    for (failures, pause) in (1..).zip([0, 30, 60, 120, 120]) {
        joiner.crashes(BACKOFF);
        joiner.cleans_up();
        assert_eq!((joiner.pause(), joiner.reported_failures()), (pause, Some(failures)));
        joiner.accepts_the_start();
    }
}

#[test]
fn crash_is_cleaned_up_only_before_the_next_process_streams() {
    let mut joiner = Joiner::streaming();
    joiner.crashes(RUNNING);
    joiner.cleans_up();

    let mut joiner = Joiner::streaming();
    joiner.crashes(ProcessState::Running { pid: 8, since: Millis(60_000) });
    joiner.story.pass(60 * SECOND);
    assert_eq!(joiner.story.acts, []);
}

#[test]
fn failed_join_without_proof_is_only_restarted() {
    let mut joiner = Joiner::streaming();
    joiner.phase_is(DatabasePhase::JoinFailed);
    assert_eq!(joiner.story.acts_are(Err("no proof".to_owned())), [CHECK]);
    assert_eq!(joiner.story.acts_are(Ok(())), [LocalAct::Restart]);
}

#[test]
fn crash_without_proof_is_left_to_the_launcher() {
    let mut joiner = Joiner::streaming();
    joiner.crashes(BACKOFF);
    assert_eq!(joiner.story.acts_are(Err("no proof".to_owned())), [CHECK]);
    joiner.story.pass(60 * SECOND);
    assert!(joiner.story.acts.iter().all(|(_, act)| is_start(act)), "{:?}", joiner.story.acts);
    assert_eq!((joiner.reported_failures(), joiner.story.pilot.state(at(joiner.story.now)).me.trouble), (None, None));
}

#[test]
fn member_that_has_served_is_never_cleaned_up() {
    let mut joiner = Joiner::streaming();
    let served = StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None };
    joiner.launcher.permission = Some(served);
    joiner.crashes(BACKOFF);
    let mut acts = joiner.story.acts_are(Ok(()));
    joiner.process_is(RUNNING);
    joiner.phase_is(DatabasePhase::JoinFailed);
    for _ in 0..120 {
        acts.extend(joiner.story.acts_are(Ok(())));
        joiner.story.pass(SECOND);
    }
    assert!(acts.contains(&LocalAct::Restart));
    assert!(!acts.iter().any(|act| matches!(act, LocalAct::CleanUpJoin(_))), "{acts:?}");
}

#[test]
fn join_in_a_new_pod_begins_with_a_cleanup() {
    let durable = Durable { begun_under: Some(OperationId::new(OPERATION)), ..Durable::default() };
    for result in [Ok(()), Err("read-only file system".to_owned())] {
        let mut joiner = Joiner::ordered(durable.clone(), VolumeState::HoldsUnknown);
        assert_eq!(joiner.story.acts_are(result), [DISCARD]);
        joiner.accepts_the_start();
    }
}

#[test]
fn restarted_pilot_keeps_the_count_and_counts_no_failure_twice() {
    let mut joiner = Joiner::streaming();
    joiner.phase_is(DatabasePhase::JoinFailed);
    joiner.cleans_up();
    joiner.accepts_the_start();
    joiner.phase_is(DatabasePhase::JoinFailed);
    joiner.story = Story::beside(joiner.story.pilot.durable().clone(), joiner.launcher.clone());
    joiner.phase_is(DatabasePhase::JoinFailed);
    assert_eq!((joiner.pause(), joiner.reported_failures()), (30, Some(2)));
}
