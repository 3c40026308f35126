//! Moves the primary role away from a member before it stops, so that clients do not wait for the database to notice.
//!
//! Nothing is recorded. The primary's pilot reports its last hand-over for a while, and a new coordinator goes on from there.

use crate::assess::activity::{Activity, Running};
use crate::assess::{planned_loss, primary};
use crate::guard::{Blocked, Check};
use crate::plan::{Plan, Rule};
use crate::reconcile::sidecar::BeforeUpdate;
use crate::world::Context;
use protocol::command::CommandKind;
use protocol::id::PilotName;
use protocol::primary::TERMINATION;
use protocol::primary::{RoleLabel, Switchover};

/// The causes of a hand-over, which are part of its command's name.
pub(super) const RESTART: &str = "restart";
pub(super) const REMOVAL: &str = "removal";
pub(super) const MAINTENANCE: &str = "maintenance";
pub(super) const SPARE: &str = "spare";
const PILOT_UPDATE: &str = "pilot";

/// Where a member stands that is to stop while it is the primary.
pub(super) enum Progress {
    /// The command can be sent.
    Due(Switchover),
    /// The database is working on it, or no member reports to be the new primary yet.
    Running,
    /// No hand-over can be tried now, for this reason. That may last.
    Stalled(String),
}

/// What is left to do before this member can stop. `None` if it is not the primary, or no other member could ever be.
pub(super) fn before_stop(cx: &Context<'_>, name: &PilotName, cause: &str) -> Option<Progress> {
    if !cx.world.traits.has_primary {
        return None;
    }
    let primary = primary::current(cx);
    if primary.is_some_and(|primary| primary != name) {
        return None;
    }
    let report = primary::serving_report(cx, name)?;
    let status = report.hand_over.as_ref();
    if status.is_some_and(|status| status.error.is_none()) {
        return Some(Progress::Running);
    }
    if report.cannot_hand_over || !primary::has_other_voter(cx, name) {
        return None;
    }
    if primary.is_none() {
        let was_primary = cx.world.role_label(name) == Some(RoleLabel::Primary);
        let why = "it was the primary, and it is unknown whether it still is";
        return was_primary.then(|| Progress::Stalled(why.to_owned()));
    }
    let failure = status.filter(|status| status.has_cause(cause));
    let failed = failure.map_or(&[][..], |status| &status.failed);
    if let Some(successor) = primary::successor(cx, failed) {
        return Some(Progress::Due(Switchover::new(cx.record, cause, successor)));
    }
    if failure.is_none()
        && let Some(loss) = primary::any_loss(cx)
    {
        return Some(Progress::Stalled(format!("it is the primary, and {loss}")));
    }
    Some(Progress::Stalled(match failure.and_then(|status| status.error.as_ref()) {
        Some(error) => format!("it is the primary, and the switchover failed and will be retried: {error}"),
        None => "it is the primary, and waits for another member to catch up and take over".to_owned(),
    }))
}

/// Passes unless the hand-over is stalled. Restarting or replacing another member may be what ends that, so others may go first.
pub(super) fn not_stalled(cx: &Context<'_>, name: &PilotName, cause: &str, rule: Rule) -> Check {
    match before_stop(cx, name, cause) {
        Some(Progress::Stalled(why)) => Err(Blocked::defer(rule, why)),
        Some(Progress::Due(_) | Progress::Running) | None => Ok(()),
    }
}

/// Commands the hand-over, or says what it waits for.
pub(super) fn advance(cx: &Context<'_>, plan: Plan, name: &PilotName, progress: Progress, rule: Rule) -> Plan {
    match progress {
        Progress::Due(next) => command(cx, &plan, name, &next, rule).unwrap_or_else(|| plan.wait(name, rule, RUNNING)),
        Progress::Running => plan.wait(name, rule, RUNNING),
        Progress::Stalled(why) => plan.wait(name, rule, why),
    }
}

/// Moves the primary role away from a member whose pilot is to be updated.
pub(crate) fn before_pilot_update(cx: &Context<'_>, plan: &Plan, name: &PilotName) -> BeforeUpdate {
    // A fenced site has no clients.
    if cx.record.jobs.site.is_fenced() {
        return BeforeUpdate::Nothing;
    }
    let next = match before_stop(cx, name, PILOT_UPDATE) {
        None => return BeforeUpdate::Nothing,
        Some(Progress::Running) => return BeforeUpdate::Wait(RUNNING.to_owned()),
        Some(Progress::Stalled(why)) => {
            return BeforeUpdate::Wait(format!("the pilot image update waits, because {why}"));
        }
        Some(Progress::Due(next)) => next,
    };
    // Its own pilot may have started only a moment ago.
    if cx.world.is_unready(&next.successor) {
        let why = format!("the switchover before its pilot image update waits until pod {} is ready", next.successor);
        return BeforeUpdate::Wait(why);
    }
    if let Err(conflict) = Running::observed(cx.world, cx.record).admit(Activity::Switchover) {
        return BeforeUpdate::Wait(format!("the switchover before its pilot image update waits, because {conflict}"));
    }
    if let Some(why) = cx.world.database_rules().switchover_objection(cx.world, cx.record, name) {
        return BeforeUpdate::Wait(format!("the switchover before its pilot image update waits, because {why}"));
    }
    match command(cx, plan, name, &next, Rule::PilotsInPlace) {
        Some(plan) => BeforeUpdate::Command(Box::new(plan)),
        None => BeforeUpdate::Wait(RUNNING.to_owned()),
    }
}

/// Commands a terminating primary to hand over, whether or not it may stop yet. Its pod has left the Services already.
pub(super) fn of_terminating_primary(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    if !cx.world.traits.has_primary {
        return None;
    }
    let name = primary::current(cx).filter(|name| primary::is_terminating(cx, name))?;
    match before_stop(cx, name, TERMINATION)? {
        Progress::Due(next) => command(cx, plan, name, &next, Rule::ReturnOnClaim),
        Progress::Running | Progress::Stalled(_) => None,
    }
}

pub(super) const RUNNING: &str = "waiting for another member to take over as the primary";

/// Sends the command, unless one was sent a moment ago.
pub(super) fn command(
    cx: &Context<'_>,
    plan: &Plan,
    name: &PilotName,
    hand_over: &Switchover,
    rule: Rule,
) -> Option<Plan> {
    if cx.world.told_to_administer.contains(&(name.clone(), None)) {
        return None;
    }
    let report = cx.world.live_report(name)?;
    let mut fact = format!("handing the primary role over to {}", hand_over.successor);
    if let Some(risk) = planned_loss::risk(cx) {
        fact = format!("{fact}, without the rows of {}", risk.tables);
    }
    let kind = CommandKind::Switchover(hand_over.clone());
    Some(plan.clone().order((name, report), &hand_over.operation, kind, rule, fact))
}
