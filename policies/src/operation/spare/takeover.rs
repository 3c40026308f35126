//! In a token ring, the spare takes over the tokens of the member that is down.
//!
//! It is the ordinary replacement, with its cleanup, repair and guards, but in another pod. The start gate takes the place of the
//! user's word that the old server never runs again.

use super::RULE;
use crate::assess::jobs::is_supported;
use crate::assess::peers::{line_of, rings};
use crate::assess::recovery::repair_after_return;
use crate::assess::spares::{awaits_takeover, returned, take_over};
use crate::assess::{rollout, size};
use crate::guard::{self, Blocked};
use crate::operation::{join, replace};
use crate::plan::record::open;
use crate::plan::retirement::retire;
use crate::plan::{Action, Decision, Plan};
use crate::reconcile::pods;
use crate::world::{Context, Outranked};
use protocol::database::DatabasePhase;
use protocol::id::{PilotName, Voter};
use protocol::job::JobKind;
use protocol::launcher::start_gate::CLOSES_WITHIN;
use protocol::record::spares::{GatedMembers, vacancies};
use protocol::record::{ClusterState, OperationKind};

/// A pod of the same StatefulSet that has returned, or else the first above the wanted size that has no member.
pub(super) fn choose_pod(cx: &Context<'_>, name: &PilotName) -> Option<PilotName> {
    if let Some(idle) = returned(cx.world, cx.record).into_iter().find(|pod| pod.set() == name.set()) {
        return Some(idle.clone());
    }
    let set = cx.world.set_of(name)?;
    let first = set.start.checked_add(size::wanted(cx).of(name.set()))?;
    let mut pods = (first..u32::MAX).map_while(|ordinal| PilotName::parse(&format!("{}-{ordinal}", name.set())).ok());
    pods.find(|pod| !cx.record.members.contains_key(pod))
}

/// Records whose launchers heed the start gate. A member that is down can no longer tell.
pub(crate) fn record_gates(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let recorded = &record.gated_members;
    let mut gated = GatedMembers::default();
    if take_over(world) && world.policy.replace.delay().is_some() {
        for (name, member) in &record.members {
            let reported = world.health(name).and_then(|health| health.start_gate);
            if reported.unwrap_or(recorded.0.contains(&member.identity)) {
                gated.0.insert(member.identity.clone());
            }
        }
    }
    if gated == *recorded {
        return Ok(None);
    }
    let fact = format!("{} of {} members can be replaced by a spare", gated.0.len(), record.members.len());
    cx.write(plan.clone(), |record| record.gated_members = gated, RULE, fact).map(Some)
}

/// Retires the member and opens its replacement in the spare's pod, once all guards pass.
pub(crate) fn begin(cx: &Context<'_>, plan: Plan) -> Decision {
    let Some(dead) = awaits_takeover(cx.world, cx.record) else { return Ok(plan) };
    let Some(spare) = cx.record.spares.0.get(dead.name).and_then(|spare| spare.pod.clone()) else { return Ok(plan) };
    let claim = match join::claim_for_takeover(cx, &spare) {
        Ok(claim) => claim.clone(),
        Err(Blocked { rule, why, .. }) => return Ok(plan.wait(spare, rule, why)),
    };
    let checked = guard::version_fits(cx, &spare)
        .and_then(|()| replace::may_replace(cx, &dead, &[dead]))
        .and_then(|()| guard::settled(cx, CLOSES_WITHIN));
    if let Err(blocked) = checked {
        return Ok(blocked.explain(plan, dead.name));
    }
    let fact = format!(
        "{} is down, and the other members are repaired: retiring it, so that {spare} takes over its tokens. Its pod and \
         its PVC stay",
        dead.name
    );
    let kind = OperationKind::Replace { joiner: Voter { name: spare, claim }, identity: dead.member.identity.clone() };
    let change = |record: &mut ClusterState| {
        retire(record, dead.name);
        open(record, cx.world, kind);
    };
    cx.write(plan, change, RULE, fact)
}

/// Closes an operation that waits for the member itself, and has moved no data.
pub(crate) fn close_stuck_operation(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let (Some(intent), Some(dead)) = (&cx.record.intent, awaits_takeover(cx.world, cx.record)) else { return Ok(None) };
    let is_harmless =
        matches!(intent.kind, OperationKind::Restart { .. } | OperationKind::Decommission { granted: false, .. });
    if !is_harmless || intent.kind.subject().name != *dead.name || cx.world.patience {
        return Ok(None);
    }
    let fact = format!("operation {} is cancelled: {} is down, and its spare takes over", intent.operation, dead.name);
    cx.close_operation(plan.clone(), RULE, fact).map(Some)
}

/// Evicts a joiner whose bootstrap may wait for the member forever. In its next pod, the join gives way to the takeover.
pub(crate) fn interrupt_join(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(OperationKind::Join { joiner, .. }) = record.intent.as_ref().map(|intent| &intent.kind) else {
        return Ok(None);
    };
    let name = &joiner.name;
    let (Some(dead), Some(pod)) = (awaits_takeover(world, record), world.pods.get(name)) else { return Ok(None) };
    let is_bootstrapping = world.live_report(name).is_some_and(|report| {
        let phase = report.database.phase;
        !report.database.wants_start
            && matches!(phase, DatabasePhase::Joining | DatabasePhase::JoinFailed | DatabasePhase::CrashLooping)
    });
    let must_stay =
        world.evictions_refused.contains_key(&pod.object.uid) || rollout::disk_would_go(world, name).is_some();
    if !is_bootstrapping || pod.terminating || must_stay {
        return Ok(None);
    }
    if pod.object.stamp < world.epoch {
        return pods::stamp_pod(plan.clone(), world, name, pod).map(Some);
    }
    let fact = format!("evicting its pod: it joins again once a spare has taken over from {}", dead.name);
    Ok(Some(plan.clone().act(Action::Evict(pod.object.target(world.epoch)?), name, RULE, fact)))
}

/// Orders a repair if the retired server is up during the takeover. It may then acknowledge writes that the spare does not get.
pub(crate) fn watch_old_server(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(identity) = record.intent.as_ref().and_then(|intent| intent.kind.replaces()) else { return Ok(None) };
    let Some((name, _)) = vacancies(record).into_iter().find(|(_, (retired, _))| *retired == identity) else {
        return Ok(None);
    };
    let mut lines = rings(world, record, name).filter_map(|(_, ring)| line_of(ring, identity));
    let is_up = lines.any(|line| line.up == Some(true));
    if !is_up || record.jobs.recovery.owed.is_some() || !is_supported(world, JobKind::FullRepair) {
        return Ok(None);
    }
    let fact = format!("the retired server of {name} is up: all tables will be repaired once its spare has joined");
    cx.write(plan.clone(), |record| repair_after_return(world, record, name), RULE, fact).map(Some)
}
