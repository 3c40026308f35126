//! `pilot etcd`: what the launcher runs in the database's container, which has etcd's programs and no shell.

mod drill;
mod error;
mod leave;
mod private;
mod program;
mod raft_index;
mod received_snapshot;
mod stage;
mod start;

pub(crate) use program::{is_at_least, parse_version};

use crate::launch::{Launch, VARIABLE};
use error::TaskError;

/// A task of `pilot etcd`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Replace this process with the server.
    Start,
    /// Finish a decommission that the coordinator has granted.
    Leave,
    /// Stage a new cluster from a copy of this member's database file.
    StageRecovery,
    /// Check that a drill's server fits into the container.
    PlanDrill,
    /// Recover, check and discard the backup that a drill has downloaded.
    Drill,
    /// Stage a new cluster from the downloaded snapshot.
    StageRestore {
        /// How many revisions to skip.
        bump: u64,
    },
}

impl Task {
    /// Runs the task. `Start` returns only if it fails.
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch: Launch = driver_core::task::description(VARIABLE).map_err(TaskError::Refused)?;
        match self {
            Self::Start => start::run(&launch).await,
            Self::Leave => leave::run(&launch).await,
            Self::PlanDrill => drill::report(drill::plan()),
            Self::Drill => drill::report(drill::run(&launch).await),
            Self::StageRecovery => stage::recovery(&launch).await,
            Self::StageRestore { bump } => stage::restore(&launch, bump).await,
        }
    }
}
