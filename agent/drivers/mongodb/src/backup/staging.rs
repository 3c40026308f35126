//! A directory beside the live data, which the agent and a task in the database's container work in by turns.

use crate::volume::Files;
use driver_core::volume::{ORDINARY, if_found};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The kind of staged data that is a backup's copy.
pub(crate) const BACKUP: &str = "backup";
/// The largest saved value, in bytes. It may list every collection.
const LIMIT: u64 = 32 << 20;
const POLL_EVERY: Duration = Duration::from_millis(100);

/// The directory `staged/KIND`.
#[derive(Clone, Copy)]
pub(crate) struct Staging<'a> {
    files: &'a Files,
    kind: &'static str,
}

impl<'a> Staging<'a> {
    pub(crate) fn new(files: &'a Files, kind: &'static str) -> Self {
        Self { files, kind }
    }

    pub(crate) fn kind(&self) -> &'static str {
        self.kind
    }

    pub(crate) fn directory(&self) -> PathBuf {
        self.files.staging_dir(self.kind)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory().join(name)
    }

    /// The staged `dbPath`.
    pub(crate) fn data(&self) -> PathBuf {
        self.path("data")
    }

    /// Waits until no other task works here, and keeps others out until the file is dropped.
    ///
    /// A task outlives an agent that is killed, and the next agent starts another.
    pub(crate) async fn take_turn(&self) -> io::Result<File> {
        lock_file(self.files, &self.directory().with_extension("lock")).await
    }

    /// Leaves the directory empty.
    pub(crate) fn clear(&self) -> io::Result<()> {
        // Nothing may vouch for data that is half removed.
        self.files.volume().remove_file(&self.path("ready"))?;
        self.remove()?;
        self.files.volume().create_directories(&self.directory())
    }

    pub(crate) fn remove(&self) -> io::Result<()> {
        self.files.volume().remove_all(&self.directory())
    }

    pub(crate) fn has(&self, name: &str) -> io::Result<bool> {
        self.files.volume().exists(&self.path(name))
    }

    /// Saves a value atomically and durably.
    pub(crate) fn save(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        self.files.volume().replace(&self.path(name), &serde_json::to_vec(value)?, ORDINARY)
    }

    pub(crate) fn load<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        let json = self.files.volume().read(&self.path(name), LIMIT)?;
        // The parser's own message would quote the file.
        serde_json::from_slice(&json).map_err(|_| io::Error::new(ErrorKind::InvalidData, format!("{name} is damaged")))
    }
}

/// Locks a file, unless it is locked already. The lock ends when the file is dropped, or its process dies.
pub(super) fn try_lock_file(files: &Files, path: &Path) -> io::Result<Option<File>> {
    let volume = files.volume();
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
pub(super) async fn lock_file(files: &Files, path: &Path) -> io::Result<File> {
    loop {
        if let Some(file) = try_lock_file(files, path)? {
            return Ok(file);
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[tokio::test]
    async fn turn_outlasts_the_directory_and_ends_with_its_holder() {
        let pod = Pod::new();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") };
        let staging = Staging::new(&files, BACKUP);
        let is_free = || try_lock_file(&files, &staging.directory().with_extension("lock")).unwrap().is_some();
        let turn = staging.take_turn().await.unwrap();
        staging.clear().unwrap();
        assert!(!is_free());
        drop(turn);
        assert!(is_free());
    }
}
