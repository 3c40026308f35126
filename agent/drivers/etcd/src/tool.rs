//! Runs a staging task of `pilot etcd` through the launcher.

use driver_core::task_failure::last_error;
use driver_core::{ToolError, ToolRunner};
use protocol::launcher::Program;
use std::time::Duration;

/// Staging reads and writes the whole database several times.
const STAGE_WITHIN: Duration = Duration::from_secs(3600);

/// Why a task did not succeed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskFailure {
    #[error(transparent)]
    Unknown(#[from] ToolError),
    #[error("the task was killed, or took longer than an hour")]
    Killed,
    /// The task's own message.
    #[error("{0}")]
    Failed(String),
}

pub(crate) async fn run(tools: &dyn ToolRunner, program: &Program) -> Result<(), TaskFailure> {
    let outcome = tools.run_task(program, STAGE_WITHIN).await?;
    match outcome.code {
        Some(0) => Ok(()),
        Some(_) => Err(TaskFailure::Failed(last_error(&outcome).unwrap_or_else(|| "no output".to_owned()))),
        None => Err(TaskFailure::Killed),
    }
}
