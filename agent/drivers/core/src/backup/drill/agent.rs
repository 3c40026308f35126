//! The agent's part of a drill, for a database whose backup is one member's files.

use super::query::ON_THE_COPY;
use super::{AWAITED, NOTE, QUERIES, require_space, while_space_lasts};
use crate::backup::log::barrier::note_replay;
use crate::backup::single::Task;
use crate::backup::staging::{Staging, lock_file};
use crate::backup::{Backup, Repository, Result, io_failure};
use crate::task_failure::{last_error, refusal};
use crate::volume::Volume;
use policies::job::backup::time;
use protocol::backup::{BackupTask, Failure, LATEST, StepResult};
use protocol::launcher::{Program, ToolOutcome};
use protocol::restore::{RestoreTarget, Source};
use std::time::Duration;

const TASK_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// A database's part of a drill. The task that these functions get names the backup and the target as a restore does.
pub trait Drills: Sized {
    /// The member's volume, and its staging directory of [`super::KIND`].
    fn staging(&self) -> (Volume<'_>, Staging<'_>);

    /// A task in the database's container. `plan-drill` checks the memory, and `drill` calls [`super::supervise`].
    fn program(task: &Task<'_, Self>, name: &str) -> Result<Program>;

    /// Fails if this cluster cannot restore the backup. Returns the bytes that the staging needs.
    fn check(task: &Task<'_, Self>, repository: &Repository, backup: &Backup) -> impl Future<Output = Result<u64>>;

    /// Downloads the backup and its log.
    fn download(task: &Task<'_, Self>, staging: &Staging<'_>) -> impl Future<Output = Result<()>>;
}

/// Runs a drill. Every attempt starts over, so that its duration is that of a whole staging.
pub async fn run<D: Drills>(task: &Task<'_, D>, queries: &[String]) -> Result<StepResult> {
    discard(task.driver).await?;
    in_container(task, "plan-drill").await?;
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let target = target(&repository, &backup).await?;

    let mut run = task.run.clone();
    let source =
        Source { cluster: None, id: Some(backup.cluster_id().to_owned()), target: target.map(RestoreTarget::time) };
    run.task.work = BackupTask::Drill { backup: backup.marker.name.clone(), queries: queries.to_vec(), source };
    let task = &Task::new(task.driver, task.settings, &run, task.context, task.meter);
    let needed = D::check(task, &repository, &backup).await?;
    let checked = rehearse(task, needed, queries).await;
    note_replay(task, &checked).await;
    if let Err(error) = discard(task.driver).await {
        tracing::warn!(%error, "cannot remove the drill's copy yet: the cleanup tries again");
    }
    let notes = checked.map_err(|failure| with_end_of_replay(failure, target))?;
    let replayed = target.map(|target| format!("replayed the log up to {}", time::format(target)));
    Ok(StepResult::from(backup.marker.summary()).with_notes(replayed.into_iter().chain(notes)))
}

/// A query also fails if its rows were written after the end of the log archive.
fn with_end_of_replay(mut failure: Failure, target: Option<u64>) -> Failure {
    if let Some(target) = target
        && failure.message.contains(ON_THE_COPY)
    {
        failure.message += &format!(". The drill had replayed the log up to {}", time::format(target));
    }
    failure
}

/// Waits until the task of an interrupted drill has stopped its server, and removes the copy.
pub async fn discard(driver: &impl Drills) -> Result<()> {
    let (volume, staging) = driver.staging();
    let directory = staging.directory();
    let failed = &io_failure("remove", &directory);
    if !volume.exists(&directory).map_err(failed)? {
        return Ok(());
    }
    let _turn = staging.take_turn().await.map_err(failed)?;
    staging.remove().map_err(failed)
}

/// The end of the log that follows the backup. A gap after an older backup is no fault: a later one may bridge it.
async fn target(repository: &Repository, backup: &Backup) -> Result<Option<u64>> {
    let Some(end) = repository.archive_end(backup).await? else { return Ok(None) };
    let name = &backup.marker.name;
    if let Some(unreachable) = end.beyond_gap
        && repository.find(std::slice::from_ref(&backup.home), LATEST).await?.marker.name == *name
    {
        return Err(Failure::permanent(format!(
            "the log archive has a gap after {}, so backup {name} cannot be restored up to {}: take a new backup",
            time::format(end.time),
            time::format(unreachable)
        )));
    }
    // If the gap follows the backup directly, there is nothing to replay.
    if end.beyond_gap.is_some() && repository.base(backup).await?.is_some_and(|base| base.point.time == end.time) {
        return Ok(None);
    }
    Ok(Some(end.time))
}

async fn rehearse<D: Drills>(task: &Task<'_, D>, needed: u64, queries: &[String]) -> Result<Vec<String>> {
    let (volume, staging) = task.driver.staging();
    let directory = staging.directory();
    let failed = &io_failure("write to", &directory);
    let turn = staging.take_turn().await.map_err(failed)?;
    let _awaited = lock_file(volume, &staging.path(AWAITED)).await.map_err(failed)?;
    require_space(&directory, needed)?;
    staging.save(QUERIES, &queries).map_err(failed)?;
    while_space_lasts(&directory, D::download(task, &staging)).await?;
    drop(turn);
    in_container(task, "drill").await
}

async fn in_container<D: Drills>(task: &Task<'_, D>, name: &str) -> Result<Vec<String>> {
    let program = D::program(task, name)?;
    let outcome = task.context.tools.run_task(&program, TASK_WITHIN).await.map_err(Failure::transient)?;
    notes_of(&outcome)
}

fn notes_of(outcome: &ToolOutcome) -> Result<Vec<String>> {
    let lines = |start: &'static str| outcome.stdout.lines().filter_map(move |line| line.strip_prefix(start));
    if let Some(refusal) = refusal(&outcome.stdout) {
        return Err(refusal);
    }
    match outcome.code {
        Some(0) => Ok(lines(NOTE).map(str::to_owned).collect()),
        Some(_) => Err(Failure::transient(last_error(outcome).as_deref().unwrap_or("the drill's task failed"))),
        None if outcome.timed_out => {
            Err(Failure::permanent("the drill took more than a day: check the volume's speed"))
        }
        None => Err(Failure::transient("the drill's task was killed")),
    }
}
