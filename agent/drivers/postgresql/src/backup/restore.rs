//! The member's steps of a restore. The switch to a whole backup is the coordinator's reseed.

use super::Task;
use super::description::Description;
use super::files::{self, CONTROL, RESERVE, WAL};
use super::handover::{LOADING, NOTE, ORDER, Order, staging};
use super::part::Part;
use crate::Postgresql;
use crate::archive::{self, Rebuilt};
use driver_core::JobContext;
use driver_core::backup::download::Reader;
use driver_core::backup::extensions::{Salvage, download_all, note_replay, replay_to, with_finding};
use driver_core::backup::single::{self, only_member};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace, io_failure};
use driver_core::standby::has_fence;
use election::{Lsn, VoterId};
use policies::job::backup::time;
use protocol::backup::task::TaskKind;
use protocol::backup::{Action, Failure, LATEST, Summary};
use protocol::reseed::Reseed;
use protocol::restore::log_target::LogTarget;
use protocol::restore::target::is_of_another_cluster;
use protocol::restore::{RestoreStep, pinned, with_notes};
use serde::{Deserialize, Serialize};
use std::time::Instant;

/// The workspace entry with the [`Downloaded`]. A standby's copy has that of its backup.
pub(super) const DOWNLOADED: &str = "downloaded";
/// The workspace entry with the identity of the staged data.
const STAGED: &str = "staged";
/// Replayed WAL is on the volume as segments, and as the data that they write.
const COPIES_OF_WAL: u64 = 2;
const LATER_NOTE: &str = "which databases existed at that time is known only after the replay. If the result lacks a table, \
                          `pilot backup drops` finds an earlier time";

/// What the restored cluster is compared with.
#[derive(Serialize, Deserialize)]
pub(super) struct Downloaded {
    major: u32,
    system_identifier: u64,
    pub(super) wal: Rebuilt,
}

pub(super) async fn step(task: &Task<'_>, step: RestoreStep) -> Result<Summary> {
    let started = Instant::now();
    let part = Part::of(&task.run.task.work);
    let notes = match (step, &part) {
        (RestoreStep::Pin, _) => return pin(task).await,
        (RestoreStep::Plan, _) => plan(task, part.as_ref()).await?,
        (RestoreStep::Fetch, _) => stage(task, part.as_ref()).await?,
        (RestoreStep::Recheck, None) => recheck(task).await.map(|()| Vec::new())?,
        (RestoreStep::Confirm, None) => confirm(task).await.map(|()| Vec::new())?,
        (RestoreStep::Recheck, Some(_)) => in_container(task.driver, task.context, &["check-part"]).await?,
        (RestoreStep::Load, Some(_)) => in_container(task.driver, task.context, &["switch-part"]).await?,
        (RestoreStep::Confirm, Some(_)) => in_container(task.driver, task.context, &["confirm-part"]).await?,
        _ => return Ok(Summary::default()),
    };
    tracing::info!(%step, took = ?started.elapsed(), "finished a step of the restore");
    Ok(with_notes(Summary::default(), notes))
}

/// A backup with corrupt pages is restored only by its name, because an earlier one and the log may have the same data intact.
async fn pin(task: &Task<'_>) -> Result<Summary> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    if task.run.task.work.backup == LATEST {
        let saved = Description::read(&repository, &backup).await?;
        if saved.corruption.is_some() {
            return Err(Failure::permanent(format!(
                "backup {} has corrupt pages: name an earlier one and replay its log with `--to` or `restoreFrom.time`, or \
                 name this one to restore it as it is",
                backup.marker.name
            )));
        }
    }
    Ok(pinned(backup.marker.summary(), backup.cluster_id()))
}

/// Removes what a restore has staged, on the volume and in the live cluster.
pub(super) async fn clean_up(driver: &Postgresql, settings: &BackupSettings, context: JobContext<'_>) -> Result<()> {
    let staging = staging(&driver.files, Reseed::Restore);
    let path = staging.directory();
    let failed = &io_failure("clean up", &path);
    if driver.files.volume().exists(&path).map_err(failed)? {
        // A task that is still staging ends when its data is gone, and then releases the staging directory.
        driver.files.volume().remove_all(&staging.data()).map_err(failed)?;
        staging.take_turn().await.map(drop).map_err(failed)?;
        // Nothing may be written behind a fence. The next restore of a part drops what is left.
        if staging.has(LOADING).map_err(failed)? && !has_fence(driver) {
            in_container(driver, context, &["unstage-part"]).await?;
        }
        driver.files.clear_staging(staging.kind()).map_err(failed)?;
    }
    Workspace(&settings.workspace).remove()
}

/// Runs a task of `pilot postgresql` in the database's container, and returns its notes.
pub(super) async fn in_container(
    driver: &Postgresql,
    context: JobContext<'_>,
    arguments: &[&str],
) -> Result<Vec<String>> {
    let program = driver.command(arguments, &driver.launch(context.address)).map_err(Failure::permanent)?;
    let printed = single::in_container(context, &program).await?;
    Ok(printed.lines().filter_map(|line| line.strip_prefix(NOTE).map(String::from)).collect())
}

pub(super) fn live_major(driver: &Postgresql) -> Result<u32> {
    let major = driver.files.major().map_err(io_failure("read the version in", &driver.files.data_dir))?;
    major.ok_or_else(|| Failure::transient("the member has no data"))
}

/// The bytes that the staging takes on the volume.
pub(super) async fn needed_space(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
    let wal_bytes = match LogTarget::of(&task.run.task.work)? {
        Some(target) => replay_to(repository, backup, target).await?.bytes().saturating_mul(COPIES_OF_WAL),
        None => 0,
    };
    Ok(backup.marker.summary().bytes.saturating_add(wal_bytes).saturating_add(RESERVE))
}

/// Checks that the restore can succeed, and describes what it will do.
async fn plan(task: &Task<'_>, part: Option<&Part>) -> Result<Vec<String>> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let saved = Description::read(&repository, &backup).await?;
    saved.require_major(live_major(task.driver)?)?;
    let target = LogTarget::of(&task.run.task.work)?;
    task.workspace().require_space(needed_space(task, &repository, &backup).await?)?;

    let mut notes = match part {
        None => check_whole(task).await?,
        Some(_) if task.driver.settings.superuser.is_none() => {
            return Err(Failure::permanent(
                "a restore of a database loads it as the superuser, but driver.yaml names no `superuser` Secret: add it, or \
                 restore into a new cluster and copy the database with pg_dump",
            ));
        }
        Some(_) if target.is_some() => {
            vec![LATER_NOTE.to_owned()]
        }
        Some(part) => {
            let moves = part.select(&saved.databases).map_err(Failure::permanent)?;
            let request = serde_json::to_string(&(part, moves)).map_err(Failure::permanent)?;
            in_container(task.driver, task.context, &["plan-part", &request]).await?
        }
    };
    if let Some(corruption) = saved.corruption {
        notes.insert(0, format!("warning: {corruption}"));
    }
    if target.is_none() {
        notes.push("writes after the backup are not replayed: to get them, restore to a time".to_owned());
    }
    Ok(notes)
}

/// Refuses to replace the user's data without `--replace`. Only a superuser can look into every database.
async fn check_whole(task: &Task<'_>) -> Result<Vec<String>> {
    let mut arguments = vec!["check-whole"];
    if task.run.task.work.action == Action::Replace {
        arguments.push("--replace");
    }
    in_container(task.driver, task.context, &arguments).await
}

/// Downloads the backup, and has the database's container prove it. Returns the notes of that task.
async fn stage(task: &Task<'_>, part: Option<&Part>) -> Result<Vec<String>> {
    let files = &task.driver.files;
    let staging = staging(files, Reseed::Restore);
    let path = staging.directory();
    if let Some(_turn) = staging.begin_download(task.workspace()).await? {
        let downloaded = download(task, &staging).await?;
        task.workspace().save(DOWNLOADED, &downloaded)?;
        let order = Order { wal: downloaded.wal, part: part.cloned(), is_copy: is_of_another_cluster(&task.run.task) };
        staging.save(ORDER, &order).map_err(io_failure("write to", &path))?;
        task.driver.restored_users.hand_over(&staging)?;
    } else if let TaskKind::Promotion { .. } = TaskKind::decode(&task.run.task.work) {
        let order: Order = staging.load(ORDER).map_err(io_failure("read", &path))?;
        let backup = staging.load(DOWNLOADED).map_err(io_failure("read", &path))?;
        task.workspace().save(DOWNLOADED, &Downloaded { wal: order.wal, ..backup })?;
    }
    let result = with_finding(task.workspace(), in_container(task.driver, task.context, &["stage-restore"]).await);
    note_replay(task, &result).await;
    let notes = result?;
    if part.is_none() {
        let staged = files.staged(staging.kind()).map_err(io_failure("read", &path))?;
        task.workspace().save(STAGED, &staged.id)?;
    }
    Ok(notes)
}

pub(super) async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<Downloaded> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let target = LogTarget::of(&task.run.task.work)?;
    download_until(task.driver, &repository, &backup, target, staging, task.meter, Salvage::of(task)).await
}

pub(super) async fn download_until(
    driver: &Postgresql,
    repository: &Repository,
    backup: &Backup,
    target: Option<LogTarget>,
    staging: &Staging<'_>,
    meter: &Meter,
    salvage: Option<Salvage<'_>>,
) -> Result<Downloaded> {
    let started = Instant::now();
    let saved = Description::read(repository, backup).await?;
    let (host, summary) = only_member(&backup.marker)?;
    let volume = driver.files.volume();
    let data = staging.data();
    files::create_directories(volume, &data, &saved.directories).map_err(io_failure("write to", &data))?;
    meter.set(0, summary.bytes);
    let reader = Reader { repository, backup, host, meter };
    match salvage {
        Some(salvage) => salvage.download(reader, staging, &saved).await?,
        None => download_all(reader, volume, &data).await?,
    }

    let directory = data.join(WAL);
    let wal = match target {
        Some(target) => archive::download(repository, backup, target, volume, &directory, meter).await?,
        None => archive::cut(volume, &directory, saved.end)?,
    };
    // Its replay would write to the tablespace's own path, which the live server may be using.
    if let Some(before) = wal.tablespace_after {
        return Err(Failure::permanent(format!(
            "the WAL to replay creates a tablespace, which the pilots cannot restore: choose {} or an earlier time, or a \
             backup from after the tablespace was dropped",
            time::format(before)
        )));
    }
    tracing::info!(bytes = meter.progress().0, took = ?started.elapsed(), "downloaded the backup");
    Ok(Downloaded { major: saved.major, system_identifier: saved.system_identifier, wal })
}

async fn recheck(task: &Task<'_>) -> Result<()> {
    let files = &task.driver.files;
    let staging = staging(files, Reseed::Restore);
    let id: VoterId = task.workspace().require(STAGED)?;
    let is_described = files.staged(staging.kind()).is_ok_and(|staged| staged.id == id);
    if !is_described || !files.volume().exists(&staging.data().join(CONTROL)).unwrap_or(false) {
        return Err(Failure::permanent("the staged data is gone: start the restore again"));
    }
    let downloaded: Downloaded = task.workspace().require(DOWNLOADED)?;
    if downloaded.major != live_major(task.driver)? {
        return Err(Failure::permanent("the cluster was upgraded since the staging: start the restore again"));
    }
    task.driver.restored_users.recheck(&staging)?;
    check_whole(task).await.map(drop)
}

/// Rows cannot be compared, because clients may be changing them already.
async fn confirm(task: &Task<'_>) -> Result<()> {
    const SERVED: &str = "SELECT system_identifier, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
                          ELSE pg_current_wal_flush_lsn() END FROM pg_control_system()";
    let files = &task.driver.files;
    let id: VoterId = task.workspace().require(STAGED)?;
    let downloaded: Downloaded = task.workspace().require(DOWNLOADED)?;
    let member = files.member().map_err(io_failure("read the identity in", &files.root))?;
    let local = task.driver.access.local().await.map_err(Failure::transient)?;
    let served = local.row(SERVED).await.map_err(Failure::transient)?;
    let is_staged_data = member.is_some_and(|member| member.id == id)
        && served.number::<i64>(0).map(i64::cast_unsigned) == Some(downloaded.system_identifier)
        && served.lsn(1) >= Some(Lsn(downloaded.wal.end));
    if !is_staged_data {
        return Err(Failure::permanent("the member does not serve the staged data: restore again"));
    }
    Ok(())
}
