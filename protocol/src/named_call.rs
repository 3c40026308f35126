//! Admin calls that have no [`Goal`]: removing a lost member, maintenance, staging a recovery, and the steps of a regroup.

use crate::admin::Goal;
use crate::datacenter::ClaimId;
use crate::id::{DatabaseIdentity, OperationId};
use crate::order::OrderKind;
use crate::record::ClusterState;
use crate::regroup::Group;
use crate::removal::RemovalCall;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A command to make one call.
///
/// The released commands cannot grow, so it travels like a [`HandOver`](crate::primary::HandOver): as an admin call for
/// [`Goal::Unknown`], with the call in the name of its operation.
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

impl NamedCall {
    /// The goal under which the command travels.
    pub const GOAL: Goal = Goal::Unknown;
    /// The command to send under [`Self::operation`].
    pub const ORDER: OrderKind = OrderKind::Administer { goal: Self::GOAL };

    /// The name of the command.
    pub fn operation(&self, record: &ClusterState) -> OperationId {
        record.name_operation("call", self)
    }

    /// The call that this operation names, if it names one.
    pub fn parse(operation: &OperationId) -> Option<Self> {
        let (_, rest) = operation.as_str().split_once('-')?;
        match rest.strip_prefix("call-")?.split_once('-')? {
            ("remove", identity) => Some(Self::RemoveMember(DatabaseIdentity::new(identity))),
            ("maintain", name) => Some(Self::Maintain(name.to_owned())),
            ("stage", recovery) => Some(Self::StageRecovery(OperationId::new(recovery))),
            ("prepare", generation) => Some(Self::PrepareRegroup(generation.parse().ok()?)),
            ("claim", id) => ClaimId::parse(id).map(Self::ClaimTopology),
            ("release", id) => ClaimId::parse(id).map(Self::ReleaseTopology),
            ("removal", word) => RemovalCall::parse(word).map(Self::Removal),
            ("start", arguments) => Self::parse_start(arguments),
            _ => None,
        }
    }

    fn parse_start(arguments: &str) -> Option<Self> {
        let (generation, rest) = arguments.split_once('-')?;
        let (lineage, digest) = rest.split_once('-')?;
        let group = Group { generation: generation.parse().ok()?, lineage: u64::from_str_radix(lineage, 16).ok()? };
        Some(Self::StartGroup { group, digest: digest.to_owned() })
    }
}

impl fmt::Display for NamedCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemoveMember(identity) => write!(f, "remove-{identity}"),
            Self::Maintain(name) => write!(f, "maintain-{name}"),
            Self::StageRecovery(recovery) => write!(f, "stage-{recovery}"),
            Self::ClaimTopology(id) => write!(f, "claim-{id}"),
            Self::ReleaseTopology(id) => write!(f, "release-{id}"),
            Self::Removal(call) => write!(f, "removal-{}", call.word()),
            Self::PrepareRegroup(generation) => write!(f, "prepare-{generation}"),
            Self::StartGroup { group, digest } => write!(f, "start-{}-{:x}-{digest}", group.generation, group.lineage),
        }
    }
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

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests the released parser")]
mod tests {
    use super::*;
    use crate::epoch::Epoch;
    use crate::id::ClusterId;
    use std::collections::BTreeMap;

    #[test]
    fn every_call_is_read_back_from_its_operation() {
        let record = ClusterState::of_members(ClusterId::new("c"), Epoch(1), BTreeMap::new());
        let calls = [
            NamedCall::RemoveMember(DatabaseIdentity::new("a-b")),
            NamedCall::Maintain("enable-authentication".to_owned()),
            NamedCall::StageRecovery(OperationId::new("7-recover-call-remove-0")),
            NamedCall::PrepareRegroup(12),
            NamedCall::Removal(RemovalCall::Prepare),
            NamedCall::ClaimTopology(ClaimId::new("c", 1)),
            NamedCall::ReleaseTopology(ClaimId::new("c", 1)),
            NamedCall::StartGroup { group: Group { generation: 12, lineage: 0xab_cdef }, digest: "00ff".to_owned() },
        ];
        for call in calls {
            assert_eq!(NamedCall::parse(&call.operation(&record)), Some(call));
        }
        assert_eq!(NamedCall::parse(&OperationId::new("7-restart-hand-over-to-call-remove-0")), None);
    }
}
