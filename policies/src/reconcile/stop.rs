//! Stops and starts the additional StatefulSets together with the first.
//!
//! None of this can wait for a majority, because most voters have no pod. No member is decommissioned by it.

use crate::assess::size::{held_by, with_whom_is_replaced};
use crate::plan::{Action, Decision, Plan, Rule};
use crate::world::declared_size::MEMBERS;
use crate::world::{ObservedState, Outranked, Owned, SetFacts, Size, WANTED_SIZE};
use protocol::report::Role;
use serde_json::json;

/// Scales the next StatefulSet of a stopped cluster to zero. The coordinator's own comes last.
pub(crate) fn stop(world: &ObservedState) -> Decision {
    let leads = |role: &Role| matches!(role, Role::Coordinator { epoch, .. } if *epoch == world.epoch);
    let own = world.pilots.iter().find(|(_, pilot)| leads(&pilot.report.mesh.role)).map(|(name, _)| name.set());
    let next = world.sets().filter(|set| set.replicas > 0).min_by_key(|set| own == Some(&set.object.name));
    let plan = next.map(|set| scale(world, set, 0, "the cluster is stopping")).transpose()?.flatten();
    Ok(plan.unwrap_or_else(|| {
        Plan::default().wait(
            &world.set.object.name,
            Rule::Stopped,
            "the replica count is 0: all members drain and stop",
        )
    }))
}

/// Gives the members their pods back, if the cluster was started with too few for a majority. Helm starts it with one.
pub(crate) fn start(world: &ObservedState) -> Result<Option<Plan>, Outranked> {
    let owns_replicas = world.was_stopped || world.set.requests.contains_key(MEMBERS);
    let Some(record) = world.record.as_ref().map(|facts| &facts.record).filter(|_| owns_replicas) else {
        return Ok(None);
    };
    if record.roster.iter().filter(|voter| world.declares(&voter.name)).count() * 2 > record.roster.len() {
        return Ok(None);
    }
    let mut sizes = world.sets().map(|set| (set, set.including(with_whom_is_replaced(record))));
    match sizes.find(|(set, needed)| set.replicas < *needed) {
        Some((set, needed)) => scale(world, set, needed, "the cluster is starting with its recorded members"),
        None => Ok(None),
    }
}

fn scale(world: &ObservedState, set: &SetFacts, replicas: u32, why: &str) -> Result<Option<Plan>, Outranked> {
    let owned = Owned::Rack(set.object.name.clone());
    if world.corrections_paused.contains_key(&owned) {
        return Ok(None);
    }
    let mut patch = json!({ "spec": { "replicas": replicas } });
    // Otherwise a spare would count as a member that the user has requested.
    let requested = world.record.as_ref().map_or(replicas, |facts| held_by(&facts.record, set));
    if let Some(note) = (Size { now: replicas, wanted: requested }).annotation() {
        patch["metadata"] = json!({ "annotations": { WANTED_SIZE: note } });
    }
    let act = Action::Correct(owned, set.object.target(world.epoch)?, patch);
    Ok(Some(Plan::default().act(
        act,
        &set.object.name,
        Rule::Stopped,
        format!("{why}: setting the replica count to {replicas}"),
    )))
}
