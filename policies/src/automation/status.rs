//! Explains each rule: its value, its timer, and what holds it.

use super::{Tracker, change, cooldown_left, cooled_down, sample, scale, volumes};
use crate::assess::jobs::count;
use crate::policy::Limits;
use crate::policy::automation::{Sample, Step, Timer, Truth};
use crate::world::{Context, ObservedState};
use protocol::scaling::{Reading, RuleState, RuleStatus};
use protocol::time::Timestamp;
use std::time::Duration;

impl Tracker {
    /// The state of every rule. `world.rules` must come from the update at `now`.
    pub fn statuses(&self, now: Timestamp, world: &ObservedState, limits: Limits) -> Vec<RuleStatus> {
        let Some(facts) = &world.record else { return Vec::new() };
        if self.timers.all().is_empty() {
            return Vec::new();
        }
        let cx = &Context::new(limits, world, facts);
        let sample = sample(world);
        let status = |timer: &Timer| {
            let rule = &timer.rule;
            let hold_left = rule.hold.saturating_sub(now.since(timer.since));
            let (state, reason) = explain(cx, &sample, timer, hold_left);
            let wait = hold_left.max(cooldown_left(world, &rule.step));
            // Only a timer has a known end.
            let is_held_by_cooldown =
                state == RuleState::Held && cooled_down(world, &rule.step).is_err_and(|held| Some(held.why) == reason);
            let is_waiting = is_held_by_cooldown || state == RuleState::Pending && self.cooldown_runs(cx, &rule.step);
            let since = self.started.get(&rule.name).map(|(_, unix)| *unix);
            let facts = rule.facts(&sample).into_iter();
            RuleStatus {
                name: rule.name.clone(),
                rule: None,
                state,
                facts: facts.map(|(name, value)| (name.to_owned(), value.and_then(Reading::rounded))).collect(),
                since: if state == RuleState::False { None } else { since },
                due_at: if is_waiting {
                    since.map(|unix| unix + (now.since(timer.since) + wait).as_secs())
                } else {
                    None
                },
                reason,
                last_action: None,
                forecast: None,
            }
        };
        self.timers.all().iter().map(status).map(|status| self.learner.describe(status)).collect()
    }

    /// Whether the cooldown of this step has begun. It does when the last change is complete.
    fn cooldown_runs(&self, cx: &Context<'_>, step: &Step) -> bool {
        match step {
            Step::Add(_) | Step::AtLeast(_) | Step::Forecast | Step::Remove(_) => self.members_settled.is_some(),
            Step::Grow(_) => volumes::unsettled(cx.world, cx.record).is_none(),
            Step::AddCpu(_) | Step::RemoveCpu(_) | Step::Condition(_) => true,
        }
    }
}

fn explain(cx: &Context<'_>, sample: &Sample, timer: &Timer, hold_left: Duration) -> (RuleState, Option<String>) {
    let rule = &timer.rule;
    match timer.truth {
        Truth::False => (RuleState::False, None),
        Truth::Unknown => {
            let unsupported = cx.world.traits.objection_to(rule);
            (RuleState::Unknown, unsupported.or_else(|| rule.why_unknown(sample)))
        }
        Truth::PrimaryOnly => {
            let name = sample.primary().map_or("", |primary| primary.name.as_str());
            let why = format!("only the primary {name} has this load, so more replicas would not help");
            (RuleState::PrimaryOnly, Some(why))
        }
        Truth::Unshared => (RuleState::Unshared, rule.why_unshared(sample)),
        Truth::True if cooldown_left(cx.world, &rule.step) > hold_left && !hold_left.is_zero() => {
            (RuleState::Pending, cooled_down(cx.world, &rule.step).err().map(|blocked| blocked.why))
        }
        Truth::True if !hold_left.is_zero() => (RuleState::Pending, None),
        Truth::True => match change(cx, rule) {
            Ok(Some(_)) => (RuleState::Due, None),
            Ok(None) => (RuleState::Met, scale::why_all_stay(cx, rule).or_else(|| joins_left(cx, &rule.step))),
            Err(blocked) => (RuleState::Held, Some(blocked.why)),
        },
    }
}

/// A rule has done its part once it has requested its size, but the clients have the members only after the joins.
fn joins_left(cx: &Context<'_>, step: &Step) -> Option<String> {
    let Step::AtLeast(_) = step else { return None };
    let requested = scale::total(cx.world);
    let joined = count(cx.record.members.len());
    (joined < requested).then(|| format!("{requested} members are requested, and {joined} have joined so far"))
}
