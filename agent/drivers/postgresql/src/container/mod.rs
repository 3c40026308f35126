//! `pilot postgresql`: what the launcher runs in the database's container, which has the server and its tools.

pub(crate) mod accounts;
mod adopt;
pub(crate) mod binaries;
pub(crate) mod config;
pub(crate) mod control;
mod exec;
mod form;
pub(crate) mod major;
pub(crate) mod private;
mod provide;
pub(crate) mod restore;

use crate::launch::{Launch, VARIABLE};
use crate::sql::SqlError;
use driver_core::task;
use std::io;
use std::path::{Path, PathBuf};

/// A task of `pilot postgresql`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Initialize or adopt the data if the pilot has allowed it, and supervise the server.
    Run,
    /// Replace this process with a program that ends when its parent does.
    Exec(exec::Exec),
    /// Finish a decommission that the coordinator has granted.
    Leave,
    #[command(flatten)]
    Backup(restore::BackupTask),
}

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
}

/// For `map_err`: names what was done, and to which path.
pub(crate) fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError + use<> {
    let path = path.to_path_buf();
    move |source| TaskError::Io { doing, path, source }
}

impl Task {
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch = || task::description::<Launch>(VARIABLE).map_err(TaskError::Refused);
        match self {
            Self::Run => {
                let launch = launch()?;
                provide::refuse_root()?;
                provide::run(&launch).await?;
                crate::supervisor::run(&launch).await
            }
            Self::Exec(exec) => exec.run(),
            Self::Leave => crate::leave::run(&launch()?).await,
            Self::Backup(task) => task.run(&launch()?).await,
        }
    }
}
