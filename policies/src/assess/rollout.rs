//! The state of a rolling restart.

use super::upgrade;
use crate::plan::Rule;
use crate::plan::record::SIZE_REFUSED;
use crate::world::ObservedState;
use protocol::id::PilotName;
use protocol::record::ClusterState;

/// Whether the pod of some member is of an older template.
pub(crate) fn is_due(world: &ObservedState, record: &ClusterState) -> bool {
    record.members.keys().filter_map(|name| world.pods.get(name)).any(|pod| world.is_outdated(pod))
}

/// Why nobody but a person ends this pod: Kubernetes removes a claim that somebody has deleted as soon as its pod ends, and mostly the volume
/// with it.
pub(crate) fn disk_would_go(world: &ObservedState, name: &PilotName) -> Option<&'static str> {
    let deleted = world.claims.get(name).is_some_and(|claim| claim.terminating);
    deleted.then_some(
        "its PVC is being deleted, so a restart would destroy its volume. Back up the data, or delete the pod and \
         replace the member",
    )
}

/// Whether a new pod that waited for a roll was in its way, and the size was set back until it is over.
pub(crate) fn gave_way(record: &ClusterState) -> bool {
    record.condition(SIZE_REFUSED).is_some_and(|said| said.reason == Rule::OneVersion.word())
}

/// Why new pods would only be in the way of a roll.
pub(crate) fn not_before_the_roll(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let rolls = gave_way(record) && (record.intent.is_some() || is_due(world, record));
    upgrade::mixed(world, record).or_else(|| rolls.then(|| "the rolling restart must finish first".to_owned()))
}
