//! A directory beside the live data, which the agent and a task in the database's container work in by turns.

use super::{Result, Workspace, io_failure, preload};
use crate::volume::{ORDINARY, Volume, if_found};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Exists once a server may have changed the downloaded files.
pub const OPENED: &str = "opened";
/// What a restore has staged. The task in the database's container writes it last.
pub const PROOF: &str = "proof";
/// The workspace entry that says that the directory belongs to this restore.
pub(crate) const BEGUN: &str = "begun";
/// The largest saved value, in bytes. It may list every table.
const LIMIT: u64 = 32 << 20;
const POLL_EVERY: Duration = Duration::from_millis(100);
const CANCEL_CHECK_EVERY: Duration = Duration::from_secs(1);

/// The directory of one kind of staged data.
pub struct Staging<'a> {
    pub(crate) volume: Volume<'a>,
    directory: PathBuf,
    kind: &'static str,
}

impl<'a> Staging<'a> {
    /// This directory of the volume, which holds this kind of data.
    pub fn new(volume: Volume<'a>, directory: PathBuf, kind: &'static str) -> Self {
        Self { volume, directory, kind }
    }

    /// The kind of its data.
    pub fn kind(&self) -> &'static str {
        self.kind
    }

    /// Its path.
    pub fn directory(&self) -> PathBuf {
        self.directory.clone()
    }

    /// The path of an entry.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// The staged data directory.
    pub fn data(&self) -> PathBuf {
        self.path("data")
    }

    /// Waits until no other task works here, and keeps others out until the file is dropped.
    ///
    /// A task outlives an agent that is killed, and the next agent starts another.
    pub async fn take_turn(&self) -> io::Result<File> {
        lock_file(self.volume, &self.directory.with_extension("lock")).await
    }

    /// Takes the turn for a restore's download, and leaves only the files that it can resume from.
    ///
    /// `None` if the [`PROOF`] exists, as after a task that has outlived its agent.
    pub async fn begin_download(&self, workspace: Workspace<'_>) -> Result<Option<File>> {
        let failed = &io_failure("prepare", &self.directory);
        let turn = self.take_turn().await.map_err(failed)?;
        // An earlier task's files would be taken for a finished download.
        workspace.once(BEGUN, async { self.clear().map(|()| true).map_err(failed) }).await?;
        if self.has(PROOF).map_err(failed)? {
            return Ok(None);
        }
        // The private server works on the downloaded files themselves.
        if self.has(OPENED).map_err(failed)? {
            self.volume.remove_file(&self.path("ready")).map_err(failed)?;
            self.volume.remove_file(&self.path(preload::DOWNLOADED)).map_err(failed)?;
            self.volume.remove_all(&self.data()).map_err(failed)?;
            self.volume.sync_directory(&self.directory).map_err(failed)?;
            self.volume.remove_file(&self.path(OPENED)).map_err(failed)?;
        }
        Ok(Some(turn))
    }

    /// Ends when the data is removed, which is how the agent stops a task.
    pub async fn cancelled(&self) {
        while self.has("data").unwrap_or(true) {
            tokio::time::sleep(CANCEL_CHECK_EVERY).await;
        }
    }

    /// Leaves the directory empty.
    pub fn clear(&self) -> io::Result<()> {
        // Nothing may vouch for data that is half removed.
        self.volume.remove_file(&self.path("ready"))?;
        self.remove()?;
        self.volume.create_directories(&self.directory)
    }

    /// Removes the directory, if it exists.
    pub fn remove(&self) -> io::Result<()> {
        self.volume.remove_all(&self.directory)
    }

    /// Whether this entry exists.
    pub fn has(&self, name: &str) -> io::Result<bool> {
        self.volume.exists(&self.path(name))
    }

    /// Saves a value atomically and durably.
    pub fn save(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        self.volume.replace(&self.path(name), &serde_json::to_vec(value)?, ORDINARY)
    }

    /// A saved value.
    pub fn load<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        let json = self.volume.read(&self.path(name), LIMIT)?;
        // The parser's own message would quote the file.
        serde_json::from_slice(&json).map_err(|_| io::Error::new(ErrorKind::InvalidData, format!("{name} is damaged")))
    }
}

/// Locks a file, unless it is locked already. The lock ends when the file is dropped, or its process dies.
pub fn try_lock_file(volume: Volume<'_>, path: &Path) -> io::Result<Option<File>> {
    let file = match if_found(volume.open_writable(path))? {
        Some(file) => file,
        None => {
            volume.create_directories(path.parent().unwrap_or(path))?;
            volume.create(path, ORDINARY)?
        }
    };
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

/// [`try_lock_file`] until it succeeds.
pub async fn lock_file(volume: Volume<'_>, path: &Path) -> io::Result<File> {
    loop {
        if let Some(file) = try_lock_file(volume, path)? {
            return Ok(file);
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Pod;
    use std::fs;

    fn staging(pod: &Pod) -> Staging<'_> {
        Staging::new(Volume::new(&pod.volume), pod.volume.join("staged/restore"), "restore")
    }

    #[tokio::test]
    async fn turn_outlasts_the_directory_and_ends_with_its_holder() {
        let pod = Pod::new();
        let staging = staging(&pod);
        let is_free = || try_lock_file(staging.volume, &staging.directory.with_extension("lock")).unwrap().is_some();
        let turn = staging.take_turn().await.unwrap();
        staging.clear().unwrap();
        assert!(!is_free());
        drop(turn);
        assert!(is_free());
    }

    #[tokio::test]
    async fn download_resumes_only_from_its_own_unopened_files() {
        let pod = Pod::new();
        let staging = staging(&pod);
        let path = pod.at("pilot/backup");
        let keeps_file = async || {
            fs::write(pod.at("staged/restore/data/table"), "x").unwrap();
            assert!(staging.begin_download(Workspace(&path)).await.unwrap().is_some());
            staging.has("data/table").unwrap()
        };
        assert!(!keeps_file().await);
        assert!(keeps_file().await);
        staging.save(OPENED, &true).unwrap();
        assert!(!keeps_file().await);
        staging.save(PROOF, &true).unwrap();
        assert!(staging.begin_download(Workspace(&path)).await.unwrap().is_none());
    }
}
