//! The error of all tasks.

use crate::wire::WireError;
use protocol::backup::Failure;
use std::io;
use std::path::{Path, PathBuf};

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error("cannot {doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The message names the problem and its remedy.
    #[error("{0}")]
    Refused(String),
    /// A failure whose cause the agent needs.
    #[error(transparent)]
    Backup(#[from] Failure),
}

impl From<TaskError> for Failure {
    fn from(error: TaskError) -> Self {
        if let TaskError::Backup(failure) = error { failure } else { Self::permanent(error) }
    }
}

pub(super) fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError + use<> {
    let path = path.to_owned();
    move |source| TaskError::Io { doing, path, source }
}

pub(super) fn refused(error: impl ToString) -> TaskError {
    TaskError::Refused(error.to_string())
}
