//! Small text files beside a database's data, for facts that the database does not reveal before it runs.

use crate::VolumeError;
use crate::volume::{ORDINARY, Volume, if_found};
use policies::world::version::Version;
use std::io::{self, ErrorKind};
use std::path::Path;

/// A note holds a name or a version.
const LIMIT: u64 = 1024;

/// Writes a note in the place of the one before, whole or not at all.
pub fn write(volume: &Path, note: &str, text: &str) -> Result<(), VolumeError> {
    if read(volume, note).is_ok_and(|noted| noted.as_deref() == Some(text)) {
        return Ok(());
    }
    let path = volume.join(note);
    let written = Volume::new(volume).replace(&path, format!("{text}\n").as_bytes(), ORDINARY);
    written.map_err(|source| VolumeError::Io { doing: "write", path, source })
}

/// What was noted, if anything. The database container may have written it, so check it before it is used or shown.
pub fn read(volume: &Path, note: &str) -> io::Result<Option<String>> {
    let Some(bytes) = if_found(Volume::new(volume).read(&volume.join(note), LIMIT))? else { return Ok(None) };
    let text = String::from_utf8(bytes).map_err(|_| io::Error::new(ErrorKind::InvalidData, "it is not text"))?;
    Ok(Some(text.trim().to_owned()))
}

/// The version in a note, if it holds one.
pub fn version(volume: &Path, note: &str) -> Option<String> {
    Some(Version::parse(&read(volume, note).ok()??)?.to_string())
}

/// Removes a note durably, if it exists.
pub fn remove(volume: &Path, note: &str) -> io::Result<()> {
    let files = Volume::new(volume);
    files.remove_file(&volume.join(note))?;
    files.sync_directory(volume)
}

/// Whether text from the volume can be a node ID or a UUID.
pub fn is_id(text: &str) -> bool {
    (1..=64).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
}
