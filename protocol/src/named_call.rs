//! Admin calls that have no [`Goal`](crate::admin::Goal): removing a lost member, maintenance, staging a recovery, and the steps of a regroup.

use crate::datacenter::ClaimId;
use crate::id::{DatabaseIdentity, OperationId};
use crate::regroup::Group;
use crate::removal::RemovalCall;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A command to make one call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NamedCall {
    /// Remove this retired member from the database's list of members.
    RemoveMember(DatabaseIdentity),
    /// Do the [`Maintenance`] of this name, if it is still due.
    Maintain(String),
    /// Stage this member's data for the recovery with this name, and report that as
    /// [`AdminReport::staged`](crate::admin::AdminReport::staged).
    StageRecovery(OperationId),
    /// Promise durably to join no group before this generation, stop replicating, apply what was received, and report the
    /// [`Holdings`](crate::regroup::Holdings). Do nothing if a later generation is promised, or this one was joined or started.
    PrepareRegroup(u32),
    /// Start a group, at most once. Do nothing unless exactly its generation is promised.
    StartGroup {
        /// The group.
        group: Group,
        /// The digest that the member's holdings must still have.
        digest: String,
    },
    /// Make this claim on the topology lock, unless it exists or another datacenter has one.
    ClaimTopology(ClaimId),
    /// Drop this claim on the topology lock, if it exists and is this datacenter's.
    ReleaseTopology(ClaimId),
    /// Take a step in the removal of this datacenter.
    Removal(RemovalCall),
}

/// Maintenance that a member needs. The coordinator commands it between operations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DueMaintenance")]
pub struct Maintenance {
    /// The driver's name for it, such as `defragment`.
    pub name: String,
    /// What the coordinator checks first.
    pub scope: MaintenanceScope,
    /// What it does and why, for `pilot why`.
    pub reason: String,
}

impl Maintenance {
    /// Maintenance with this name, scope and reason.
    pub fn new(name: impl Into<String>, scope: MaintenanceScope, reason: impl Into<String>) -> Self {
        Self { name: name.into(), scope, reason: reason.into() }
    }
}

/// Whom maintenance concerns, in order of priority.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MaintenanceScope {
    /// The cluster. One member makes the call as soon as any reports it.
    Cluster,
    /// The cluster. One member makes the call when all report it.
    Unanimous,
    /// This member, which does not serve meanwhile. One goes at a time, and the primary last, after a switchover.
    Blocking,
    /// The cluster, whose upgrade it ends. The primary makes the call when all report it, after a backup and an approval.
    Irreversible,
    /// A scope that a newer pilot reports.
    #[serde(other)]
    Unknown,
}
