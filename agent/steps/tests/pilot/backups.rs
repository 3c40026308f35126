//! A member reports its steps of a backup task.

use crate::story::*;
use protocol::backup::{Assignment, BackupReport, BackupTask, Overview, Step, StepResult};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, OperationId};
use protocol::report::Role;
use steps::backup::BackupReply;
use steps::event::Event;
use steps::pilot::{Measurement, Setup};

/// The member has just published a report, and runs a step of a restore.
fn running_a_step() -> Story {
    let mut story = Story::of(Setup { has_backups: true, ..Story::setup(rules(), member()) });
    story.launcher(running());
    story.pass(SECOND);
    let task = Assignment {
        id: OperationId::new("restore-1"),
        cluster: ClusterId::new("k"),
        work: BackupTask::restore(""),
        part: None,
        step: Step::Download,
        started: 1,
        member: Some(name(0)),
        members: 1,
        paused: false,
    };
    let overview =
        Overview { revision: (Epoch(3), 1), newest: None, newest_verified: None, restoring: false, task: Some(task) };
    let coordinator = story.peer(1, |report| {
        report.mesh.role = Role::Coordinator { epoch: Epoch(3), degraded: None };
        report.jobs.backup = Some(Box::new(BackupReport { coordinated: Some(overview), ..BackupReport::default() }));
    });
    story.sees_peers([coordinator]);
    assert_eq!(story.backups.len(), 1);
    assert_eq!(story.published.last(), Some(&story.now));
    story.published.clear();
    story
}

#[test]
fn end_of_a_step_is_published_at_once() {
    let mut story = running_a_step();
    story.tell(Event::Backup(BackupReply::Ended(Ok(StepResult::default()))));
    assert_eq!(story.published, [story.now]);
}

#[test]
fn progress_of_a_step_waits_for_the_next_publication() {
    let mut story = running_a_step();
    story.tell(Event::Backup(BackupReply::Progress(1, 2)));
    assert!(story.published.is_empty());
    story.pass(100);
    assert_eq!(story.published, [story.now]);
}

/// Without `drills`, a peer of 0.4.0 writes backup format 1. Without `importClaims`, it calls off a cut-over.
#[test]
fn report_has_the_capability_flags_that_older_peers_read() {
    let mut story = running_a_step();
    story.pilot.measure(at(story.now), Measurement::FlushStarted);
    let reports = story.pilot.health_reports(at(story.now));
    let own = serde_json::to_value(&reports[&name(0)]).expect("JSON");
    assert_eq!(own["drills"], true);
    assert_eq!(own["backupFormat"], 3);
    assert_eq!(own["importClaims"], true);
}
