//! The members that have a spare, and those that were retired while they were down.

use crate::id::{DatabaseIdentity, OperationPurpose, PilotName};
use crate::record::{ClusterState, Retirement};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The field `spares` of the cluster state. Each entry raises the replica count of its pod's StatefulSet by one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spares(pub BTreeMap<PilotName, Spare>);

/// The spare for one pod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Spare {
    /// The size that the user had requested for the StatefulSet when the spare was added.
    pub requested_size: u32,
    /// In a token ring, the pod that takes over the member's tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<PilotName>,
}

/// The field `gatedMembers` of the cluster state: the members whose launchers heed the [start gate](crate::launcher::start_gate).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatedMembers(pub BTreeSet<DatabaseIdentity>);

/// The pods whose last member was retired while it was down, and that have not joined again.
pub fn vacancies(record: &ClusterState) -> BTreeMap<&PilotName, (&DatabaseIdentity, &Retirement)> {
    let is_retire = |retirement: &Retirement| retirement.operation.purpose() == OperationPurpose::Retire;
    let number = |retirement: &Retirement| ClusterState::operation_number(&retirement.operation);
    let mut found = BTreeMap::new();
    for (identity, retirement) in &record.retired {
        let name = &retirement.name;
        if record.members.contains_key(name) || !is_retire(retirement) {
            continue;
        }
        let is_later = |other: &Retirement| other.name == *name && number(other) > number(retirement);
        if !record.retired.values().any(is_later) {
            found.insert(name, (identity, retirement));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::epoch::Epoch;
    use crate::id::{ClusterId, OperationId, Uid};

    fn record() -> ClusterState {
        ClusterState::of_members(ClusterId::new("c"), Epoch(1), BTreeMap::new())
    }

    #[test]
    fn only_the_last_retirement_of_a_pod_counts() {
        let mut record = record();
        let name = PilotName::parse("orders-2").unwrap();
        for (operation, is_vacant) in [("9-retire-orders-2", true), ("12-leave-orders-2", false)] {
            let retirement =
                Retirement { name: name.clone(), claim: Uid::new("pvc"), operation: OperationId::new(operation) };
            record.retired.insert(DatabaseIdentity::new(operation), retirement);
            assert_eq!(vacancies(&record).contains_key(&name), is_vacant, "{operation}");
        }
    }
}
