//! Each keyspace's replication factor as the coordinator last saw it, and whether its replicas have been repaired since.
//!
//! The schema alone cannot tell how many copies exist: after `ALTER KEYSPACE`, a new replica is empty until it is repaired.

use crate::id::OperationId;
use crate::job::replication::FactorStep;
use crate::record::ClusterState;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of replicas that each keyspace has in this datacenter.
pub type Factors = BTreeMap<String, u32>;

/// The field `replicationFactors` of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RecordedFactors {
    /// The factors that were seen last.
    pub factors: Factors,
    /// The keyspaces that may have fewer copies than their factor says.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unrepaired: BTreeMap<String, Unrepaired>,
}

/// Why a keyspace needs a repair before its replicas count.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Unrepaired {
    /// True if the keyspace is older than this record, so that its factor may have changed unseen.
    pub predates_record: bool,
    /// The change that was seen. Of several, it is the one that may have left the fewest copies.
    pub change: Option<FactorStep>,
    /// The last repair that had begun by then, and so proves nothing.
    pub earlier_repair: Option<OperationId>,
}

impl RecordedFactors {
    /// What the cluster state should have, now that a member has these factors. It forgets no keyspace.
    pub fn after_seeing(record: &ClusterState, seen: &Factors) -> Self {
        let recorded = record.replication_factors.clone();
        let is_first_sight = recorded.is_none();
        let mut next = recorded.unwrap_or_default();
        let earlier_repair = record.jobs.repair.as_ref().map(|run| &run.job);
        for (unit, &factor) in seen {
            let before = next.factors.insert(unit.clone(), factor);
            let change = before.filter(|before| *before != factor).map(|before| FactorStep::new(unit, before, factor));
            if change.is_none() && !is_first_sight {
                continue;
            }
            let unrepaired = next.unrepaired.entry(unit.clone()).or_default();
            unrepaired.predates_record |= is_first_sight;
            unrepaired.earlier_repair = earlier_repair.cloned();
            if !unrepaired.change.as_ref().is_some_and(FactorStep::may_leave_one_copy) {
                unrepaired.change = change;
            }
        }
        // A single member has every row, and those that join get theirs from it.
        if record.members.len() < 2 {
            next.unrepaired.clear();
        }
        next
    }

    /// The changes that await their repair.
    pub fn changes(&self) -> impl Iterator<Item = &FactorStep> {
        self.unrepaired.values().filter_map(|unrepaired| unrepaired.change.as_ref())
    }
}
