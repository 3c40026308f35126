//! Applies a changed pod template, one member or one rack at a time, and within the disruption budget.
//!
//! Pods are evicted, never deleted, so PodDisruptionBudgets apply. The member drains and restarts on its PVC, as after any
//! other termination. If it does not come back, the operation stays open until the template is fixed or reverted. Its pod
//! is then outdated again and is recreated.

mod begin;
mod order;
mod rack;
mod stage;

pub(crate) use begin::{begin, begin_if_unavailable};

use super::{admin, hand_over};
use crate::assess::peers;
use crate::guard::{Blocked, Check};
use crate::plan::{Action, Decision, Plan, Rule};
use crate::policy::Limits;
use crate::reconcile::{pods, sidecar};
use crate::world::{Context, ObservedState, PodFacts};
use protocol::id::{PilotName, Uid};
use protocol::record::rack_restart::RackRestart;
use protocol::record::{ClusterState, Operation, OperationKind};
use stage::Stage;
use std::collections::BTreeSet;

/// What the API says of a pod that two PodDisruptionBudgets select (`pkg/registry/core/pod/storage/eviction.go`).
pub const TWO_BUDGETS: &str = "more than one PodDisruptionBudget";

/// Plans the next step, until the member serves in a new pod and its peers see it up. `old` is the pod to be evicted.
pub(crate) fn advance(cx: &Context<'_>, mut plan: Plan, name: &PilotName, old: &Uid) -> Decision {
    let stage = stage::stage(cx, name, old);
    if let Some(plan) = rack::advance(cx, &mut plan, &stage)? {
        return Ok(plan);
    }
    match stage {
        Stage::ScaledIn => {
            cx.close_operation(plan, Rule::RollInBudget, format!("restart of {name} cancelled: it is being scaled in"))
        }
        Stage::StaysDown => {
            cx.close_operation(plan, Rule::RollInBudget, format!("restart of {name} abandoned: it stays unreachable"))
        }
        Stage::TemplateNotObserved => {
            let why = "waiting for the StatefulSet controller to observe the latest pod template";
            Ok(plan.wait(name, Rule::UnknownHolds, why))
        }
        Stage::TemplateReverted => {
            let fact = format!("restart of {name} cancelled: the pod template was reverted");
            cx.close_operation(plan, Rule::RollInBudget, fact)
        }
        Stage::PvcTerminating(why) => cx.close_operation(plan, Rule::UnknownDataStays, format!("{name}: {why}")),
        Stage::VersionRefused(why) => {
            cx.close_operation(plan, Rule::VersionFits, format!("{name} is not restarted: {why}"))
        }
        Stage::Postponed(Blocked { rule, why, .. }) => {
            cx.close_operation(plan, rule, format!("restart of {name} postponed: {why}"))
        }
        Stage::PodNotFenced(pod) => pods::stamp_pod(plan, cx.world, name, pod),
        Stage::HandingOver(progress) => Ok(hand_over::advance(cx, plan, name, progress, Rule::RollInBudget)),
        Stage::NotPrepared => Ok(admin::prepare_restart(cx, plan, name)),
        Stage::ReadyToEvict(pod) => {
            let act = Action::Evict(pod.object.target(cx.world.epoch)?);
            Ok(plan.act(act, name, Rule::RollInBudget, "evicting its pod to apply the new pod template"))
        }
        Stage::OldPodTerminating => Ok(plan.wait(name, Rule::RollInBudget, "waiting for its old pod to terminate")),
        Stage::NewPodMissing => Ok(plan.wait(name, Rule::RollInBudget, "waiting for its new pod to be created")),
        Stage::Starting { phase, peers } => {
            let phase = phase.map_or("not reporting yet", peers::phase_word);
            Ok(plan.wait(name, Rule::PeersDecide, format!("{name} is {phase} in its new pod{peers}")))
        }
        Stage::TemplateChangedAgain(pod) => {
            let fact = format!("{name} has not come back and the pod template has changed again: recreating its pod");
            cx.write(plan, |record| retarget(record, &pod.object.uid), Rule::RollInBudget, fact)
        }
        Stage::DataLost(why) => cx.close_operation(plan, Rule::ReplaceByApproval, why),
        Stage::FailureTolerated => {
            let fact = format!(
                "{name} failed to start; the rollout continues until {} members have failed (`rollout.stopAfter`)",
                cx.limits.rollout.stop_after
            );
            cx.close_operation(plan, Rule::RollStops, fact)
        }
        Stage::FailedAndScaledIn => {
            let fact = format!("restart of {name} abandoned: it failed to start and is being scaled in");
            cx.close_operation(plan, Rule::RollInBudget, fact)
        }
        Stage::RolloutStopped(why) => Ok(Blocked::refuse(Rule::RollStops, why).explain(plan, name)),
        Stage::Complete => {
            if let Some(rack) = RackRestart::open_in(cx.record) {
                return rack::close(cx, plan, rack.clone());
            }
            let fact = format!("restart of {name} is complete: it is serving in its new pod");
            cx.close_operation(plan, Rule::PeersDecide, fact)
        }
    }
}

/// The number of pods that the pilots have yet to restart, or to give a new pilot image.
pub fn pods_to_update(world: &ObservedState, limits: Limits) -> usize {
    let Some(facts) = &world.record else { return 0 };
    let outdated = order::outdated(&Context::new(limits, world, facts));
    let mut names: BTreeSet<&PilotName> = outdated.iter().map(|member| member.name).collect();
    names.extend(sidecar::awaiting_image(world));
    names.len()
}

/// Makes this the pod that the open restart evicts.
fn retarget(record: &mut ClusterState, uid: &Uid) {
    if let Some(Operation { kind: OperationKind::Restart { pod, .. }, .. }) = &mut record.intent {
        pod.clone_from(uid);
    }
}

/// The API server has not refused to evict this pod recently.
fn eviction_not_refused(cx: &Context<'_>, pod: &PodFacts) -> Check {
    let Some(why) = cx.world.evictions_refused.get(&pod.object.uid) else { return Ok(()) };
    if why.contains(TWO_BUDGETS) {
        let fact = format!("the eviction was refused ({why}). Delete one of those budgets, or narrow its selector");
        return Err(Blocked::refuse(Rule::RollInBudget, fact));
    }
    Err(Blocked::wait(Rule::RollInBudget, format!("the eviction was refused ({why}) and will be retried")))
}

/// Whether this many members that failed to start stop the rollout.
fn stops_rollout(cx: &Context<'_>, failed: usize) -> bool {
    failed >= usize::try_from(cx.limits.rollout.stop_after).unwrap_or(usize::MAX)
}
