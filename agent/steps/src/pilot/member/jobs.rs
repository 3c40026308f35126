//! Runs this member's share of a job, piece by piece, and persists each finished piece.

use crate::effect::Effect;
use crate::job::{JobCall, JobReply};
use crate::pilot::Pilot;
use crate::pilot::pause::doubled;
use policies::job::ring_digest;
use protocol::coverage::is_scheduled;
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::DatabaseIdentity;
use protocol::job::{Checkpoint, Job, JobAssignment, JobKind, JobState, JobStatus, JobsReport, Piece, RepairOptions};
use protocol::maintenance::{MaintenanceSummary, all_except};
use protocol::repair::{RepairState, RepairWish};
use protocol::report::Report;
use protocol::shared::Shared;
use protocol::time::Timestamp;
use std::collections::VecDeque;
use std::time::Duration;

/// The pause after a failed attempt, doubled with each failure in a row.
const RETRY_FROM: Duration = Duration::from_secs(2);
/// The longest such pause. A cleanup that fails for lack of disk space fills the disk again on every attempt.
const RETRY_TO: Duration = Duration::from_secs(300);
/// Between two checks whether a piece from before is still running in the database.
const POLL_EVERY: Duration = Duration::from_secs(2);
/// Between two requests to stop a piece: one that arrives between two of its steps stops nothing.
const CANCEL_EVERY: Duration = Duration::from_secs(30);
/// The longest description or error in a report, in characters. Gossip values are limited to 1 kB.
const LONGEST_TEXT: usize = 160;

/// The job that this pilot has worked on since it started.
#[derive(Debug, Clone, Default)]
pub(crate) struct Jobs {
    run: Option<Run>,
    /// The digest of the database's ring, with the ring it was computed from.
    ring: Option<(Shared<[RingMember]>, String)>,
}

#[derive(Debug, Clone)]
struct Run {
    job: Job,
    /// The digest of the ring when the run began.
    ring: String,
    stage: Stage,
    /// The unfinished pieces, in order.
    pieces: VecDeque<Piece>,
    failures: u32,
    error: Option<String>,
    not_before: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The pieces are not known, or may be out of date.
    Unplanned,
    /// The driver is listing them.
    Planning,
    /// The next piece can start.
    Ready,
    /// The first of the pieces is running.
    Running {
        /// When the driver was last asked to stop it.
        cancelled: Option<Timestamp>,
    },
}

impl Run {
    fn fail(&mut self, now: Timestamp, error: &str) {
        self.not_before = now.plus(doubled(RETRY_FROM, self.failures, RETRY_TO));
        self.failures = self.failures.saturating_add(1);
        self.error = Some(shortened(error));
        // Tables and addresses may have changed.
        self.stage = Stage::Unplanned;
    }

    fn is_of(&self, checkpoint: &Checkpoint) -> bool {
        checkpoint.job == self.job.id && checkpoint.ring == self.ring
    }
}

impl Pilot {
    /// Starts, continues or stops this member's share of the assigned job.
    pub(crate) fn run_jobs(&mut self, now: Timestamp) {
        if self.setup.jobs.is_empty() {
            return;
        }
        self.note_ring();
        let assigned = self.assigned_job(now);
        match self.jobs.run.as_ref().map(|run| run.stage) {
            Some(Stage::Planning) => {}
            Some(Stage::Running { cancelled }) => self.yield_to_operation(now, assigned.as_ref(), cancelled),
            Some(Stage::Unplanned | Stage::Ready) | None => {
                if let Some(job) = assigned.filter(|job| self.can_work_on(job)) {
                    self.continue_job(now, job);
                }
            }
        }
    }

    /// Takes the driver's answer to the last [`JobCall`].
    pub(crate) fn take_job_reply(&mut self, now: Timestamp, reply: JobReply) {
        let Some(run) = &mut self.jobs.run else { return };
        let cancelled = matches!(run.stage, Stage::Running { cancelled: Some(_) });
        match reply {
            JobReply::Planned(pieces) => self.take_plan(pieces),
            JobReply::Finished => self.finish_piece(),
            JobReply::Busy => {
                run.stage = Stage::Ready;
                run.not_before = now.plus(POLL_EVERY);
            }
            JobReply::Failed(_) if cancelled => run.stage = Stage::Unplanned,
            JobReply::Failed(error) => run.fail(now, &error),
        }
        self.poke(now);
    }

    fn continue_job(&mut self, now: Timestamp, job: Job) {
        let Some((_, ring)) = &self.jobs.ring else { return };
        if self.finished_checkpoint().is_some_and(|checkpoint| checkpoint.job == job.id) {
            return;
        }
        self.jobs.run.take_if(|run| run.job != job || run.ring != *ring);
        let run = self.jobs.run.get_or_insert_with(|| Run {
            job,
            ring: ring.clone(),
            stage: Stage::Unplanned,
            pieces: VecDeque::new(),
            failures: 0,
            error: None,
            not_before: now,
        });
        if now < run.not_before {
            return;
        }
        let call = match run.pieces.front().filter(|_| run.stage == Stage::Ready) {
            Some(piece) => {
                run.stage = Stage::Running { cancelled: None };
                JobCall::Run(run.job.clone(), piece.clone())
            }
            None => {
                run.stage = Stage::Planning;
                JobCall::Plan(run.job.clone())
            }
        };
        self.out.push(Effect::Job(call));
    }

    /// Stops the running piece when an operation starts, or a user pauses the cluster or cancels the job. Otherwise it runs to its end.
    fn yield_to_operation(&mut self, now: Timestamp, assigned: Option<&Job>, cancelled: Option<Timestamp>) {
        let operation_runs = match &self.leadership {
            Some(leading) => leading.operation.is_some(),
            None => self.coordinator_report(now).is_some_and(|report| report.operation.is_some()),
        };
        let running = self.jobs.run.as_ref().map(|run| &run.job.id);
        let is_unwanted =
            self.maintenance_summary(now).is_some_and(|summary| summary.paused || summary.stopping.as_ref() == running);
        let Some(run) = &mut self.jobs.run else { return };
        if (operation_runs || is_unwanted)
            && assigned != Some(&run.job)
            && cancelled.is_none_or(|at| now.since(at) >= CANCEL_EVERY)
        {
            run.stage = Stage::Running { cancelled: Some(now) };
            self.out.push(Effect::Job(JobCall::Cancel(run.job.clone())));
        }
    }

    fn take_plan(&mut self, mut pieces: Vec<Piece>) {
        let Some(run) = &mut self.jobs.run else { return };
        pieces.sort_by(|a, b| a.key.cmp(&b.key));
        let last = self.durable.job.as_ref().filter(|checkpoint| run.is_of(checkpoint)).and_then(|c| c.last.clone());
        let total = u32::try_from(pieces.len()).unwrap_or(u32::MAX);
        run.pieces = pieces.into_iter().filter(|piece| last.as_ref().is_none_or(|last| piece.key > *last)).collect();
        run.stage = Stage::Ready;
        let done = total.saturating_sub(u32::try_from(run.pieces.len()).unwrap_or(u32::MAX));
        let checkpoint =
            Checkpoint { job: run.job.id.clone(), kind: run.job.kind, ring: run.ring.clone(), last, done, total };
        self.save(checkpoint);
    }

    fn finish_piece(&mut self) {
        let Some(run) = &mut self.jobs.run else { return };
        (run.stage, run.failures, run.error) = (Stage::Ready, 0, None);
        if let Some((checkpoint, piece)) = self.durable.job.clone().zip(run.pieces.pop_front()) {
            self.save(Checkpoint { last: Some(piece.key), done: checkpoint.done.saturating_add(1), ..checkpoint });
        }
    }

    /// Nothing waits for the write: if it is lost, a piece is repeated.
    fn save(&mut self, checkpoint: Checkpoint) {
        if self.durable.job.as_ref() != Some(&checkpoint) {
            self.durable.job = Some(checkpoint);
            self.keep_then(Vec::new());
        }
    }

    /// The job that the coordinator wants this member to work on now.
    fn assigned_job(&self, now: Timestamp) -> Option<Job> {
        let job = match self.asked_to_repair(now) {
            Some(wish) => {
                Job { id: wish.before, kind: JobKind::Repair, lost: wish.without, repair: RepairOptions::default() }
            }
            None => {
                let assignment = self.current_job(now)?;
                if assignment.kind == JobKind::Repair || assignment.member.as_ref() != Some(self.own()) {
                    return None;
                }
                let policy = &self.setup.rules.policy;
                let scope = if is_scheduled(&assignment.job) {
                    // It waits until the tables are known, or it would repair time-window tables.
                    let (_, tables) = self.member.database.maintenance.as_ref()?;
                    all_except(&policy.repair.excluded(tables))
                } else {
                    assignment.scope.clone()
                };
                let repair = RepairOptions {
                    scope,
                    segment_mebibytes: policy.repair.segment_mebibytes,
                    segment_timeout: policy.repair.segment_timeout,
                };
                Job { id: assignment.job.clone(), kind: assignment.kind, lost: Vec::new(), repair }
            }
        };
        let is_supported = self.setup.jobs.contains(&job.kind) || job.kind == JobKind::Rebuild;
        if is_supported { Some(job) } else { None }
    }

    /// The repair that the coordinator requests of this member.
    fn asked_to_repair(&self, now: Timestamp) -> Option<RepairWish> {
        let wish = match &self.leadership {
            Some(leading) => leading.repair.as_ref(),
            None => self.coordinator_report(now)?.mesh.repair.as_ref(),
        };
        wish.filter(|wish| wish.by == *self.own()).cloned()
    }

    /// Whether the database sees every member up that owns data, except these.
    fn all_are_up_but(&self, without: &[DatabaseIdentity]) -> bool {
        let is_well = |line: &RingMember| {
            let owns = !matches!(line.status, RingStatus::Joining | RingStatus::Left);
            !owns || line.up == Some(true) || without.contains(&line.identity)
        };
        self.member.database.ring.as_ref().is_some_and(|ring| ring.iter().all(is_well))
    }

    /// The unfinished job, according to the coordinator.
    pub(crate) fn current_job(&self, now: Timestamp) -> Option<&JobAssignment> {
        match &self.leadership {
            Some(leading) => leading.job.as_ref(),
            None => self.coordinator_report(now)?.jobs.coordinated.as_ref(),
        }
    }

    /// The pause and the state of repairs, according to the coordinator.
    pub(crate) fn maintenance_summary(&self, now: Timestamp) -> Option<&MaintenanceSummary> {
        match &self.leadership {
            Some(leading) => leading.summary.as_ref(),
            None => self.coordinator_report(now)?.jobs.summary.as_ref(),
        }
    }

    pub(crate) fn coordinator_report(&self, now: Timestamp) -> Option<&Report> {
        let (coordinator, _) = self.coordinator(now)?;
        self.view
            .peers
            .get(&coordinator.name)
            .filter(|peer| peer.generation == coordinator.generation)?
            .report
            .as_deref()
    }

    fn can_work_on(&self, job: &Job) -> bool {
        let ring_allows = match job.kind {
            JobKind::Repair => self.all_are_up_but(&job.lost),
            JobKind::Cleanup | JobKind::FullRepair | JobKind::UpgradeSstables | JobKind::Rebuild | JobKind::Unknown => {
                let moves = |line: &RingMember| matches!(line.status, RingStatus::Joining | RingStatus::Leaving);
                self.member.database.ring.as_ref().is_some_and(|ring| !ring.iter().any(moves))
            }
        };
        ring_allows
            && self.phase() == DatabasePhase::Serving
            && !self.member.launcher.as_ref().is_some_and(|s| s.terminating)
    }

    /// Keeps the digest of the members that own token ranges up to date.
    fn note_ring(&mut self) {
        if self.jobs.ring.as_ref().map(|(ring, _)| ring) == self.member.database.ring.as_ref() {
            return;
        }
        self.jobs.ring = self.member.database.ring.clone().map(|ring| {
            let owners = ring.iter().filter(|line| !matches!(line.status, RingStatus::Joining | RingStatus::Left));
            let digest = ring_digest(owners.map(|line| &line.identity));
            (ring, digest)
        });
    }

    /// The checkpoint, if all its pieces are finished and they were planned for the present ring.
    fn finished_checkpoint(&self) -> Option<&Checkpoint> {
        let (_, ring) = self.jobs.ring.as_ref()?;
        self.durable.job.as_ref().filter(|checkpoint| checkpoint.done == checkpoint.total && checkpoint.ring == *ring)
    }

    /// What this pilot gossips about jobs.
    pub(crate) fn jobs_report(&self, coordinated: Option<JobAssignment>) -> JobsReport {
        JobsReport {
            supported: self.setup.jobs.clone(),
            own: self.job_status(),
            coordinated,
            backup: self.backup_report(),
            facts: self.member.database.maintenance.as_ref().map(|(facts, _)| *facts),
            summary: self.leadership.as_ref().and_then(|leading| leading.summary.clone()),
        }
    }

    /// The progress of a repair job, for `database.repair` of the report.
    pub(crate) fn repair_state(&self) -> Option<RepairState> {
        let status = self.job_status().filter(|status| status.kind == JobKind::Repair)?;
        Some(match status.state {
            JobState::Done => RepairState::Done(status.job),
            JobState::Waiting if status.failures > 0 => RepairState::Failed(status.job),
            JobState::Waiting | JobState::Running => RepairState::Running(status.job),
        })
    }

    fn job_status(&self) -> Option<JobStatus> {
        let run = self.jobs.run.as_ref();
        let checkpoint = self.durable.job.as_ref().filter(|checkpoint| run.is_none_or(|run| run.is_of(checkpoint)));
        let (job, kind) = run.map(|run| (&run.job.id, run.job.kind)).or(checkpoint.map(|c| (&c.job, c.kind)))?;
        let running = run.filter(|run| matches!(run.stage, Stage::Running { .. }));
        let state = match running {
            Some(_) => JobState::Running,
            None if checkpoint.is_some() && self.finished_checkpoint().is_some() => JobState::Done,
            None => JobState::Waiting,
        };
        let unfinished = run.filter(|_| state != JobState::Done);
        Some(JobStatus {
            job: job.clone(),
            kind,
            state,
            pieces_done: checkpoint.map_or(0, |checkpoint| checkpoint.done),
            pieces_total: checkpoint.map_or(0, |checkpoint| checkpoint.total),
            piece: running.and_then(|run| run.pieces.front()).map(|piece| shortened(&piece.description)),
            failures: unfinished.map_or(0, |run| run.failures),
            error: unfinished.and_then(|run| run.error.clone()),
        })
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(LONGEST_TEXT).collect()
}
