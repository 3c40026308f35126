//! One StatefulSet a rack. The first is deployed; the others are made after it where the cluster's document names them, and follow it.
//!
//! The document's size is shared out evenly among them. Members join and leave so that no rack is ahead of another by more than one: where
//! each rack holds a copy of every row, the members of the smallest hold the most.

use super::{down, rollout, size};
use crate::assess::size::{PoolSizes, with_whom_is_replaced};
use crate::world::{Context, ObservedState};
use protocol::id::PilotName;
use protocol::record::spares::vacancies;
use protocol::record::{ClusterState, OperationKind};

/// Whom the record needs a pod for, sooner or later.
pub fn recorded(record: &ClusterState) -> impl Iterator<Item = &PilotName> {
    with_whom_is_replaced(record).chain(record.intent.as_ref().map(|intent| &intent.kind.subject().name))
}

/// A member whose set is not there. Whether its pod will come nobody can say, and so nothing is decided.
pub(crate) fn without_set<'a>(world: &ObservedState, record: &'a ClusterState) -> Option<&'a PilotName> {
    recorded(record).find(|name| world.set_of(name).is_none())
}

/// Of those who are wanted and are no members yet, one with the lowest ordinal: its set and that ordinal.
fn next_to_join<'a>(world: &'a ObservedState, record: &ClusterState, wanted: &PoolSizes<'_>) -> Option<(&'a str, u32)> {
    let vacancies = vacancies(record);
    // Nothing waits for the pod of a retired member that is still down.
    let needs_no_join = |name: &PilotName| {
        record.members.contains_key(name) || (vacancies.contains_key(name) && down::cause(world, name).is_some())
    };
    let missing = |set: &'a String| {
        let start = if *set == world.set.object.name { world.set.start } else { 0 };
        let is_member = |n: &u32| PilotName::parse(&format!("{set}-{n}")).is_ok_and(|name| needs_no_join(&name));
        Some((set.as_str(), (start..start.saturating_add(wanted.of(set))).find(|n| !is_member(n))?))
    };
    world.racks.named.iter().filter_map(missing).min_by_key(|(_, ordinal)| *ordinal)
}

/// Why this one does not join yet: another rack has fewer members than its own.
pub(crate) fn is_ahead(
    world: &ObservedState,
    record: &ClusterState,
    wanted: &PoolSizes<'_>,
    name: &PilotName,
) -> Option<String> {
    // Pools with roles are not balanced against each other, and a Pending pod in one must not hold the others back.
    if world.traits.has_roles {
        return None;
    }
    let (set, ordinal) = next_to_join(world, record, wanted)?;
    let noun = world.traits.terms.pool;
    (set != name.set() && Some(ordinal) < name.ordinal())
        .then(|| format!("{set}-{ordinal} joins first: its {noun} has fewer members"))
}

/// Why nobody leaves yet: where members move from one rack to another the new ones come first, as far as the policy has room for them.
pub(crate) fn joins_come_first(cx: &Context<'_>) -> Option<String> {
    let Context { world, record, limits, .. } = *cx;
    if world.racks.named.is_empty() {
        return None;
    }
    let (set, ordinal) = next_to_join(world, record, &size::wanted(cx))?;
    let has_room = u32::try_from(record.members.len()).is_ok_and(|members| members < limits.max);
    let noun = world.traits.terms.pool;
    has_room.then(|| format!("{set}-{ordinal} must join before a member of another {noun} is decommissioned"))
}

/// Whether those joins wait for a leave in their turn. They have given way to a roll, and a disruption budget keeps that back for a pod that
/// is no member and is not wanted: it stays as long as a member above it does. (Simulator, seed 102218 with racks)
pub(crate) fn joins_wait_for_a_leave(cx: &Context<'_>) -> bool {
    let Context { world, record, .. } = *cx;
    // That they gave way is said no more once the leave has begun.
    let begun = record.intent.as_ref().is_some_and(|intent| matches!(intent.kind, OperationKind::Decommission { .. }));
    let wanted = size::wanted(cx);
    let is_kept = |idle: &PilotName| {
        let is_above = |member: &PilotName| member.set() == idle.set() && member.ordinal() > idle.ordinal();
        !record.members.contains_key(idle) && wanted.exclude(world, idle) && record.members.keys().any(is_above)
    };
    (begun || rollout::gave_way(record)) && rollout::is_due(world, record) && world.pods.keys().any(is_kept)
}
