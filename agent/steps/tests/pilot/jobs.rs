//! A member works through its share of a job.

use crate::story::*;
use protocol::coverage::TableFacts;
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::epoch::Epoch;
use protocol::id::{DatabaseIdentity, OperationId};
use protocol::job::{JobAssignment, JobKind, JobState, JobStatus, Piece};
use protocol::maintenance::{MaintenanceFacts, covers};
use protocol::repair::{RepairState, RepairWish};
use protocol::report::{OperationReport, Report, Role};
use std::sync::Arc;
use steps::durable::Durable;
use steps::event::Event;
use steps::job::{JobCall, JobReply};
use steps::pilot::Setup;

const REPAIR: &str = "7-repair-and-replace-c-2";

fn host(ordinal: u32) -> DatabaseIdentity {
    DatabaseIdentity::new(format!("host-{ordinal}"))
}

/// The database serves in a ring of `members`, of which `down` are down.
fn sees(story: &mut Story, members: u32, down: &[u32]) {
    let line = |n| RingMember { identity: host(n), status: RingStatus::Normal, up: Some(!down.contains(&n)) };
    let ring = Some((0..members).map(line).collect());
    let state = DatabaseState { identity: Some(identity()), ring, ..DatabaseState::bare(DatabasePhase::Serving) };
    story.tell(probed(state));
}

fn started_with(durable: Durable) -> Story {
    let mut story =
        Story::of(Setup { jobs: vec![JobKind::Cleanup, JobKind::Repair], ..Story::setup(rules(), durable) });
    story.launcher(running());
    sees(&mut story, 3, &[]);
    story
}

fn coordinator_says(story: &mut Story, change: impl FnOnce(&mut Report)) {
    let coordinator = story.peer(1, |report| {
        report.mesh.role = Role::Coordinator { epoch: Epoch(3), degraded: None };
        change(report);
    });
    story.sees_peers([coordinator]);
}

fn assigns_cleanup(story: &mut Story, job: &str, to: u32) {
    let (job, member) = (OperationId::new(job), Some(name(to)));
    let assignment = JobAssignment {
        job,
        kind: JobKind::Cleanup,
        member,
        members_done: 0,
        members_total: 3,
        step: String::new(),
        scope: None,
    };
    coordinator_says(story, |report| report.jobs.coordinated = Some(assignment));
}

fn asks_for_repair(story: &mut Story) {
    let wish = RepairWish { before: OperationId::new(REPAIR), by: name(0), without: vec![host(2)] };
    coordinator_says(story, |report| report.mesh.repair = Some(wish));
}

fn plans(story: &mut Story, keys: &[&str]) {
    let piece = |key: &&str| Piece { key: (*key).to_owned(), description: format!("table {key}"), arguments: vec![] };
    story.tell(Event::Job(JobReply::Planned(keys.iter().map(piece).collect())));
}

fn finishes(story: &mut Story) {
    story.tell(Event::Job(JobReply::Finished));
}

/// The calls since the last time this was asked.
fn calls(story: &mut Story) -> Vec<String> {
    let word = |call: JobCall| match call {
        JobCall::Plan(_) => "plan".to_owned(),
        JobCall::Run(_, piece) => piece.key,
        JobCall::Cancel(_) => "cancel".to_owned(),
    };
    story.jobs.drain(..).map(word).collect()
}

fn status(story: &Story) -> JobStatus {
    story.report().jobs.own.expect("it has had a job")
}

/// Has finished piece `a` of three and runs `b`.
fn cleaning() -> Story {
    let mut story = started_with(member());
    assigns_cleanup(&mut story, "cleanup-1", 0);
    plans(&mut story, &["c", "a", "b"]);
    finishes(&mut story);
    assert_eq!(calls(&mut story), ["plan", "a", "b"]);
    story
}

#[test]
fn pieces_run_in_order_once_and_progress_is_reported() {
    let mut story = cleaning();
    let JobStatus { state, pieces_done, pieces_total, piece, .. } = status(&story);
    assert_eq!((state, pieces_done, pieces_total, piece.as_deref()), (JobState::Running, 1, 3, Some("table b")));
    finishes(&mut story);
    finishes(&mut story);
    story.pass(SECOND);
    assert_eq!(calls(&mut story), ["c"]);
    assert_eq!(status(&story).state, JobState::Done);
    assigns_cleanup(&mut story, "cleanup-2", 0);
    plans(&mut story, &["a"]);
    assert_eq!(calls(&mut story), ["plan", "a"]);
}

#[test]
fn job_of_another_member_is_left_alone() {
    let mut story = started_with(member());
    assigns_cleanup(&mut story, "cleanup-1", 2);
    assert_eq!(calls(&mut story), [""; 0]);
}

#[test]
fn restarted_agent_waits_for_the_running_piece_and_repeats_only_that() {
    let mut story = started_with(cleaning().pilot.durable().clone());
    assigns_cleanup(&mut story, "cleanup-1", 0);
    plans(&mut story, &["a", "b", "c"]);
    story.tell(Event::Job(JobReply::Busy));
    assert_eq!(calls(&mut story), ["plan", "b"]);
    story.pass(2 * SECOND);
    assert_eq!(calls(&mut story), ["b"]);
    assert_eq!((status(&story).pieces_done, status(&story).failures), (1, 0));
}

#[test]
fn failed_piece_is_retried_after_a_pause_without_losing_progress() {
    let mut story = cleaning();
    story.tell(Event::Job(JobReply::Failed("no space left".to_owned())));
    assert_eq!((status(&story).failures, status(&story).error.as_deref()), (1, Some("no space left")));
    assert_eq!(calls(&mut story), [""; 0]);
    story.pass(2 * SECOND);
    plans(&mut story, &["a", "b", "c"]);
    finishes(&mut story);
    assert_eq!(calls(&mut story), ["plan", "b", "c"]);
    assert_eq!((status(&story).failures, status(&story).error), (0, None));
}

#[test]
fn operation_stops_the_piece_but_a_pause_lets_it_finish() {
    let mut story = cleaning();
    coordinator_says(&mut story, |_| {});
    assert_eq!(calls(&mut story), [""; 0]);
    let (kind, subject, step) = ("join".to_owned(), "c-3".to_owned(), String::new());
    let join = OperationReport { operation: OperationId::new("8-join-c-3"), kind, subject, step };
    coordinator_says(&mut story, |report| report.operation = Some(join));
    story.tell(Event::Job(JobReply::Failed("interrupted".to_owned())));
    assert_eq!(calls(&mut story), ["cancel"]);
    assert_eq!((status(&story).state, status(&story).failures), (JobState::Waiting, 0));
    assigns_cleanup(&mut story, "cleanup-1", 0);
    plans(&mut story, &["a", "b", "c"]);
    assert_eq!(calls(&mut story), ["plan", "b"]);
}

#[test]
fn repair_keeps_its_progress_when_a_peer_is_down_for_a_moment() {
    let mut story = started_with(member());
    sees(&mut story, 3, &[2]);
    asks_for_repair(&mut story);
    plans(&mut story, &["a", "b"]);
    sees(&mut story, 3, &[1, 2]);
    finishes(&mut story);
    assert_eq!(calls(&mut story), ["plan", "a"], "no piece starts while a survivor is down");
    assert_eq!(story.report().database.repair, Some(RepairState::Running(OperationId::new(REPAIR))));
    sees(&mut story, 3, &[2]);
    finishes(&mut story);
    assert_eq!(calls(&mut story), ["b"]);
    assert_eq!(story.report().database.repair, Some(RepairState::Done(OperationId::new(REPAIR))));
}

#[test]
fn repair_runs_once_per_operation_and_only_on_the_named_member() {
    let ask = |story: &mut Story, before: &str, by: u32| {
        let wish = RepairWish { before: OperationId::new(before), by: name(by), without: vec![host(2)] };
        coordinator_says(story, |report| report.mesh.repair = Some(wish));
    };
    let mut story = started_with(member());
    ask(&mut story, "7-a", 2);
    assert_eq!(calls(&mut story).len(), 0);
    ask(&mut story, "7-a", 0);
    plans(&mut story, &["a"]);
    finishes(&mut story);
    story.pass(5 * SECOND);
    ask(&mut story, "7-a", 0);
    assert_eq!(calls(&mut story), ["plan", "a"]);
    ask(&mut story, "8-a", 0);
    assert_eq!(calls(&mut story), ["plan"]);
}

#[test]
fn driver_without_jobs_starts_no_repair_and_claims_none() {
    let mut story = Story::beside(member(), running());
    sees(&mut story, 3, &[2]);
    asks_for_repair(&mut story);
    story.pass(SECOND);
    assert_eq!(calls(&mut story).len(), 0);
    assert_eq!(story.report().database.repair, None);
}

#[test]
fn finished_repair_survives_a_restart_but_not_a_change_of_the_ring() {
    let mut story = started_with(member());
    asks_for_repair(&mut story);
    plans(&mut story, &["a"]);
    finishes(&mut story);
    let mut story = started_with(story.pilot.durable().clone());
    asks_for_repair(&mut story);
    assert_eq!((status(&story).state, calls(&mut story).len()), (JobState::Done, 0));
    sees(&mut story, 2, &[]);
    assert_eq!(story.report().database.repair, Some(RepairState::Running(OperationId::new(REPAIR))));
    plans(&mut story, &["a"]);
    assert_eq!(calls(&mut story), ["plan", "a"]);
}

#[test]
fn job_finishes_although_the_state_file_cannot_be_written() {
    let mut story = started_with(member());
    story.disk = false;
    assigns_cleanup(&mut story, "cleanup-1", 0);
    plans(&mut story, &["a", "b"]);
    finishes(&mut story);
    finishes(&mut story);
    assert_eq!(calls(&mut story), ["plan", "a", "b"]);
    assert_eq!(status(&story).state, JobState::Done);
}

#[test]
fn pause_or_cancellation_by_a_user_stops_the_running_piece() {
    for (paused, stopping, stops) in
        [(true, None, true), (false, Some("cleanup-1"), true), (false, Some("other"), false)]
    {
        let mut story = cleaning();
        let summary = protocol::maintenance::MaintenanceSummary {
            paused,
            stopping: stopping.map(OperationId::new),
            ..Default::default()
        };
        coordinator_says(&mut story, |report| report.jobs.summary = Some(summary));
        assert_eq!(calls(&mut story) == ["cancel"], stops);
    }
}

#[test]
fn only_a_scheduled_repair_leaves_out_excluded_and_time_window_tables() {
    let tables = [("logs.lines", false), ("shop.items", false), ("shop.samples", true)];
    for (job, expected) in
        [("scheduled-repair-1", [false, true, false]), ("repair-1", [true; 3]), ("recovery-repair-1", [true; 3])]
    {
        let mut rules = rules();
        Arc::make_mut(&mut rules.policy).repair.exclude.insert("logs".to_owned());
        let mut story = Story::of(Setup { jobs: vec![JobKind::FullRepair], ..Story::setup(rules, member()) });
        story.launcher(running());
        sees(&mut story, 3, &[]);
        let assignment = JobAssignment {
            job: OperationId::new(job),
            kind: JobKind::FullRepair,
            member: Some(name(0)),
            members_done: 0,
            members_total: 3,
            step: String::new(),
            scope: None,
        };
        coordinator_says(&mut story, |report| report.jobs.coordinated = Some(assignment));
        let facts = tables.map(|(name, time_window)| (name.to_owned(), TableFacts::new(0, time_window).pack()));
        let line = |n| RingMember { identity: host(n), status: RingStatus::Normal, up: Some(true) };
        story.tell(probed(DatabaseState {
            identity: Some(identity()),
            ring: Some((0..3).map(line).collect()),
            maintenance: Some((MaintenanceFacts::default(), Arc::new(facts.into()))),
            ..DatabaseState::bare(DatabasePhase::Serving)
        }));
        let [JobCall::Plan(planned)] = story.jobs.as_slice() else { panic!("{job}: {:?}", story.jobs) };
        assert_eq!(tables.map(|(table, _)| covers(planned.repair.scope.as_deref(), table)), expected, "{job}");
    }
}
