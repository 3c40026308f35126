//! A data directory that is built beside the live one, and installed by renames once it is complete.

use crate::volume::{Entry, ORDINARY, Volume};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The file that describes complete data.
const READY: &str = "ready";

/// The description of what is staged in `directory`. `NotFound` until it is complete.
pub fn read_ready<T: DeserializeOwned>(volume: Volume<'_>, directory: &Path) -> io::Result<T> {
    let json = volume.read(&directory.join(READY), 1024)?;
    serde_json::from_slice(&json).map_err(|_| io::Error::new(ErrorKind::InvalidData, "its description is damaged"))
}

/// Makes what is staged in `directory` durable, and records that it is complete.
pub fn mark_ready(volume: Volume<'_>, directory: &Path, description: &impl Serialize) -> io::Result<()> {
    volume.sync_file_system(directory)?;
    volume.replace(&directory.join(READY), &serde_json::to_vec(description)?, ORDINARY)
}

/// The entries of staged data, except the file `last`. `NotFound` if that is missing.
pub fn entries(volume: Volume<'_>, source: &Path, last: &str) -> io::Result<Vec<Entry>> {
    if !volume.exists(&source.join(last))? {
        return Err(io::Error::new(ErrorKind::NotFound, "the staged data is gone"));
    }
    let mut entries = volume.entries(source)?;
    entries.retain(|entry| entry.name() != last);
    Ok(entries)
}

/// Moves staged data into `target`, and resumes an interrupted move.
///
/// The target may be a mount, so the entries move one by one. The server cannot start without the file `last`, which moves when
/// all others are durably in place.
pub fn move_in(volume: Volume<'_>, source: &Path, target: &Path, last: &str) -> io::Result<()> {
    let entries = entries(volume, source, last)?;
    volume.create_directories(target)?;
    for entry in entries {
        volume.rename(&entry.path, &target.join(entry.path.file_name().unwrap_or_default()))?;
    }
    volume.sync_file_system(target)?;
    volume.rename(&source.join(last), &target.join(last))?;
    volume.sync_directory(target)
}
