//! The error of all tasks.

use crate::wire::WireError;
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
}

pub(super) fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError + use<> {
    let path = path.to_owned();
    move |source| TaskError::Io { doing, path, source }
}
