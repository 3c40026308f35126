//! Takes and uploads a backup.
//!
//! The member is locked only while its files are copied to its own volume. If there is no room for that, a secondary stays
//! locked during the upload.

use super::files::{self, Moment};
use super::handover::MOMENT;
use super::lock::{ASK_EVERY, Lock};
use super::need::Need;
use super::staging::BACKUP;
use super::{Contents, Task, ask, catalog, damage, followers, local, primary, server};
use crate::Mongo;
use crate::wire::Client;
use bson::doc;
use driver_core::backup::format::{Manifest, Marker, Member, Schema, SchemaObject};
use driver_core::backup::log::Base;
use driver_core::backup::runner::notes_of;
use driver_core::backup::single::Snapshots;
use driver_core::backup::{Repository, Result, io_failure};
use driver_core::standby::StandbyDriver;
use protocol::backup::{Failure, StepResult};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// More bytes are copied at the start of the upload, which has the longer deadline.
const LARGEST_EARLY_COPY: u64 = 16 << 30;
/// How long replication may take to bring an entry to this member, or to a majority.
const REPLICATED_WITHIN: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(20);
const PROGRESS_EVERY: Duration = Duration::from_secs(2);
/// The progress takes a look at every file, so the pause after that is at least so many times as long.
const PROGRESS_SHARE: u32 = 20;

/// A finished copy.
#[derive(Clone)]
struct Snapshot {
    backup: String,
    moment: Moment,
    manifest: Manifest,
}

/// The copy on the volume. It is not synced to disk, so only the process that has seen it finished may trust it.
#[derive(Default)]
pub(crate) struct Copied(Mutex<Option<Snapshot>>);

impl Copied {
    fn slot(&self) -> MutexGuard<'_, Option<Snapshot>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn forget(&self) {
        *self.slot() = None;
    }

    fn of(&self, backup: &str) -> Option<Snapshot> {
        self.slot().clone().filter(|snapshot| snapshot.backup == backup)
    }
}

/// Tells the check for commits that the server's lock is this backup's, until the copy ends or is cancelled.
struct Copying<'a>(&'a Mongo);

impl<'a> Copying<'a> {
    fn begin(mongo: &'a Mongo) -> Self {
        mongo.shared().is_copying = true;
        Self(mongo)
    }
}

impl Drop for Copying<'_> {
    fn drop(&mut self) {
        self.0.shared().is_copying = false;
    }
}

impl Snapshots for Mongo {
    async fn take(task: &Task<'_>) -> Result<StepResult> {
        require_indexes(&mut local(task).await?).await?;
        remove_copy(task.driver).await?;
        let bytes = live_size(task)?;
        if !files::has_room(&task.driver.files, bytes) {
            require_secondary(&mut local(task).await?, bytes).await?;
            let warning = "the volume had no room for a copy, so the member did not replicate during the upload";
            return Ok(StepResult::of_notes([warning.to_owned()]));
        }
        if bytes <= LARGEST_EARLY_COPY {
            copy(task, bytes).await?;
        }
        Ok(StepResult::default())
    }

    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        let snapshot = match task.driver.copied.of(task.run.task.work.backup()) {
            Some(snapshot) => snapshot,
            None => {
                remove_copy(task.driver).await?;
                let bytes = live_size(task)?;
                if !files::has_room(&task.driver.files, bytes) {
                    return upload_in_place(task, repository, bytes).await;
                }
                copy(task, bytes).await?
            }
        };
        record_base(task, repository, &snapshot.moment).await?;
        let data = task.driver.files.staging(BACKUP).data();
        send(task, repository, snapshot.manifest, &data).await
    }

    fn require_own(marker: &Marker) -> Result<()> {
        Contents::of(marker).map(drop)
    }
}

/// Removes the copy of a backup. A task that is still making it fails, and unlocks the server.
pub(super) async fn remove_copy(mongo: &Mongo) -> Result<()> {
    mongo.copied.forget();
    let staging = mongo.files.staging(BACKUP);
    let directory = staging.directory();
    staging.remove().map_err(io_failure("remove", &directory))?;
    let _turn = staging.take_turn().await.map_err(io_failure("lock", &directory))?;
    staging.remove().map_err(io_failure("remove", &directory))
}

async fn require_indexes(client: &mut Client) -> Result<()> {
    if matches!(ask(client.admin(doc! { "hello": 1 })).await?.get_bool("buildIndexes"), Ok(false)) {
        return Err(Failure::permanent(
            "the member has `buildIndexes: false`, so its backup would lack all indexes: add a member that builds them",
        ));
    }
    Ok(())
}

fn live_size(task: &Task<'_>) -> Result<u64> {
    let volume = &task.driver.files;
    files::size(volume, &volume.data_dir).map_err(io_failure("list", &volume.data_dir))
}

/// A locked primary would take no writes.
async fn require_secondary(client: &mut Client, bytes: u64) -> Result<()> {
    if ask(client.admin(doc! { "hello": 1 })).await?.get_bool("secondary").unwrap_or(false) {
        return Ok(());
    }
    Err(Failure::permanent(format!(
        "a backup from the primary needs {} MiB of free space for a copy: expand the volume, or add members",
        bytes.saturating_add(files::RESERVE) >> 20
    )))
}

async fn copy(task: &Task<'_>, bytes: u64) -> Result<Snapshot> {
    let mut client = local(task).await?;
    let limit = task.driver.shared().backup_pause;
    let pause = catch_up(task, &mut client, limit).await?;
    let staging = task.driver.files.staging(BACKUP);
    let flag = format!("--pause-seconds={}", pause.unwrap_or_default().as_secs());
    let program = task.driver.program(&["copy-data", &flag], task.context.address)?;
    let announced = Copying::begin(task.driver);
    let mut copying = std::pin::pin!(notes_of(task.context, &program));
    let mut progress_in = PROGRESS_EVERY;
    loop {
        match timeout(progress_in, &mut copying).await {
            // Another attempt would pause the writes again.
            Ok(Err(failure)) if pause.is_some() => {
                let remedy = "bring the missing member back, or raise `health.backupPause`";
                return Err(Failure::permanent(format!("{failure}: {remedy}")));
            }
            Ok(result) => break drop(result?),
            Err(_) => {
                let began = Instant::now();
                task.meter.set(files::size(&task.driver.files, &staging.data()).unwrap_or(0).min(bytes), bytes);
                progress_in = PROGRESS_EVERY.max(began.elapsed() * PROGRESS_SHARE);
            }
        }
    }
    drop(announced);
    let moment: Moment = staging.load(MOMENT).map_err(io_failure("read", &staging.directory()))?;
    await_commit(&mut client, &moment).await?;
    let mut manifest = describe(task, &mut client, &moment).await?;
    damage::record_files(client, &mut manifest.schema.objects).await;
    let snapshot = Snapshot { backup: task.run.task.work.backup().to_owned(), moment, manifest };
    *task.driver.copied.slot() = Some(snapshot.clone());
    Ok(snapshot)
}

async fn upload_in_place(task: &Task<'_>, repository: &Repository, bytes: u64) -> Result<()> {
    let volume = &task.driver.files;
    let mut client = local(task).await?;
    require_secondary(&mut client, bytes).await?;
    catch_up(task, &mut client, Duration::ZERO).await?;
    let mut lock = Lock::acquire(volume, client).await.map_err(Failure::transient)?;
    let sent = send_locked(task, repository, &mut lock).await;
    let released = lock.release().await;
    let moment = sent?;
    let mut client = released.map_err(Failure::transient)?;
    await_commit(&mut client, &moment).await?;
    record_base(task, repository, &moment).await
}

async fn send_locked(task: &Task<'_>, repository: &Repository, lock: &mut Lock<'_>) -> Result<Moment> {
    let moment = ask(Moment::read(&mut lock.client)).await?;
    let manifest = describe(task, &mut lock.client, &moment).await?;
    let mut sending = std::pin::pin!(send(task, repository, manifest, &task.driver.files.data_dir));
    loop {
        match timeout(ASK_EVERY, &mut sending).await {
            Ok(result) => return result.map(|()| moment),
            Err(_) => lock.require_spare(Duration::ZERO).await.map_err(Failure::transient)?,
        }
    }
}

/// Waits until this member has every write that has been acknowledged so far.
///
/// If writes depend on it, it returns the `pause` that they may take, and fails if that is zero.
async fn catch_up(task: &Task<'_>, client: &mut Client, pause: Duration) -> Result<Option<Duration>> {
    let mut primary = primary(task).await?;
    let wanted = ask(server::applied(&mut primary)).await?;
    let deadline = Instant::now() + REPLICATED_WITHIN;
    while ask(server::applied(client)).await? < wanted {
        if Instant::now() >= deadline {
            return Err(Failure::transient("the member is more than two minutes behind the primary"));
        }
        sleep(POLL_EVERY).await;
    }
    followers::move_to_primary(&task.driver.access, client, &mut primary).await;
    match ask(server::need(client)).await? {
        Some(Need::Majority) if !pause.is_zero() => Ok(Some(pause)),
        Some(need @ (Need::Election | Need::Majority | Need::Fence)) => Err(Failure::transient(need)),
        // A copy that ends before the lock's first question does a primary no harm.
        Some(Need::Writes) | None => Ok(None),
    }
}

/// Waits until no election can roll back anything in the copy.
async fn await_commit(client: &mut Client, moment: &Moment) -> Result<()> {
    let deadline = Instant::now() + REPLICATED_WITHIN;
    loop {
        let is_committed = ask(server::has_entry(client, moment.end, "majority")).await?;
        if is_committed && ask(server::history(client)).await? == moment.history {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(Failure::transient("the last write in the copy was rolled back, or has reached no majority"));
        }
        sleep(POLL_EVERY).await;
    }
}

/// The manifest without its files. Its collections are those of now, so a restore takes them only as a preview.
async fn describe(task: &Task<'_>, client: &mut Client, moment: &Moment) -> Result<Manifest> {
    let member = Member {
        pod: task.driver.name.clone(),
        cluster_name: task.settings.cluster.clone(),
        version: ask(server::version(client)).await?,
        compatibility_mode: Some(ask(server::compatibility(client)).await?),
        schema_version: moment.to_text(),
        ..Member::default()
    };
    let object = |item: catalog::Item| SchemaObject {
        keyspace: item.at.database,
        kind: item.kind,
        name: item.at.name,
        ..SchemaObject::default()
    };
    let objects = ask(catalog::user_items(client)).await?.into_iter().map(object).collect();
    Ok(Manifest { member, schema: Schema { objects, ..Schema::default() }, ..Manifest::default() })
}

async fn record_base(task: &Task<'_>, repository: &Repository, moment: &Moment) -> Result<()> {
    let base = Base::new(moment.history.clone(), moment.end);
    repository.record_base(&task.home(), task.run.task.work.backup(), &base).await
}

async fn send(task: &Task<'_>, repository: &Repository, manifest: Manifest, data: &Path) -> Result<()> {
    let volume = &task.driver.files;
    let sources = files::list(volume, data).map_err(io_failure("list", data))?;
    // The server keeps this file only while it is locked.
    if !sources.contains_key("WiredTiger.backup") {
        task.driver.copied.forget();
        return Err(Failure::transient("the files are gone, or are not those of the server that was locked"));
    }
    let home = task.home();
    repository.upload(volume.volume(), task.target(&home), manifest, &sources, task.meter).await
}
