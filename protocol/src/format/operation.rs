//! An operation is named `NUMBER-WORD-SUBJECT`. Only the word tells a reseed from the first initialization, and a retirement
//! from a decommission.

use super::{schema_of, stored_as, stored_as_text};
use crate::epoch::Epoch;
use crate::id::{OperationId, OperationName, OperationPurpose, PilotName};
use crate::record::{ClusterState, Operation, OperationKind};
use crate::reseed::Reseed;
use serde::{Deserialize, Serialize};
use std::fmt::Display;

const RETIRE: &str = "retire";

impl ClusterState {
    /// The name of the next operation, of this kind and about this pod, or these. Names are never used twice.
    pub fn name_operation(&self, word: &str, subject: impl Display) -> OperationId {
        OperationId::new(format!("{}-{word}-{subject}", self.next_operation))
    }

    /// The name of the next operation, if that retires this member while it is down.
    pub fn name_retirement(&self, member: &PilotName) -> OperationId {
        self.name_operation(RETIRE, member)
    }

    /// The number that [`Self::name_operation`] put into a name: a later operation of the same cluster has a higher one.
    pub fn operation_number(operation: &OperationId) -> Option<u64> {
        operation.as_str().split_once('-')?.0.parse().ok()
    }
}

impl Reseed {
    /// The name of the next operation, if that reseeds the cluster from this member.
    pub fn operation(self, state: &ClusterState, first: &PilotName) -> OperationId {
        state.name_operation(self.word(), first)
    }
}

impl From<String> for OperationName {
    fn from(text: String) -> Self {
        let mut words = text.split('-');
        let is_numbered = words.next().is_some_and(|number| number.parse::<u64>().is_ok());
        let purpose = match words.next() {
            Some(word) if is_numbered && word == Reseed::Recover.word() => OperationPurpose::Recover,
            Some(word) if is_numbered && word == Reseed::Restore.word() => OperationPurpose::Restore,
            Some("replace") => OperationPurpose::Replace,
            Some(RETIRE) => OperationPurpose::Retire,
            Some(_) | None => OperationPurpose::Other,
        };
        Self { text: text.into(), purpose }
    }
}

stored_as_text!(OperationName);
schema_of!(OperationName, str);

#[derive(Clone, Serialize, Deserialize)]
struct StoredOperation {
    operation: OperationId,
    begun: Epoch,
    kind: OperationKind,
}

stored_as!(Operation, StoredOperation);

impl From<Operation> for StoredOperation {
    fn from(Operation { operation, begun, kind }: Operation) -> Self {
        Self { operation, begun, kind }
    }
}

impl From<StoredOperation> for Operation {
    fn from(StoredOperation { operation, begun, mut kind }: StoredOperation) -> Self {
        if let OperationKind::Initialize { reseed, .. } = &mut kind {
            *reseed = operation.purpose().reseed();
        }
        Self { operation, begun, kind }
    }
}
