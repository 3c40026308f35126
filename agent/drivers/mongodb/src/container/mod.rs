//! `pilot mongodb`: what the launcher runs in the database's container, which has the server.

mod config;
mod error;
mod leave;
mod oplog;
mod private;
mod program;
mod reload;
mod seeds;
mod stage;
mod start;

pub(crate) use program::{parse_version, program_path};

use crate::launch::{Launch, VARIABLE};
use error::TaskError;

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
            Self::Backup(task) => task.run(&launch).await,
        }
    }
}
