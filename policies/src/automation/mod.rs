//! Acts on the policy's rules.
//!
//! A rule only changes what is requested, in one write to a StatefulSet. The usual operations carry that out, with all their guards.

mod conditions;
mod corrections;
mod cpu;
mod forecast;
pub mod preview;
pub(crate) mod request;
mod scale;
pub mod sizes;
mod status;
mod tracker;
mod volumes;

pub(crate) use conditions::report;
pub use tracker::Tracker;

use crate::assess::window;
use crate::guard::{Blocked, Check, defer_if};
use crate::plan::{Action, Plan, Rule};
use crate::policy::automation::{Outcome, Sample, ScaleRule, Step};
use crate::world::{Context, ObservedState, Outranked, Owned, SetFacts};
use humantime::format_duration;
use protocol::scaling::Reading;
use serde_json::Value;
use std::time::Duration;

/// A merge patch of a StatefulSet.
pub(crate) struct Change<'a> {
    set: &'a SetFacts,
    patch: Value,
    description: String,
}

/// Updates a condition or carries out the first rule that is due, and explains why those before it wait.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    if let Some(plan) = report(cx, plan)? {
        return Ok(Some(plan));
    }
    let world = cx.world;
    let upkeep = [
        request::forget_superseded(cx),
        cpu::forget_superseded(world),
        cpu::align_racks(world),
        volumes::withdraw_infeasible(cx),
    ];
    if let Some(change) = upkeep.into_iter().flatten().find(|change| accepts_writes(world, change.set).is_ok()) {
        return write(world, plan, &world.set.object.name, change).map(Some);
    }
    for rule in world.policy.all_rules() {
        let subject = format!("rule {}", rule.name);
        match change(cx, rule) {
            Ok(None) => {}
            Ok(Some(mut change)) => {
                change.description += &because(world, rule);
                return write(world, plan, &subject, change).map(Some);
            }
            Err(blocked) => *plan = blocked.explain(std::mem::take(plan), &subject),
        }
    }
    for correction in corrections::due(cx) {
        let subject = &correction.set.object.name;
        match correction.admitted_change(cx) {
            Ok(None) => {}
            Ok(Some(mut change)) => {
                change.description += &format!(", because {}", correction.why);
                return write(world, plan, subject, change).map(Some);
            }
            Err(mut blocked) => {
                blocked.why = format!("the size is to change, because {}: {}", correction.why, blocked.why);
                *plan = blocked.explain(std::mem::take(plan), subject);
            }
        }
    }
    forecast::write_history(cx, plan)
}

/// Whether a rule or a correction would change the size now.
pub(crate) fn is_ready_to_scale(cx: &Context<'_>) -> bool {
    let is_ready = |change: Result<Option<Change<'_>>, Blocked>| matches!(change, Ok(Some(_)));
    let mut rules = cx.world.policy.all_rules().iter().filter(|rule| scale::changes_members(rule));
    rules.any(|rule| is_ready(change(cx, rule)))
        || corrections::due(cx).iter().any(|correction| is_ready(correction.admitted_change(cx)))
}

/// Writes a [`request::revision`], or explains why it waits.
pub(crate) fn revise(cx: &Context<'_>, plan: &mut Plan, revision: Change<'_>) -> Result<Option<Plan>, Outranked> {
    let subject = &revision.set.object.name;
    if let Err(blocked) = accepts_writes(cx.world, revision.set) {
        *plan = blocked.explain(std::mem::take(plan), subject);
        return Ok(None);
    }
    write(cx.world, plan, subject, revision).map(Some)
}

/// What this rule changes now. `None` if it is not due, or nothing is left to do.
fn change<'a>(cx: &Context<'a>, rule: &ScaleRule) -> Result<Option<Change<'a>>, Blocked> {
    let world = cx.world;
    if !world.sets().any(|set| rule.covers(&set.object.name)) {
        return Err(refuse(format!("its `statefulSet` is not one of {}", set_names(world))));
    }
    if world.rules.outcomes.get(&rule.name) != Some(&Outcome::Due) {
        return Ok(None);
    }
    let change = match rule.step {
        Step::Add(members) => Some(scale::add(cx, rule, members)?),
        Step::AtLeast(members) => scale::raise(cx, rule, members)?,
        Step::Forecast => scale::raise(cx, rule, world.rules.forecast.add_up_to)?,
        Step::Remove(members) => scale::remove(cx, rule, members)?,
        Step::Grow(growth) => volumes::grow(cx, rule, growth)?,
        Step::AddCpu(step) => cpu::add(cx, rule, step)?,
        Step::RemoveCpu(step) => cpu::remove(cx, rule, step)?,
        Step::Condition(_) => None,
    };
    admitted(world, change)
}

/// The change, if it may be written now.
fn admitted<'a>(world: &ObservedState, change: Option<Change<'a>>) -> Result<Option<Change<'a>>, Blocked> {
    let Some(change) = change else { return Ok(None) };
    defer_if(Rule::MaintenanceWindow, window::not_paused(world).err().map(|closed| closed.to_string()))?;
    accepts_writes(world, change.set)?;
    Ok(Some(change))
}

/// The end of a decision's message: the rule's expression, and the values that made it true.
fn because(world: &ObservedState, rule: &ScaleRule) -> String {
    if rule.step == Step::Forecast {
        return ", because the last weeks' load needs them soon".to_owned();
    }
    let mut text = format!(", because {}", rule.when);
    if !rule.hold.is_zero() {
        text.push_str(&format!(" for {}", format_duration(rule.hold)));
    }
    let known = |(name, value): (&str, Option<f64>)| Some(format!("{name} is {}", Reading::rounded(value?)?));
    // The decision has its own time.
    let measured = rule.facts(&sample(world)).into_iter().filter(|(name, _)| !name.starts_with("time."));
    let values: Vec<String> = measured.filter_map(known).collect();
    if !values.is_empty() {
        text.push_str(&format!(" ({})", values.join(", ")));
    }
    text
}

/// The cluster as rules see it.
fn sample(world: &ObservedState) -> Sample {
    let mut sample = Sample::of(&world.member_reports(), &world.admin, &world.health);
    sample.has_primary = world.traits.has_primary;
    sample.step = sizes::step_down(world);
    sample.time = world.clock.and_then(|unix| world.policy.scale.local_time(unix));
    sample
}

fn write(world: &ObservedState, plan: &Plan, subject: &str, change: Change<'_>) -> Result<Plan, Outranked> {
    let object = &change.set.object;
    let act = Action::Correct(Owned::Rack(object.name.clone()), object.target(world.epoch)?, change.patch);
    Ok(plan.clone().act(act, subject, Rule::PolicyRule, change.description))
}

fn accepts_writes(world: &ObservedState, set: &SetFacts) -> Check {
    let name = &set.object.name;
    wait(
        world
            .corrections_paused
            .get(&Owned::Rack(name.clone()))
            .map(|why| format!("waiting to change StatefulSet {name}: {why}")),
    )
}

/// How much of this step's cooldown is left.
fn cooldown_left(world: &ObservedState, step: &Step) -> Duration {
    let (cooldown, _) = world.policy.scale.cooldown_of(step);
    cooldown.saturating_sub(world.rules.settled_for(world, step))
}

fn cooled_down(world: &ObservedState, step: &Step) -> Check {
    if cooldown_left(world, step).is_zero() {
        return Ok(());
    }
    let (cooldown, setting) = world.policy.scale.cooldown_of(step);
    wait(Some(format!("waiting for `{setting}` ({})", format_duration(cooldown))))
}

fn wait(why: Option<String>) -> Check {
    defer_if(Rule::PolicyRule, why)
}

fn refuse(why: String) -> Blocked {
    Blocked::refuse(Rule::PolicyRule, why)
}

fn set_names(world: &ObservedState) -> String {
    world.sets().map(|set| set.object.name.as_str()).collect::<Vec<_>>().join(", ")
}
