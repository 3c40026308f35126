//! What follows when a drill or a restore finds a corrupt object in the destination.

use super::backup::refusal;
use super::{Inspector, WITHIN, await_condition, await_no_condition, drill, files};
use crate::sandbox::backups::folder;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::policy::with_backup;
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use policies::job::backup::BACKUP_FAILED;
use protocol::backup::Summary;
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// The listed backups, or none while a task runs.
fn listed(seen: &Snapshot) -> &[Summary] {
    let state = seen.record.as_ref().and_then(|record| record.jobs.backups.as_deref());
    state.filter(|state| state.task.is_none()).map_or(&[], |state| &state.complete)
}

fn chunks(stage: &Stage) -> BTreeSet<PathBuf> {
    let stored = files(&folder(&stage.sandbox.options().layout));
    stored.into_iter().filter(|file| file.iter().any(|part| part == "chunks")).collect()
}

/// Takes a backup, and corrupts the chunks that it has added. They keep their sizes, so a listing does not show it.
async fn take_corrupt_backup<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let shared = chunks(stage);
    D::mark(stage, &format!("new-{:016x}", rand::random::<u64>())).await?;
    drill::back_up::<D>(stage).await?;
    for chunk in chunks(stage).difference(&shared) {
        let inverted: Vec<u8> = fs::read(chunk).map_err(failed)?.iter().map(|byte| !byte).collect();
        fs::write(chunk, inverted).map_err(failed)?;
    }
    Ok(())
}

pub(crate) async fn corrupt_backup_stops_counting<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let options = stage.sandbox.options().clone();
    drill::back_up::<D>(stage).await?;
    take_corrupt_backup::<D>(stage).await?;
    let message = refusal(stage, "restore latest --replace").await?;
    let list = backup(stage, "list").await?;
    let newest = list["backups"].as_array().and_then(|backups| backups.last());
    must(newest.is_some_and(|newest| newest["damaged"] == true), format!("the backup still counts after: {message}"))?;

    drill::back_up::<D>(stage).await?;
    await_no_condition(stage, BACKUP_FAILED).await?;
    drill::passes(stage, &[]).await?;

    take_corrupt_backup::<D>(stage).await?;
    drill::fails(stage, &[], "missing or corrupt").await?;
    fs::write(options.layout.policy(), with_backup(&options.policy, "keep: 1")).map_err(failed)?;
    let relies_on_the_good_one = |seen: &Snapshot| {
        let [good, bad] = listed(seen) else { return false };
        let mut overviews = seen.states.values().map(|state| state.backups.as_ref());
        let is_announced = overviews.all(|overview| overview.is_some_and(|it| it.newest == Some(good.created)));
        is_announced && good.verified.is_some() && bad.damaged
    };
    stage.until("retention to stop at the last good backup", WITHIN, relies_on_the_good_one).await?;
    let condition = await_condition(stage, BACKUP_FAILED).await?;
    stage.evidence.fact("corrupt backup with `keep: 1`", condition, true);

    drill::back_up::<D>(stage).await?;
    stage.until("retention to go on", WITHIN, |seen| listed(seen).len() == 1).await?;
    fs::write(options.layout.policy(), &options.policy).map_err(failed)?;
    drill::passes(stage, &[]).await
}
