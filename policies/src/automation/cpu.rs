//! Rules that change the members' CPU. They record their choice on the StatefulSet, and the pods are then resized in place.
//!
//! Adding CPU protects the database, so it waits for no maintenance window, operation or member that is down.

use super::{Change, cooled_down, refuse, sample, scale, wait};
use crate::assess::rollout;
use crate::guard::{Blocked, Check};
use crate::policy::automation::{CpuStep, Outcome, ScaleRule, Step, Truth};
use crate::policy::scaling::Millicores;
use crate::policy::schedule::rfc3339;
use crate::world::resize::{CPU_BY_RULE, CPU_CHANGED_AT};
use crate::world::{Context, ObservedState, SetFacts};
use protocol::id::PilotName;
use serde_json::json;

/// The smallest limit that the kernel enforces.
const LEAST_MILLICORES: u64 = 10;

/// The CPU request of a StatefulSet's members.
#[derive(Clone, Copy)]
struct Request<'a> {
    set: &'a SetFacts,
    declared: u64,
    present: u64,
}

pub(super) fn add<'a>(cx: &Context<'a>, rule: &ScaleRule, step: CpuStep) -> Result<Option<Change<'a>>, Blocked> {
    first_change(cx, rule, |request| {
        let max = step.bound.map_or(request.declared, |bound| bound.0);
        if request.present >= max {
            let setting = if rule.is_short_form { "scale.cpu.max" } else { "addCpu.max" };
            wait(Some(format!("cannot add CPU: `{setting}` is {}", Millicores(max))))?;
        }
        last_change_arrived(cx, request.set)?;
        let more = request.present.saturating_mul(step.percent.into()).div_ceil(100);
        Ok(request.present.saturating_add(more).min(max))
    })
}

pub(super) fn remove<'a>(cx: &Context<'a>, rule: &ScaleRule, step: CpuStep) -> Result<Option<Change<'a>>, Blocked> {
    let Context { world, record, .. } = *cx;
    first_change(cx, rule, |request| {
        let min = step.bound.map_or(request.declared, |bound| bound.0).max(LEAST_MILLICORES);
        if request.present <= min {
            return Ok(request.present);
        }
        wait(opposing_rule(world, rule))?;
        // The load during these says little about the load afterwards.
        wait(scale::unsettled(world, record))?;
        wait(rollout::is_due(world, record).then(|| "waiting for the rolling restart".to_owned()))?;
        let less = request.present.saturating_mul(step.percent.into()).div_ceil(100);
        Ok(request.present.saturating_sub(less).max(min))
    })
}

/// Applies `choose` to the first StatefulSet for which it gives another request. A pool at its bound holds up no other.
fn first_change<'a>(
    cx: &Context<'a>,
    rule: &ScaleRule,
    choose: impl Fn(Request<'a>) -> Result<u64, Blocked>,
) -> Result<Option<Change<'a>>, Blocked> {
    let world = cx.world;
    let sets: Vec<&SetFacts> = if world.racks.fixed_total().is_some() {
        let sample = sample(world);
        let is_true = |name: &str| rule.covers(name) && rule.evaluate(&sample.limited_to(Some(name))) == Truth::True;
        world.sets().filter(|set| is_true(&set.object.name)).collect()
    } else {
        vec![&world.set]
    };
    let mut result = Ok(None);
    for set in sets {
        match request_of(set).and_then(|request| Ok((request, choose(request)?))) {
            Ok((request, to)) if to == request.present => {}
            Ok((request, to)) => {
                cooled_down(world, &rule.step)?;
                return Ok(Some(change(world, request, to)));
            }
            Err(blocked) => result = Err(blocked),
        }
    }
    result
}

fn request_of(set: &SetFacts) -> Result<Request<'_>, Blocked> {
    let declared = set.declared_cpu().ok_or_else(|| {
        refuse(format!(
            "cannot change the CPU of {}: its database container needs `resources.requests.cpu`, and may have no \
             `resourceFieldRef` or `resizePolicy` that restarts it",
            set.object.name
        ))
    })?;
    Ok(Request { set, declared, present: set.cpu_by_rule().unwrap_or(declared) })
}

fn change<'a>(world: &ObservedState, request: Request<'a>, to: u64) -> Change<'a> {
    let Request { set, declared, present } = request;
    let chosen = (to != declared).then(|| format!("{} to {}", Millicores(declared), Millicores(to)));
    let annotations = json!({ CPU_BY_RULE: chosen, CPU_CHANGED_AT: world.clock.map(rfc3339) });
    let name = &set.object.name;
    Change {
        set,
        patch: json!({ "metadata": { "annotations": annotations } }),
        description: format!("changing the CPU request of {name} from {} to {}", Millicores(present), Millicores(to)),
    }
}

/// A member that has not got its CPU stays busy, and would drive the request up to the bound. But a replica on a full node must
/// not keep CPU from the primary.
fn last_change_arrived(cx: &Context<'_>, set: &SetFacts) -> Check {
    let Context { world, record, .. } = *cx;
    let has_primary = world.traits.has_primary && record.members.keys().any(|name| world.is_leader(name));
    let lags = |name: &&PilotName| {
        let is_covered = world.racks.fixed_total().is_none() || name.set() == set.object.name;
        let counts = if has_primary { world.is_leader(name) } else { world.live_report(name).is_some() };
        let open = world.pods.get(*name).and_then(|pod| world.open_resize(pod));
        // A lower limit may be held back precisely because more CPU is needed.
        is_covered && counts && open.is_some_and(|open| open.resize.tighter_cpu_limit().is_none())
    };
    wait(record.members.keys().find(lags).map(|name| format!("waiting until {name} has been resized")))
}

/// The rule that may want to add CPU, which wins.
fn opposing_rule(world: &ObservedState, rule: &ScaleRule) -> Option<String> {
    let rules = world.policy.all_rules();
    let mut others = rules.iter().filter(|other| matches!(other.step, Step::AddCpu(_)) && rule.overlaps(other));
    let other = others.find(|other| world.rules.outcomes.get(&other.name) != Some(&Outcome::False))?;
    Some(format!("rule {}, which adds CPU, is true or unknown", other.name))
}

/// Removes the annotation once the user has chosen another request, so that it cannot apply again later.
pub(super) fn forget_superseded(world: &ObservedState) -> Option<Change<'_>> {
    let set = world.sets().find(|set| set.automation.cpu_by_rule.is_some() && set.cpu_by_rule().is_none())?;
    Some(Change {
        set,
        patch: json!({ "metadata": { "annotations": { CPU_BY_RULE: null } } }),
        description: format!("removing {CPU_BY_RULE}, which does not fit the CPU request of the pod template"),
    })
}

/// Gives a further rack the choice that is recorded on the first. Pools change separately.
pub(super) fn align_racks(world: &ObservedState) -> Option<Change<'_>> {
    let chosen = world.set.automation.cpu_by_rule.as_ref();
    let lags = |set: &&SetFacts| {
        set.automation.cpu_by_rule.as_ref() != chosen && set.declared_cpu() == world.set.declared_cpu()
    };
    let set = world.sets().find(lags).filter(|_| world.racks.fixed_total().is_none())?;
    Some(Change {
        set,
        patch: json!({ "metadata": { "annotations": { CPU_BY_RULE: chosen } } }),
        description: format!("giving {} the CPU request of {}", set.object.name, world.set.object.name),
    })
}
