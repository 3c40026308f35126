//! The changes of size that the policy calls for without a rule: back within its bounds, and back to `members`.

use super::{Change, admitted, request, scale, wait};
use crate::guard::Blocked;
use crate::job::coverage::policies_differ;
use crate::world::{Context, SetFacts};

/// A size that a pool or the cluster should have.
pub(super) struct Correction<'a> {
    pub(super) set: &'a SetFacts,
    goal: u32,
    pub(super) why: String,
}

/// All that apply now.
pub(super) fn due<'a>(cx: &Context<'a>) -> Vec<Correction<'a>> {
    let declared = cx.world.sets().filter_map(|set| to_declared_size(cx, set));
    into_bounds(cx).into_iter().chain(declared).collect()
}

impl<'a> Correction<'a> {
    /// What it changes now. `None` if the cluster can get no nearer to the goal.
    pub(super) fn admitted_change(&self, cx: &Context<'a>) -> Result<Option<Change<'a>>, Blocked> {
        let Some(change) = scale::towards(cx, self.set, self.goal)? else { return Ok(None) };
        // No load confirms it, so it must not rest on a policy that only this pilot has.
        wait(policies_differ(cx.world, cx.record))?;
        admitted(cx.world, Some(change))
    }
}

/// If rules set the size, it follows the bounds. A size that the user has declared is the user's to lower.
fn into_bounds<'a>(cx: &Context<'a>) -> Option<Correction<'a>> {
    let Context { world, limits, .. } = *cx;
    let total = scale::total(world);
    if (limits.min..=limits.max).contains(&total) {
        return None;
    }
    let rules = world.policy.all_rules();
    let mut rules = rules.iter().filter(|rule| scale::changes_members(rule));
    let (set, size) = rules.find_map(|rule| scale::target(world, rule).ok())?;
    if total > limits.max {
        let least = set.automation.declared.unwrap_or(1).min(size);
        let goal = size.saturating_sub(total - limits.max).max(least);
        return Some(Correction { set, goal, why: format!("`scale.bounds.max` is {}", limits.max) });
    }
    // A target or a schedule has the rule `minimum` for this.
    if world.policy.scale.has_size_goal() {
        return None;
    }
    Some(Correction { set, goal: size + (limits.min - total), why: format!("`scale.bounds.min` is {}", limits.min) })
}

/// Without rules, the declared size applies again.
fn to_declared_size<'a>(cx: &Context<'a>, set: &'a SetFacts) -> Option<Correction<'a>> {
    request::in_effect(cx.world, set)?;
    let goal = set.automation.declared?;
    let why = format!("no rule is left, and `members` is {goal}");
    request::is_orphaned(cx.world, set).then_some(Correction { set, goal, why })
}
