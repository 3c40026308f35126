//! Recreates outdated pods whose database is not running. This needs no restart operation.

use crate::assess::availability::{broken_on_the_present_template, hangs, serves_nobody};
use crate::assess::{rollout, upgrade};
use crate::plan::{Action, Decision, Plan, Rule};
use crate::world::{Context, ObservedState, Outranked, PodFacts};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::OperationKind;

/// Recreates an outdated pod that has never run, or whose database is blocked because its version does not fit its data.
///
/// The new template may fix it, and with `OnDelete` nothing else recreates it. Nothing is lost with such a pod, and the
/// eviction names the resource version that was read, so that is still true when it happens. This is therefore also done
/// without a majority, which may be stuck in such pods.
pub(crate) fn recreate_idle(plan: &Plan, world: &ObservedState) -> Result<Option<Plan>, Outranked> {
    let running = upgrade::running(world);
    for name in world.declared() {
        let idle = |pod: &PodFacts| pod.untouched || upgrade::refused_beside(world, &running, &name).is_some();
        if world.pods.get(&name).is_some_and(idle)
            && !world.set_of(&name).zip(name.ordinal()).is_some_and(|(set, ordinal)| set.keeps_back(ordinal))
            && let Some(pod) = recreatable(world, &name)
        {
            return recreate(plan.clone(), world, &name, pod).map(Some);
        }
    }
    Ok(None)
}

/// Recreates an outdated pod whose database is in a crash loop, failed to bootstrap or hangs. The open operation waits
/// for that member, and the new template may fix it. A restart operation handles its own member.
pub(crate) fn recreate_failing(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let restart = record.intent.as_ref().filter(|intent| matches!(intent.kind, OperationKind::Restart { .. }));
    let restarted = restart.map(|intent| &intent.kind.subject().name);
    for name in world.declared() {
        let phase = world.live_report(&name).map(|report| report.database.phase);
        let crashes = matches!(phase, Some(DatabasePhase::CrashLooping | DatabasePhase::JoinFailed));
        // A hanging database may still recover, but not in a pod whose template does not work.
        let is_stuck = || hangs(world, &name) && serves_nobody(world, record, &name) && template_works(cx, &name);
        if (crashes || is_stuck())
            && restarted != Some(&name)
            && !world.set.rolls_itself
            && let Some(pod) = recreatable(world, &name)
        {
            return recreate(plan.clone(), world, &name, pod).map(Some);
        }
    }
    Ok(None)
}

/// The outdated pod of a member that is about to bootstrap, if it should be recreated first. The database might not
/// start in it, and would be restarted at once if it did.
pub(crate) fn outdated_before_bootstrap<'a>(cx: &Context<'a>, name: &PilotName) -> Option<&'a PodFacts> {
    recreatable(cx.world, name).filter(|_| !cx.world.set.rolls_itself && template_works(cx, name))
}

/// Whether nothing suggests that this member would fail to start with the current template.
fn template_works(cx: &Context<'_>, name: &PilotName) -> bool {
    broken_on_the_present_template(cx.world, cx.record).is_empty()
        && upgrade::template_refused(cx.world, &upgrade::offered(cx.world), name).is_none()
}

/// This pod, if it is outdated and an eviction is neither under way, recently refused nor fatal for its volume.
pub(crate) fn recreatable<'a>(world: &'a ObservedState, name: &PilotName) -> Option<&'a PodFacts> {
    let pod = world.pods.get(name).filter(|pod| !pod.terminating && world.is_outdated(pod))?;
    let must_stay =
        world.evictions_refused.contains_key(&pod.object.uid) || rollout::disk_would_go(world, name).is_some();
    if must_stay { None } else { Some(pod) }
}

/// Plans the next step of recreating a pod whose database is not running.
pub(crate) fn recreate(plan: Plan, world: &ObservedState, name: &PilotName, pod: &PodFacts) -> Decision {
    if pod.object.stamp < world.epoch {
        return stamp_pod(plan, world, name, pod);
    }
    let fact = "recreating its pod: the database is not running and the pod template has changed";
    Ok(plan.act(Action::Evict(pod.object.target(world.epoch)?), name, Rule::RollInBudget, fact))
}

/// Writes the fencing token on a pod, so that an earlier coordinator's eviction fails.
pub(crate) fn stamp_pod(plan: Plan, world: &ObservedState, name: &PilotName, pod: &PodFacts) -> Decision {
    let fact = "recording the current coordinator's epoch on its pod";
    Ok(plan.act(Action::StampPod(pod.object.target(world.epoch)?), name, Rule::StampFirst, fact))
}
