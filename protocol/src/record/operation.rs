//! Decodes the word in an operation's name. A reseed uses the commands of a formation and a decommission, so only that word
//! identifies it.

use crate::id::OperationId;
use crate::record::ClusterState;
use crate::reseed::Reseed;

/// The word in the name of [`OperationKind::Retire`].
pub const RETIRE: &str = "retire";

/// The operations that change what their commands mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperationKind {
    /// A reseed from a survivor of a lost majority.
    Recover,
    /// A reseed from a backup.
    Restore,
    /// A replacement that is named `NUMBER-replace-POD`.
    Replace,
    /// The retirement of a member that is down, which is named `NUMBER-retire-POD`.
    Retire,
    /// Any other operation, including the first formation.
    Other,
}

impl OperationKind {
    /// The kind of the operation with this name.
    #[allow(clippy::disallowed_methods, reason = "this is the decoder")]
    pub fn decode(operation: &OperationId) -> Self {
        match Reseed::of(operation) {
            Some(Reseed::Recover) => Self::Recover,
            Some(Reseed::Restore) => Self::Restore,
            None => match operation.as_str().split('-').nth(1) {
                Some("replace") => Self::Replace,
                Some(RETIRE) => Self::Retire,
                Some(_) | None => Self::Other,
            },
        }
    }

    /// The kind of the open operation, if there is one.
    pub fn open_in(record: &ClusterState) -> Option<Self> {
        Some(Self::decode(&record.intent.as_ref()?.operation))
    }

    /// Where the staged data comes from, if this is a reseed.
    pub fn reseed(self) -> Option<Reseed> {
        match self {
            Self::Recover => Some(Reseed::Recover),
            Self::Restore => Some(Reseed::Restore),
            Self::Replace | Self::Retire | Self::Other => None,
        }
    }

    /// Whether this starts the cluster again from staged data.
    pub fn is_reseed(self) -> bool {
        self.reseed().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::epoch::Epoch;
    use crate::id::{ClusterId, PilotName};
    use std::collections::BTreeMap;

    #[test]
    fn every_reseed_keeps_its_released_name_and_reads_back() {
        let mut record = ClusterState::of_members(ClusterId::new("c"), Epoch(1), BTreeMap::new());
        record.next_operation = 7;
        let first = PilotName::parse("orders-1").unwrap();
        for (reseed, name) in [(Reseed::Recover, "7-recover-orders-1"), (Reseed::Restore, "7-restore-orders-1")] {
            let operation = reseed.operation(&record, &first);
            assert_eq!(operation.as_str(), name);
            assert_eq!(OperationKind::decode(&operation).reseed(), Some(reseed));
        }
    }

    #[test]
    fn only_the_word_after_the_number_decides_the_kind() {
        for (name, expected) in [
            ("7-recover-restore-0", OperationKind::Recover),
            ("7-restore-replace-0", OperationKind::Restore),
            ("7-replace-recover-0", OperationKind::Replace),
            ("7-retire-replace-0", OperationKind::Retire),
            ("1-form-restore-0", OperationKind::Other),
            ("7-call-stage-7-recover-orders-1", OperationKind::Other),
            ("x-restore-1", OperationKind::Other),
            ("", OperationKind::Other),
        ] {
            assert_eq!(OperationKind::decode(&OperationId::new(name)), expected, "{name}");
        }
    }
}
