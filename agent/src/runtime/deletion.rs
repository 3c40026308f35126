//! The step that deletes a backup, or the log after one. Retention first reads what it keeps.

use crate::access::import::ImportStore;
use driver_core::backup::{Meter, Repository, Result, Unreadable};
use driver_core::{BackupDriver, JobContext};
use protocol::backup::findings::nothing_deleted;
use protocol::backup::{BackupTask, BackupsRecord, Failure, StepResult};
use protocol::cause::Damage;
use steps::backup::StepRun;

/// Runs [`protocol::backup::Step::Delete`]. A database that `backs_up_itself` checks the backups in the task's `counted_on`.
pub(super) async fn delete(
    driver: &dyn BackupDriver,
    backs_up_itself: bool,
    run: &StepRun,
    context: JobContext<'_>,
    meter: &Meter,
    state: &ImportStore,
) -> Result<StepResult> {
    let work = &run.task.work;
    let record = state.cluster_state().await.map_err(Failure::transient)?;
    let counted = record.jobs.backups.as_deref().map(|backups| counted_on(backups, work.backup())).unwrap_or_default();
    if backs_up_itself {
        let mut run = run.clone();
        if let BackupTask::Delete { counted_on, .. } = &mut run.task.work {
            *counted_on = counted.into_iter().map(str::to_owned).collect();
        }
        return driver.run(&run, context, meter).await;
    }

    let settings = driver.settings();
    let home = format!("{}/{}", settings.cluster, run.task.cluster);
    let repository = Repository::open(&settings.storage)?;
    if !counted.is_empty()
        && let Some(Unreadable { backup, problem }) = repository.find_unreadable(&home, &counted).await?
    {
        return Err(nothing_deleted(&backup, problem));
    }
    // A member before 0.4.0 may have had a thinning recorded without doing it, so every deletion repeats the earlier ones.
    let holds = record.jobs.retention.holds.iter();
    let mut thinned: Vec<&str> = holds.filter(|(_, hold)| hold.thinned).map(|(name, _)| name.as_str()).collect();
    if let BackupTask::Thin { after } = work {
        thinned.push(after);
    }
    repository.thin(&home, &thinned).await?;
    match driver.run(run, context, meter).await {
        // A backup that is marked as damaged stops the pruning of chunks. Retention must go on, or it never reaches that one.
        Err(error) if error.damage() == Some(Damage::Object) => {
            tracing::warn!(%error, "the backup is deleted, but its chunks stay until a later deletion");
            Ok(StepResult::default())
        }
        result => result,
    }
}

/// The backups that retention takes for good ones. If one is not, the coordinator must decide again. A user counts on none.
fn counted_on<'a>(backups: &'a BackupsRecord, deleted: &str) -> Vec<&'a str> {
    if backups.task.as_ref().is_some_and(|task| task.request.is_some()) {
        return Vec::new();
    }
    let good = backups.complete.iter().filter(|backup| !backup.damaged && backup.name != deleted);
    good.map(|backup| backup.name.as_str()).collect()
}
