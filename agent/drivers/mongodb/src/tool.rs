//! Runs a task of `pilot mongodb` through the launcher.

use driver_core::{ToolError, ToolRunner};
use protocol::launcher::Program;
use std::time::Duration;

/// Staging copies the whole database, and may replay days of its log.
const TASK_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// Why a task did not succeed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskFailure {
    #[error(transparent)]
    Unknown(#[from] ToolError),
    #[error("the task was killed, or took longer than a day")]
    Killed,
    /// The task's own message.
    #[error("{0}")]
    Failed(String),
}

/// Returns what the task has printed.
pub(crate) async fn run(tools: &dyn ToolRunner, program: &Program) -> Result<String, TaskFailure> {
    let outcome = tools.run(program, TASK_WITHIN).await?;
    match outcome.code {
        Some(0) => Ok(outcome.stdout),
        Some(_) => Err(TaskFailure::Failed(outcome.stderr.trim().lines().last().unwrap_or("no output").to_owned())),
        None => Err(TaskFailure::Killed),
    }
}
