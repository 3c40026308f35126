//! The log archive and point-in-time restores.

use super::ledger::Ledger;
use super::operations::kill_primary;
use super::{Mongo, files, primary};
use crate::database::mongodb::pymongo::Connection;
use crate::sandbox::backups::folder;
use crate::sandbox::engine::wall;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::{Saved, refusal, start_restored_cluster};
use crate::scenario::sandbox::voters::{
    Inspector, admin, approve, await_condition, await_no_condition, contacts, eventually, items, writer,
};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use policies::job::backup::{LOG_ARCHIVE_FAILING, time};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// How long the client writes on each side of a target.
const AROUND_TARGET: Duration = Duration::from_secs(2);

/// Times to restore to, in Unix milliseconds.
struct Targets {
    before_faults: u64,
    /// After the failover, while the storage is still unavailable.
    in_outage: u64,
}

/// A restore across a missing segment is refused, and the pilots take a new backup to archive from.
pub(super) async fn gap_is_reported_first(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Mongo>(stage).await?;
    let before = stage.seen();
    writer::write(stage).await?;
    let old = segments(stage);
    let middle = eventually(async || {
        let new: Vec<PathBuf> = segments(stage).difference(&old).cloned().collect();
        let [_, middle, _, ..] = new.as_slice() else { return Err(failed("fewer than three new segments")) };
        Ok(middle.clone())
    })
    .await?;
    fs::remove_file(middle).map_err(failed)?;

    let message = refusal(stage, &format!("restore --to {} --replace", time::format(wall().0))).await?;
    must(message.contains("gap"), format!("the refusal does not name the gap: {message}"))?;
    saved.check_untouched::<Mongo>(stage, &before).await?;
    // The sandbox's API has no pod proxy, through which the command would ask a pilot.
    let command = format!("list --backup-destination=file://{}", folder(&stage.sandbox.options().layout).display());
    eventually(async || {
        let list = backup(stage, &command).await?;
        must(items(&list["restorable"]).len() > 1, format!("no range of times follows the gap: {list}"))
    })
    .await?;
    stage.evidence.fact("restore across a gap", message, true);
    Ok(())
}

/// The files of the archive, in the order of the log.
fn segments(stage: &Stage) -> BTreeSet<PathBuf> {
    let all = files(&folder(&stage.sandbox.options().layout)).into_iter();
    // A file that is still being written has `#` in its name.
    let is_complete = |file: &PathBuf| file.file_name().is_some_and(|name| !name.to_string_lossy().contains('#'));
    all.filter(|file| file.iter().any(|part| part == "segments")).filter(is_complete).collect()
}

/// Under writes and transactions, the primary dies during a storage outage. The cluster is then restored to a time in the
/// outage, and a new cluster to a time before it.
pub(super) async fn restore_to_a_time(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    Mongo::await_clean(stage).await?;
    backup(stage, "create").await?;
    let application = Connection::discovering(&contacts(stage), &admin(stage)?);
    let mut ledger = Ledger::default();
    let targets = tokio::select! {
        targets = fail_over_in_an_outage(stage) => targets?,
        never = ledger.write(&application) => match never {},
    };

    let begun = Instant::now();
    let pending = backup(stage, &format!("restore --to {} --replace", time::format(targets.in_outage))).await?;
    let operation = pending["approval"].as_str().ok_or_else(|| failed(format!("no approval in {pending}")))?;
    approve(stage, operation).await?;
    let seen = check_restored(stage, &ledger, targets.in_outage).await?;
    stage.evidence.step("restore to a time after a failover, in an outage", begun.elapsed(), None, seen);

    let begun = Instant::now();
    start_restored_cluster(stage, &format!("@{}", time::format(targets.before_faults))).await?;
    let seen = check_restored(stage, &ledger, targets.before_faults).await?;
    stage.evidence.step("new cluster with restoreFrom.time", begun.elapsed(), None, seen);
    writer::write(stage).await
}

async fn fail_over_in_an_outage(stage: &mut Stage) -> Result<Targets, StoryError> {
    let before_faults = choose_target().await;
    let destination = folder(&stage.sandbox.options().layout);
    let obstacle = destination.with_extension("outage");
    fs::write(&obstacle, "").map_err(failed)?;
    // A file takes the place of the directory in one step, because the pilots would recreate a missing directory.
    let swap = || renameat_with(CWD, &destination, CWD, &obstacle, RenameFlags::EXCHANGE).map_err(failed);
    swap()?;
    let in_outage = fail_over(stage).await;
    swap()?;
    let in_outage = in_outage?;
    await_no_condition(stage, LOG_ARCHIVE_FAILING).await?;
    Ok(Targets { before_faults, in_outage })
}

/// Kills the primary, and returns a later target once the outage is reported.
async fn fail_over(stage: &mut Stage) -> Result<u64, StoryError> {
    kill_primary(stage).await?;
    let target = choose_target().await;
    await_condition(stage, LOG_ARCHIVE_FAILING).await?;
    Ok(target)
}

async fn choose_target() -> u64 {
    tokio::time::sleep(AROUND_TARGET).await;
    let target = wall().0;
    tokio::time::sleep(AROUND_TARGET).await;
    target
}

async fn check_restored(stage: &Stage, ledger: &Ledger, target: u64) -> Result<String, StoryError> {
    backup(stage, "wait").await?;
    Mongo::await_clean(stage).await?;
    ledger.check(&primary(stage)?, target).await
}
