//! What the state machine asks of the driver for a backup task, and what the driver answers.

use protocol::backup::{Assignment, Failure, StepResult};
use protocol::id::DatabaseIdentity;
use std::time::Duration;

/// A request to the driver. At most one `Run` or `CleanUp` is outstanding, and each ends with one [`BackupReply::Ended`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupCall {
    /// Run this member's part of a step. It may have been started, or even finished, before.
    Run(Box<StepRun>),
    /// Remove the snapshots, downloads and temporary settings of the last task.
    CleanUp,
    /// Stop the outstanding call.
    Abort,
}

/// A member's part of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepRun {
    /// The task and its step.
    pub task: Assignment,
    /// This member's host ID.
    pub host: DatabaseIdentity,
    /// The sorted host IDs of all members that own data, except those that a backup or verification runs without. Empty while
    /// the database is down.
    pub ring: Vec<DatabaseIdentity>,
    /// The limit for uploads and verifications, in bytes per second.
    pub bandwidth: Option<u64>,
    /// How long an upload may take.
    pub deadline: Duration,
}

/// News of the outstanding [`BackupCall`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupReply {
    /// The bytes processed so far, and the bytes to process.
    Progress(u64, u64),
    /// The call has ended.
    Ended(Result<StepResult, Failure>),
}
