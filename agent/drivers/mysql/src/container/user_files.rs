//! The directory for `LOAD DATA` and `SELECT ... INTO OUTFILE`.

use crate::volume::Files;
use rustix::fs::{Access, access};
use std::fs;
use std::path::{Path, PathBuf};

/// That of the official image. It is on the read-only root, unless the user has mounted a volume there.
const IMAGE_FILES: &str = "/var/lib/mysql-files";

/// Creates the directory on the data volume. The server also starts without it.
pub(super) fn provide(files: &Files) {
    if !is_in_use(Path::new(IMAGE_FILES))
        && let Err(error) = files.volume().create_directories(&files.user_files_dir())
    {
        tracing::warn!(%error, "cannot create {}", files.user_files_dir().display());
    }
}

/// The value for `secure_file_priv`, which must exist.
pub(super) fn directory(files: &Files) -> Option<PathBuf> {
    if is_in_use(Path::new(IMAGE_FILES)) {
        return Some(IMAGE_FILES.into());
    }
    Some(files.user_files_dir()).filter(|directory| files.volume().is_directory(directory))
}

/// Whether the server can write there, or has something to read.
fn is_in_use(directory: &Path) -> bool {
    let Ok(mut entries) = fs::read_dir(directory) else { return false };
    entries.next().is_some() || access(directory, Access::WRITE_OK).is_ok()
}
