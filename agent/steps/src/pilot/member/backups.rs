//! Runs this member's steps of backup tasks, and cleans up after each task.
//!
//! Assignments arrive by gossip, and one step of a restore drops tables. So a member never goes back to an older revision, and
//! it starts or reports a step only once its state file says so. A step that the coordinator saw done never runs again.

use crate::backup::{BackupCall, BackupReply, StepRun};
use crate::effect::Effect;
use crate::pilot::Pilot;
use crate::pilot::pause::doubled;
use protocol::backup::{Assignment, BackupReport, BackupTask, Checkpoint, Failure, Overview, Step, StepId, StepStatus};
use protocol::database::RingStatus;
use protocol::report::Report;
use protocol::time::Timestamp;
use std::time::Duration;

/// The pause after a failed attempt, doubled with each failure in a row up to [`RETRY_TO`].
const RETRY_FROM: Duration = Duration::from_secs(2);
const RETRY_TO: Duration = Duration::from_secs(60);
/// The longest error in a report, in characters.
const LONGEST_ERROR: usize = 480;

/// The backup state of a pilot that has a destination.
#[derive(Debug, Clone, Default)]
pub(crate) struct Backups {
    /// The newest overview, which is kept while there is no coordinator.
    overview: Option<Overview>,
    attempts: Attempts,
    /// When the state file may be written again, if writing it fails.
    save_after: Timestamp,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Goal {
    #[default]
    Idle,
    Run(StepId),
    CleanUp,
}

/// The attempts at one goal.
#[derive(Debug, Clone, Default)]
struct Attempts {
    goal: Goal,
    running: bool,
    aborted: bool,
    bytes: (u64, u64),
    failures: u32,
    error: Option<Failure>,
    not_before: Timestamp,
}

/// The steps that another pilot waits to hear of.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::pilot) struct AwaitedSteps {
    /// The step that this pilot assigns as the coordinator.
    assigned: Option<StepId>,
    /// The step whose result is in this member's state file.
    finished: Option<StepId>,
}

impl AwaitedSteps {
    /// Whether a step has been assigned or finished since `earlier`.
    pub(in crate::pilot) fn is_ahead_of(&self, earlier: &Self) -> bool {
        let has_assigned = self.assigned.is_some() && self.assigned != earlier.assigned;
        let has_finished = self.finished.is_some() && self.finished != earlier.finished;
        has_assigned || has_finished
    }
}

/// Whether a step has ended or failed between two reports of a pilot.
pub(in crate::pilot) fn is_news(old: &Report, new: &Report) -> bool {
    let state = |report: &Report| {
        let own = report.jobs.backup.as_ref()?.own.as_ref()?;
        Some((own.step_id(), own.done.is_some(), own.failures))
    };
    state(old) != state(new)
}

impl Pilot {
    /// Starts, stops or cleans up after this member's step.
    pub(crate) fn run_backups(&mut self, now: Timestamp) {
        let Some(mut backups) = self.backups.take() else { return };
        let mut checkpoint = self.durable.backup.clone().unwrap_or_default();
        let announced = match &self.leadership {
            Some(leading) => leading.backups.as_ref(),
            None => self.coordinator_report(now).and_then(|report| report.jobs.backup.as_ref()?.coordinated.as_ref()),
        };
        // Without a coordinator a running step goes on, and nothing starts.
        if let Some(overview) = announced.filter(|overview| overview.revision >= checkpoint.revision).cloned() {
            (checkpoint.revision, checkpoint.restoring) = (overview.revision, overview.restoring);
            let call = self.next_backup_call(now, &mut backups.attempts, &mut checkpoint, overview.task.as_ref());
            self.out.extend(call.map(Effect::Backup));
            backups.overview = Some(overview);
            if self.durable.backup.as_ref() != Some(&checkpoint)
                && (self.disk.error.is_none() || now >= backups.save_after)
            {
                backups.save_after = now.plus(RETRY_FROM);
                self.durable.backup = Some(checkpoint);
                self.keep_then(Vec::new());
            }
        }
        self.backups = Some(backups);
    }

    fn next_backup_call(
        &self,
        now: Timestamp,
        attempts: &mut Attempts,
        checkpoint: &mut Checkpoint,
        task: Option<&Assignment>,
    ) -> Option<BackupCall> {
        let goal = self.backup_goal(checkpoint, task);
        if attempts.running {
            let must_abort = attempts.goal != goal && !attempts.aborted;
            attempts.aborted |= must_abort;
            return must_abort.then_some(BackupCall::Abort);
        }
        if attempts.goal != goal {
            *attempts = Attempts { goal: goal.clone(), ..Attempts::default() };
        }
        let call = match goal {
            Goal::Idle => return None,
            Goal::CleanUp => BackupCall::CleanUp,
            Goal::Run(step) => {
                let step = Some(step);
                if checkpoint.step != step {
                    (checkpoint.step, checkpoint.done) = (step, None);
                }
                if checkpoint.done.is_some() || attempts.error.as_ref().is_some_and(|error| error.permanent) {
                    return None;
                }
                BackupCall::Run(Box::new(self.step_run(task?)?))
            }
        };
        attempts.running = now >= attempts.not_before && self.disk.saved.backup.as_ref() == Some(checkpoint);
        attempts.running.then_some(call)
    }

    fn backup_goal(&self, checkpoint: &Checkpoint, task: Option<&Assignment>) -> Goal {
        if checkpoint.step.as_ref().is_some_and(|last| task.is_none_or(|task| task.id != last.task)) {
            return Goal::CleanUp;
        }
        let Some(task) = task else { return Goal::Idle };
        let is_work = !task.paused && !matches!(task.step, Step::Queued | Step::Approval | Step::Unknown);
        let is_mine = task.member.as_ref().is_none_or(|member| member == self.own());
        if is_work && is_mine { Goal::Run(task.step_id()) } else { Goal::Idle }
    }

    fn step_run(&self, task: &Assignment) -> Option<StepRun> {
        if self.may_be_originals_task(task) {
            return None;
        }
        let ring = self.member.database.ring.iter().flat_map(|ring| ring.iter());
        let mut owners: Vec<_> =
            ring.filter(|member| !matches!(member.status, RingStatus::Joining | RingStatus::Left)).collect();
        if self.is_token_ring() && !task.work.restores() && owners.len() > task.members {
            owners.retain(|member| member.up != Some(false));
        }
        let policy = &self.setup.rules.policy.backup;
        let mut task = task.clone();
        if let BackupTask::Create { scope, .. } = &mut task.work {
            scope.exclude.clone_from(&policy.exclude);
        }
        // The policy's queries need not fit a gossip value.
        if let BackupTask::Drill { queries, .. } = &mut task.work
            && queries.is_empty()
        {
            queries.clone_from(&policy.drill_queries);
        }
        Some(StepRun {
            task,
            host: self.member.database.identity.clone().or_else(|| self.durable.identity.clone())?,
            ring: owners.iter().map(|member| member.identity.clone()).collect(),
            bandwidth: policy.bandwidth.map(|limit| limit.0),
            deadline: policy.deadline,
        })
    }

    /// Takes the driver's news of the outstanding call.
    pub(crate) fn take_backup_reply(&mut self, now: Timestamp, reply: BackupReply) {
        let Some(Backups { attempts, .. }) = &mut self.backups else { return };
        let result = match reply {
            BackupReply::Ended(result) => result,
            BackupReply::Progress(done, total) => {
                if done > attempts.bytes.0 {
                    (attempts.failures, attempts.error) = (0, None);
                }
                attempts.bytes = (done.max(attempts.bytes.0), total);
                return;
            }
        };
        attempts.running = false;
        match (result, std::mem::take(&mut attempts.aborted)) {
            (Ok(done), _) => {
                (attempts.failures, attempts.error, attempts.bytes.0) = (0, None, attempts.bytes.1);
                // The step is repeated if its result cannot be saved.
                attempts.not_before = now.plus(RETRY_FROM);
                let checkpoint = self.durable.backup.get_or_insert_default();
                match attempts.goal {
                    Goal::Run(..) => checkpoint.done = Some(done),
                    Goal::CleanUp | Goal::Idle => (checkpoint.step, checkpoint.done) = (None, None),
                }
                self.keep_then(Vec::new());
            }
            (Err(_), true) => {}
            (Err(failure), false) => {
                attempts.not_before = now.plus(doubled(RETRY_FROM, attempts.failures, RETRY_TO));
                attempts.failures = attempts.failures.saturating_add(1);
                let message = failure.message.chars().take(LONGEST_ERROR).collect();
                attempts.error = Some(Failure { message, server_text: String::new(), ..failure });
            }
        }
        self.poke(now);
    }

    /// The state of the cluster's backups, as last announced.
    pub(crate) fn backup_overview(&self) -> Option<&Overview> {
        self.backups.as_ref()?.overview.as_ref()
    }

    pub(in crate::pilot) fn awaited_backup_steps(&self) -> AwaitedSteps {
        let assigned = self.leadership.as_ref().and_then(|leading| leading.backups.as_ref()?.task.as_ref());
        let finished = self.disk.saved.backup.as_ref().filter(|saved| saved.done.is_some());
        AwaitedSteps {
            assigned: assigned.map(Assignment::step_id),
            finished: finished.and_then(|saved| saved.step.clone()),
        }
    }

    /// What this pilot gossips about backups.
    pub(crate) fn backup_report(&self) -> Option<Box<BackupReport>> {
        let Backups { overview, attempts, .. } = self.backups.as_ref()?;
        let saved = self.disk.saved.backup.as_ref();
        let status = |task: &Assignment| {
            let step = saved.filter(|saved| saved.step == Some(task.step_id()));
            // A cleanup that fails holds up this task too.
            let applies = [Goal::CleanUp, Goal::Run(task.step_id())].contains(&attempts.goal);
            let attempts = if applies { attempts } else { &Attempts::default() };
            StepStatus {
                task: task.id.clone(),
                step: task.step,
                part: task.part.clone(),
                done: step.and_then(|saved| saved.done.clone()),
                bytes_done: attempts.bytes.0,
                bytes_total: attempts.bytes.1,
                failures: attempts.failures,
                error: attempts.error.clone(),
            }
        };
        Some(Box::new(BackupReport {
            restore_from: self.setup.restore_from.clone(),
            restoring: saved.is_some_and(|saved| saved.restoring),
            own: overview.as_ref().and_then(|overview| overview.task.as_ref()).map(status),
            coordinated: self.leadership.as_ref().and_then(|leading| leading.backups.clone()),
        }))
    }
}
