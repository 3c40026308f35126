//! Gives running pods the CPU and memory that the template and the rules want.
//!
//! That disturbs no client, so it waits for no window, operation or other member. Only a lower CPU limit goes to one member at a time.
//! What cannot change in place is left to the rolling restart, unless a new pod might not start with it either.

use crate::assess::availability;
use crate::plan::condition::RESIZE_BLOCKED;
use crate::plan::{Action, Plan, Rule, Verdict};
use crate::policy::scaling::Millicores;
use crate::world::amounts::Resize;
use crate::world::resize::{CPU_BY_RULE, NO_SUPPORT, OpenResize, ResizeStage};
use crate::world::{Context, ObservedState, Outranked, PodFacts};
use protocol::health::bottleneck::BottleneckCause;
use protocol::id::PilotName;
use std::time::Duration;

/// How long a member must serve with a lower CPU limit at least. It reports throttling only after half a minute of it.
const SHORTEST_TRIAL: Duration = Duration::from_mins(1);

enum Next {
    Record,
    Request,
    LeaveToRestart(String),
    AwaitKubelet,
    AwaitOthers(String),
    /// The reason, with its remedy.
    Blocked(String),
}

/// Takes the next step of some pod's resize, or reports the first one that is blocked.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let world = cx.world;
    let mut blocked = None;
    let mut pods: Vec<_> = world.pods.iter().filter(|(_, pod)| !pod.terminating).collect();
    // The primary is the member that most often lacks CPU.
    pods.sort_by_key(|(name, _)| !world.is_leader(name));
    for (name, pod) in pods {
        let Some(open) = world.open_resize(pod) else { continue };
        if !open.container.is_running || world.restart_for_resources(pod).is_some() {
            continue;
        }
        let resize = &open.resize;
        let target = || pod.object.target(world.epoch);
        let (recorded, rule, fact) = match next(cx, name, pod, &open) {
            Next::Record => (resize.clone(), Rule::StampFirst, "recording its new resources on its pod".to_owned()),
            Next::Request => {
                let container = open.container.name.clone();
                let action = Action::ResizePod { pod: target()?, container, resources: resize.to() };
                let fact = format!("resizing its pod in place: {resize}");
                return Ok(Some(plan.clone().act(action, name, Rule::SettingsApplied, fact)));
            }
            Next::LeaveToRestart(why) => {
                let fact = format!("its new resources need a restart: {why}");
                (Resize { restart: Some(why), ..resize.clone() }, Rule::RollInBudget, fact)
            }
            Next::AwaitKubelet => {
                // The kubelet of an unreachable member may be gone for good.
                if world.live_report(name).is_some() {
                    plan.note(Verdict::Wait, name, Rule::SettingsApplied, "waiting for its kubelet to resize the pod");
                }
                continue;
            }
            Next::AwaitOthers(why) => {
                plan.note(Verdict::Wait, name, Rule::Settle, why);
                continue;
            }
            Next::Blocked(why) => {
                blocked.get_or_insert_with(|| format!("{name} keeps running without its resize ({resize}): {why}"));
                continue;
            }
        };
        // A pod that takes no annotation must not hold up the rest of the coordinator's work.
        if let Some(why) = world.evictions_refused.get(&pod.object.uid) {
            blocked.get_or_insert_with(|| format!("the resize of {name} cannot be recorded on its pod: {why}"));
            continue;
        }
        let action = Action::RecordResize { pod: target()?, resize: Box::new(recorded) };
        return Ok(Some(plan.clone().act(action, name, rule, fact)));
    }
    cx.update_condition(plan, RESIZE_BLOCKED, blocked, None)
}

fn next(cx: &Context<'_>, name: &PilotName, pod: &PodFacts, open: &OpenResize) -> Next {
    let world = cx.world;
    let OpenResize { resize, container, stage, is_by_rule } = open;
    if container.status.is_none() && *is_by_rule {
        return Next::Blocked(format!("{NO_SUPPORT}. Change `resources` instead"));
    }
    let refusal = world.resizes_refused.get(&pod.object.uid).filter(|refusal| refusal.to == resize.to());
    match (stage, refusal) {
        (ResizeStage::Unrecorded, _) if needs_restart_for_memory(world, name, resize) => {
            Next::LeaveToRestart("the server takes its memory size at its start".to_owned())
        }
        (ResizeStage::Unrecorded, _) => hold_tighter_limit(cx, name, resize).unwrap_or(Next::Record),
        (ResizeStage::Recorded, Some(refusal)) if refusal.allows_new_pod && !is_by_rule => {
            Next::LeaveToRestart(refusal.why.clone())
        }
        (ResizeStage::Recorded, Some(refusal)) if !refusal.is_due_again => {
            let undo = if *is_by_rule {
                format!("the rule and the annotation {CPU_BY_RULE}")
            } else {
                "the change".to_owned()
            };
            Next::Blocked(format!("{}. Fix that, or remove {undo}", refusal.why))
        }
        (ResizeStage::Recorded, _) => Next::Request,
        (ResizeStage::Requested, _) => match &container.obstacle {
            Some(why) if container.needs_new_pod && *is_by_rule => Next::Blocked(format!(
                "{why}. A rule cannot change the CPU on such a node: remove `scale.cpu` or the rule, and the annotation \
                 {CPU_BY_RULE}, and change `resources` instead"
            )),
            Some(_) if container.needs_new_pod => Next::AwaitKubelet,
            Some(why) => Next::Blocked(format!(
                "{why}. Make room on its node, request less, or move it to a node with room by `pilot restart`"
            )),
            None => Next::AwaitKubelet,
        },
    }
}

/// A limit that is too low stops a server. So each member must serve with it before the next gets it, and the primary goes last.
fn hold_tighter_limit(cx: &Context<'_>, name: &PilotName, resize: &Resize) -> Option<Next> {
    let world = cx.world;
    let limit = resize.tighter_cpu_limit()?;
    let unavailable = availability::away(world, cx.record, None);
    let trial = cx.limits.rollout.settle.max(SHORTEST_TRIAL);
    let mut awaited = None;
    for (other, pod) in world.pods.iter().filter(|(other, pod)| *other != name && !pod.terminating) {
        let has_limit = pod.container.is_running && pod.container.spec.cpu.limit == Some(limit);
        if has_limit && let Some(why) = unavailable.get(other) {
            let limit = Millicores(limit);
            return Some(Next::Blocked(format!(
                "{other} has the CPU limit of {limit} already, and {why}. If it stays so, raise the limit"
            )));
        }
        if has_limit && is_throttled(world, other) {
            let limit = Millicores(limit);
            return Some(Next::Blocked(format!(
                "{other} has the CPU limit of {limit} already, and is throttled by it. Raise the limit, or apply it anyway \
                 with `pilot restart`"
            )));
        }
        let open = world.open_resize(pod).filter(|open| open.resize.tighter_cpu_limit().is_some());
        let goes_first = match open {
            Some(open) if open.container.is_running => open.stage != ResizeStage::Unrecorded || world.is_leader(name),
            Some(_) | None => false,
        };
        let resized_at = pod.resize.as_ref().and_then(|resize| resize.at);
        let age = world.clock.zip(resized_at).map(|(now, at)| now.abs_diff(at));
        if goes_first || (has_limit && age.is_some_and(|age| age < trial.as_secs())) {
            awaited = Some(other);
        }
    }
    let other = awaited?;
    let trial = humantime::format_duration(trial);
    Some(Next::AwaitOthers(format!("its lower CPU limit waits until {other} has served with it for {trial}")))
}

/// A starved server can answer its probes for a minute before it fails them.
fn is_throttled(world: &ObservedState, name: &PilotName) -> bool {
    let mut bottlenecks = world.health(name).into_iter().flat_map(|health| &health.bottlenecks);
    bottlenecks.any(|bottleneck| bottleneck.cause == BottleneckCause::CpuLimit)
}

fn needs_restart_for_memory(world: &ObservedState, name: &PilotName, resize: &Resize) -> bool {
    let report = world.health(name).and_then(|health| health.memory);
    if report.is_some_and(|report| report.online) {
        return false;
    }
    let limit = resize.to().memory.limit;
    // Someone else may have given the pod the template's new limit already.
    let is_new = resize.wanted.memory.limit != resize.was.memory.limit;
    let is_unused = report.is_some_and(|report| Some(report.sized_for_mib) != limit.map(|bytes| bytes >> 20));
    limit != resize.from.memory.limit || (is_new && is_unused)
}
