//! Stored state of the repair that follows an interrupted join or decommission.

use crate::id::{OperationId, Voter};
use serde::{Deserialize, Serialize};

/// The start of that repair's job name.
pub const RECOVERY_PREFIX: &str = "recovery-";

/// Whether this job is such a repair.
pub fn is_recovery(job: &OperationId) -> bool {
    job.as_str().starts_with(RECOVERY_PREFIX)
}

/// Whether a member may have missed writes, and why.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recovery {
    /// What has gone wrong in the latest join or replacement.
    pub join: Option<JoinTrouble>,
    /// The reason for a repair that has yet to start.
    pub owed: Option<String>,
    /// The reason for the last one that was started.
    pub started: Option<String>,
}

/// What the coordinator has seen of one join or replacement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct JoinTrouble {
    /// The operation.
    pub operation: Option<OperationId>,
    /// Attempts that certainly did not finish. The attempt after each streams everything again.
    pub failed_attempts: u32,
    /// Since when a peer has seen the new member down, in Unix seconds.
    pub down_since: Option<u64>,
    /// Whether it may finish without some writes.
    pub interrupted: bool,
    /// The new member's PVC, and how often a database had started on it before this operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier_starts: Option<(Voter, u64)>,
}
