//! The conditions that show the countdown, the spare and the way back.

use super::stage::{self, Stage};
use crate::assess::down::{self, Cause};
use crate::assess::spares::{competes_for_node, lacks_room};
use crate::plan::condition::{MEMBER_DOWN, MEMBER_RETIRED};
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use humantime::format_duration;
use protocol::id::PilotName;
use protocol::record::spares::vacancies;
use std::time::Duration;

/// A condition describes at most this many pods.
const MOST_DESCRIBED: usize = 3;

/// Sets, updates or removes one of them. Returns a plan if the cluster state has to be written.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let mut down = Vec::new();
    let mut retired = Vec::new();
    let mut rule = super::RULE;
    for (name, stage) in stage::all(cx) {
        let cannot_return =
            lacks_room(cx.world, cx.record, name).is_some() || competes_for_node(cx.world, cx.record, name).is_some();
        if needs_user(cx, &stage) || cannot_return {
            rule = Rule::AllServing;
        }
        if cx.record.members.contains_key(name) {
            down.push(format!("{name} is down: {}", next_step(cx, &stage)));
        } else if vacancies(cx.record).contains_key(name) {
            retired.push(describe_retired(cx, name, &stage));
        } else {
            let remedy = "If its node does not return, delete its PVC and force-delete its pod";
            down.push(format!("{name} went down before it had joined: {}. {remedy}", next_step(cx, &stage)));
        }
    }
    // A new coordinator needs some time to see that a member stays down.
    let is_undecided = down.is_empty() && cx.record.members.keys().any(|name| is_counted(cx, name));
    if !is_undecided && let Some(plan) = cx.update_condition(plan, MEMBER_DOWN.because(rule), message(down), None)? {
        return Ok(Some(plan));
    }
    cx.update_condition(plan, MEMBER_RETIRED.because(rule), message(retired), None)
}

fn needs_user(cx: &Context<'_>, stage: &Stage) -> bool {
    match stage {
        Stage::Held(_) => true,
        Stage::AwaitsSpare(spare) | Stage::AwaitsTakeover(spare) => {
            cx.world.pods.get(spare).is_some_and(|pod| pod.stuck.is_some())
        }
        Stage::Countdown(_) | Stage::Due | Stage::AwaitsRetirement(_) | Stage::Replaced | Stage::Covered(_) => false,
    }
}

fn is_counted(cx: &Context<'_>, name: &PilotName) -> bool {
    // A coordinator that has just started may not have the database's view yet.
    let awaits_spare = cx.record.spares.0.contains_key(name) && down::cause(cx.world, name).is_some();
    (awaits_spare || cx.world.down_for.contains_key(name)) && down::downtime(cx.world, name).is_none()
}

fn message(mut sentences: Vec<String>) -> Option<String> {
    sentences.truncate(MOST_DESCRIBED);
    (!sentences.is_empty()).then(|| sentences.join(". "))
}

fn next_step(cx: &Context<'_>, stage: &Stage) -> String {
    match stage {
        Stage::Countdown(left) => {
            format!("it gets a spare within {}, unless it returns", format_duration(round(*left)))
        }
        Stage::Held(why) => why.clone(),
        Stage::Due => "it gets a spare now".to_owned(),
        Stage::AwaitsSpare(spare) => why_stuck(cx, spare).unwrap_or(format!("waiting for its spare {spare} to join")),
        Stage::AwaitsTakeover(spare) => why_stuck(cx, spare)
            .unwrap_or(format!("its spare {spare} takes over its tokens once the other members are repaired")),
        Stage::AwaitsRetirement(why) => format!("its spare has joined, and its retirement waits: {why}"),
        Stage::Replaced => "its spare has joined".to_owned(),
        Stage::Covered(spare) => format!("the spare {spare} stands in for it"),
    }
}

fn why_stuck(cx: &Context<'_>, spare: &PilotName) -> Option<String> {
    let why = cx.world.pods.get(spare)?.stuck.as_ref()?;
    Some(format!("its spare {spare} cannot start: {why}"))
}

fn describe_retired(cx: &Context<'_>, name: &PilotName, stage: &Stage) -> String {
    if let Some(why) = competes_for_node(cx.world, cx.record, name) {
        return format!(
            "{name} has a new volume and cannot start: {why}. If it lacks a node, add one. Until it runs, restarts and \
             evictions wait. Delete no member's pod, because {name} could take its node"
        );
    }
    let when = match down::cause(cx.world, name) {
        Some(Cause::Unreachable) => "when its pod runs again",
        Some(Cause::Volume(_)) => "when its volume works again",
        Some(Cause::Crashing) | None => {
            let next = lacks_room(cx.world, cx.record, name).unwrap_or("it joins as a new member");
            return format!("{name} was retired, and is back: {next}");
        }
    };
    format!("{name} was retired while it was down: {}. It joins as a new member {when}", next_step(cx, stage))
}

/// Rounds up to whole minutes, or above an hour to whole hours, because each change of a message is a write and an Event.
fn round(left: Duration) -> Duration {
    let step = if left > Duration::from_hours(1) { 3_600 } else { 60 };
    Duration::from_secs(left.as_secs().max(1).next_multiple_of(step))
}
