//! What is noted beside the data, and moved aside with it: what Cassandra knows of its data and tells nobody before it runs.

use crate::driver::VolumeError;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The version that ran last. Cassandra itself leaves the versions of an upgrade in names of snapshots, which people delete.
pub(super) const VERSION: &str = "cassandra-version";

/// The data centre for which the data was placed.
pub(super) const DATA_CENTER: &str = "cassandra-data-center";

/// The rack for which the data was placed.
pub(super) const RACK: &str = "cassandra-rack";

/// For how many copies of the roles this member has been brought its part.
pub(super) const ROLES: &str = "cassandra-roles";

/// All of them.
pub(super) const ALL: [&str; 4] = [VERSION, DATA_CENTER, RACK, ROLES];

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
