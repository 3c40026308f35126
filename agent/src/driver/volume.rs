//! What lies on the volume, and moving a retired identity's data out of the way.

use crate::driver::{MovedAside, VolumeError};
use bootstrap::cassandra::SIDE_DIRECTORY;
use protocol::database::VolumeState;
use protocol::id::DatabaseIdentity;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Below it each retired identity has a folder.
const RETIRED: &str = "retired";

/// Marks a folder whose move is not finished.
const UNFINISHED: &str = ".moving";

/// Where a database keeps its data, relative to the volume.
pub(super) struct Layout {
    /// The directories in which any file counts as data.
    pub(super) data: &'static [&'static str],
    /// Files and directories that are moved aside with the data, but are not data by themselves.
    pub(super) companions: &'static [&'static str],
}

impl Layout {
    /// What the volume holds. Data is reported as that of `known`, or as unknown.
    pub(super) fn look(&self, volume: &Path, known: Option<&DatabaseIdentity>) -> VolumeState {
        match self.holds_data(volume) {
            Ok(false) => VolumeState::Empty,
            Ok(true) => match known {
                Some(identity) => VolumeState::Holds(identity.clone()),
                None => VolumeState::HoldsUnknown,
            },
            Err(_) => VolumeState::Unreadable,
        }
    }

    /// Moves the folders of data to `retired/<label>`.
    ///
    /// The target is made under an unfinished name, filled folder by folder (each a rename: done or not), and renamed at
    /// the end. While the unfinished folder is there the volume is not empty, and the same label takes it up again.
    pub(super) fn move_aside(&self, volume: &Path, label: &str) -> Result<MovedAside, VolumeError> {
        check_label(label)?;
        let retired = volume.join(RETIRED);
        let target = retired.join(label);
        let unfinished = retired.join(format!("{label}{UNFINISHED}"));
        if exists(&target)? {
            return Ok(MovedAside::Already(target));
        }
        let begun = exists(&unfinished)?;
        if !begun {
            if !self.any_folder_with_data(volume).map_err(|e| failed("inspect", volume, e))? {
                return Ok(MovedAside::Nothing);
            }
            fs::create_dir_all(&unfinished).map_err(|e| failed("create", &unfinished, e))?;
            sync(&retired)?;
            sync(volume)?;
        }
        for folder in self.data.iter().chain(self.companions) {
            let from = volume.join(folder);
            let to = unfinished.join(folder);
            // An empty directory may be where the database container mounts another volume, and the mount would move with it.
            if !exists(&from)? || fs::read_dir(&from).is_ok_and(|mut entries| entries.next().is_none()) {
                continue;
            }
            // This directory is the PVC itself. A rename cannot leave its mount, so the target is reached from inside.
            if from.is_dir() && exists(&from.join(SIDE_DIRECTORY))? {
                let inside = from.join(SIDE_DIRECTORY).join(RETIRED).join(format!("{label}{UNFINISHED}"));
                move_entries(&from, &inside.join(folder))?;
                continue;
            }
            // A rename onto a folder that holds something would fail; onto an empty one it would hide what happened.
            if exists(&to)? {
                return Err(VolumeError::Occupied { path: to });
            }
            fs::rename(&from, &to).map_err(|e| failed("move", &from, e))?;
        }
        sync(&unfinished)?;
        sync(volume)?;
        fs::rename(&unfinished, &target).map_err(|e| failed("finish the move to", &target, e))?;
        sync(&retired)?;
        Ok(MovedAside::Moved(target))
    }

    fn holds_data(&self, volume: &Path) -> io::Result<bool> {
        if !volume.try_exists()? {
            // A volume that is not there is not an empty volume: it may not have been mounted yet.
            return Err(io::Error::from(ErrorKind::NotFound));
        }
        Ok(self.any_folder_with_data(volume)? || any_unfinished_move(volume)?)
    }

    fn any_folder_with_data(&self, volume: &Path) -> io::Result<bool> {
        for folder in self.data {
            if any_file(&volume.join(folder))? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether this entry of a data directory belongs to the pilot or the file system, as it can if the directory is a whole PVC.
pub(super) fn is_reserved(path: &Path) -> bool {
    path.ends_with(SIDE_DIRECTORY) || path.ends_with("lost+found")
}

fn move_entries(from: &Path, to: &Path) -> Result<(), VolumeError> {
    fs::create_dir_all(to).map_err(|e| failed("create", to, e))?;
    let entries =
        fs::read_dir(from).and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(|e| failed("read", from, e))?;
    for entry in entries.iter().filter(|entry| !is_reserved(&entry.path())) {
        let path = to.join(entry.file_name());
        if exists(&path)? {
            return Err(VolumeError::Occupied { path });
        }
        fs::rename(entry.path(), path).map_err(|e| failed("move", &entry.path(), e))?;
    }
    sync(to)?;
    sync(from)
}

fn any_unfinished_move(volume: &Path) -> io::Result<bool> {
    let entries = match fs::read_dir(volume.join(RETIRED)) {
        Ok(entries) => entries,
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(false),
        Err(e) => return Err(e),
    };
    for entry in entries {
        if entry?.file_name().to_string_lossy().ends_with(UNFINISHED) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether anything but folders lies below; a folder that is not there holds nothing.
pub(super) fn any_file(folder: &Path) -> io::Result<bool> {
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(false),
        Err(e) => return Err(e),
    };
    for entry in entries {
        let entry = entry?;
        if !is_reserved(&entry.path()) && (!entry.file_type()?.is_dir() || any_file(&entry.path())?) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn check_label(label: &str) -> Result<(), VolumeError> {
    let fits = (1..=100).contains(&label.len())
        && !label.starts_with('.')
        && !label.ends_with(UNFINISHED)
        && label.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    if fits { Ok(()) } else { Err(VolumeError::Label { found: label.to_owned() }) }
}

fn exists(path: &Path) -> Result<bool, VolumeError> {
    path.try_exists().map_err(|e| failed("inspect", path, e))
}

/// A rename is only durable once the folder it happened in is.
fn sync(folder: &Path) -> Result<(), VolumeError> {
    File::open(folder).and_then(|f| f.sync_all()).map_err(|e| failed("sync", folder, e))
}

fn failed(doing: &'static str, path: &Path, source: io::Error) -> VolumeError {
    VolumeError::Io { doing, path: PathBuf::from(path), source }
}
