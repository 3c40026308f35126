//! The step that deletes a backup, or the log after one. Retention first reads what it keeps.

use crate::access::import::ImportStore;
use crate::driver::JobContext;
use driver_core::BackupDriver;
use driver_core::backup::extensions::{Unreadable, find_unreadable, thin};
use driver_core::backup::{Meter, Repository, Result};
use protocol::backup::findings::nothing_deleted;
use protocol::backup::retention::{Catalog, refusal_to_delete, thinned_by};
use protocol::backup::{Failure, Summary};
use protocol::cause::Damage;
use steps::backup::StepRun;

/// Runs [`protocol::backup::Step::Delete`]. A database that `backs_up_itself` checks the backups in the work's `only`.
pub(super) async fn delete(
    driver: &dyn BackupDriver,
    backs_up_itself: bool,
    run: &StepRun,
    context: JobContext<'_>,
    meter: &Meter,
    state: &ImportStore,
) -> Result<Summary> {
    let work = &run.task.work;
    let record = state.cluster_state().await.map_err(Failure::transient)?;
    let catalog = Catalog::of(&record.jobs).unwrap_or_default();
    // An older coordinator takes up such a request.
    if catalog.retention.is_kept(&work.backup) {
        return Err(Failure::permanent(refusal_to_delete(&work.backup)));
    }
    let counted = counted_on(&catalog, &work.backup);
    if backs_up_itself {
        let mut run = run.clone();
        run.task.work.only = counted.into_iter().map(str::to_owned).collect();
        return driver.run(&run, context, meter).await;
    }

    let settings = driver.settings();
    let home = format!("{}/{}", settings.cluster, run.task.cluster);
    let repository = Repository::open(&settings.storage)?;
    if !counted.is_empty()
        && let Some(Unreadable { backup, problem }) = find_unreadable(&repository, &home, &counted).await?
    {
        return Err(nothing_deleted(&backup, problem));
    }
    // An older member reports a thinning as done without doing it, so every deletion repeats the earlier ones.
    let thinned = catalog.retention.holds.iter().filter(|(_, hold)| hold.thinned).map(|(name, _)| name.as_str());
    let thinned: Vec<&str> = thinned.chain(thinned_by(work)).collect();
    thin(&repository, &home, &thinned).await?;
    match driver.run(run, context, meter).await {
        // A backup that is marked as damaged stops the pruning of chunks. Retention must go on, or it never reaches that one.
        Err(error) if error.damage() == Some(Damage::Object) => {
            tracing::warn!(%error, "the backup is deleted, but its chunks stay until a later deletion");
            Ok(Summary::default())
        }
        result => result,
    }
}

/// The backups that retention takes for good ones. If one is not, the coordinator must decide again. A user counts on none.
fn counted_on<'a>(catalog: &'a Catalog, deleted: &str) -> Vec<&'a str> {
    if catalog.state.task.as_ref().is_some_and(|task| task.request.is_some()) {
        return Vec::new();
    }
    let good = catalog.state.complete.iter().filter(|backup| !backup.damaged && backup.name != deleted);
    good.map(|backup| backup.name.as_str()).collect()
}
