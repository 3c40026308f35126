//! When the PodDisruptionBudget must refuse every eviction.

use super::{planned_loss, upgrade_pause};
use crate::world::ObservedState;
use protocol::record::ClusterState;

/// Whether the PodDisruptionBudget must refuse evictions, because that of one member would do harm.
///
/// A budget cannot single out one pod, so it stays open while the pilots have other members to restart.
pub fn holds_evictions(world: &ObservedState) -> bool {
    let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return false };
    planned_loss::holds_evictions(world, record) || would_stay_down(world, record)
}

/// Whether the last member of a paused upgrade would get the new image, and so stay down until the approval.
fn would_stay_down(world: &ObservedState, record: &ClusterState) -> bool {
    let Some(last) = upgrade_pause::last_old_member(record) else { return false };
    let outdated = world.pods.iter().filter(|(_, pod)| world.is_outdated(pod));
    let is_only_outdated = outdated.map(|(name, _)| name).eq([&last]);
    is_only_outdated && record.members.len() > 1
}
