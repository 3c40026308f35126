//! The inputs of one decision.

use super::{ObjectRead, ObservedState, RecordFacts};
use crate::policy::Limits;
use protocol::record::ClusterState;

/// Everything that a decision reads.
///
/// `L` is `()` for the few decisions that are also made without a majority. They cannot read the policy.
pub(crate) struct Context<'a, L = Limits> {
    pub(crate) world: &'a ObservedState,
    /// The cluster state.
    pub(crate) record: &'a ClusterState,
    /// The ConfigMap that `record` was read from.
    pub(crate) object: &'a ObjectRead,
    pub(crate) limits: L,
}

impl<'a, L> Context<'a, L> {
    pub(crate) fn new(limits: L, world: &'a ObservedState, facts: &'a RecordFacts) -> Self {
        Self { world, record: &facts.record, object: &facts.object, limits }
    }
}
