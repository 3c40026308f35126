//! Backups of a token ring in which members are down. Each driver checks that the others hold every range.

use super::wait::TaskWait;
use crate::assess::availability::not_all_serving;
use crate::assess::down;
use crate::assess::peers::schema_unsettled;
use crate::assess::replicas::{Replicas, SingleCopies};
use crate::assess::spares::take_over;
use crate::world::ObservedState;
use protocol::record::spares::vacancies;
use protocol::record::{ClusterState, Operation, OperationKind};

/// For how many seconds a backup waits for a member without which it may be partial. That outlasts a restart.
const AWAITS_ONLY_REPLICA: u64 = 600;

/// The cluster state without the members that stay down, or what a backup without them waits for. `None` if none does.
pub(super) fn survivors(
    world: &ObservedState,
    record: &ClusterState,
    waited: u64,
) -> Result<Option<ClusterState>, TaskWait> {
    if !take_over(world) {
        return Ok(None);
    }
    let down = down::members(world, record);
    let Some(&dead) = down.first() else { return Ok(None) };
    let mut rest = record.clone();
    rest.members.retain(|name, _| !down.contains(name));
    if let Some(why) = not_all_serving(world, &rest, None) {
        return Err(TaskWait::NotAllServing(why));
    }
    if let Some(why) = schema_unsettled(world, &rest, None) {
        return Err(TaskWait::SchemaUnsettled(why));
    }
    if rest.members.len() < down.len() {
        return Err(TaskWait::MostMembersDown { down: down.len(), members: record.members.len() });
    }
    // Only the members can tell whether all such data is excluded.
    let should_wait = waited < AWAITS_ONLY_REPLICA && world.policy.backup.exclude.is_empty();
    if should_wait && Replicas::of(world, &rest).single != SingleCopies::None {
        return Err(TaskWait::OnlyReplicaDown(dead.clone()));
    }
    Ok(Some(rest))
}

/// Whether this operation waits for a member that is down, or replaces one. The other members then keep their ranges.
pub(super) fn concerns_dead_member(world: &ObservedState, record: &ClusterState, intent: &Operation) -> bool {
    match &intent.kind {
        OperationKind::Replace { identity, .. } => vacancies(record).values().any(|(retired, _)| *retired == identity),
        OperationKind::Restart { .. } | OperationKind::Decommission { granted: false, .. } => {
            !down::members(world, record).is_empty()
        }
        OperationKind::Initialize { .. }
        | OperationKind::Join { .. }
        | OperationKind::Decommission { granted: true, .. } => false,
    }
}
