//! Keeps `CREATE TABLESPACE` out of the WAL. A standby that lacks the directory would exit at each start.
//!
//! The server has no setting for this, but it creates a link in `pg_tblspc` before it writes the record.

use crate::container::{TaskError, failed};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const DIRECTORY: &str = "pg_tblspc";

/// For a primary. Data that has tablespaces is left alone, because they could be neither cloned nor dropped.
pub(super) fn forbid(data: &Path) -> Result<(), TaskError> {
    let directory = data.join(DIRECTORY);
    let is_empty = fs::read_dir(&directory).map_err(failed("list", &directory))?.next().is_none();
    if is_empty { set_mode(&directory, 0o500) } else { Ok(()) }
}

/// For a standby, which must replay whatever its WAL has.
pub(super) fn allow(data: &Path) -> Result<(), TaskError> {
    let directory = data.join(DIRECTORY);
    fs::create_dir_all(&directory).map_err(failed("create", &directory))?;
    set_mode(&directory, 0o700)
}

fn set_mode(directory: &Path, mode: u32) -> Result<(), TaskError> {
    fs::set_permissions(directory, Permissions::from_mode(mode)).map_err(failed("set the permissions of", directory))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_directory_becomes_read_only() {
        let data = tempfile::tempdir().unwrap();
        let directory = data.path().join(DIRECTORY);
        let mode = || fs::metadata(&directory).unwrap().permissions().mode() & 0o777;
        allow(data.path()).unwrap();
        forbid(data.path()).unwrap();
        assert_eq!(mode(), 0o500);
        allow(data.path()).unwrap();
        fs::create_dir(directory.join("16384")).unwrap();
        forbid(data.path()).unwrap();
        assert_eq!(mode(), 0o700);
    }
}
