//! Answers terminating members that are to come back. This changes no membership, so it runs beside any operation.

use super::admin;
use super::hand_over::{self, Progress};
use crate::assess::{availability, clients, rack_restart, size};
use crate::guard::scale_in;
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Context, ObservedState};
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::primary::TERMINATION;
use protocol::record::OperationKind;
use protocol::record::rack_restart::RackRestart;
use protocol::report::Report;

/// Commands the next terminating member that is still wanted to drain and restart. This also applies if only its
/// database container terminates.
///
/// If several terminate at once, as after a mistaken scale-in, each keeps serving until those before it are back or its
/// grace period ends. The members of a rack that restarts at once do not wait for each other.
pub(crate) fn drain_for_restart(cx: &Context<'_>, plan: &mut Plan) -> Option<Plan> {
    if let Some(plan) = hand_over::of_terminating_primary(cx, plan) {
        return Some(plan);
    }
    let Context { world, record, .. } = *cx;
    let mut waiting = world.declared().into_iter().filter_map(|name| awaits_command(world, name)).peekable();
    waiting.peek()?;

    let (leaver, decommissions_proceed) = decommissions(cx);
    let wanted = size::wanted(cx);
    // Members that terminate together may decommission one after the other within their grace period.
    let leaves = |name: &PilotName| leaver == Some(name) || (decommissions_proceed && wanted.exclude(world, name));
    // Any two members may be a quorum of some range.
    let returning = availability::returning(world, record);
    let rack = RackRestart::open_in(record);
    let go_together = |name: &PilotName, other: &PilotName| {
        rack.is_some_and(|rack| rack.includes(record, name) && rack.includes(record, other))
            && rack_restart::placement(world, name).is_some_and(|placement| placement.obstacle.is_none())
    };
    let why_needed = |name: &PilotName| {
        if let Some(other) = returning.iter().find(|other| **other != name && !go_together(name, other)) {
            return Some(format!("{other} is restarting"));
        }
        if let Some((other, _)) = world.admin_reports().find(|(other, report)| *other != name && report.busy) {
            return Some(format!("{other} is busy with maintenance or a recovery"));
        }
        if world.database_rules().holds_last_copy(world, name) {
            return Some("it has the last copy of some data".to_owned());
        }
        let needs_all = world.database_rules().needs_all_members(world);
        needs_all.then(|| "writes could stop if any member left now".to_owned())
    };
    // A member that is scaled in restarts first if its decommission cannot begin yet.
    let awaits_clients = |name: &PilotName| {
        if wanted.exclude(world, name) {
            clients::wait_reason(cx, name)
        } else {
            clients::wait_before_restart(cx, name)
        }
    };
    let mut keeps_serving = |name: &PilotName, phase| {
        if phase != DatabasePhase::Serving {
            return false;
        }
        let is_needed = why_needed(name)
            .map(|why| format!("its pod is terminating, but it keeps serving within its grace period, because {why}"));
        let Some(fact) = is_needed.or_else(|| awaits_clients(name)) else { return false };
        plan.note(Verdict::Wait, name, Rule::ReturnOnClaim, fact);
        true
    };

    let (name, report) = waiting.find(|(name, report)| !leaves(name) && !keeps_serving(name, report.database.phase))?;
    match hand_over::before_stop(cx, &name, TERMINATION) {
        Some(Progress::Due(_) | Progress::Running) => return None,
        // The pod's deletion cannot be withdrawn, and an orderly stop is better than one at the end of its grace period.
        Some(Progress::Stalled(_)) | None => {}
    }
    // Nothing undoes the preparation while the cluster is paused.
    if report.database.phase == DatabasePhase::Serving && !world.is_paused() && admin::needs_preparation(world, &name) {
        return admin::request_preparation(cx, plan, &name);
    }
    let operation = record.name_operation("return", &name);
    let fact = format!(
        "its pod is terminating and the replica count is {}: draining the database for a restart",
        world.replicas()
    );
    Some(plan.clone().order((&name, report), &operation, CommandKind::DrainForRestart, Rule::ReturnOnClaim, fact))
}

/// This member and its report, if it is terminating and has not been told what to do. The database's phase counts here,
/// because the last accepted command may belong to an earlier termination of its container.
fn awaits_command(world: &ObservedState, name: PilotName) -> Option<(PilotName, &Report)> {
    let report = world.live_report(&name).filter(|report| report.database.terminating)?;
    let phase = report.database.phase;
    let answered = phase.is_down() || phase == DatabasePhase::Draining || world.told_to_return.contains(&name);
    if answered { None } else { Some((name, report)) }
}

/// The member being decommissioned, and whether the next one can expect its turn soon.
fn decommissions<'a>(cx: &Context<'a>) -> (Option<&'a PilotName>, bool) {
    match cx.record.intent.as_ref().map(|intent| &intent.kind) {
        Some(OperationKind::Decommission { leaver, .. }) => {
            // Its own pod may be gone before the others' grace period ends.
            let terminating = cx.world.pods.get(&leaver.name).is_some_and(|pod| pod.terminating);
            (Some(&leaver.name), terminating || !cx.record.members.contains_key(&leaver.name))
        }
        None => (None, scale_in::may_start(cx).is_ok()),
        Some(
            OperationKind::Initialize { .. }
            | OperationKind::Join { .. }
            | OperationKind::Restart { .. }
            | OperationKind::Replace { .. },
        ) => (None, false),
    }
}
