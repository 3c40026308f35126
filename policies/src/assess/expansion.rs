//! Whether the expansion of a PVC is still pending, or has failed.

use crate::world::{ClaimFacts, ExpansionStage, ObservedState};
use protocol::id::PilotName;
use protocol::record::{ClusterState, ExpansionTimer};
use std::time::Duration;

/// How long the storage driver may take.
pub(crate) const DRIVER_DEADLINE: Duration = Duration::from_mins(30);
/// A kubelet that can grow a mounted file system does so within two minutes.
const NODE_DEADLINE: Duration = Duration::from_mins(5);

/// Why waiting does not give a PVC its size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The driver has refused the size for good.
    Infeasible,
    /// The file system grows only in a new pod.
    NeedsRestart,
    /// The driver has missed its deadline.
    Overdue,
}

/// Whether this PVC has less than it requests, and the driver has refused that for good.
pub(crate) fn is_infeasible(claim: &ClaimFacts) -> bool {
    claim.expansion.stage == ExpansionStage::Infeasible && claim.size.is_some_and(|size| size.capacity < size.requested)
}

/// The timer that this pod's PVC should have. Progress restarts it, and a larger request does not.
pub(crate) fn timer(world: &ObservedState, record: &ClusterState, name: &PilotName) -> Option<ExpansionTimer> {
    let claim = world.claims.get(name).filter(|claim| !claim.terminating)?;
    let capacity = claim.size.filter(|size| size.capacity < size.requested)?.capacity;
    let awaits_node = match claim.expansion.stage {
        ExpansionStage::Pending => false,
        ExpansionStage::AwaitsNode => true,
        ExpansionStage::Infeasible => return None,
    };
    let recorded = record.expansions.get(name).copied();
    let running = recorded.filter(|timer| timer.capacity == capacity && timer.awaits_node == awaits_node);
    running.or_else(|| Some(ExpansionTimer { capacity, awaits_node, since: world.clock? }))
}

/// How the expansion of this pod's PVC has failed, if it has.
pub(crate) fn failure(world: &ObservedState, record: &ClusterState, name: &PilotName) -> Option<Failure> {
    if is_infeasible(world.claims.get(name)?) {
        return Some(Failure::Infeasible);
    }
    let timer = timer(world, record, name)?;
    // A start in the future comes from a wrong clock, which must not put the deadline off for good.
    let waited = Duration::from_secs(world.clock?.abs_diff(timer.since));
    if !timer.awaits_node {
        return (waited >= DRIVER_DEADLINE).then_some(Failure::Overdue);
    }
    // The file system of a member that is down grows when its pod starts.
    (waited >= NODE_DEADLINE && world.live_report(name).is_some()).then_some(Failure::NeedsRestart)
}
