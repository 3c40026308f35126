//! Takes the pods of a scale-out away during a rollout, if they cannot start.
//!
//! Such a pod uses up the PodDisruptionBudget. If it waits for a node, it could also take the one that a restarting member has
//! just left. The requested size is noted beside the replica count meanwhile, and applies again after the rollout.

use crate::assess::{rollout, size};
use crate::plan::{Action, Plan, Rule, Verdict};
use crate::world::{Context, Outranked, Owned, PodFacts, SetFacts, Size, WANTED_SIZE};
use protocol::id::PilotName;
use protocol::record::spares::vacancies;
use protocol::record::{ClusterState, OperationKind};
use serde_json::json;
use std::time::Duration;

/// A rollout that has not gone on this long after `rollout.settle` waits for something else, and lets the scale-out try again.
const ROLLOUT_RESTS: Duration = Duration::from_mins(2);
const WHY: &str = "its new pods could not start, and would hold up the rolling restart";

/// Records the start or the end of the postponement.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, limits, .. } = *cx;
    let is_restarting =
        record.intent.as_ref().is_some_and(|intent| matches!(intent.kind, OperationKind::Restart { .. }));
    // The pods beyond the members may be spares then.
    let is_complete = || record.spares.0.is_empty() && vacancies(record).is_empty();
    if !record.scale_out_postponed {
        if !is_restarting
            || !world.pods.iter().any(|(name, pod)| is_stuck_beyond_members(cx, name, pod))
            || !is_complete()
        {
            return Ok(None);
        }
        let postpone = |record: &mut ClusterState| record.scale_out_postponed = true;
        return cx
            .write(plan.clone(), postpone, Rule::RollInBudget, format!("postponing the scale-out: {WHY}"))
            .map(Some);
    }
    // After any change of a StatefulSet, no pod counts as outdated until its controller has observed that.
    let is_unobserved = world.sets().any(|set| set.revision.is_none());
    let is_between_restarts = record.intent.is_none()
        && (is_unobserved || rollout::is_due(world, record))
        && world.quiet_for < limits.rollout.settle.saturating_add(ROLLOUT_RESTS);
    if (is_restarting || is_between_restarts) && is_complete() {
        return Ok(None);
    }
    let resume = |record: &mut ClusterState| record.scale_out_postponed = false;
    cx.write(plan.clone(), resume, Rule::RollInBudget, "scaling no longer waits for the rolling restart").map(Some)
}

fn is_stuck_beyond_members(cx: &Context<'_>, name: &PilotName, pod: &PodFacts) -> bool {
    if !pod.untouched || pod.stuck.is_none() {
        return false;
    }
    let Some((set, ordinal)) = cx.world.set_of(name).zip(name.ordinal()) else { return false };
    set.would_be_beyond(size::held_by(cx.record, set), ordinal)
}

/// The size that this StatefulSet has instead of `size`, if its scale-out is postponed. It keeps at least `kept` pods.
pub(super) fn postponed_size(cx: &Context<'_>, set: &SetFacts, size: Size, kept: u32) -> Option<Size> {
    // A first StatefulSet without replicas would stop the cluster.
    let least = u32::from(set.object.name == cx.world.set.object.name);
    let now = size::held_by(cx.record, set).max(kept).max(least);
    (cx.record.scale_out_postponed && now < size.wanted).then_some(Size { now, ..size })
}

/// Gives it that size.
pub(super) fn hold(cx: &Context<'_>, plan: &mut Plan, set: &SetFacts, size: Size) -> Result<Option<Plan>, Outranked> {
    let owned = Owned::Rack(set.object.name.clone());
    let fact = format!("scaling to {} members is postponed: {WHY}", size.wanted);
    if (set.replicas, set.noted) == (size.now, Some(size)) || cx.world.corrections_paused.contains_key(&owned) {
        plan.note(Verdict::Wait, &set.object.name, Rule::RollInBudget, fact);
        return Ok(None);
    }
    let patch = json!({
        "metadata": { "annotations": { WANTED_SIZE: format!("{} of {}", size.wanted, size.now) } },
        "spec": { "replicas": size.now },
    });
    let act = Action::Correct(owned, set.object.target(cx.world.epoch)?, patch);
    Ok(Some(plan.clone().act(act, &set.object.name, Rule::RollInBudget, fact)))
}
