//! Tasks that a driver runs in the database's container, as subcommands of `pilot`.

use crate::task_failure::last_error;
use crate::{RenderError, ToolError, ToolRunner};
use protocol::launcher::{DatabaseProgram, Program};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::time::Duration;

/// Staging copies the whole database, and may replay days of its log.
const TASK_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// Why a task did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum TaskFailure {
    /// Its outcome is not known.
    #[error(transparent)]
    Unknown(#[from] ToolError),
    /// It has no exit code.
    #[error("the task was killed, or took longer than a day")]
    Killed,
    /// The task's own message.
    #[error("{0}")]
    Failed(String),
}

/// `pilot DATABASE ARGUMENTS`, with the member's description as JSON in `variable`. An empty `pilot` is the installed binary.
///
/// [`ToolRunner::run_task`] replaces the binary by the agent's own. In a [`DatabaseProgram`] it is the launcher's, of any release.
///
/// # Errors
/// If the description has no JSON form.
pub fn program(
    pilot: &[String],
    database: &str,
    arguments: &[&str],
    variable: &str,
    description: &impl Serialize,
) -> Result<Program, RenderError> {
    let mut argv = pilot.to_vec();
    if argv.is_empty() {
        argv.push(format!("{}/pilot", bootstrap::pod::BIN_AT));
    }
    argv.push(database.to_owned());
    argv.extend(arguments.iter().map(|argument| (*argument).to_owned()));
    let json = serde_json::to_string(description).map_err(|e| RenderError::Overrides { reason: e.to_string() })?;
    Ok(Program { argv, env: BTreeMap::from([(variable.to_owned(), json)]) })
}

/// The description that [`program`] has passed to this process.
///
/// # Errors
/// If it is missing or has another form.
pub fn description<T: DeserializeOwned>(variable: &str) -> Result<T, String> {
    let parsed = std::env::var(variable).ok().and_then(|json| serde_json::from_str(&json).ok());
    parsed.ok_or_else(|| format!("{variable} is unusable: only the launcher runs this"))
}

/// The program of a server that needs no files, and drains itself on SIGTERM.
pub fn without_drain(run: Program, leave: Program) -> DatabaseProgram {
    DatabaseProgram { files: BTreeMap::new(), run, drain: Program { argv: Vec::new(), env: BTreeMap::new() }, leave }
}

/// Runs a task through the launcher, and returns what it has printed.
///
/// # Errors
/// If it fails, or takes longer than a day.
pub async fn run(tools: &dyn ToolRunner, program: &Program) -> Result<String, TaskFailure> {
    let outcome = tools.run_task(program, TASK_WITHIN).await?;
    match outcome.code {
        Some(0) => Ok(outcome.stdout),
        Some(_) => Err(TaskFailure::Failed(last_error(&outcome).unwrap_or_else(|| "no output".to_owned()))),
        None => Err(TaskFailure::Killed),
    }
}
