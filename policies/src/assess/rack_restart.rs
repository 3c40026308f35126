//! The state of a restart that takes a whole rack.

use super::availability::{away, broken_on_the_present_template};
use crate::world::{ObservedState, PodFacts};
use protocol::id::{PilotName, Uid};
use protocol::record::ClusterState;
use protocol::record::rack_restart::{Placement, RackRestart};

/// What a member's database says about its rack.
pub(crate) fn placement<'a>(world: &'a ObservedState, name: &PilotName) -> Option<&'a Placement> {
    world.health(name)?.placement.as_ref()
}

/// A member's old pod, unless it has been evicted.
pub(crate) fn pod_to_evict<'a>(world: &'a ObservedState, name: &PilotName, old: &Uid) -> Option<&'a PodFacts> {
    world.pods.get(name).filter(|pod| pod.object.uid == *old && !pod.terminating)
}

/// Whether a member has failed to start in its new pod.
pub(crate) fn has_failed(world: &ObservedState, record: &ClusterState, rack: &RackRestart) -> bool {
    let is_stuck = |(name, pod): (&PilotName, &PodFacts)| pod.stuck.is_some() && rack.includes(record, name);
    world.pods.iter().any(is_stuck) || !broken_on_the_present_template(world, record).is_empty()
}

/// How many evictions beyond the first the pilots' own PodDisruptionBudget must allow. That lasts until the last one is made,
/// but not while they are held up.
pub fn further_evictions(world: &ObservedState) -> usize {
    let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return 0 };
    let Some(rack) = RackRestart::open_in(record) else { return 0 };
    let is_evicting = rack.pods.iter().any(|(name, old)| pod_to_evict(world, name, old).is_some());
    let is_held_up = || {
        world.is_paused()
            || !world.policy.rollout.is_by_rack()
            || has_failed(world, record, rack)
            || away(world, record, None).keys().any(|name| !rack.includes(record, name))
    };
    if is_evicting && !is_held_up() { rack.pods.len() } else { 0 }
}

/// Whether the pilots are still raising that budget.
pub(crate) fn awaits_budget(world: &ObservedState) -> bool {
    world.budget_raised_for.is_some_and(|evictions| evictions < further_evictions(world))
}

/// Whether a coordinator may have raised that budget for a rack.
pub fn may_have_raised_budget(world: &ObservedState) -> bool {
    world.record.as_ref().is_some_and(|facts| facts.record.rack_restart.is_some())
}
