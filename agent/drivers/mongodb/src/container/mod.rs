//! `pilot mongodb`: what the launcher runs in the database's container, which has the server.

mod config;
mod error;
mod leave;
mod oplog;
mod preload;
mod private;
mod program;
mod refused_entry;
mod reload;
mod seeds;
pub(crate) mod stage;
mod start;

pub(crate) use program::parse_version;

use crate::launch::{Launch, VARIABLE};
use driver_core::import::container::serve;
use error::{TaskError, failed};

/// A task of `pilot mongodb`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Replace this process with the server.
    Start,
    /// Finish a decommission that the coordinator has granted.
    Leave,
    /// Have the running server use the certificate that is in the Secret now.
    ReloadCertificate,
    /// Stage a new replica set from a copy of this member's data.
    StageRecovery,
    /// Make one call of an import.
    Import,
    #[command(flatten)]
    Backup(stage::BackupTask),
}

impl Task {
    /// Runs the task. `Start` returns only if it fails.
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch: Launch = driver_core::task::description(VARIABLE).map_err(TaskError::Refused)?;
        match self {
            Self::Start => start::run(&launch).await,
            Self::Leave => leave::run(&launch).await,
            Self::ReloadCertificate => reload::run(&launch).await,
            Self::StageRecovery => stage::recovery(&launch).await,
            Self::Import => {
                serve(&launch.config, &launch.files.root, &launch).await.map_err(failed("import in", &launch.config))
            }
            Self::Backup(task) => task.run(&launch).await,
        }
    }
}
