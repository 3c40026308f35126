//! Replaces a member that stays down by a spare, and gives the spare up when the member's pod is back.
//!
//! This only records which pods have a spare, and retires their members. The replica count follows that record, and the spare
//! joins and leaves like any other member. A silent node may still run, so neither its pod nor its PVC is deleted.

mod conditions;
mod stage;
pub(crate) mod takeover;

pub(crate) use conditions::report;

use super::hand_over::{self, Progress};
use crate::assess::peers::{PeersSay, line_of, peers_say, rings};
use crate::assess::spares::{member_awaiting, needs_takeover, take_over};
use crate::assess::{down, primary, size};
use crate::plan::{Decision, Plan, Rule};
use crate::world::{Context, Outranked, spares};
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::record::spares::{Spare, Spares};
use stage::Stage;

const RULE: Rule = Rule::ReplaceFromCopies;

/// Gives up a spare that is no longer needed.
pub(crate) fn give_up(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let mut spares = cx.record.spares.clone();
    let surplus = spares.0.keys().find_map(|name| Some((name.clone(), why_not_needed(cx, &spares, name)?)));
    let Some((name, why)) = surplus else { return Ok(None) };
    spares.0.remove(&name);
    let change = |record: &mut ClusterState| {
        record.spares = spares;
        // The repair for this takeover must not count for a later one.
        record.next_operation += u64::from(take_over(cx.world));
    };
    cx.write(plan.clone(), change, RULE, format!("{name} needs no spare any more: {why}")).map(Some)
}

/// Adds a spare, or retires the member that one has replaced.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let mut spares = cx.record.spares.clone();
    for (name, spare) in &mut spares.0 {
        spare.requested_size = size::requested(cx).of(name.set());
    }
    if spares != cx.record.spares {
        let fact = "recording the requested size beside the spares";
        return cx.write(plan.clone(), |record| record.spares = spares, RULE, fact).map(Some);
    }
    for (name, stage) in stage::all(cx) {
        match stage {
            Stage::Due => return add(cx, plan.clone(), spares, name).map(Some),
            Stage::Replaced => return cx.retire(plan.clone(), name, "its spare has joined").map(Some),
            Stage::Countdown(_)
            | Stage::Held(_)
            | Stage::AwaitsSpare(_)
            | Stage::AwaitsTakeover(_)
            | Stage::AwaitsRetirement(_)
            | Stage::Covered(_) => {}
        }
    }
    Ok(None)
}

fn add(cx: &Context<'_>, plan: Plan, mut spares: Spares, name: &PilotName) -> Decision {
    let mut pod = if take_over(cx.world) { takeover::choose_pod(cx, name) } else { None };
    // A dead spare has no tokens, so the new pod takes over those that it was to get.
    if let Some(spare) = member_awaiting(cx.record, name).and_then(|member| spares.0.get_mut(member)) {
        spare.pod = pod.take();
    }
    spares.0.insert(name.clone(), Spare { requested_size: size::requested(cx).of(name.set()), pod });
    let delay = humantime::format_duration(down::patience(cx.world));
    let fact = format!("{name} has been down for {delay} (`replace.after`): adding a spare");
    cx.write(plan, |record| record.spares = spares, RULE, fact)
}

fn why_not_needed(cx: &Context<'_>, spares: &Spares, name: &PilotName) -> Option<&'static str> {
    let Context { world, record, .. } = *cx;
    if take_over(world) && record.members.contains_key(name) {
        return why_no_takeover(cx, name);
    }
    let set = world.set_of(name)?;
    if !spares::covered(spares, set, size::requested(cx).of(name.set())).contains(&name) {
        return Some("it was scaled in");
    }
    let member = record.members.get(name)?;
    let report = primary::serving_report(cx, name);
    let has_caught_up = report.is_some_and(|report| report.lag.is_none_or(|lag| lag.caught_up));
    let is_seen_up = peers_say(world, record, name, &member.identity) == PeersSay::Normal;
    if has_caught_up && is_seen_up && down::cause(world, name).is_none() {
        return Some("it is serving");
    }
    world.policy.replace.delay().is_none().then_some("`replace.after` was removed")
}

/// The start gate keeps the member's server stopped for as long as it has a spare, so this cannot wait until it serves.
fn why_no_takeover(cx: &Context<'_>, name: &PilotName) -> Option<&'static str> {
    let Context { world, record, .. } = *cx;
    if world.policy.replace.delay().is_none() {
        return Some("`replace.after` was removed");
    }
    let identity = &record.members.get(name)?.identity;
    let mut lines = rings(world, record, name).filter_map(|(_, ring)| line_of(ring, identity));
    let is_seen_up = lines.any(|line| line.up == Some(true));
    (is_seen_up || !needs_takeover(world, name)).then_some("it is back")
}

/// Moves the primary role off a spare, because connection strings that list the members do not know it.
pub(crate) fn hand_back(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    if cx.record.intent.is_some() || cx.record.spares.0.is_empty() {
        return None;
    }
    let requested = size::requested(cx);
    let is_spare = |name: &PilotName| requested.exclude(cx.world, name);
    let spare = primary::current(cx).filter(|name| is_spare(name))?;
    match hand_over::before_stop(cx, spare, hand_over::SPARE)? {
        Progress::Due(next) if !is_spare(&next.successor) => hand_over::command(cx, plan, spare, &next, RULE),
        Progress::Due(_) | Progress::Running | Progress::Stalled(_) => None,
    }
}
