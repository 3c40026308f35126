//! The conditions that rules set, and the one for a rule that cannot work in this cluster.

use super::scale;
use crate::plan::condition::RULE_UNSUPPORTED;
use crate::plan::{Plan, Rule};
use crate::policy::automation::{Outcome, Step};
use crate::world::{Context, Outranked};
use protocol::record::Condition;

/// Sets the condition of a rule that is due, and clears that of a rule that is false or gone. Otherwise a condition stays as it is,
/// so it survives a failover and missing reports.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let rules = cx.world.policy.all_rules();
    let unsupported = rules.iter().find_map(|rule| cx.world.traits.objection_to(rule));
    let unsupported = unsupported.or_else(|| rules.iter().find_map(|rule| scale::owner_against(cx.world, rule)));
    if let Some(plan) = cx.update_condition(plan, RULE_UNSUPPORTED, unsupported, None)? {
        return Ok(Some(plan));
    }
    let reason = Rule::PolicyRule.word();
    let mut kept = vec![RULE_UNSUPPORTED.name.to_owned()];
    for rule in rules {
        let Step::Condition(message) = &rule.step else { continue };
        let kind = rule.condition_type();
        let outcome = cx.world.rules.outcomes.get(&rule.name);
        if outcome == Some(&Outcome::Due) && cx.record.condition(&kind).is_none_or(|set| set.message != *message) {
            let condition =
                Condition { kind, status: true, reason: reason.to_owned(), message: message.clone(), approval: None };
            let plan = cx.write(plan.clone(), |record| record.say(condition), Rule::PolicyRule, message)?;
            return Ok(Some(plan.into_warning()));
        }
        if outcome != Some(&Outcome::False) {
            kept.push(kind);
        }
    }
    let stale = cx.record.conditions.iter().find(|set| set.reason == reason && !kept.contains(&set.kind));
    let clear = |Condition { kind, .. }: &Condition| {
        let fact = format!("the condition {kind} no longer applies");
        cx.write(plan.clone(), |record| record.say_no_more(kind), Rule::PolicyRule, fact)
    };
    stale.map(clear).transpose()
}
