//! Takes and uploads a backup. The member keeps replicating and serving while it clones itself onto its own volume.

use super::description::{Description, FORMAT};
use super::files::{self, DICTIONARY, RESERVE};
use super::{Task, notes, redaction, server, unlogged};
use crate::live::other_engines;
use crate::sql::{Connection, SqlError, UNLIMITED, literal};
use crate::{Mysql, archive};
use driver_core::backup::format::{Manifest, Marker, Member, Schema};
use driver_core::backup::log::Base;
use driver_core::backup::single::Snapshots;
use driver_core::backup::{Repository, Result, disk_space, io_failure, single};
use protocol::backup::{Failure, StepResult};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The kind of staged data that is a backup's copy.
const BACKUP: &str = "backup";
/// The kind of staged data that a private server needs to clone another.
const RECIPIENT: &str = "recipient";
/// The workspace entry with the [`Snapshot`].
const SNAPSHOT: &str = "snapshot";
/// More bytes are cloned at the start of the upload, which has the longer deadline.
const LARGEST_EARLY_COPY: u64 = 8 << 30;
/// A clone is abandoned if the volume has less room, because a full volume stops the server.
const LEAST_ROOM: u64 = 64 << 20;
const PROGRESS_EVERY: Duration = Duration::from_secs(1);
/// The progress takes a look at every file, so the pause after that is at least so many times as long.
const PROGRESS_SHARE: u32 = 20;
const POLL_EVERY: Duration = Duration::from_millis(100);
const KEYRING_NOTE: &str =
    "InnoDB has encrypted some of the data, and the backup has no keys: keep a copy of the keyring";
const OWN_CLONES: &str = "SELECT ID FROM performance_schema.processlist \
                          WHERE INFO LIKE 'CLONE LOCAL %' AND USER = SUBSTRING_INDEX(CURRENT_USER(), '@', 1)";

/// A finished copy, which the server has synced to disk.
#[derive(Serialize, Deserialize)]
struct Snapshot {
    description: Description,
    /// A server outside a group has no log archive.
    base: Option<Base>,
}

impl Snapshots for Mysql {
    async fn take(task: &Task<'_>) -> Result<StepResult> {
        let mysql = task.driver;
        remove_copy(mysql).await?;
        task.workspace().remove()?;
        let description = if require_room(task)? <= LARGEST_EARLY_COPY {
            task.workspace().once(SNAPSHOT, copy(task)).await?.description
        } else {
            describe_server(mysql).await.map_err(Failure::transient)?
        };
        let mut warnings = Vec::from_iter(unlogged::warning(&mysql.name, &description.unlogged));
        if description.catalog.items.iter().any(|item| item.other_engine.is_some()) {
            // This member may itself be a clone, without the rows.
            let primary = server::primary(&mysql.access).await.map_err(Failure::transient)?;
            let lacking = other_engines::having_rows(primary).await.map_err(Failure::transient)?;
            warnings.extend(notes::lacking_rows(&lacking).or_else(|| notes::other_engines(&description.catalog)));
        }
        if description.server.is_encrypted {
            warnings.push(KEYRING_NOTE.to_owned());
        }
        Ok(StepResult::of_notes(warnings))
    }

    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        let Snapshot { mut description, base } = task.workspace().once(SNAPSHOT, copy(task)).await?;
        let volume = &task.driver.files;
        let data = volume.staging(BACKUP).data();
        let tree = files::list(volume, &data).map_err(io_failure("list", &data))?;
        if !tree.files.contains_key(DICTIONARY) {
            return Err(Failure::permanent(format!("the copy in {} is gone: take another backup", data.display())));
        }
        description.directories = tree.empty_directories;
        let member = Member {
            pod: task.driver.name.clone(),
            cluster_name: task.settings.cluster.clone(),
            version: description.server.version.clone(),
            schema_version: FORMAT.to_owned(),
            ..Member::default()
        };
        let schema = Schema { objects: vec![description.to_object()?], ..Schema::default() };
        drop(description);
        let home = task.home();
        if let Some(base) = &base {
            repository.record_base(&home, task.run.task.work.backup(), base).await?;
        }
        let manifest = Manifest { member, schema, ..Manifest::default() };
        repository.upload(volume.volume(), task.target(&home), manifest, &tree.files, task.meter).await
    }

    fn require_own(marker: &Marker) -> Result<()> {
        super::description::require_own(marker)
    }
}

/// Removes the copy. The server goes on with a clone whose connection is closed, so that is ended first.
pub(super) async fn remove_copy(mysql: &Mysql) -> Result<()> {
    let staging = mysql.files.staging(BACKUP);
    let directory = staging.directory();
    if !mysql.files.volume().exists(&directory).map_err(io_failure("inspect", &directory))? {
        return Ok(());
    }
    if mysql.files.is_whole_volume() {
        // The task that makes the copy fails without its directory, and holds this turn until it has ended.
        staging.remove().map_err(io_failure("remove", &directory))?;
        let _turn = mysql.files.staging(RECIPIENT).take_turn().await.map_err(io_failure("lock", &directory))?;
        return staging.remove().map_err(io_failure("remove", &directory));
    }
    match end_clones(mysql).await {
        // A server that is down clones nothing.
        Ok(()) | Err(SqlError::Unreachable(_)) => staging.remove().map_err(io_failure("remove", &directory)),
        Err(error) => Err(Failure::transient(error)),
    }
}

async fn end_clones(mysql: &Mysql) -> std::result::Result<(), SqlError> {
    const NO_SUCH_THREAD: u16 = 1094;
    let mut client = mysql.access.local().await?;
    while let Some(id) = client.row(OWN_CLONES).await?.and_then(|row| row.number(0)) {
        match client.execute(&format!("KILL {id}")).await {
            Err(error) if error.code() != Some(NO_SUCH_THREAD) => return Err(error),
            Ok(()) | Err(_) => sleep(POLL_EVERY).await,
        }
    }
    client.close().await;
    Ok(())
}

/// The size of a copy, if it fits on the volume.
fn require_room(task: &Task<'_>) -> Result<u64> {
    let volume = &task.driver.files;
    let bytes = files::tablespace_bytes(volume, &volume.data_dir).map_err(io_failure("list", &volume.data_dir))?;
    let (free, _) = disk_space(&volume.root)?;
    let needed = bytes.saturating_add(RESERVE);
    if free < needed {
        return Err(Failure::permanent(format!(
            "a backup needs {} MiB on the volume for a copy of the data, but {} MiB are free: expand the volume",
            needed >> 20,
            free >> 20
        )));
    }
    Ok(bytes)
}

/// The parts of a description that do not depend on the copy.
async fn describe_server(mysql: &Mysql) -> std::result::Result<Description, SqlError> {
    let mut local = server::local(&mysql.access).await?;
    let facts = server::facts(&mut local).await?;
    let mut primary = server::primary(&mysql.access).await?;
    let (catalog, unlogged) = unlogged::compare(&mut primary, &mut local).await?;
    local.close().await;
    primary.close().await;
    Ok(Description { server: facts, catalog, unlogged, ..Description::default() })
}

async fn copy(task: &Task<'_>) -> Result<Snapshot> {
    let mysql = task.driver;
    remove_copy(mysql).await?;
    let bytes = require_room(task)?;
    let mut local = server::local(&mysql.access).await.map_err(Failure::transient)?;
    let group = server::group_name(&mut local).await.map_err(Failure::transient)?;
    catch_up(mysql, &mut local).await?;
    let executed = server::executed(&mut local).await.map_err(Failure::transient)?;
    if let Err(failure) = clone_watched(task, bytes).await {
        // The live server needs the room.
        remove_copy(mysql).await?;
        return Err(failure);
    }
    local.close().await;
    let data = mysql.files.staging(BACKUP).data();
    let password = mysql.access.replication().map_err(Failure::transient)?.password;
    let copied = data.clone();
    let redacted = mysql.on_volume(move |files| redaction::remove_password(files, &copied, &password)).await;
    redacted.map_err(io_failure("remove the replication password from", &data))?;
    let until = confirm_copy(mysql, &group).await?;
    let base = archive::base(&group, &executed.to_string(), until)?;
    let description = describe_server(mysql).await.map_err(Failure::transient)?;
    Ok(Snapshot { description: Description { executed, until, group: group.parse().ok(), ..description }, base })
}

/// Waits until this member has every write that has been acknowledged so far.
async fn catch_up(mysql: &Mysql, local: &mut Connection) -> Result<()> {
    let mut primary = server::primary(&mysql.access).await.map_err(Failure::transient)?;
    let wanted = server::executed(&mut primary).await.map_err(Failure::transient)?;
    primary.close().await;
    if !server::reaches(local, &wanted).await.map_err(Failure::transient)? {
        return Err(Failure::transient("the member is more than two minutes behind the primary"));
    }
    Ok(())
}

/// Checks that the copy has nothing that the group lacks. Returns a time after its last transaction, by the primary's clock.
async fn confirm_copy(mysql: &Mysql, group: &str) -> Result<u64> {
    let mut local = server::local(&mysql.access).await.map_err(Failure::transient)?;
    let executed = server::executed(&mut local).await.map_err(Failure::transient)?;
    if server::group_name(&mut local).await.map_err(Failure::transient)? != group {
        return Err(Failure::transient("the member left its group while it was copied"));
    }
    local.close().await;
    let mut primary = server::primary(&mysql.access).await.map_err(Failure::transient)?;
    let until = server::clock(&mut primary).await.map_err(Failure::transient)?;
    if !server::reaches(&mut primary, &executed).await.map_err(Failure::transient)? {
        return Err(Failure::transient("the member has transactions that the primary lacks: see `pilot status`"));
    }
    primary.close().await;
    Ok(until)
}

/// Makes the copy, reports its progress, and gives up before the volume is full.
async fn clone_watched(task: &Task<'_>, bytes: u64) -> Result<()> {
    let volume = &task.driver.files;
    let staging = volume.staging(BACKUP);
    staging.clear().map_err(io_failure("prepare", &staging.directory()))?;
    let data = staging.data();
    task.meter.set(0, bytes);
    let mut cloning = std::pin::pin!(clone_into(task, &data));
    let mut progress_due = Instant::now();
    loop {
        if let Ok(result) = timeout(PROGRESS_EVERY, &mut cloning).await {
            return result;
        }
        if disk_space(&volume.root)?.0 < LEAST_ROOM {
            return Err(Failure::permanent("the volume filled up while the data was copied: expand it"));
        }
        let began = Instant::now();
        if began >= progress_due {
            task.meter.set(files::tablespace_bytes(volume, &data).unwrap_or(0).min(bytes), bytes);
            progress_due = began + began.elapsed() * PROGRESS_SHARE;
        }
    }
}

async fn clone_into(task: &Task<'_>, data: &Path) -> Result<()> {
    let mysql = task.driver;
    // A server does not clone itself into its own `datadir`, so a private server makes the copy.
    if mysql.files.is_whole_volume() {
        let launch = mysql.launch(task.context.address).map_err(Failure::transient)?;
        let program = mysql.command(&["copy", BACKUP], &launch).map_err(Failure::permanent)?;
        return single::in_container(task.context, &program).await.map(drop);
    }
    let mut client = mysql.access.local().await.map_err(Failure::transient)?;
    client.set_deadline(UNLIMITED);
    let statement = format!("CLONE LOCAL DATA DIRECTORY = {}", literal(&data.to_string_lossy()));
    client.execute(&statement).await.map_err(Failure::transient)?;
    client.close().await;
    Ok(())
}
