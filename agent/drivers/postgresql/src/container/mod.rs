//! The work on the data and the configuration in the database's container, which has the server and its tools.

pub(crate) mod accounts;
mod adopt;
pub(crate) mod binaries;
pub(crate) mod config;
pub(crate) mod control;
mod entry_point;
pub(crate) mod exec;
mod form;
pub(crate) mod major;
pub(crate) mod private;
pub(crate) mod provide;
pub(crate) mod restore;
pub(crate) mod statements;
mod user;

use crate::sql::SqlError;
use protocol::backup::Failure;
use std::io;
use std::path::{Path, PathBuf};

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    /// The message names the problem and its remedy.
    #[error("{0}")]
    Refused(String),
    #[error("cannot {doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Sql(#[from] SqlError),
    /// A failure whose cause the agent needs.
    #[error(transparent)]
    Backup(#[from] Failure),
}

impl From<TaskError> for Failure {
    fn from(error: TaskError) -> Self {
        if let TaskError::Backup(failure) = error { failure } else { Self::permanent(error) }
    }
}

/// For `map_err`: names what was done, and to which path.
pub(crate) fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError + use<> {
    let path = path.to_path_buf();
    move |source| TaskError::Io { doing, path, source }
}

pub(crate) fn refused(error: impl ToString) -> TaskError {
    TaskError::Refused(error.to_string())
}
