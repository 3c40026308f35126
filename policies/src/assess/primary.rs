//! Which member is the primary, and which could follow it.

use super::planned_loss::{self, Step};
use super::size;
use crate::world::Context;
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;

/// The admin report of a recorded member whose database serves.
pub(crate) fn serving_report<'a, L>(cx: &Context<'a, L>, name: &PilotName) -> Option<&'a AdminReport> {
    let member = cx.record.members.get(name)?;
    let database = &cx.world.live_report(name)?.database;
    let serves = matches!(database.phase, DatabasePhase::Serving | DatabasePhase::Leaving);
    if !serves || database.identity.as_ref() != Some(&member.identity) {
        return None;
    }
    cx.world.admin(name)
}

fn highest_term<L>(cx: &Context<'_, L>) -> Option<u64> {
    cx.record.members.keys().filter_map(|name| serving_report(cx, name)?.term).max()
}

/// The only member that claims to be the primary of the highest term that any member reports.
///
/// A primary that was cut off may go on claiming its old term, so a claim alone is not enough.
pub(crate) fn current<'a, L>(cx: &Context<'a, L>) -> Option<&'a PilotName> {
    let term = highest_term(cx);
    let claims = |report: &AdminReport| report.role == Some(MemberRole::Primary) && report.term == term;
    let mut claimants = cx.record.members.keys().filter(|name| serving_report(cx, name).is_some_and(claims));
    let first = claimants.next()?;
    if claimants.next().is_some() { None } else { Some(first) }
}

/// The member that holds logins until it is the primary. It does not count beside a primary that is not handing over.
pub(crate) fn next<'a, L>(cx: &Context<'a, L>) -> Option<&'a PilotName> {
    let mut members = cx.record.members.iter();
    let identity = cx.record.members.keys().find_map(|name| serving_report(cx, name)?.next_primary.as_ref())?;
    // One that is reported as failed may only be slow. If it is not, the report of the hold ends.
    let hands_over = |name| cx.world.admin(name).is_some_and(|report| report.hand_over.is_some());
    if current(cx).is_some_and(|primary| !hands_over(primary)) {
        return None;
    }
    let (name, _) = members.find(|(_, member)| member.identity == *identity)?;
    // The primary may report the hold, and not know that its successor has died.
    serving_report(cx, name).and(Some(name))
}

/// Whether this member is a secondary that may serve reads. In an old term, it has only caught up with a deposed primary.
pub(crate) fn is_caught_up(cx: &Context<'_>, name: &PilotName) -> bool {
    let Some(report) = serving_report(cx, name) else { return false };
    report.role == Some(MemberRole::Secondary)
        && !report.holds_no_data
        && !falls_behind(cx, name)
        && report.lag.is_some_and(|lag| lag.caught_up)
        && report.term == highest_term(cx)
}

/// Whether this member cannot write what the primary can. If both volumes hang, its data stays current.
fn falls_behind(cx: &Context<'_>, name: &PilotName) -> bool {
    let is_unwritable = |name: &PilotName| cx.world.volume_condition(name).is_unwritable();
    is_unwritable(name) && !current(cx).is_some_and(is_unwritable)
}

/// Whether this member's pod or database container is terminating.
pub(crate) fn is_terminating(cx: &Context<'_>, name: &PilotName) -> bool {
    cx.world.pods.get(name).is_some_and(|pod| pod.terminating)
        || cx.world.live_report(name).is_some_and(|report| report.database.terminating)
}

/// Why this member cannot become the primary now, as the end of a sentence that starts with its name.
pub(crate) fn why_ineligible(cx: &Context<'_>, name: &PilotName) -> Option<&'static str> {
    if !cx.record.members.contains_key(name) {
        return Some("is not a member of this cluster");
    }
    let Some(report) = serving_report(cx, name) else {
        return Some("is not serving, or its pilot is unreachable");
    };
    let is_leaving = cx.world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Leaving);
    if is_leaving || is_terminating(cx, name) {
        return Some("is about to stop");
    }
    if !report.voter {
        return Some("does not vote in the database's elections");
    }
    // If all volumes are slow or full, a rollout must still be able to move the role.
    let must_move =
        current(cx).is_some_and(|primary| cx.world.volume_condition(primary).is_sick() || is_terminating(cx, primary));
    let volume = cx.world.volume_condition(name);
    if volume.is_unwritable() || (volume.is_sick() && !must_move) {
        return Some("has an unhealthy volume");
    }
    if !is_caught_up(cx, name) {
        return Some("has not caught up with the primary");
    }
    None
}

/// What a hand-over to this member would lose, as a sentence. A terminating primary hands over all the same.
pub(crate) fn loss(cx: &Context<'_>, name: &PilotName) -> Option<String> {
    if let Some(why) = planned_loss::of_step(cx, Step::Switchover) {
        return Some(format!("a switchover {why}"));
    }
    let why = cx.world.admin(name)?.unfit_successor.as_ref()?;
    if current(cx).is_some_and(|primary| is_terminating(cx, primary)) {
        return None;
    }
    Some(format!("a switchover to {name} {why}"))
}

/// The [`loss`] that rules out a member that could otherwise take over.
pub(crate) fn any_loss(cx: &Context<'_>) -> Option<String> {
    cx.record.members.keys().filter(|name| why_ineligible(cx, name).is_none()).find_map(|name| loss(cx, name))
}

/// Whether a member besides this one could ever be elected.
pub(crate) fn has_other_voter(cx: &Context<'_>, primary: &PilotName) -> bool {
    let mut others = cx.record.members.keys().filter(|name| *name != primary);
    others.any(|name| cx.world.admin(name).is_some_and(|report| report.voter && !report.holds_no_data))
}

/// The best member to become the primary, apart from those in `excluded`.
pub(crate) fn successor<'a>(cx: &Context<'a>, excluded: &[PilotName]) -> Option<&'a PilotName> {
    // Connection strings do not list a spare, so it counts as scaled in.
    let wanted = size::requested(cx);
    let is_candidate = |name: &&PilotName| !excluded.contains(name) && why_ineligible(cx, name).is_none();
    cx.record.members.keys().filter(is_candidate).filter(|name| loss(cx, name).is_none()).min_by_key(|name| {
        let is_unfit = cx.world.admin(name).is_some_and(|report| report.unfit_successor.is_some());
        // A member that is removed or restarted next would have to hand over again.
        let is_scaled_in = wanted.exclude(cx.world, name);
        let is_outdated = cx.world.pods.get(*name).is_some_and(|pod| cx.world.is_outdated(pod));
        let lag = cx.world.admin(name).and_then(|report| report.lag).map(|lag| lag.behind);
        // The write Service would stay empty until its next readiness probe.
        let is_unready = cx.world.is_unready(name);
        let is_sick = cx.world.volume_condition(name).is_sick();
        (is_sick, is_unfit, is_scaled_in, is_outdated, is_unready, lag, name.ordinal())
    })
}
