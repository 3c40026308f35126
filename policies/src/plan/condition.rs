//! The conditions of maintenance, and how they are kept up to date in the cluster state.

use super::{Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::record::{Approval, ClusterState, Condition};

/// A type of condition.
#[derive(Debug, Clone, Copy)]
pub struct ConditionType {
    /// Its name in the cluster state and the status.
    pub name: &'static str,
    rule: Rule,
    /// Whether setting it posts a warning Event.
    warns: bool,
}

/// A user has paused the cluster.
pub const PAUSED: ConditionType = ConditionType { name: "Paused", rule: Rule::Paused, warns: false };
/// A table is about to go unrepaired for its `gc_grace_seconds`.
pub const REPAIR_OVERDUE: ConditionType =
    ConditionType { name: "RepairOverdue", rule: Rule::RepairInTime, warns: true };
/// Cassandra schedules its own repairs.
pub const REPAIR_DELEGATED: ConditionType =
    ConditionType { name: "RepairDelegated", rule: Rule::RepairInTime, warns: false };
/// This datacenter replicates data that it has yet to stream from another.
pub const REBUILD_NEEDED: ConditionType = ConditionType { name: "RebuildNeeded", rule: Rule::AllServing, warns: true };
/// A rebuild has finished, and the repair after it has not.
pub const REPAIR_AFTER_REBUILD: ConditionType =
    ConditionType { name: "RepairAfterRebuild", rule: Rule::RepairInTime, warns: false };
/// All members run a new major version, but not yet in its storage mode.
pub const UPGRADE_UNFINISHED: ConditionType =
    ConditionType { name: "UpgradeUnfinished", rule: Rule::UpgradeInSteps, warns: false };
/// An upgrade waits for an approval before its last member.
pub const UPGRADE_PAUSED: ConditionType =
    ConditionType { name: "UpgradePaused", rule: Rule::UpgradeInSteps, warns: false };
/// No replication group runs, and the pilots cannot start one without the user.
pub const GROUP_DOWN: ConditionType = ConditionType { name: "GroupDown", rule: Rule::ReplaceByApproval, warns: true };
/// The replication group has no more than half of the recorded members.
pub const GROUP_TOO_SMALL: ConditionType =
    ConditionType { name: "GroupTooSmall", rule: Rule::ClusterHealth, warns: true };
/// A member has transactions that its group lacks.
pub const MEMBER_DIVERGED: ConditionType =
    ConditionType { name: "MemberDiverged", rule: Rule::ReplaceByApproval, warns: true };
/// The ring has a datacenter that `ring.datacenters` does not list.
pub const DATACENTER_UNLISTED: ConditionType =
    ConditionType { name: "DatacenterUnlisted", rule: Rule::OneAtATime, warns: true };
/// At least half of the nodes of another datacenter are down.
pub const DATACENTER_UNREACHABLE: ConditionType =
    ConditionType { name: "DatacenterUnreachable", rule: Rule::ClusterHealth, warns: true };
/// A member cannot take its place in the ring, or `ring.clusterName` is not the cluster's name.
pub const RING_PROBLEM: ConditionType = ConditionType { name: "RingProblem", rule: Rule::ClusterHealth, warns: true };
/// A join, decommission or replacement waits for another datacenter.
pub const TOPOLOGY_BLOCKED: ConditionType =
    ConditionType { name: "TopologyChangeBlocked", rule: Rule::OneAtATime, warns: false };
/// The removal of this datacenter is requested, and unfinished.
pub const DATACENTER_REMOVAL: ConditionType =
    ConditionType { name: "DatacenterRemoval", rule: Rule::LeaveByGrant, warns: false };
/// The last member of this datacenter has left the ring.
pub const DATACENTER_REMOVED: ConditionType =
    ConditionType { name: "DatacenterRemoved", rule: Rule::RetiredStaysOut, warns: false };
/// Kubernetes has refused to expand a PVC.
pub const EXPANSION_REFUSED: ConditionType =
    ConditionType { name: "VolumeExpansionRefused", rule: Rule::VolumesGrow, warns: true };
/// The storage driver has refused an expansion for good, needs a restart of the pod, or takes too long.
pub const EXPANSION_FAILED: ConditionType =
    ConditionType { name: "VolumeExpansionFailed", rule: Rule::VolumesGrow, warns: true };
/// A PVC has less capacity than it requests.
pub const VOLUMES_EXPANDING: ConditionType =
    ConditionType { name: "VolumesExpanding", rule: Rule::VolumesGrow, warns: false };

/// A running pod cannot get the CPU or memory that it should have, and a restart might not help.
pub(crate) const RESIZE_BLOCKED: ConditionType =
    ConditionType { name: "ResizeBlocked", rule: Rule::SettingsApplied, warns: true };
/// A server is sized for more memory than its container still has.
pub(crate) const MEMORY_LIMIT_LOWERED: ConditionType =
    ConditionType { name: "MemoryLimitLowered", rule: Rule::ClusterHealth, warns: true };
/// A server is sized for less memory than its container now has.
pub(crate) const MEMORY_LIMIT_RAISED: ConditionType =
    ConditionType { name: "MemoryLimitRaised", rule: Rule::ClusterHealth, warns: false };
/// The kernel has killed a database for lack of memory in the last hour.
pub(crate) const OOM_KILLED: ConditionType =
    ConditionType { name: "OOMKilled", rule: Rule::ClusterHealth, warns: true };
/// A member has been down for longer than a restart takes, and `replace.after` is set.
pub(crate) const MEMBER_DOWN: ConditionType =
    ConditionType { name: "MemberDown", rule: Rule::ReplaceFromCopies, warns: false };
/// A member was retired while it was down, and its pod has not joined again.
pub(crate) const MEMBER_RETIRED: ConditionType =
    ConditionType { name: "MemberRetired", rule: Rule::ReplaceFromCopies, warns: false };
/// A keyspace is on its way to its declared replication factor.
pub(crate) const REPLICATION_CHANGING: ConditionType =
    ConditionType { name: "ReplicationChanging", rule: Rule::RepairInTime, warns: false };
/// The primary has rows that the database does not replicate.
pub const ROWS_AT_RISK: ConditionType = ConditionType { name: "RowsAtRisk", rule: Rule::ClusterHealth, warns: true };
/// A rule of the policy cannot work on this database.
pub(crate) const RULE_UNSUPPORTED: ConditionType =
    ConditionType { name: "PolicyRuleUnsupported", rule: Rule::PolicyRule, warns: true };
/// The coordinator cannot read a part of the cluster state.
pub(crate) const STATE_UNREADABLE: ConditionType =
    ConditionType { name: "StateUnreadable", rule: Rule::UnknownHolds, warns: true };

impl ConditionType {
    /// The same type with another reason.
    pub(crate) fn because(self, rule: Rule) -> Self {
        Self { rule, ..self }
    }

    /// Clears the condition. An approval that it has offered counts for no later one.
    pub(crate) fn withdraw(self, record: &mut ClusterState) {
        if record.condition(self.name).is_some() {
            record.say_no_more(self.name);
            record.next_operation += 1;
        }
    }
}

impl<L> Context<'_, L> {
    /// Plans the write that sets a condition to this message, or clears it. Returns `None` if it is up to date.
    pub(crate) fn update_condition(
        &self,
        plan: &Plan,
        kind: ConditionType,
        message: Option<String>,
        approval: Option<Approval>,
    ) -> Result<Option<Plan>, Outranked> {
        let ConditionType { name, rule, warns } = kind;
        let wanted = message.map(|message| Condition {
            kind: name.to_owned(),
            status: true,
            reason: rule.word().to_owned(),
            message,
            approval,
        });
        if wanted.as_ref() == self.record.condition(name) {
            return Ok(None);
        }
        let Some(condition) = wanted else {
            return self
                .write(
                    plan.clone(),
                    |record| record.say_no_more(name),
                    rule,
                    format!("the condition {name} no longer applies"),
                )
                .map(Some);
        };
        let fact = condition.message.clone();
        let plan = self.write(plan.clone(), |record| record.say(condition), rule, fact)?;
        Ok(Some(if warns { plan.into_warning() } else { plan }))
    }
}

impl Plan {
    /// Reports the action as a refusal, which makes its Event a warning.
    pub(crate) fn into_warning(mut self) -> Self {
        if let Some(reason) = self.reasons.last_mut() {
            reason.verdict = Verdict::Refuse;
        }
        self
    }
}
