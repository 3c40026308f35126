//! Runs tools in the database's container.

use crate::driver::{BoxFuture, ToolError, ToolRunner};
use crate::launch_client::LauncherClient;
use crate::runtime::log_text;
use driver_core::server_text::withhold;
use protocol::launcher::{Ask, Program, Reply, ToolOutcome};
use protocol::time::Millis;
use std::time::Duration;

/// Runs tools through the launcher.
pub struct ThroughLauncher(pub LauncherClient);

impl ToolRunner for ThroughLauncher {
    fn run<'a>(&'a self, program: &'a Program, timeout: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
        Box::pin(async move {
            let name = program.argv.first().cloned().unwrap_or_default();
            let ask = Ask::Tool { program: program.clone(), timeout: Millis::from(timeout) };
            match self.0.ask(ask).await {
                Ok(Reply::Tool(outcome)) => Ok(outcome),
                Ok(Reply::Refused(reason)) => Err(ToolError::Refused { program: name, reason }),
                Ok(Reply::Unsupported) => Err(ToolError::Refused {
                    program: name,
                    reason: "the launcher is too old for this request".to_owned(),
                }),
                Ok(Reply::Status(_) | Reply::Accepted) => {
                    Err(ToolError::Refused { program: name, reason: "unexpected reply".to_owned() })
                }
                Err(error) => Err(ToolError::NoLauncher { program: name, reason: error.to_string() }),
            }
        })
    }
}

/// Why a tool did not succeed.
#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error(transparent)]
    Unknown(#[from] ToolError),
    #[error("the command {exit}: {last_line}")]
    Failed { exit: String, last_line: String },
}

/// Runs a tool, and fails unless it exits with code 0.
pub(super) async fn run(launcher: LauncherClient, program: &Program, timeout: Duration) -> Result<(), RunError> {
    let outcome = ThroughLauncher(launcher).run(program, timeout).await?;
    if outcome.code == Some(0) {
        return Ok(());
    }
    let output = if outcome.stderr.trim().is_empty() { &outcome.stdout } else { &outcome.stderr };
    let last_line = output.trim().lines().last().map_or_else(|| "no output".to_owned(), withhold);
    Err(RunError::Failed { exit: log_text::exit(&outcome), last_line })
}
