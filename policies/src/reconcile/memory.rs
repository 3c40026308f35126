//! Reacts to a memory limit that has changed under a server which cannot follow it, and reports kills for lack of memory.

use crate::plan::condition::{MEMORY_LIMIT_LOWERED, MEMORY_LIMIT_RAISED, OOM_KILLED};
use crate::plan::{Action, Plan, Rule};
use crate::policy::schedule::rfc3339;
use crate::world::{Context, Outranked};
use protocol::health::MemoryReport;
use protocol::id::PilotName;

/// An autoscaler makes small changes often, and every server leaves more room than this.
const TOLERATED_PERCENT: u64 = 10;

fn is_lowered(memory: &MemoryReport) -> bool {
    memory.limit_mib.saturating_mul(100) < memory.sized_for_mib.saturating_mul(100 - TOLERATED_PERCENT)
}

fn is_raised(memory: &MemoryReport) -> bool {
    memory.limit_mib.saturating_mul(100) > memory.sized_for_mib.saturating_mul(100 + TOLERATED_PERCENT)
}

/// Updates a condition, or marks a pod for the rolling restart.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let lowered = first(cx, is_lowered).map(|found| {
        let remedy = if cx.world.set.rolls_itself {
            "raise the limit again, or restart the member"
        } else {
            "a rolling restart follows, unless you raise the limit again"
        };
        format!("{found}, so it can run out of memory: {remedy}")
    });
    let raised = first(cx, is_raised).map(|found| {
        format!("{found}: to use the rest, raise `resources.limits.memory` too, which restarts the members")
    });
    let conditions = [(MEMORY_LIMIT_LOWERED, lowered), (MEMORY_LIMIT_RAISED, raised), (OOM_KILLED, last_kill(cx))];
    for (kind, message) in conditions {
        if let Some(plan) = cx.update_condition(plan, kind, message, None)? {
            return Ok(Some(plan));
        }
    }
    mark(cx, plan)
}

fn memory_of(cx: &Context<'_>, name: &PilotName) -> Option<MemoryReport> {
    cx.world.health(name)?.memory
}

/// Describes the first member of which this is true.
fn first(cx: &Context<'_>, applies: fn(&MemoryReport) -> bool) -> Option<String> {
    cx.record.members.keys().find_map(|name| {
        let MemoryReport { limit_mib, sized_for_mib, .. } = memory_of(cx, name).filter(applies)?;
        Some(format!("the memory limit of {name} is now {limit_mib}Mi, but its server is sized for {sized_for_mib}Mi"))
    })
}

fn last_kill(cx: &Context<'_>) -> Option<String> {
    let kills = cx.record.members.keys().filter_map(|name| Some((cx.world.health(name)?.oom_killed_at?, name)));
    let (at, name) = kills.max()?;
    Some(format!(
        "the database of {name} was OOMKilled at {}: raise `resources.limits.memory`, or lower its caches and connections",
        rfc3339(at)
    ))
}

/// The mark makes the pod outdated. It stays while the member does not report.
fn mark(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let world = cx.world;
    for name in cx.record.members.keys() {
        let (Some(pod), Some(memory)) = (world.pods.get(name), memory_of(cx, name)) else { continue };
        let is_due = is_lowered(&memory) && !world.set.rolls_itself;
        if is_due == pod.memory_lowered || pod.terminating || world.evictions_refused.contains_key(&pod.object.uid) {
            continue;
        }
        let fact = if is_due {
            "it needs a restart, because its memory limit was lowered"
        } else {
            "its memory limit is sufficient again, so it needs no restart"
        };
        let action = Action::MarkMemoryLowered { pod: pod.object.target(world.epoch)?, lowered: is_due };
        return Ok(Some(plan.clone().act(action, name, Rule::RollInBudget, fact)));
    }
    Ok(None)
}
