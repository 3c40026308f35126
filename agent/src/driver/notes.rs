//! Small text files beside a database's data, for facts that the database does not reveal before it runs.

use crate::driver::VolumeError;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Writes a note in the place of the one before, whole or not at all.
pub(super) fn write(volume: &Path, note: &str, text: &str) -> Result<(), VolumeError> {
    let path = volume.join(note);
    let failed = |doing, path: &Path, source| VolumeError::Io { doing, path: path.to_owned(), source };
    if fs::read_to_string(&path).is_ok_and(|noted| noted.trim() == text) {
        return Ok(());
    }
    let new = volume.join(format!("{note}.new"));
    fs::write(&new, format!("{text}\n")).map_err(|e| failed("write", &new, e))?;
    fs::File::open(&new).and_then(|file| file.sync_all()).map_err(|e| failed("sync", &new, e))?;
    fs::rename(&new, &path).map_err(|e| failed("replace", &path, e))
}

/// What was noted, if anything.
pub(super) fn read(volume: &Path, note: &str) -> io::Result<Option<String>> {
    match fs::read_to_string(volume.join(note)) {
        Ok(noted) => Ok(Some(noted.trim().to_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
