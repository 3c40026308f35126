//! The names of the rules that decisions cite.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// The rule behind a decision. Events and conditions use the same names in PascalCase as their reason.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
pub enum Rule {
    /// A cluster is initialized once, and only if every pod reports an empty volume and no PVC carries a host ID.
    FoundOnce,
    /// An existing cluster is adopted once every member has a pilot, is serving, and sees exactly the other members.
    AdoptWhole,
    /// Only one operation runs at a time.
    OneAtATime,
    /// Membership changes wait until every member is serving and seen up by all others.
    AllServing,
    /// Joins and decommissions wait for schema agreement.
    SchemaAgreed,
    /// A member is decommissioned or replaced only if enough members remain for the replication factor.
    ReplicasKeepHomes,
    /// The replica count stays within the policy's `scale.bounds`.
    Bounds,
    /// A member is decommissioned only on the coordinator's command, after the replica count was lowered.
    LeaveByGrant,
    /// A terminating pod within the replica count drains its database and restarts on the same PVC.
    ReturnOnClaim,
    /// A member keeps its pod until its decommission is complete. An interrupted decommission continues when the pod is
    /// back.
    UnfinishedLeave,
    /// New members bootstrap one at a time, on the coordinator's command.
    JoinByGrant,
    /// The data of a decommissioned or replaced member is never started again. It is moved aside.
    RetiredStaysOut,
    /// Data of unknown origin is never overwritten.
    UnknownDataStays,
    /// The other members, not the member itself, confirm whether it is in the ring.
    PeersDecide,
    /// After an early takeover, membership changes wait one Lease duration for the previous coordinator's commands to
    /// expire.
    OneOldLease,
    /// The coordinator records its epoch on an object before changing it, which fences off earlier coordinators.
    StampFirst,
    /// Missing information is never taken to mean healthy or gone: the pilot waits.
    UnknownHolds,
    /// The next operation waits for the policy's `scale.settle` or `rollout.settle`.
    Settle,
    /// A rolling restart recreates one pod at a time within `rollout.maxUnavailable`, or one rack with `rollout.by`.
    RollInBudget,
    /// A rolling restart stops when `rollout.stopAfter` members fail to start.
    RollStops,
    /// A member whose data is lost is replaced only while all other members are serving, and only after a manual
    /// approval. If the pilots may read nodes, tainting the node of its local volume as out of service and deleting its
    /// PVC also counts as approval.
    ReplaceByApproval,
    /// A member that was down for 90% of `gc_grace_seconds` does not start on its old data without approval, because
    /// deleted rows could reappear.
    TombstonesGone,
    /// A database starts only on data that its version can read, and an upgrade never skips a major version.
    VersionFits,
    /// Joins and decommissions wait while members run different release lines.
    OneVersion,
    /// A new pilot image is applied in place, one pod at a time. A primary switches over first.
    PilotsInPlace,
    /// The replica count follows `spec.members` of the `CassandraCluster` resource, if there is one.
    DocumentSize,
    /// If a pod has been replaced by another of the same name, the old pod's database is stopped.
    PodReplaced,
    /// Each rack in `spec.racks` has its own StatefulSet, copied from the first and kept in sync with it.
    OneSetPerRack,
    /// Members are spread evenly across racks, and new members join before others are decommissioned.
    RacksBalanced,
    /// Services and the PodDisruptionBudget are kept as rendered. Fields added by others are left alone. If the database has a
    /// primary, the pod labels that the Services select on follow it.
    DriftCorrected,
    /// Members are cleaned up after a join, and before any decommission or replacement.
    CleanupFirst,
    /// One backup, verification or deletion runs at a time. Joins and decommissions wait while snapshots are taken.
    Backup,
    /// A restore is checked before it changes data, and needs an approval to replace any. Joins and decommissions wait for it.
    Restore,
    /// Every table is repaired on a schedule, within its `gc_grace_seconds`.
    RepairInTime,
    /// A job is started or cancelled, or the primary is moved, once for each request.
    JobRequested,
    /// Jobs and restarts of serving members start only in a maintenance window.
    MaintenanceWindow,
    /// A major upgrade leaves the old storage format only after approval, and then rewrites the SSTables.
    UpgradeInSteps,
    /// While the cluster is paused, the coordinator starts and continues nothing.
    Paused,
    /// Scaling to zero drains all members and decommissions none.
    Stopped,
    /// Data volumes are expanded to the requested size, and never shrunk.
    VolumesGrow,
    /// Pilots find each other through a headless Service that lists pods before they are ready.
    PeerDiscovery,
    /// A search node's shards move to other members before its decommission is granted. Raising the size cancels this.
    DrainFirst,
    /// Replica allocation is held while a search node restarts, and resumes before the next one does.
    AllocationHeld,
    /// A search cluster's member list, allocation exclusions and voting exclusions follow the recorded members.
    ExclusionsCleared,
    /// A search cluster's health, missing manager and disk usage are reported as conditions.
    ClusterHealth,
    /// A search cluster keeps a quorum of manager-eligible members, and a member for each role that writes need.
    RolesKept,
    /// A search node whose data is lost is replaced without approval if every shard has another copy.
    ReplaceFromCopies,
    /// A search cluster's dynamic settings, and a change of CPU or memory, are applied without a restart.
    SettingsApplied,
    /// A rule in the policy's `scale.rules` changes the size, grows the volumes or sets a condition.
    PolicyRule,
    /// A field that the values omit, or a size that they declare for the first time, does not change an existing cluster.
    DefaultsKept,
}

impl Rule {
    /// All of them.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().expect("the same length");

    /// The reason word of conditions and events, in PascalCase.
    pub fn word(self) -> &'static str {
        self.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_rule_has_a_word_of_its_own() {
        let words: BTreeSet<&str> = Rule::ALL.into_iter().map(Rule::word).collect();
        assert_eq!(words.len(), Rule::ALL.len());
        assert!(words.iter().all(|word| word.len() > 4 && word.chars().all(char::is_alphabetic)));
    }
}
