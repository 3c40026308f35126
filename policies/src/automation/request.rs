//! The size that a rule has requested: how it is stored, and how it ends with the policy that made it.
//!
//! The request holds a digest of the bounds and rules. If those change, the part that is not carried out yet is dropped, and the
//! present rules decide again.

use super::{Change, scale, sizes};
use crate::assess::{rollout, size};
use crate::job::request::digest;
use crate::policy::automation::{Outcome, ScaleRule, Step};
use crate::world::automation::SCALED_UNDER;
use crate::world::{Context, ObservedState, SCALED_BY_RULE, Scaled, SetFacts, Size, WANTED_SIZE};
use protocol::record::OperationKind;
use serde_json::{Value, json};

/// Requests another size.
pub(super) fn resize<'a>(cx: &Context<'_>, set: &'a SetFacts, from: u32, to: u32) -> Change<'a> {
    let scaled = Scaled { from: set.automation.declared.unwrap_or(from), to };
    let patch = with_size(annotations(cx, set, Some(scaled)), set, to);
    Change { set, patch, description: format!("scaling {} from {from} to {to} members", set.object.name) }
}

/// The change of a request that the present policy and facts no longer support.
pub(crate) fn revision<'a>(cx: &Context<'a>) -> Option<Change<'a>> {
    cx.world.sets().find_map(|set| revise(cx, set))
}

fn revise<'a>(cx: &Context<'a>, set: &'a SetFacts) -> Option<Change<'a>> {
    let name = &set.object.name;
    let scaled = in_effect(cx.world, set)?;
    let reached = reached(cx, set, scaled.to);
    // After a restore or a recovery, members are missing that no rule has removed.
    let stop = reached.max(scaled.from.min(scaled.to));
    let is_outdated = is_outdated(cx, set);
    let reason = if is_outdated { Some("the policy has changed".to_owned()) } else { objection(cx, set, stop) };
    let mut to = if reason.is_some() { stop } else { scaled.to };
    let reason = reason.or_else(|| refusal(cx, set, to))?;
    let held = held(cx, set);
    while refusal(cx, set, to).is_some() {
        to = if to < held { to + 1 } else { to - 1 };
    }
    if to == scaled.to {
        let patch = json!({ "metadata": { "annotations": { SCALED_UNDER: policy_digest(cx, set) } } });
        let description = format!("the policy has changed: {name} keeps the size of {to} members for now");
        return is_outdated.then_some(Change { set, patch, description });
    }
    // Without a declared size, a `from` that equals the replica count would read as a revert.
    let other_size = [scaled.from, held, reached].into_iter().find(|size| *size != to);
    // If there is no other, the request is undone.
    let rest = other_size.map(|from| Scaled { from: set.automation.declared.unwrap_or(from), to });
    let patch = with_size(annotations(cx, set, rest), set, to);
    let description = format!("scaling {name} to {} members ends at {to}, because {reason}", scaled.to);
    Some(Change { set, patch, description })
}

/// The request, unless a user has chosen another size since.
pub(super) fn in_effect(world: &ObservedState, set: &SetFacts) -> Option<Scaled> {
    let scaled = set.automation.scaled?;
    let applies = match set.automation.declared {
        Some(declared) => declared == scaled.from && world.racks.refused.is_none(),
        None => !world.has_resource() && set.wanted() == scaled.to,
    };
    applies.then_some(scaled)
}

/// The size that the members have now.
fn held(cx: &Context<'_>, set: &SetFacts) -> u32 {
    match cx.world.racks.fixed_total() {
        Some(_) => size::held_by(cx.record, set),
        None => size::of_members(cx.world, cx.record),
    }
}

/// The size that they have once the open operation has taken its step towards the requested one.
fn reached(cx: &Context<'_>, set: &SetFacts, requested: u32) -> u32 {
    let held = held(cx, set);
    let Some(operation) = cx.record.intent.as_ref().map(|intent| &intent.kind) else { return held };
    let subject = &operation.subject().name;
    if cx.world.racks.fixed_total().is_some() && subject.set() != set.object.name {
        return held;
    }
    let is_member = cx.record.members.contains_key(subject);
    if held < requested && !is_member && matches!(operation, OperationKind::Join { .. }) {
        held + 1
    } else if held > requested && is_member && matches!(operation, OperationKind::Decommission { granted: true, .. }) {
        held - 1
    } else {
        held
    }
}

/// Why the facts ask to stop at this size, short of the requested one.
fn objection(cx: &Context<'_>, set: &SetFacts, stop: u32) -> Option<String> {
    let Context { world, record, limits, .. } = *cx;
    let requested = scale::size_of(world, set);
    if stop == requested {
        return None;
    }
    // The new pods would be taken away for the rollout, which would then read as a revert.
    if stop < requested
        && let Some(why) = rollout::not_before_the_roll(world, record)
    {
        return Some(why);
    }
    let is_within_bounds = (limits.min..=limits.max).contains(&scale::total_with(world, set, stop));
    if !is_within_bounds || sizes::is_wasteful(world, stop) {
        return None;
    }
    let objects = |rule: &ScaleRule| match rule.step {
        Step::Add(_) => requested < stop && world.traits.objection_to(rule).is_none(),
        Step::AtLeast(least) => requested < stop.min(least),
        Step::Forecast => requested < stop.min(world.rules.forecast.add_up_to),
        Step::Remove(_) => {
            requested > stop
                && sizes::floor(world, rule, set, stop) <= stop
                && scale::opposing_rule(world, rule).is_none()
        }
        Step::Grow(_) | Step::AddCpu(_) | Step::RemoveCpu(_) | Step::Condition(_) => false,
    };
    let is_due = |rule: &ScaleRule| world.rules.outcomes.get(&rule.name) == Some(&Outcome::Due);
    let rule = rules_of(world, set).into_iter().find(|rule| is_due(rule) && objects(rule))?;
    Some(format!("rule {} is due", rule.name))
}

/// Why the members may not go from their present size to this one.
fn refusal(cx: &Context<'_>, set: &SetFacts, to: u32) -> Option<String> {
    let held = held(cx, set);
    if to > held {
        let is_too_many = scale::total_with(cx.world, set, to) > cx.limits.max;
        return is_too_many.then(|| format!("`scale.bounds.max` is {}", cx.limits.max));
    }
    // While the replication factors are unknown, the decommissions wait.
    if to == held || size::least(cx).is_none() {
        return None;
    }
    scale::too_few(cx, set, to)
}

/// Removes a request that says nothing any more, so that it cannot apply again later. If the user has raised the size and the
/// request still applies, it gets that size as its start, so that lowering the size again ends it.
pub(super) fn forget_superseded<'a>(cx: &Context<'a>) -> Option<Change<'a>> {
    let world = cx.world;
    let set = world.sets().find(|set| is_superseded(cx, set) || is_spent(cx, set))?;
    let (name, automation) = (&set.object.name, &set.automation);
    if let (Some(scaled), Some(declared)) = (automation.scaled, automation.declared)
        && declared != scaled.from
        && scaled.overrides(declared)
    {
        let restated = Scaled { from: declared, ..scaled };
        let patch = json!({ "metadata": { "annotations": { SCALED_BY_RULE: restated.to_string() } } });
        let description = format!(
            "the requested size was raised to {declared}: {name} keeps the {} members that a rule chose",
            scaled.to
        );
        return Some(Change { set, patch, description });
    }
    let description = format!("no rule has chosen the present size: removing {SCALED_BY_RULE} from {name}");
    Some(Change { set, patch: annotations(cx, set, None), description })
}

/// Whether a user has chosen another size. A revert stops the rules, but only those of the policy that was reverted.
fn is_superseded(cx: &Context<'_>, set: &SetFacts) -> bool {
    let Some(scaled) = set.automation.scaled else { return false };
    match set.automation.declared {
        Some(declared) => declared != scaled.from && cx.world.racks.refused.is_none(),
        None if cx.world.has_resource() || set.wanted() == scaled.to => false,
        None => set.wanted() != scaled.from || is_outdated(cx, set),
    }
}

/// Whether the rules are gone, and the cluster has a size that it keeps without the request.
fn is_spent(cx: &Context<'_>, set: &SetFacts) -> bool {
    let Some(scaled) = in_effect(cx.world, set) else { return false };
    set.automation.declared.is_none_or(|declared| declared == scaled.to)
        && is_orphaned(cx.world, set)
        && scale::unsettled(cx.world, cx.record).is_none()
}

/// Whether no rule is left for this request. One of 0.4.0 has no digest, and was made to outlast its rule.
pub(super) fn is_orphaned(world: &ObservedState, set: &SetFacts) -> bool {
    set.automation.scaled_under.is_some() && rules_of(world, set).is_empty()
}

fn is_outdated(cx: &Context<'_>, set: &SetFacts) -> bool {
    set.automation.scaled_under.as_ref().is_some_and(|digest| *digest != policy_digest(cx, set))
}

/// The rules that may change the size that this StatefulSet records.
fn rules_of<'a>(world: &'a ObservedState, set: &SetFacts) -> Vec<&'a ScaleRule> {
    let has_pools = world.racks.fixed_total().is_some();
    let mut rules: Vec<&ScaleRule> = world.policy.all_rules().iter().collect();
    rules.retain(|rule| scale::changes_members(rule) && (!has_pools || rule.covers(&set.object.name)));
    rules
}

/// Covers only what the size depends on, so that an edit of the backups or a cooldown interrupts nothing.
fn policy_digest(cx: &Context<'_>, set: &SetFacts) -> String {
    let rules: Vec<String> = rules_of(cx.world, set).iter().map(ToString::to_string).collect();
    let is_declared = set.automation.declared.is_some();
    digest(&format!("{} {} {is_declared}\n{}", cx.limits.min, cx.limits.max, rules.join("\n")))
}

/// The patch that stores this request, or none.
fn annotations(cx: &Context<'_>, set: &SetFacts, scaled: Option<Scaled>) -> Value {
    let text = scaled.map(|scaled| scaled.to_string());
    let digest = scaled.map(|_| policy_digest(cx, set));
    json!({ "metadata": { "annotations": { SCALED_BY_RULE: text, SCALED_UNDER: digest } } })
}

/// Without a declared size, the replica count is the request.
fn with_size(mut patch: Value, set: &SetFacts, wanted: u32) -> Value {
    if set.automation.declared.is_none() {
        // A member keeps its pod until it is decommissioned, so no grace period applies.
        let size = Size { now: set.replicas.max(wanted), wanted };
        patch["metadata"]["annotations"][WANTED_SIZE] = json!(size.annotation());
        patch["spec"] = json!({ "replicas": size.now });
    }
    patch
}
