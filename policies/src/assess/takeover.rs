//! What a joining or replacing member needs from the ring while other members are lost.

use crate::assess::loss::Lost;
use crate::assess::peers::line_of;
use crate::world::ObservedState;
use crate::world::traits::Replacement;
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::{ClusterState, OperationKind};

/// Whether the open operation streams from every other member, so that it can neither finish without one of them nor
/// be withdrawn. A database that rebalances itself needs only some of them.
pub(crate) fn takes_from_all(world: &ObservedState, record: &ClusterState) -> bool {
    takes_over(world, record) && !world.traits.rebalances_itself
}

/// Whether a new member streams data under the open operation, or must. A join that has not started gives way instead.
pub(crate) fn takes_over(world: &ObservedState, record: &ClusterState) -> bool {
    match record.intent.as_ref().map(|intent| &intent.kind) {
        Some(OperationKind::Replace { .. }) => true,
        Some(OperationKind::Join { joiner, .. }) => world.live_report(&joiner.name).is_some_and(|report| {
            // What cannot be named may have been begun under this very join.
            let begun = report.database.volume == Some(VolumeState::HoldsUnknown);
            let phase = report.database.phase;
            (begun || !phase.is_down()) && phase != DatabasePhase::Unknown
        }),
        Some(OperationKind::Initialize { .. } | OperationKind::Decommission { .. } | OperationKind::Restart { .. })
        | None => false,
    }
}

/// The lost members that must be removed from the ring before the first of them is replaced, or before a join goes on.
///
/// A range whose replicas were all on them has no source, and the database refuses to bootstrap without one. In
/// Cassandra 5.0, two lost members are enough, because `system_traces` has two replicas. It also refuses while a member
/// is leaving, which a member may have been when its disk was lost.
pub(crate) fn in_the_way<'a, 'b>(world: &ObservedState, record: &ClusterState, lost: &'b [Lost<'a>]) -> &'b [Lost<'a>] {
    if world.traits.replacement != Replacement::TakeOver {
        return &[];
    }
    let leaves = |lost: &Lost<'_>| {
        let rings = record.members.keys().filter_map(|name| world.live_report(name)?.ring.as_deref());
        let mut lines = rings.filter_map(|ring| line_of(ring, &lost.member.identity));
        lines.any(|line| line.status == RingStatus::Leaving)
    };
    let all = takes_from_all(world, record) || lost.first().is_some_and(leaves);
    if all { lost } else { lost.get(1..).unwrap_or_default() }
}

/// Names a member that was declared lost and removed, but is in the ring again. A peer that was down during the removal
/// can bring it back, and a joining member then tries to stream from it.
pub(crate) fn is_back_in_the_ring(world: &ObservedState, record: &ClusterState) -> Option<String> {
    if world.traits.replacement != Replacement::TakeOver {
        return None;
    }
    record.given_up.iter().find_map(|(name, identity)| still_in_the_ring(world, record, name, identity))
}

/// Names one of `others` that still has this lost member in its ring, or has not reported its ring.
pub(crate) fn still_in_the_ring(
    world: &ObservedState,
    others: &ClusterState,
    name: &PilotName,
    identity: &DatabaseIdentity,
) -> Option<String> {
    others.members.keys().find_map(|other| {
        let Some(ring) = world.live_report(other).and_then(|r| r.ring.as_deref()) else {
            return Some(format!("{other} has not reported its view of the ring"));
        };
        let there = line_of(ring, identity).is_some_and(|line| line.status != RingStatus::Left);
        there.then(|| {
            let remedy = (world.wording().remove_this_member)(identity);
            format!("{other} still has the lost member {name} in its ring: {remedy}")
        })
    })
}
