//! Builds the data directory of a new cluster beside the live one, and proves it in a private server.

use super::error::{TaskError, failed};
use super::private::{PrivateServer, cluster_flags};
use super::program::{installed_version, is_at_least, program};
use super::raft_index;
use crate::bolt::Database;
use crate::http::{ApiError, within};
use crate::launch::Launch;
use crate::users::Users;
use crate::volume::Staged;
use crate::{BUMP_SINCE, SNAPSHOT_FILE, STAGING_RESERVE, alarms, counter};
use driver_core::headroom::memory_shortage;
use driver_core::volume::ORDINARY;
use protocol::reseed::Reseed;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The limit for setting up and counting the staged data.
const PROOF_WITHIN: Duration = Duration::from_secs(300);
/// etcd writes what it has applied to its database file every 100 ms.
const FLUSHED_WITHIN: Duration = Duration::from_millis(500);

/// Creates an empty cluster with its users, and makes it this member's data. No client ever finds it without passwords.
pub(super) async fn form(launch: &Launch) -> Result<(), TaskError> {
    let staging = Staging::begin(launch, "form")?;
    staging.prove().await?;
    launch.files.install("form").map_err(failed("install", &staging.directory))?;
    fs::remove_dir_all(&staging.directory).map_err(failed("remove", &staging.directory))
}

/// Stages the snapshot that the agent has downloaded.
pub(super) async fn restore(launch: &Launch, bump: u64) -> Result<(), TaskError> {
    let staging = Staging::begin(launch, Reseed::Restore.word())?;
    staging.unpack(&bump_flags(bump)).await?;
    tokio::select! {
        proven = staging.prove() => proven,
        shortage = memory_shortage() => Err(TaskError::Refused(shortage.to_string())),
    }
}

/// Stages a drill's snapshot as [`restore`] does, but leaves its server running and marks nothing as ready.
pub(super) async fn rehearse(launch: &Launch, directory: &Path) -> Result<(PrivateServer, Staged), TaskError> {
    let staging = Staging { launch, directory: directory.to_owned(), is_recovery: false, _lock: None };
    staging.unpack(&bump_flags(1)).await?;
    staging.serve().await
}

fn bump_flags(bump: u64) -> [String; 2] {
    [format!("--bump-revision={bump}"), "--mark-compacted".to_owned()]
}

/// Stages everything that this member has applied. Its server keeps running, and must be idle for want of a majority.
pub(super) async fn recovery(launch: &Launch) -> Result<(), TaskError> {
    let staging = Staging::begin(launch, Reseed::Recover.word())?;
    let result = stage_copy(&staging).await;
    // The survivor needs the room.
    let leftovers = if result.is_ok() { &[SNAPSHOT_FILE][..] } else { &[SNAPSHOT_FILE, "data"] };
    for path in leftovers.iter().map(|name| staging.directory.join(name)) {
        launch.files.volume().remove_all(&path).map_err(failed("remove", &path))?;
    }
    result
}

async fn stage_copy(staging: &Staging<'_>) -> Result<(), TaskError> {
    let launch = staging.launch;
    let (database, snapshot) = (launch.files.database_file(), staging.directory.join(SNAPSHOT_FILE));
    let stamp = || fs::metadata(&database).and_then(|file| Ok((file.modified()?, file.len())));
    let before = stamp().map_err(failed("inspect", &database))?;
    let needed = before.1.saturating_mul(2).saturating_add(STAGING_RESERVE);
    if launch.files.disk().is_some_and(|disk| disk.total - disk.used < needed) {
        return Err(TaskError::Refused(format!(
            "the copy needs {} MiB of free space: expand the volume",
            needed >> 20
        )));
    }
    tokio::time::sleep(FLUSHED_WITHIN).await;
    fs::copy(&database, &snapshot).map_err(failed("copy the database to", &snapshot))?;
    if stamp().map_err(failed("inspect", &database))? != before {
        return Err(TaskError::Refused("the database changed while it was copied".to_owned()));
    }
    // Only a streamed snapshot ends with a hash.
    let mut flags = vec!["--skip-hash-check".to_owned()];
    if is_at_least(&installed_version(launch)?, BUMP_SINCE) {
        let revision = Database::open(&snapshot).and_then(|copy| copy.revision()).map_err(failed("read", &snapshot))?;
        let bump = counter::after(revision, SystemTime::now()) - revision;
        flags.extend(bump_flags(bump));
    }
    staging.unpack(&flags).await?;
    staging.prove().await
}

struct Staging<'a> {
    launch: &'a Launch,
    directory: PathBuf,
    /// Whether the data is this cluster's own, whose administrators stay as they are.
    is_recovery: bool,
    /// A task outlives an agent that is killed, and the next agent starts another. A drill holds the lock itself.
    _lock: Option<File>,
}

impl<'a> Staging<'a> {
    /// Removes what an earlier attempt has built.
    fn begin(launch: &'a Launch, kind: &str) -> Result<Self, TaskError> {
        let directory = launch.files.staging_dir(kind);
        let prepare = || {
            fs::create_dir_all(&directory)?;
            let lock = File::create(directory.with_extension("lock"))?;
            lock.lock()?;
            launch.files.volume().remove_file(&directory.join("ready"))?;
            launch.files.volume().remove_all(&directory.join("data"))?;
            Ok(lock)
        };
        let lock = prepare().map_err(failed("prepare", &directory))?;
        Ok(Self { launch, directory, is_recovery: kind == Reseed::Recover.word(), _lock: Some(lock) })
    }

    /// Turns the snapshot into a data directory.
    async fn unpack(&self, flags: &[String]) -> Result<(), TaskError> {
        let tool = if is_at_least(&installed_version(self.launch)?, "3.5") { "etcdutl" } else { "etcdctl" };
        let mut command = tokio::process::Command::from(program(self.launch, tool));
        command.args(["snapshot", "restore"]).arg(self.directory.join(SNAPSHOT_FILE));
        command.args(cluster_flags(self.launch, &self.directory)).args(flags);
        let output = command.kill_on_drop(true).output().await.map_err(failed("run", Path::new(tool)))?;
        if output.status.success() {
            return self.raise_index();
        }
        let log = self.directory.with_extension("log");
        fs::write(&log, output.stderr).map_err(failed("write", &log))?;
        Err(TaskError::Refused(format!(
            "{tool} cannot restore the data and ended with {}: see {}",
            output.status,
            log.display()
        )))
    }

    fn raise_index(&self) -> Result<(), TaskError> {
        let snapshot = self.directory.join(SNAPSHOT_FILE);
        let old = Database::open(&snapshot).and_then(|file| file.applied_index()).map_err(failed("read", &snapshot))?;
        let member = self.directory.join("data/member");
        raft_index::raise(&member, counter::after(old, SystemTime::now()))
            .map_err(failed("raise the Raft index in", &member))
    }

    /// Serves the data, and makes the Secrets work with it.
    async fn serve(&self) -> Result<(PrivateServer, Staged), TaskError> {
        let version = installed_version(self.launch)?.to_string();
        let server = PrivateServer::start(self.launch, &self.directory).await?;
        let staged = within(PROOF_WITHIN, self.set_up(&server, version)).await?;
        Ok((server, staged))
    }

    /// Serves the data once, and marks it as ready.
    async fn prove(&self) -> Result<(), TaskError> {
        let (server, staged) = self.serve().await?;
        server.stop().await?;
        let (volume, ready) = (self.launch.files.volume(), self.directory.join("ready"));
        let mark = || {
            volume.sync_file_system(&self.directory)?;
            volume.replace(&ready, &serde_json::to_vec(&staged)?, ORDINARY)
        };
        mark().map_err(failed("write", &ready))
    }

    async fn set_up(&self, server: &PrivateServer, version: String) -> Result<Staged, ApiError> {
        let mut root = server.as_root();
        // They name members of the old cluster, and would stop all writes in the new one.
        alarms::disarm(&mut root, &[alarms::NO_SPACE, alarms::CORRUPT]).await?;
        if let Some(pilot) = &self.launch.access.credentials {
            let users = Users::read(pilot, self.launch.superuser.as_deref())?;
            if self.is_recovery {
                users.repair(&mut root, &mut server.as_pilot(self.launch), self.launch.adopted).await?;
            } else {
                users.set_up(&mut root).await?;
            }
        }
        let all = server.as_pilot(self.launch).count_keys(0).await.map_err(|error| {
            if matches!(error, ApiError::Denied(_)) && self.launch.access.credentials.is_none() {
                let why = "the data has authentication enabled: restore it into a cluster that sets `authentication`";
                return ApiError::Denied(why.to_owned());
            }
            error
        })?;
        Ok(Staged { member: all.header.member_id, revision: all.header.revision, keys: all.count, version })
    }
}
