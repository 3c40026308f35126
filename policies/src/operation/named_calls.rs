//! Commands the removal of retired members, and the maintenance that members report as due.
//!
//! Nothing is recorded. Each call checks the database first, so a repeated or late one does no harm.

use super::hand_over;
use crate::assess::activity::{Activity, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::{finalization, voters};
use crate::guard::{self, budget};
use crate::plan::{Plan, Rule, Verdict};
use crate::world::Context;
use protocol::command::CommandKind;
use protocol::id::PilotName;
use protocol::named_call::{Maintenance, MaintenanceScope, NamedCall};

const RULE: Rule = Rule::ClusterHealth;

/// The plan that commands the next call if one is due and safe, or says what other work it waits for.
pub(super) fn next(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    remove_retired(cx, plan).or_else(|| maintain(cx, plan))
}

/// A retired member that is still listed counts towards the size of the majority, and holds up its replacement.
fn remove_retired(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    let (_, identity) = voters::listed_retired_member(world, record)?;
    // Without a primary, any member can make the call, and the retired one may be the leader.
    let can_call = |name: &&PilotName| world.admin(name).is_some_and(|report| report.available.is_some());
    let stand_in = || if world.traits.has_primary { None } else { record.members.keys().find(can_call) };
    let leader = record.members.keys().find(|name| world.is_leader(name)).or_else(stand_in)?;
    let fact = format!("removing the retired member {identity} from the database");
    command(cx, plan, leader, &NamedCall::RemoveMember(identity.clone()), Rule::RetiredStaysOut, &fact)
}

fn maintain(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    let mut due: Vec<(&PilotName, &Maintenance)> = Vec::new();
    for (name, report) in world.admin_reports().filter(|(name, _)| record.members.contains_key(*name)) {
        due.extend(report.maintenance.iter().map(|maintenance| (name, maintenance)));
    }
    if due.is_empty() || is_any_call_running(cx) {
        return None;
    }
    if let Err(conflict) = Running::observed(world, record).admit(Activity::Maintenance) {
        let (name, maintenance) = due.first()?;
        let mut plan = plan.clone();
        plan.note(Verdict::Wait, name, RULE, format!("the maintenance `{}` waits: {conflict}", maintenance.name));
        return Some(plan);
    }
    // The leader has the most current view of the cluster, and its pause would stop all writes.
    due.sort_by_key(|(name, due)| (due.scope, world.is_leader(name) == (due.scope == MaintenanceScope::Blocking)));
    due.into_iter().find_map(|(name, maintenance)| match maintenance.scope {
        MaintenanceScope::Cluster => start(cx, plan, name, maintenance),
        MaintenanceScope::Unanimous if all_report(cx, maintenance) => start(cx, plan, name, maintenance),
        MaintenanceScope::Blocking => start_blocking(cx, plan, name, maintenance),
        MaintenanceScope::Irreversible if may_finalize(cx, name, maintenance) => start(cx, plan, name, maintenance),
        MaintenanceScope::Unanimous | MaintenanceScope::Irreversible | MaintenanceScope::Unknown => None,
    })
}

fn may_finalize(cx: &Context<'_>, name: &PilotName, maintenance: &Maintenance) -> bool {
    cx.world.is_leader(name)
        && all_report(cx, maintenance)
        && finalization::may_start(cx.world, cx.record, &maintenance.name)
}

fn is_any_call_running(cx: &Context<'_>) -> bool {
    let was_just_commanded = cx.world.told_to_administer.iter().any(|(_, goal)| goal.is_none());
    was_just_commanded || cx.world.admin_reports().any(|(_, report)| report.busy)
}

fn all_report(cx: &Context<'_>, maintenance: &Maintenance) -> bool {
    cx.record.members.keys().all(|name| {
        let due = cx.world.admin(name).map_or(&[][..], |report| &report.maintenance);
        due.iter().any(|own| own.name == maintenance.name)
    })
}

fn start_blocking(cx: &Context<'_>, plan: &Plan, name: &PilotName, maintenance: &Maintenance) -> Option<Plan> {
    if not_all_serving(cx.world, cx.record, None).is_some()
        || guard::old_commands_expired(cx).is_err()
        || budget::within_budget(cx, name).is_err()
    {
        return None;
    }
    match hand_over::before_stop(cx, name, hand_over::MAINTENANCE) {
        Some(progress) => Some(hand_over::advance(cx, plan.clone(), name, progress, RULE)),
        None => start(cx, plan, name, maintenance),
    }
}

fn start(cx: &Context<'_>, plan: &Plan, name: &PilotName, maintenance: &Maintenance) -> Option<Plan> {
    command(cx, plan, name, &NamedCall::Maintain(maintenance.name.clone()), RULE, &maintenance.reason)
}

/// Sends the command, unless one was sent a moment ago or the member is still making a call.
pub(super) fn command(
    cx: &Context<'_>,
    plan: &Plan,
    name: &PilotName,
    call: &NamedCall,
    rule: Rule,
    fact: &str,
) -> Option<Plan> {
    if cx.world.admin(name)?.busy || cx.world.told_to_administer.contains(&(name.clone(), None)) {
        return None;
    }
    let report = cx.world.live_report(name)?;
    Some(plan.clone().order((name, report), &call.operation(cx.record), CommandKind::Call(call.clone()), rule, fact))
}
