//! Waits in the coordinator's overview, and the `Stalled` condition.

use crate::story::*;
use protocol::database::{DatabasePhase, Progress};
use protocol::epoch::Epoch;
use protocol::id::OperationId;
use protocol::overview::STALLED;
use protocol::record::{ClusterState, Operation, OperationKind};
use protocol::report::Report;
use steps::kubernetes::call::Call;

const MINUTE: u64 = 60 * SECOND;

/// A coordinator that waits for the pilot of a fourth member.
fn waiting() -> Story {
    let mut story = Story::coordinating_three();
    story.size = Some(4);
    story
}

fn is_stalled(story: &Story) -> bool {
    story.record().condition(STALLED).is_some()
}

fn warnings(story: &Story) -> usize {
    story.count(|call| matches!(call, Call::PostEvent(event) if event.reason == STALLED && event.warning))
}

#[test]
fn long_wait_raises_one_event_and_a_condition_until_it_ends() {
    let mut story = waiting();
    story.pass(29 * MINUTE + 30 * SECOND);
    let overview = story.report().overview;
    assert_eq!((overview.desired, overview.notices[0].seconds), (Some(4), Some(29 * 60)), "{overview:?}");
    assert_eq!((is_stalled(&story), warnings(&story)), (false, 0));
    story.pass(3 * MINUTE);
    assert_eq!((is_stalled(&story), warnings(&story)), (true, 1));
    assert_eq!(story.report().overview.notices[0].condition.as_deref(), Some(STALLED));

    let mut successor = Story::one_of_three();
    (successor.size, successor.written) = (story.size, story.written.clone());
    successor.until("coordinates", Story::coordinates);
    successor.pass(MINUTE);
    assert_eq!((is_stalled(&successor), warnings(&successor)), (true, 0));
    successor.size = None;
    successor.pass(MINUTE);
    assert!(!is_stalled(&successor));
    assert_eq!(successor.report().overview.notices, []);
}

#[test]
fn slow_bootstrap_stalls_only_when_its_streaming_stops() {
    let mut story = waiting();
    story.pods.insert(name(3), pod(3));
    let kind = OperationKind::Join { joiner: voters([3]).remove(0), move_aside: None };
    let intent = Operation { operation: OperationId::new("1-join-c-3"), begun: Epoch(1), kind };
    story.written = Some(ClusterState { intent: Some(intent), ..story.record() });
    let stream = |story: &mut Story, done| {
        let joining = |report: &mut Report| {
            report.database.phase = DatabasePhase::Joining;
            report.database.streaming = Some(Progress { done, total: 100 });
        };
        story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {}), story.peer(3, joining)]);
        story.pass(20 * MINUTE);
        is_stalled(story)
    };
    let stalled = [10, 20, 20, 30].map(|done| stream(&mut story, done));
    assert_eq!(stalled, [false, false, true, false], "{:?}", story.decisions());
    assert_eq!(story.report().overview.progress[0].percent, 30);
}
