//! The members that have a spare, and those that were retired while they were down.

use crate::id::{DatabaseIdentity, PilotName};
use crate::record::operation::OperationKind;
use crate::record::{ClusterState, Retirement};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const KEY: &str = "spares";
pub(crate) const GATED_KEY: &str = "gatedMembers";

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

impl Spares {
    /// Reads the field.
    pub fn of(record: &ClusterState) -> Self {
        record.later.get(KEY).and_then(|value| Self::deserialize(value).ok()).unwrap_or_default()
    }

    /// Writes the field.
    pub fn store(&self, record: &mut ClusterState) {
        if self.0.is_empty() {
            record.later.remove(KEY);
        } else {
            record.later.insert(KEY.to_owned(), serde_json::json!(self));
        }
    }
}

/// The field `gatedMembers` of the cluster state: the members whose launchers heed the [start gate](crate::launcher::start_gate).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatedMembers(pub BTreeSet<DatabaseIdentity>);

impl GatedMembers {
    /// Reads the field.
    pub fn of(record: &ClusterState) -> Self {
        record.later.get(GATED_KEY).and_then(|value| Self::deserialize(value).ok()).unwrap_or_default()
    }

    /// Writes the field.
    pub fn store(&self, record: &mut ClusterState) {
        if self.0.is_empty() {
            record.later.remove(GATED_KEY);
        } else {
            record.later.insert(GATED_KEY.to_owned(), serde_json::json!(self));
        }
    }
}

/// The pods whose last member was retired while it was down, and that have not joined again.
pub fn vacancies(record: &ClusterState) -> BTreeMap<&PilotName, (&DatabaseIdentity, &Retirement)> {
    let is_retire = |retirement: &Retirement| OperationKind::decode(&retirement.operation) == OperationKind::Retire;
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
    fn stored_form_is_stable() {
        let mut record = record();
        let spares = Spares([(PilotName::parse("orders-2").unwrap(), Spare { requested_size: 3, pod: None })].into());
        spares.store(&mut record);
        assert_eq!(record.later[KEY].to_string(), r#"{"orders-2":{"requestedSize":3}}"#);
        assert_eq!(Spares::of(&record), spares);
        Spares::default().store(&mut record);
        assert!(record.later.is_empty());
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
