//! Runs programs in the database's container.

use crate::future::BoxFuture;
use protocol::launcher::{Program, ToolOutcome};
use std::time::Duration;

/// Runs a tool where the database runs. Behind it is the launcher, or, in tests, the machine itself.
pub trait ToolRunner: Send + Sync {
    /// Runs it to its end, at most for `timeout`.
    ///
    /// # Errors
    /// When it is not known what the tool did.
    fn run<'a>(&'a self, program: &'a Program, timeout: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>>;

    /// Runs a task, whose program comes from [`crate::task::program`], with the agent's version of `pilot`. The launcher's may be
    /// of any release. A runner that wraps another must forward this.
    ///
    /// # Errors
    /// As [`Self::run`].
    fn run_task<'a>(
        &'a self,
        program: &'a Program,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
        self.run(program, timeout)
    }

    /// Whether the database's own programs, such as its start, run with the agent's version. False if that is not known.
    fn has_own_version(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { false })
    }
}

/// A tool's outcome is not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ToolError {
    /// There is nobody to run it.
    #[error("`{program}` was not run: the launcher cannot be reached ({reason})")]
    NoLauncher {
        /// The program.
        program: String,
        /// What the connection said.
        reason: String,
    },
    /// The launcher refused.
    #[error("`{program}` was not run: the launcher refused it ({reason})")]
    Refused {
        /// The program.
        program: String,
        /// Its reason.
        reason: String,
    },
}
