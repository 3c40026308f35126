//! Why WAL cannot be read or rebuilt. No message quotes the content of a file.

use crate::sql::lsn_text;
use election::Lsn;
use protocol::backup::Failure;
use std::io;
use std::path::{Path, PathBuf};

/// A failure to read or rebuild WAL.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WalError {
    #[error("the WAL segment {} is missing", .0.display())]
    Missing(PathBuf),
    #[error("the WAL at {} is not valid: {problem}", lsn_text(Lsn(*.at)))]
    Invalid { at: u64, problem: &'static str },
    #[error("{} is not valid: {problem}", .path.display())]
    File { path: PathBuf, problem: &'static str },
    #[error("the archived WAL before {} {problem}", lsn_text(Lsn(*.at)))]
    Entry { at: u64, problem: &'static str },
    #[error("a tablespace was created during the backup, at {}", lsn_text(Lsn(*.at)))]
    Tablespace { at: u64 },
    #[error("cannot {doing} {}: {source}", .path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
}

impl WalError {
    /// Describes a failed file operation.
    pub(super) fn io(doing: &'static str, path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { doing, path: path.to_owned(), source }
    }
}

impl From<WalError> for Failure {
    fn from(error: WalError) -> Self {
        match error {
            WalError::Io { doing, path, source } => driver_core::backup::io_failure(doing, &path)(source),
            WalError::Entry { .. } => Self::permanent(error),
            WalError::Missing(_) | WalError::Invalid { .. } | WalError::File { .. } | WalError::Tablespace { .. } => {
                Self::transient(error)
            }
        }
    }
}
