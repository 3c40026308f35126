//! Recreates outdated pods whose database is not running. This needs no restart operation.

use crate::assess::rollout::disk_would_go;
use crate::assess::{availability, upgrade};
use crate::plan::{Act, Plan, Rule};
use crate::world::{Outranked, PodFacts, World};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterRecord, Intent, IntentKind};

/// A pod that has never run, or whose database is held because its version does not fit its data, of a template that the set
/// no longer has: what kept it from running may have been mended since, and nobody but us makes it anew. Nothing runs in it,
/// so nothing is lost with it, whatever is under way; and as the write names the version that was read, it is still so when
/// it is done. This alone is done without a majority of the roster too: where the majority is in such pods, nobody else could
/// ever heal the cluster.
pub(crate) fn make_anew_what_never_ran(plan: &Plan, world: &World) -> Result<Option<Plan>, Outranked> {
    let running = upgrade::running(world);
    for name in world.declared() {
        let idle = |pod: &PodFacts| pod.untouched || upgrade::refused_beside(world, &running, &name).is_some();
        if world.pods.get(&name).is_some_and(idle)
            && !world.set_of(&name).zip(name.ordinal()).is_some_and(|(set, ordinal)| set.keeps_back(ordinal))
            && let Some(plan) = make_anew(plan, world, &name)?
        {
            return Ok(Some(plan));
        }
    }
    Ok(None)
}

/// Likewise, under an open operation, the pod of whoever crashes again and again, or whose join broke off, or who answers nobody: the
/// operation waits for it, and it may need what the template says now. The one that is being restarted is the operation's own.
pub(crate) fn make_anew_what_crashes(
    plan: &Plan,
    world: &World,
    record: &ClusterRecord,
    intent: &Intent,
) -> Result<Option<Plan>, Outranked> {
    let restarted = match &intent.kind {
        IntentKind::Restart { member, .. } => Some(&member.name),
        IntentKind::Form { .. } | IntentKind::Join { .. } | IntentKind::Leave { .. } | IntentKind::Replace { .. } => {
            None
        }
    };
    // Who hangs may go on one day; in a pod of a template on which others do not come up it would not.
    let in_vain = |name: &PilotName| {
        availability::hangs(world, name)
            && availability::serves_nobody(world, record, name)
            && availability::broken_on_the_present_template(world, record).is_empty()
            && upgrade::template_refused(world, &upgrade::offered(world), name).is_none()
    };
    for name in world.declared() {
        let phase = world.live_report(&name).map(|report| report.database.phase);
        let ends = matches!(phase, Some(DatabasePhase::CrashLooping | DatabasePhase::JoinFailed));
        if (ends || in_vain(&name))
            && restarted != Some(&name)
            && !world.set.rolls_itself
            && let Some(plan) = make_anew(plan, world, &name)?
        {
            return Ok(Some(plan));
        }
    }
    Ok(None)
}

/// Likewise the pod of whoever is about to be started as a new member: it might not come up in this one, and would have to be restarted
/// at once where it does.
pub(crate) fn make_anew_before_a_start(
    plan: &Plan,
    world: &World,
    record: &ClusterRecord,
    name: &PilotName,
) -> Result<Option<Plan>, Outranked> {
    let in_vain = !availability::broken_on_the_present_template(world, record).is_empty()
        || upgrade::template_refused(world, &upgrade::offered(world), name).is_some();
    if world.set.rolls_itself || in_vain { Ok(None) } else { make_anew(plan, world, name) }
}

/// Ends a pod whose database does not serve, so that another one is made from the set's present template; nothing where it is of that
/// already, is ending, or was not let go a moment ago.
pub(crate) fn make_anew(plan: &Plan, world: &World, name: &PilotName) -> Result<Option<Plan>, Outranked> {
    let Some(pod) = world.pods.get(name).filter(|p| !p.terminating && world.is_outdated(p)) else {
        return Ok(None);
    };
    if world.evictions_refused.contains_key(&pod.object.uid) || disk_would_go(world, name).is_some() {
        return Ok(None);
    }
    let target = pod.object.target(world.epoch)?;
    let plan = plan.clone();
    if pod.object.stamp < world.epoch {
        return Ok(Some(plan.act(
            Act::StampPod(target),
            name,
            Rule::StampFirst,
            "recording the current coordinator's epoch on its pod",
        )));
    }
    let fact = "recreating its pod: the database is not running and the pod template has changed";
    Ok(Some(plan.act(Act::Evict(target), name, Rule::RollInBudget, fact)))
}
