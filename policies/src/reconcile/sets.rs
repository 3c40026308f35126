//! Creates the StatefulSets of additional racks and keeps them in sync with the first.

use super::drift;
use crate::assess::racks::recorded;
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Drift, ObservedState, Outranked, Owned, PoolSize};
use protocol::id::PilotName;
use serde_json::Value;

/// Makes the next set that is missing, or brings one in step with the first.
pub(crate) fn follow(plan: &mut Plan, world: &ObservedState) -> Result<Option<Plan>, Outranked> {
    if let Some(why) = &world.racks.refused {
        plan.note(Verdict::Refuse, &world.set.object.name, Rule::OneSetPerRack, why);
    }
    for (set, drift) in &world.racks.drift {
        let holds_pods = !drift.is_of_owner_only();
        let (owned, mut drift) = (Owned::Rack(set.clone()), drift.clone());
        if let Drift::Missing(object) = &mut drift
            && let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut)
        {
            spec.insert("replicas".to_owned(), first_size(world, set).into());
        }
        if let Some(plan) = drift::correct(plan, world, &owned, drift)? {
            return Ok(Some(plan));
        }
        if let Some(why) = world.corrections_paused.get(&owned).filter(|_| holds_pods) {
            let fact = format!("it differs from the first StatefulSet, so its pods are not restarted: {why}");
            plan.note(Verdict::Wait, owned, Rule::OneSetPerRack, fact);
        }
    }
    Ok(None)
}

/// The size with which a set is made: its members return, and pods that outlived it are taken in. New members come as the size is given,
/// which takes a majority; but before the founding all are there, since each is asked whether its volume is empty.
fn first_size(world: &ObservedState, set: &str) -> u32 {
    let known = world.record.iter().flat_map(|facts| recorded(&facts.record)).chain(world.pods.keys());
    let last = known.filter(|name| name.set() == set).filter_map(PilotName::ordinal).max();
    let founders = match world.racks.size_of(set) {
        _ if world.record.is_some() => 0,
        PoolSize::Fixed(size) => size,
        PoolSize::Share => world.racks.desired_size(set, world.requested_size().unwrap_or(0)).max(1),
    };
    last.map_or(0, |last| last.saturating_add(1)).max(founders)
}
