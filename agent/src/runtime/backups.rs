//! Passes the state machine's backup calls to the driver, on a thread that may block.

use super::{deletion, late_target, restore_pin};
use crate::access::import::ImportStore;
use crate::caught::caught;
use crate::launch_client::LauncherClient;
use crate::pulse;
use driver_core::backup::{Meter, Repository, Result, use_scratch_directory};
use driver_core::standby::take_copy;
use driver_core::{BackupDriver, Driver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::findings::{NO_EARLIER_BACKUP, other_backup_is_damaged};
use protocol::backup::{BackupTask, Failure, Step, StepId, StepResult, drill};
use protocol::id::PilotName;
use protocol::report::Report;
use protocol::restore::RestoreStep;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::backup::{BackupReply, StepRun};
use steps::event::Event;
use tokio::sync::{mpsc, oneshot, watch};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);
/// A primary that has not applied the declared users by then has lost its role, or cannot read their Secrets.
const USERS_WITHIN: Duration = Duration::from_secs(30);
/// Two hash and compress, and the others wait for flushes.
const BLOCKING_THREADS: usize = 8;

/// What a backup call runs with.
pub(super) struct Worker {
    pub(super) driver: Arc<dyn Driver>,
    pub(super) address: IpAddr,
    pub(super) tools: LauncherClient,
    pub(super) events: mpsc::Sender<Event>,
    /// Reads the cluster state.
    pub(super) state: Arc<ImportStore>,
    /// Whether this member, as the primary, has applied the declared users.
    pub(super) users_are_settled: watch::Receiver<bool>,
}

impl Worker {
    /// Starts a step, or the cleanup if there is none. Dropping the returned sender aborts it.
    pub(super) fn start(self, run: Option<StepRun>) -> oneshot::Sender<()> {
        let (handle, aborted) = oneshot::channel();
        tokio::task::spawn_blocking(move || {
            let work = async {
                tokio::select! {
                    result = caught(self.work(run.as_ref())) => result.unwrap_or_else(|panic| Err(Failure::transient(panic))),
                    _ = aborted => Err(Failure::transient("aborted")),
                }
            };
            let result = runtime().and_then(|runtime| runtime.block_on(work));
            let step = run.as_ref().map_or_else(|| "cleaning up".to_owned(), describe);
            match &result {
                Ok(_) => tracing::info!(step, "backup step finished"),
                Err(error) => tracing::warn!(step, %error, "backup step failed"),
            }
            // The send fails only if the agent is shutting down.
            let _ = self.events.blocking_send(Event::Backup(BackupReply::Ended(result)));
        });
        handle
    }

    async fn work(&self, run: Option<&StepRun>) -> Result<StepResult> {
        let driver = self.driver.backups().ok_or_else(|| Failure::permanent("no backup destination is configured"))?;
        let context = JobContext { address: self.address, tools: &self.tools };
        let Some(run) = run else { return driver.clean_up(context).await.map(|()| StepResult::default()) };
        let finds_target = run.task.restore_step() == Some(RestoreStep::Pin) && run.task.work.is_to_latest();
        if !finds_target && run.task.work.target_time()?.is_some() && driver.log_source(self.address).is_none() {
            return Err(Failure::permanent(format!(
                "{} has no log archive, so it cannot be restored to a time: restore a backup without one",
                self.driver.name()
            )));
        }
        tracing::info!(step = describe(run), "backup step started");
        let name = format!("{} {:?}", run.task.step_id(), run.task.step);
        // A restore that has begun to replace data must not be given up.
        let _work = if run.task.restore_step().is_some_and(RestoreStep::changes_data) {
            pulse::Work::resume(&name, drop).await
        } else {
            pulse::Work::begin(name).map_err(Failure::permanent)?
        };
        if let Some(standby) = driver.standby()
            && let BackupTask::Promote { .. } = run.task.work
            && run.task.step == Step::Download
        {
            take_copy(standby, driver.settings(), run.task.id.as_str()).await?;
        }
        if matches!(run.task.work, BackupTask::Restore { .. })
            && run.task.restore_step() == Some(RestoreStep::Confirm)
            && run.task.work.is_whole()
        {
            self.await_declared_users().await;
        }
        use_scratch_directory(&driver.settings().workspace);
        let mut meter = Meter::new(run.bandwidth);
        meter.reads_all_files = run.task.work.scope().fresh;
        // If the queue is full, the next report replaces this one.
        let report = |done, total| drop(self.events.try_send(Event::Backup(BackupReply::Progress(done, total))));
        let profile = bootstrap::database::named(self.driver.name());
        let backs_up_itself = profile.is_none_or(|profile| profile.backs_up_itself);
        let step: LocalBoxFuture<'_, _> = match &run.task.work {
            BackupTask::Create { .. } if run.task.step == Step::Upload && !backs_up_itself => {
                Box::pin(upload_step(driver, run, context, &meter))
            }
            BackupTask::Delete { .. } | BackupTask::Thin { .. } => {
                Box::pin(deletion::delete(driver, backs_up_itself, run, context, &meter, &self.state))
            }
            BackupTask::Create { .. } | BackupTask::Verify { .. } => driver.run(run, context, &meter),
            BackupTask::Drill { queries, .. } => {
                Box::pin(drill_step(driver, run, queries, context, &meter, &self.state))
            }
            BackupTask::Restore { .. } | BackupTask::Promote { .. } => match run.task.restore_step() {
                Some(RestoreStep::Pin) => {
                    Box::pin(restore_pin::pin(driver, backs_up_itself, run, context, &meter, &self.state))
                }
                Some(RestoreStep::Fetch) => Box::pin(late_target::fetch(driver, run, context, &meter)),
                Some(step) => driver.restore(step, run, context, &meter),
                None => return Err(unknown("the restore's step")),
            },
            BackupTask::Keep { .. } | BackupTask::Unknown(_) => return Err(unknown("this kind of task")),
        };
        meter.watch(PROGRESS_EVERY, report, step).await
    }

    /// Restored users have no password until the primary's next pass, so the pods become ready only after it.
    async fn await_declared_users(&self) {
        if !self.driver.traits().has_primary || self.driver.users().is_none() {
            return;
        }
        let mut are_settled = self.users_are_settled.clone();
        if tokio::time::timeout(USERS_WITHIN, are_settled.wait_for(|settled| *settled)).await.is_err() {
            tracing::warn!("the declared users cannot log in until the primary's pilot has applied them");
        }
    }
}

/// The runtime of one transfer, on the thread that calls it.
pub(super) fn runtime() -> Result<tokio::runtime::Runtime> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.max_blocking_threads(BLOCKING_THREADS).enable_all().build().map_err(Failure::transient)
}

fn unknown(what: &str) -> Failure {
    Failure::permanent(format!("this pilot does not know {what}: upgrade the pilot image"))
}

/// An upload into an emptied destination succeeds, so nothing else would show that the earlier backups are gone.
async fn upload_step(
    driver: &dyn BackupDriver,
    run: &StepRun,
    context: JobContext<'_>,
    meter: &Meter,
) -> Result<StepResult> {
    let settings = driver.settings();
    let home = format!("{}/{}", settings.cluster, run.task.cluster);
    let is_first = Repository::open(settings.storage_for(&run.task.work))?.list(&home).await?.is_empty();
    let result = driver.run(run, context, meter).await?;
    let damaged = meter.take_damaged_backup().map(|name| other_backup_is_damaged(&name));
    Ok(result.with_notes(is_first.then(|| NO_EARLIER_BACKUP.to_owned()).into_iter().chain(damaged)))
}

/// A drill finds its backup as a verification does.
async fn drill_step(
    driver: &dyn BackupDriver,
    run: &StepRun,
    queries: &[String],
    context: JobContext<'_>,
    meter: &Meter,
    state: &ImportStore,
) -> Result<StepResult> {
    if run.task.step == drill::STEP {
        let queries = if queries == [drill::WITHHELD] { recorded_queries(run, state).await? } else { queries.to_vec() };
        return driver.drill(run, &queries, context, meter).await;
    }
    let mut check = run.clone();
    check.task.work = BackupTask::verify(run.task.work.backup());
    driver.run(&check, context, meter).await
}

/// The queries of a requested drill, which the coordinator does not gossip.
async fn recorded_queries(run: &StepRun, state: &ImportStore) -> Result<Vec<String>> {
    let record = state.cluster_state().await.map_err(Failure::transient)?;
    let task = record.jobs.backups.and_then(|backups| backups.task).filter(|task| task.id == run.task.id);
    let Some(BackupTask::Drill { queries, .. }) = task.map(|task| task.work) else {
        return Err(Failure::transient("the cluster state no longer lists this drill"));
    };
    Ok(queries)
}

fn describe(run: &StepRun) -> String {
    format!("{}: {}", run.task.id, run.task.describe_step())
}

/// The step that a coordinator's report assigns to one member.
pub(super) fn assignment(report: &Report) -> Option<(&PilotName, StepId)> {
    let task = report.jobs.backup.as_ref()?.coordinated.as_ref()?.task.as_ref()?;
    Some((task.member.as_ref()?, task.step_id()))
}
