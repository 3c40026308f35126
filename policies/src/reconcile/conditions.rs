//! Keeps the conditions of the database's family, and those of its health, up to date in the cluster state.

use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use crate::world::rules::ConditionCheck;
use protocol::record::Condition;

/// Sets, updates or removes one condition, if the plan has nothing else to do.
pub(crate) fn report<L>(cx: &Context<'_, L>, plan: Plan) -> Decision {
    let Context { world, record, .. } = *cx;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let rules = world.database_rules();
    let reported = rules.reported_conditions().iter().map(|kind| (*kind, Rule::ClusterHealth, raised(cx, kind)));
    let checked =
        rules.conditions().iter().map(|&ConditionCheck { kind, rule, check }| (kind, rule, check(world, record)));
    let shared = super::health::conditions(cx).map(|(kind, message)| (kind, Rule::ClusterHealth, message));
    for (kind, rule, message) in reported.chain(checked).chain(shared) {
        if message.as_ref() == record.condition(kind).map(|condition| &condition.message) {
            continue;
        }
        let Some(message) = message else {
            return cx.write(plan, |record| record.say_no_more(kind), rule, format!("{kind} is resolved"));
        };
        let reason = rule.word().to_owned();
        let condition =
            Condition { kind: kind.to_owned(), status: true, reason, message: message.clone(), approval: None };
        return Ok(cx.write(plan, |record| record.say(condition), rule, message)?.into_warning());
    }
    Ok(plan)
}

/// The message with which a member raises this condition. A condition stays as it is while no member can tell.
fn raised<L>(cx: &Context<'_, L>, kind: &str) -> Option<String> {
    let Context { world, record, .. } = *cx;
    let mut reports = record.members.keys().filter_map(|name| world.admin(name));
    match reports.find_map(|report| report.conditions.get(kind)) {
        Some(message) => Some(message.clone()),
        None if world.available().is_some() => None,
        None => record.condition(kind).map(|condition| condition.message.clone()),
    }
}
