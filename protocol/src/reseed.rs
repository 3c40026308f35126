//! A *reseed* retires all members, and starts the cluster again from one member's staged data. The others then join it.
//!
//! It is recorded as a formation, and the name of its operation tells it from the first one.

use crate::id::{OperationId, PilotName};
use crate::record::ClusterState;
use serde::{Deserialize, Serialize};

/// Where the staged data of a reseed comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reseed {
    /// From a survivor of a lost majority.
    Recover,
    /// From a backup.
    Restore,
}

impl Reseed {
    /// Its word in the name of an operation.
    pub fn word(self) -> &'static str {
        match self {
            Self::Recover => "recover",
            Self::Restore => "restore",
        }
    }

    /// The name of the next operation, if that reseeds the cluster from this member.
    pub fn operation(self, record: &ClusterState, first: &PilotName) -> OperationId {
        record.name_operation(self.word(), first)
    }

    /// The kind of reseed that this operation is, if it is one.
    pub fn of(operation: &OperationId) -> Option<Self> {
        ClusterState::operation_number(operation)?;
        let word = operation.as_str().split('-').nth(1)?;
        [Self::Recover, Self::Restore].into_iter().find(|kind| kind.word() == word)
    }

    /// The kind of the open operation, if it is a reseed.
    #[allow(clippy::disallowed_methods, reason = "part of the released parser")]
    pub fn open_in(record: &ClusterState) -> Option<Self> {
        Self::of(&record.intent.as_ref()?.operation)
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests the released parser")]
mod tests {
    use super::*;

    #[test]
    fn name_of_a_pod_makes_no_operation_a_reseed() {
        let of = |name: &str| Reseed::of(&OperationId::new(name));
        assert_eq!([of("7-recover-kv-1"), of("7-restore-kv-0")], [Some(Reseed::Recover), Some(Reseed::Restore)]);
        assert_eq!([of("1-form-restore-0"), of("2-join-recover-1"), of("x-restore-1")], [None, None, None]);
    }
}
