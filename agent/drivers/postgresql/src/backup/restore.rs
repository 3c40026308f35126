//! The member's steps of a restore. The switch to a whole backup is the coordinator's reseed.

use super::description::Description;
use super::files::{self, CONTROL, RESERVE, WAL};
use super::handover::{FOLLOWERS, LOADING, ORDER, Order, PROGRESS, staging};
use super::omitted::Omissions;
use super::part::Part;
use super::{Task, snapshot};
use crate::Postgresql;
use crate::archive::{self, Rebuilt};
use driver_core::JobContext;
use driver_core::backup::download::Reader;
use driver_core::backup::format::File;
use driver_core::backup::log::LogSource;
use driver_core::backup::runner::{NO_REPLAY_NOTE, Restores, followers, notes_of, staged_bytes};
use driver_core::backup::single::only_member;
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Meter, Repository, Result, Salvage, io_failure, note_replay, preload, with_finding};
use driver_core::standby::{StandbyDriver, has_fence};
use election::{Lsn, VoterId};
use policies::job::backup::time;
use protocol::backup::{BackupTask, Failure, LATEST, Step, StepResult};
use protocol::reseed::Reseed;
use protocol::restore::log_target::LogTarget;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The workspace entry with the [`Downloaded`]. A standby's copy has that of its backup.
pub(super) const DOWNLOADED: &str = "downloaded";
/// The workspace entry with the identity of the staged data.
const STAGED: &str = "staged";
/// Replayed WAL is on the volume as segments, and as the data that they write.
const COPIES_OF_WAL: u64 = 2;
const PROGRESS_EVERY: Duration = Duration::from_millis(500);
const TABLES_NOTE: &str = "which tables the backup has is known only after its download";
const LATER_NOTE: &str = "which databases existed at that time is known only after the replay. If the result lacks a table, \
                          `pilot backup drops` finds an earlier time";

/// What the restored cluster is compared with.
#[derive(Serialize, Deserialize)]
pub(super) struct Downloaded {
    major: u32,
    system_identifier: u64,
    pub(super) wal: Rebuilt,
}

impl Restores for Postgresql {
    /// A backup with corrupt pages is restored only by its name, because an earlier one and the log may have the same data intact.
    async fn pin(task: &Task<'_>) -> Result<StepResult> {
        let repository = task.repository()?;
        let backup = task.backup(&repository).await?;
        if task.run.task.work.backup() == LATEST {
            let saved = Description::read(&repository, &backup).await?;
            if saved.corruption.is_some() {
                return Err(Failure::permanent(format!(
                    "backup {} has corrupt pages: name an earlier one and replay its log with `--to` or `restoreFrom.time`, or \
                     name this one to restore it as it is",
                    backup.marker.name
                )));
            }
        }
        Ok(StepResult::pinned(backup.marker.summary(), backup.cluster_id()))
    }

    async fn plan(task: &Task<'_>) -> Result<Vec<String>> {
        let repository = task.repository()?;
        let backup = task.backup(&repository).await?;
        let saved = Description::read(&repository, &backup).await?;
        saved.require_major(live_major(task.driver)?)?;
        let target = task.run.task.work.log_target()?;
        task.workspace().require_space(needed_space(task, &repository, &backup).await?)?;

        let mut notes = match Part::of(&task.run.task.work) {
            None => check_whole(task).await?,
            Some(_) if task.driver.settings.superuser.is_none() => {
                return Err(Failure::permanent(
                    "a restore of a part loads it as the superuser, but driver.yaml names no `superuser` Secret: add it, or \
                     restore into a new cluster and copy the database with pg_dump",
                ));
            }
            Some(_) if target.is_some() => {
                vec![LATER_NOTE.to_owned()]
            }
            Some(part) if part.tables(&saved.databases).map_err(Failure::permanent)?.is_some() => {
                vec![TABLES_NOTE.to_owned()]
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
            notes.push(NO_REPLAY_NOTE.to_owned());
        }
        Ok(notes)
    }

    async fn stage(task: &Task<'_>) -> Result<Vec<String>> {
        let part = Part::of(&task.run.task.work);
        let files = &task.driver.files;
        let staging = staging(files, Reseed::Restore);
        let path = staging.directory();
        let mut omissions = match &part {
            Some(part) => omissions(task, part).await?,
            None => None,
        };
        let result = loop {
            let has_zeros = fetch(task, &staging, omissions.as_ref()).await?;
            let result = prove(task, &staging, has_zeros).await;
            let Some(omissions) = &mut omissions else { break result };
            if result.is_ok() || !omissions.take_back(&staging)? {
                break result;
            }
            tracing::info!("staging the backup again, with more of its files");
        };
        let result = with_finding(task.workspace(), result);
        note_replay(task, &result).await;
        let notes = result?;
        if part.is_none() {
            let staged = files.staged(staging.kind()).map_err(io_failure("read", &path))?;
            task.workspace().save(STAGED, &staged.id)?;
        }
        Ok(notes)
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

    /// A backup leaves nothing, because its slot ends with its session.
    async fn clean_up(&self, context: JobContext<'_>) -> Result<()> {
        let staging = staging(&self.files, Reseed::Restore);
        let path = staging.directory();
        let failed = &io_failure("clean up", &path);
        if self.files.volume().exists(&path).map_err(failed)? {
            // A task that is still staging ends when its data is gone, and then releases the staging directory.
            self.files.volume().remove_all(&staging.data()).map_err(failed)?;
            staging.take_turn().await.map(drop).map_err(failed)?;
            // Nothing may be written behind a fence. The next restore of a part drops what is left.
            if staging.has(LOADING).map_err(failed)? && !has_fence(self) {
                in_container(self, context, &["unstage-part"]).await?;
            }
            self.files.clear_staging(staging.kind()).map_err(failed)?;
        }
        Ok(())
    }

    fn log_source(&self, _address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        Some(Box::new(archive::Source::new(self)))
    }

    fn standby(&self) -> Option<&dyn StandbyDriver> {
        Some(self)
    }

    fn preload_layout(&self) -> Option<preload::Layout<'_>> {
        let files = &self.files;
        Some(preload::Layout {
            restore: staging(files, Reseed::Restore),
            preload: Staging::new(files.volume(), files.staging_dir(preload::KIND), preload::KIND),
            live: &files.data_dir,
            is_shared: |path| !path.starts_with("pg_replslot/"),
        })
    }

    /// Adds what the page checksums have shown. A damaged backup displaces no other.
    async fn step(task: &Task<'_>) -> Result<StepResult> {
        let mut result = task.step().await?;
        let step = task.run.task.step;
        let corruption: Option<String> = task.workspace().load(snapshot::CORRUPTION)?;
        if step == Step::Upload {
            result = result.with_notes(corruption);
        } else if step == Step::Commit {
            result.summary.damaged = corruption.is_some();
        } else if step == Step::Verify {
            let repository = task.repository()?;
            let saved = Description::read(&repository, &task.backup(&repository).await?).await?;
            if let Some(corruption) = saved.corruption {
                return Err(Failure::permanent(corruption));
            }
        }
        Ok(result)
    }
}

/// `None` if the log is larger than the backup, so that a second replay could cost more than the files that are left out.
async fn omissions(task: &Task<'_>, part: &Part) -> Result<Option<Omissions>> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    if staged_bytes(task, &repository, &backup, 1).await? / 2 > backup.marker.summary().bytes {
        return Ok(None);
    }
    Ok(Some(Omissions::new(part.clone(), Description::read(&repository, &backup).await?)))
}

/// Downloads what is not proven yet. Returns whether zeros stand for some of its files.
async fn fetch(task: &Task<'_>, staging: &Staging<'_>, omissions: Option<&Omissions>) -> Result<bool> {
    let path = staging.directory();
    let Some(_turn) = staging.begin_download(task.workspace()).await? else {
        if let BackupTask::Promote { .. } = task.run.task.work {
            let order: Order = staging.load(ORDER).map_err(io_failure("read", &path))?;
            let backup = staging.load(DOWNLOADED).map_err(io_failure("read", &path))?;
            task.workspace().save(DOWNLOADED, &Downloaded { wal: order.wal, ..backup })?;
        }
        return Ok(false);
    };
    let leaves_out = |file: &File| omissions.is_some_and(|omissions| omissions.leaves_out(file));
    let downloaded = download(task, staging, &leaves_out).await?;
    task.workspace().save(DOWNLOADED, &downloaded)?;
    let part = Part::of(&task.run.task.work);
    let order = Order { wal: downloaded.wal, part, is_copy: task.run.task.is_of_another_cluster() };
    staging.save(ORDER, &order).map_err(io_failure("write to", &path))?;
    staging.save(FOLLOWERS, &followers(task).await).map_err(io_failure("write to", &path))?;
    task.driver.restored_users.hand_over(staging)?;
    omissions.map_or(Ok(false), |omissions| omissions.fill(task.driver.files.volume(), staging))
}

/// Has the database's container recover and prove the download, and adds what that loads to the progress.
///
/// The container keeps its program during an upgrade of the pilots. One that would not check the zeros refuses the flag.
async fn prove(task: &Task<'_>, staging: &Staging<'_>, has_zeros: bool) -> Result<Vec<String>> {
    let arguments: &[&str] = if has_zeros { &["stage-restore", "--with-zeros"] } else { &["stage-restore"] };
    let (_, downloaded) = task.meter.progress();
    let report = |_, _| {
        if let Ok((done, total)) = staging.load::<(u64, u64)>(PROGRESS) {
            task.meter.set(downloaded.saturating_add(done), downloaded.saturating_add(total));
        }
    };
    task.meter.watch(PROGRESS_EVERY, report, in_container(task.driver, task.context, arguments)).await
}

/// Runs a task of `pilot postgresql` in the database's container, and returns its notes.
pub(super) async fn in_container(
    driver: &Postgresql,
    context: JobContext<'_>,
    arguments: &[&str],
) -> Result<Vec<String>> {
    let program = driver.command(arguments, &driver.launch(context.address)).map_err(Failure::permanent)?;
    notes_of(context, &program).await
}

pub(super) fn live_major(driver: &Postgresql) -> Result<u32> {
    let major = driver.files.major().map_err(io_failure("read the version in", &driver.files.data_dir))?;
    major.ok_or_else(|| Failure::transient("the member has no data"))
}

/// The bytes that the staging takes on the volume.
pub(super) async fn needed_space(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
    Ok(staged_bytes(task, repository, backup, COPIES_OF_WAL).await?.saturating_add(RESERVE))
}

/// Refuses to replace the user's data without `--replace`. Only a superuser can look into every database.
async fn check_whole(task: &Task<'_>) -> Result<Vec<String>> {
    let mut arguments = vec!["check-whole"];
    if task.run.task.work.replaces() {
        arguments.push("--replace");
    }
    in_container(task.driver, task.context, &arguments).await
}

pub(super) async fn download(
    task: &Task<'_>,
    staging: &Staging<'_>,
    leaves_out: &dyn Fn(&File) -> bool,
) -> Result<Downloaded> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let target = task.run.task.work.log_target()?;
    let salvage = Salvage::of(task, &task.driver.files.data_dir).map(|salvage| salvage.without(leaves_out));
    download_until(task.driver, &repository, &backup, target, staging, task.meter, salvage).await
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
        None => reader.download_all(volume, &data).await?,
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
