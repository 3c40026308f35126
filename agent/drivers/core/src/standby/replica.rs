//! One copy of the source on the volume.
//!
//! A batch is downloaded, recorded, and then applied. So the data is never ahead of the record, and an interrupted batch can be
//! applied again without the destination.

use super::applier::Applier;
use super::choose::Progress;
use super::{CURRENT, NEXT, StandbyDriver, choose, within};
use crate::JobContext;
use crate::backup::drill::{require_space, while_space_lasts};
use crate::backup::log::cursor::{Cursor, Limit};
use crate::backup::log::{Base, now};
use crate::backup::staging::{BEGUN, PROOF, Staging};
use crate::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace, io_failure};
use crate::volume::{ORDINARY, Volume, if_found};
use protocol::backup::Failure;
use protocol::reseed::Reseed;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The entry with the [`Record`]. Without it, the directory holds no copy.
const RECORD: &str = "copy";
/// The entry that names the backup which is being downloaded.
const DOWNLOADING: &str = "downloading";
/// The entry that names the promotion's task. The copy cannot follow any more.
const PURPOSE: &str = "promotion";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) home: String,
    /// That of the backup from which it was made.
    pub(super) generation: u32,
    /// The last entry that was downloaded.
    pub(super) end: Base,
    /// The time of the last entry that is known to be applied.
    pub(super) applied: u64,
    order: Value,
}

pub(super) struct Replica<'a> {
    driver: &'a dyn StandbyDriver,
    context: JobContext<'a>,
    staging: Staging<'a>,
    applier: Applier<'a>,
    pub(super) record: Record,
    pub(super) cursor: Cursor,
    /// Whether the last batch is applied.
    pub(super) is_applied: bool,
    /// The limit at which the last batch has ended.
    stopped_at: Option<Limit>,
}

impl<'a> Replica<'a> {
    /// The copy of this kind, if there is one.
    pub(super) fn open(
        driver: &'a dyn StandbyDriver,
        context: JobContext<'a>,
        kind: &'static str,
    ) -> Result<Option<Self>> {
        let staging = driver.staging(kind);
        let record = match staging.load(RECORD) {
            Ok(record) => record,
            Err(error) if [ErrorKind::NotFound, ErrorKind::InvalidData].contains(&error.kind()) => return Ok(None),
            Err(error) => return Err(io_failure("read", &staging.path(RECORD))(error)),
        };
        let applier = Applier::default();
        let cursor = Cursor::default();
        Ok(Some(Self { driver, context, staging, applier, record, cursor, is_applied: false, stopped_at: None }))
    }

    /// Ends the private server. The next step starts it again.
    pub(super) fn rest(&mut self) {
        self.applier = Applier::default();
        self.is_applied = false;
    }

    pub(super) async fn apply(&mut self) -> Result<()> {
        if !self.is_applied && !self.driver.replays_late() {
            self.applier.run(self.driver, self.context, &self.staging, &self.record.order, false).await?;
        }
        self.is_applied = true;
        self.record.applied = choose::latest(self.record.applied, self.record.end.point.time, now());
        Ok(())
    }

    /// Adds the next batch. It may be cancelled, or fail, at any point.
    pub(super) async fn advance(&mut self, repository: &Repository, limit: Limit) -> Result<Progress> {
        self.apply().await?;
        if self.stopped_at == Some(limit) {
            return Ok(Progress::AtLimit);
        }
        let Record { home, end, order, .. } = &self.record;
        within(60, "the source's destination", self.cursor.poll(repository, home, end)).await?;
        let Some(mut replay) = self.cursor.batch(repository, home, end, limit) else {
            return Ok(if self.cursor.has_unread() { Progress::AtLimit } else { Progress::AtEnd });
        };
        let directory = self.staging.directory();
        let appended =
            while_space_lasts(&directory, async { Ok(self.driver.append(order, &mut replay, &self.staging).await) });
        let appended = appended.await.map_err(Failure::transient)?;
        // Retention may have removed a segment since it was listed.
        let (order, point) = appended.inspect_err(|_| self.cursor = Cursor::default())?;
        replay.confirm_end().await?;
        let record = Record { order, end: Base::new(end.history.clone(), point), ..self.record.clone() };
        self.staging.save(RECORD, &record).map_err(io_failure("write to", &directory))?;
        self.record = record;
        self.is_applied = false;
        self.cursor.note_read(replay.reached());
        self.stopped_at = replay.beyond().map(|_| limit);
        self.apply().await?;
        Ok(Progress::Advanced)
    }

    /// Duplicates it as the next copy, which takes its place if a promotion uses it up and then fails.
    pub(super) async fn duplicate(&mut self) -> Result<()> {
        self.rest();
        let spare = self.driver.staging(NEXT);
        let directory = spare.directory();
        let failed = &io_failure("write to", &directory);
        let _turn = self.staging.take_turn().await.map_err(failed)?;
        discard(&spare).await?;
        if let Err(error) = copy_tree(spare.volume, &self.staging.directory(), &directory, &[RECORD, DOWNLOADING]) {
            tracing::warn!(%error, "promoting the only copy without a duplicate");
            return discard(&spare).await;
        }
        spare.volume.sync_file_system(&directory).map_err(failed)?;
        spare.save(RECORD, &self.record).map_err(failed)
    }

    /// Proves the copy, and makes it ready for the reseed of this task.
    pub(super) async fn finish(&mut self, task: &str) -> Result<()> {
        let order = self.driver.final_order(&self.record.order, self.context.address).await?;
        self.staging.save(PURPOSE, &task).map_err(io_failure("write to", &self.staging.directory()))?;
        self.applier.run(self.driver, self.context, &self.staging, &order, true).await
    }
}

fn copy_tree(volume: Volume<'_>, from: &Path, to: &Path, except: &[&str]) -> io::Result<()> {
    volume.create_directories(to)?;
    for entry in volume.entries(from)?.iter().filter(|entry| !except.contains(&entry.name())) {
        let target = to.join(entry.path.file_name().unwrap_or_default());
        if entry.kind.is_dir() {
            copy_tree(volume, &entry.path, &target, &[])?;
        } else if entry.kind.is_file() {
            require_space(to, volume.metadata(&entry.path)?.len()).map_err(io::Error::other)?;
            io::copy(&mut volume.open(&entry.path)?, &mut volume.create(&target, ORDINARY)?)?;
        }
    }
    Ok(())
}

/// Downloads a backup as the next copy, or resumes that.
pub(super) async fn download(
    driver: &dyn StandbyDriver,
    repository: &Repository,
    backup: &Backup,
    base: &Base,
    meter: &Meter,
) -> Result<()> {
    let staging = driver.staging(NEXT);
    let directory = staging.directory();
    let failed = &io_failure("write to", &directory);
    let name = format!("{}/{}", backup.home, backup.marker.name);
    let bytes = backup.marker.summary().bytes;
    if staging.load::<String>(DOWNLOADING).ok().as_ref() != Some(&name) {
        discard(&staging).await?;
        staging.clear().map_err(failed)?;
        require_space(&directory, bytes).map_err(Failure::transient)?;
        staging.save(DOWNLOADING, &name).map_err(failed)?;
        tracing::info!(backup = name, "staging a copy of the source");
    }
    if staging.has(RECORD).map_err(failed)? {
        return Ok(());
    }
    meter.set(0, bytes);
    let order = while_space_lasts(&directory, driver.download(repository, backup, &staging, meter)).await?;
    staging.volume.sync_file_system(&directory).map_err(failed)?;
    let home = backup.home.clone();
    let record =
        Record { home, generation: backup.marker.generation, end: base.clone(), applied: base.point.time, order };
    staging.save(RECORD, &record).map_err(failed)
}

/// Removes a copy, once its task has ended.
pub(super) async fn discard(staging: &Staging<'_>) -> Result<()> {
    let directory = staging.directory();
    let failed = &io_failure("remove", &directory);
    if !staging.volume.exists(&directory).map_err(failed)? {
        return Ok(());
    }
    let _turn = staging.take_turn().await.map_err(failed)?;
    for name in [DOWNLOADING, RECORD, PROOF] {
        staging.volume.remove_file(&staging.path(name)).map_err(failed)?;
    }
    staging.volume.sync_directory(&directory).map_err(failed)?;
    staging.remove().map_err(failed)
}

/// Puts one directory in the place of another, once their tasks have ended.
pub(super) async fn replace(old: &Staging<'_>, new: &Staging<'_>) -> Result<()> {
    let directory = old.directory();
    let failed = &io_failure("replace", &directory);
    let _turn = new.take_turn().await.map_err(failed)?;
    discard(old).await?;
    new.volume.rename(&new.directory(), &directory).map_err(failed)?;
    new.volume.sync_directory(directory.parent().unwrap_or(&directory)).map_err(failed)
}

/// The task for which this copy is being finished, or has been.
pub(super) fn purpose(staging: &Staging<'_>) -> io::Result<Option<String>> {
    if_found(staging.load(PURPOSE))
}

pub(super) fn is_finished_for(staging: &Staging<'_>, task: &str) -> bool {
    purpose(staging).is_ok_and(|purpose| purpose.as_deref() == Some(task)) && staging.has(PROOF).unwrap_or(false)
}

/// Waits until the follower has finished the copy for this task, and makes it the restore's staged data.
pub async fn take_copy(driver: &dyn StandbyDriver, settings: &BackupSettings, task: &str) -> Result<()> {
    let restore = driver.staging(Reseed::Restore.word());
    let copy = driver.staging(CURRENT);
    while !is_finished_for(&restore, task) {
        if is_finished_for(&copy, task) {
            replace(&restore, &copy).await?;
        } else {
            tokio::time::sleep(super::container::POLL_EVERY).await;
        }
    }
    Workspace(&settings.workspace).save(BEGUN, &true)
}
