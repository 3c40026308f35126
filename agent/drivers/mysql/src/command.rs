//! The subcommands of `pilot mysql`, and their dispatch.

use crate::container::{TaskError, clone, failed, restore, start};
use crate::launch::{Launch, VARIABLE};
use crate::leave;
use crate::live::shutdown;
use driver_core::import::container::serve;
use driver_core::task;

/// A task of `pilot mysql`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Initialize or clone the data if the pilot has allowed it, and replace this process with the server.
    Start,
    /// End a primary's events and sessions before the server is stopped.
    Drain,
    /// Finish a decommission that the coordinator has granted.
    Leave,
    /// Clone the running member into the staging directory of this kind.
    Copy { kind: String },
    /// Make one call of an import.
    Import,
    #[command(flatten)]
    Backup(restore::BackupTask),
}

impl Task {
    /// Runs the task. `Start` returns only if it fails.
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch: Launch = task::description(VARIABLE).map_err(TaskError::Refused)?;
        match self {
            Self::Start => start::run(&launch).await,
            Self::Copy { kind } => clone::copy_own(&launch, &kind).await,
            Self::Drain => Ok(shutdown::drain(&launch.access).await?),
            Self::Leave => leave::run(&launch).await,
            Self::Import => serve(&launch.access.config, &launch.files.root, &launch)
                .await
                .map_err(failed("import in", &launch.access.config)),
            Self::Backup(task) => task.run(&launch).await,
        }
    }
}
