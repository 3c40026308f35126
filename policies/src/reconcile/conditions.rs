//! Keeps the conditions of the database's family, and those of its health, up to date in the cluster state.

use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use crate::world::rules::ConditionCheck;
use protocol::record::Condition;

/// The condition of a cluster whose generated certificate cannot be renewed.
pub const CERTIFICATE_NOT_RENEWED: &str = "CertificateNotRenewed";
/// The condition of a cluster with a declared user, database or extension that cannot be applied.
pub const USERS_NOT_APPLIED: &str = "UsersNotApplied";
/// The condition of a cluster that refuses the changed password in its administrator's Secret.
pub const PASSWORD_NOT_APPLIED: &str = "PasswordNotApplied";
/// Any pilot raises these, whatever its database.
const OF_PILOTS: [&str; 3] = [CERTIFICATE_NOT_RENEWED, USERS_NOT_APPLIED, PASSWORD_NOT_APPLIED];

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
    let of_pilots = OF_PILOTS.map(|kind| (kind, Rule::ClusterHealth, first_message(cx, kind)));
    for (kind, rule, message) in reported.chain(checked).chain(shared).chain(of_pilots) {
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
    match first_message(cx, kind) {
        Some(message) => Some(message),
        None if world.available().is_some() => None,
        None => record.condition(kind).map(|condition| condition.message.clone()),
    }
}

fn first_message<L>(cx: &Context<'_, L>, kind: &str) -> Option<String> {
    cx.record.members.keys().find_map(|name| cx.world.admin(name)?.conditions.get(kind).cloned())
}
