//! The [`BackupDriver`] of every database whose backup is one member's files.
//!
//! A restore stages those files beside the live data. The switch to a whole backup is the coordinator's reseed, and that to a
//! part is a task in the database's container.

use super::drill::{self, Drills, NOTE};
use super::log::LogSource;
use super::single::{self, Snapshots, Task};
use super::{Backup, BackupSettings, Meter, Repository, Result, Workspace, preload};
use crate::standby::StandbyDriver;
use crate::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use protocol::backup::{BackupTask, StepResult};
use protocol::launcher::Program;
use protocol::restore::RestoreStep;
use std::net::IpAddr;
use std::time::Instant;
use steps::backup::StepRun;

/// For the plan of a restore that has no target in the log.
pub const NO_REPLAY_NOTE: &str = "writes after the backup are not replayed: to get them, restore to a time";

/// A database's part of a restore. Each step must be safe to interrupt and to repeat.
///
/// If its plan accepts a part, [`Drills::program`] must know the tasks `check-part`, `switch-part` and `confirm-part`.
pub trait Restores: Snapshots + Drills {
    /// Chooses the backup.
    fn pin(task: &Task<'_, Self>) -> impl Future<Output = Result<StepResult>> {
        task.pin()
    }

    /// Checks that the restore can succeed, and says what it will do. The notes that matter most come first.
    fn plan(task: &Task<'_, Self>) -> impl Future<Output = Result<Vec<String>>>;

    /// Downloads the backup, and has the database's container prove it. Returns notes for the user.
    fn stage(task: &Task<'_, Self>) -> impl Future<Output = Result<Vec<String>>>;

    /// Fails unless the whole staged backup may still replace the live data.
    fn recheck(task: &Task<'_, Self>) -> impl Future<Output = Result<()>>;

    /// Fails unless the cluster serves the whole staged backup.
    fn confirm(task: &Task<'_, Self>) -> impl Future<Output = Result<()>>;

    /// Removes what a backup or a restore has left, on the volume and in the live cluster.
    fn clean_up(&self, context: JobContext<'_>) -> impl Future<Output = Result<()>>;

    /// See [`BackupDriver::log_source`].
    fn log_source(&self, _address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        None
    }

    /// See [`BackupDriver::standby`].
    fn standby(&self) -> Option<&dyn StandbyDriver> {
        None
    }

    /// See [`BackupDriver::preload_layout`].
    fn preload_layout(&self) -> Option<preload::Layout<'_>> {
        None
    }

    /// Whether other members can run on a copy of the data that a restore has staged.
    fn has_staged_portable_data(&self) -> bool {
        true
    }

    /// Runs a step of a backup, a verification or a deletion.
    fn step(task: &Task<'_, Self>) -> impl Future<Output = Result<StepResult>> {
        task.step()
    }

    /// Refuses a drill's queries before anything is downloaded.
    fn check_queries(_queries: &[String]) -> Result<()> {
        Ok(())
    }
}

/// Runs one member's steps of backups, restores and drills.
pub struct Backups<D> {
    /// The database's part.
    pub driver: D,
    /// The destination and the cluster's names.
    pub settings: BackupSettings,
}

impl<D> Backups<D> {
    fn task<'a>(&'a self, run: &'a StepRun, context: JobContext<'a>, meter: &'a Meter) -> Task<'a, D> {
        Task { driver: &self.driver, settings: &self.settings, run, context, meter }
    }
}

impl<D: Restores> BackupDriver for Backups<D> {
    fn settings(&self) -> &BackupSettings {
        &self.settings
    }

    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { D::step(&self.task(run, context, meter)).await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { restore_step(&self.task(run, context, meter), step).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move {
            D::check_queries(queries)?;
            drill::run(&self.task(run, context, meter), queries).await
        })
    }

    fn log_source(&self, address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        self.driver.log_source(address)
    }

    fn standby(&self) -> Option<&dyn StandbyDriver> {
        self.driver.standby()
    }

    fn preload_layout(&self) -> Option<preload::Layout<'_>> {
        self.driver.preload_layout()
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            drill::discard(&self.driver).await?;
            self.driver.clean_up(context).await?;
            Workspace(&self.settings.workspace).remove()
        })
    }
}

async fn restore_step<D: Restores>(task: &Task<'_, D>, step: RestoreStep) -> Result<StepResult> {
    let started = Instant::now();
    let is_whole = task.run.task.work.is_whole();
    let notes = match step {
        RestoreStep::Pin => return D::pin(task).await,
        RestoreStep::Plan => D::plan(task).await?,
        RestoreStep::Fetch => {
            let notes = D::stage(task).await?;
            if let Some(layout) = task.driver.preload_layout()
                && followers(task).await > 0
                && task.driver.has_staged_portable_data()
            {
                preload::publish(task, &layout, started.elapsed()).await;
            }
            notes
        }
        RestoreStep::Recheck if is_whole => D::recheck(task).await.map(|()| Vec::new())?,
        RestoreStep::Recheck => run_task(task, "check-part").await?,
        RestoreStep::Load if !is_whole => run_task(task, "switch-part").await?,
        RestoreStep::Confirm if is_whole => D::confirm(task).await.map(|()| Vec::new())?,
        RestoreStep::Confirm => run_task(task, "confirm-part").await?,
        RestoreStep::Reconcile
        | RestoreStep::Seal
        | RestoreStep::Unstage
        | RestoreStep::Approval
        | RestoreStep::Prepare
        | RestoreStep::Load
        | RestoreStep::Finish => return Ok(StepResult::default()),
    };
    tracing::info!(%step, took = ?started.elapsed(), "finished a step of the restore");
    Ok(StepResult::of_notes(notes))
}

/// The number of members that may preload what this task stages. Another version's start may know nothing of preloads.
pub async fn followers<D>(task: &Task<'_, D>) -> usize {
    let work = &task.run.task.work;
    let is_full_restore = matches!(work, BackupTask::Restore { .. }) && work.is_whole();
    if !is_full_restore || !task.context.tools.has_own_version().await {
        return 0;
    }
    task.run.ring.len().saturating_sub(1)
}

/// Runs the driver's task of this name in the database's container, and returns its notes.
pub async fn run_task<D: Drills>(task: &Task<'_, D>, name: &str) -> Result<Vec<String>> {
    notes_of(task.context, &D::program(task, name)?).await
}

/// As [`run_task`], for a task that has arguments or belongs to no step.
pub async fn notes_of(context: JobContext<'_>, program: &Program) -> Result<Vec<String>> {
    let printed = single::in_container(context, program).await?;
    Ok(printed.lines().filter_map(|line| line.strip_prefix(NOTE)).map(str::to_owned).collect())
}

/// The bytes that a restore stages, if what it replays of the log takes `copies_of_log` times its size on the volume.
pub async fn staged_bytes<D>(
    task: &Task<'_, D>,
    repository: &Repository,
    backup: &Backup,
    copies_of_log: u64,
) -> Result<u64> {
    let log = match task.run.task.work.log_target()? {
        Some(target) => repository.replay_to(backup, target).await?.bytes(),
        None => 0,
    };
    Ok(backup.marker.summary().bytes.saturating_add(log.saturating_mul(copies_of_log)))
}
