//! The conditions about other datacenters.

use crate::assess::datacenters;
use crate::plan::condition::{DATACENTER_UNLISTED, DATACENTER_UNREACHABLE, RING_PROBLEM};
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::database::DatabasePhase;
use protocol::datacenter::RingProblemKind;
use protocol::id::PilotName;

/// Sets or clears one of them. Those that need a view of the ring stay as they are while no member serves.
pub(crate) fn report(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if let Some(plan) = report_problem(cx, plan)? {
        return Ok(Some(plan));
    }
    let serves = |name: &PilotName| {
        world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving)
    };
    if datacenters::view(world).is_none() && !record.members.keys().any(serves) {
        return Ok(None);
    }
    let unlisted = datacenters::unlisted(world)
        .map(|why| format!("{why}. Until then, membership changes, rolling restarts, cleanup and repair wait"));
    if let Some(plan) = cx.update_condition(plan, DATACENTER_UNLISTED, unlisted, None)? {
        return Ok(Some(plan));
    }
    let unreachable = datacenters::unreachable(world).map(|why| {
        format!(
            "{why}: check its nodes and the network. Joins, decommissions and repair wait. Restarts go on, and a \
             replacement needs an approval of its own"
        )
    });
    cx.update_condition(plan, DATACENTER_UNREACHABLE, unreachable, None)
}

/// Any pod can report a problem: the first member does before it starts.
fn report_problem(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let world = cx.world;
    let found = world.admin.iter().find_map(|(name, report)| {
        let problem = report.datacenters.as_ref()?.problem.as_ref()?;
        world.live_report(name)?;
        Some((name, problem))
    });
    let message = found.map(|(name, problem)| format!("{name}: {} (`pilot doctor` has the details)", problem.message));
    if let Some(plan) = cx.update_condition(plan, RING_PROBLEM, message, None)? {
        return Ok(Some(plan));
    }
    if let Some((name, problem)) = found
        && problem.kind == RingProblemKind::JoinRefused
    {
        plan.note(Verdict::Refuse, name, Rule::JoinByGrant, problem.message.clone());
    }
    Ok(None)
}
