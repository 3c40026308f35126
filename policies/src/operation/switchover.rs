//! Moves the primary on request. The request is recorded as handled once its result is there, or once it cannot be reached.

use super::hand_over;
use crate::assess::activity::{Activity, Conflict, Running};
use crate::assess::{primary, size};
use crate::job::request;
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::id::PilotName;
use protocol::primary::{HandOverStatus, MalformedSwitchover, Switchover, SwitchoverRequest};
use protocol::request::SWITCHOVER;

/// Why a request ends without the wanted primary.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("this database has no primary")]
    Unsupported,
    #[error("{0}")]
    Malformed(MalformedSwitchover),
    #[error("{0} is not a member of this cluster")]
    NotAMember(PilotName),
    #[error("the switchover from {member} failed: {error}")]
    Failed { member: PilotName, error: String },
    #[error("the database elected {0} instead")]
    OtherElected(PilotName),
    #[error("no member is known to be the primary: check `pilot status`")]
    UnknownPrimary,
    #[error("the primary is {primary}, not {from}")]
    OtherPrimary { primary: PilotName, from: PilotName },
    #[error(transparent)]
    Conflict(#[from] Conflict),
    #[error("{0}: check `pilot status`, and try again")]
    WouldStall(String),
    #[error("no other member serves, votes and has caught up: check `pilot status`")]
    NoSuccessor,
    #[error("{member} {why}")]
    Ineligible { member: PilotName, why: &'static str },
    #[error("{0}")]
    WouldLose(String),
    #[error("{0} is being scaled in: choose another member")]
    ScaledIn(PilotName),
}

enum Stage<'a> {
    Refused(Refusal),
    /// The primary can be commanded.
    Due(&'a PilotName, Switchover),
    /// This member is handing over.
    Running(&'a PilotName),
    /// This member was the primary, and may have handed over, but no member is known to be the primary now.
    Unknown(&'a PilotName),
    /// This member is the primary, and the request allows that.
    Complete(&'a PilotName),
}

/// Takes the next step for an unhandled request. While the hand-over runs, no operation starts.
pub(crate) fn handle(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Some(value) = request::unhandled(cx, SWITCHOVER) else { return Ok(None) };
    if let Some(plan) = request::ignore_repeated(cx, plan, SWITCHOVER, value)? {
        return Ok(Some(plan));
    }
    let result = match stage(cx, value) {
        Stage::Refused(why) => Err(why),
        Stage::Complete(primary) => Ok(format!("the switchover is complete: {primary} is the primary")),
        Stage::Due(primary, next) => {
            let commanded = hand_over::command(cx, plan, primary, &next, Rule::JobRequested);
            return Ok(Some(commanded.unwrap_or_else(|| wait(plan, primary))));
        }
        Stage::Running(member) => return Ok(Some(wait(plan, member))),
        // A recovery may be needed before there is a primary again, so this holds up nothing.
        Stage::Unknown(member) => {
            let fact = "the switchover's result is unknown until a member reports to be the primary";
            plan.note(Verdict::Wait, member, Rule::JobRequested, fact);
            return Ok(None);
        }
    };
    request::record(cx, plan, SWITCHOVER, value, cx.record.jobs.clone(), result).map(Some)
}

fn wait(plan: &Plan, member: &PilotName) -> Plan {
    plan.clone().wait(member, Rule::JobRequested, hand_over::RUNNING)
}

fn stage<'a>(cx: &Context<'a>, value: &str) -> Stage<'a> {
    if !cx.world.traits.has_primary {
        return Stage::Refused(Refusal::Unsupported);
    }
    let request: SwitchoverRequest = match value.parse() {
        Ok(request) => request,
        Err(error) => return Stage::Refused(Refusal::Malformed(error)),
    };
    // A mistyped name would otherwise count as "not the primary any more".
    if let Some(from) = &request.from
        && !cx.record.members.contains_key(from)
    {
        return Stage::Refused(Refusal::NotAMember(from.clone()));
    }
    let primary = primary::current(cx);
    if let Some(primary) = primary
        && request.is_met_by(primary)
    {
        return Stage::Complete(primary);
    }
    let cause = format!("switchover-{}", request::digest(value));
    if let Some((member, status)) = attempt(cx, &cause) {
        return match &status.error {
            Some(error) => Stage::Refused(Refusal::Failed { member: member.clone(), error: error.clone() }),
            None => match primary {
                Some(other) if other != member => Stage::Refused(Refusal::OtherElected(other.clone())),
                Some(_) | None => Stage::Running(member),
            },
        };
    }
    let Some(primary) = primary else {
        // Another member can report the new term before the commanded one reports its hand-over.
        if let Some((member, _)) = cx.world.told_to_administer.iter().find(|(_, goal)| goal.is_none()) {
            return Stage::Running(member);
        }
        let mut members = cx.record.members.keys();
        if let Some(from) = members.find(|name| request.from.as_ref() == Some(*name)) {
            return Stage::Unknown(from);
        }
        return Stage::Refused(Refusal::UnknownPrimary);
    };
    match successor(cx, &request, primary) {
        Ok(successor) => Stage::Due(primary, Switchover::new(cx.record, &cause, successor)),
        // The successor can report its part in the election before the primary reports its hand-over.
        Err(Refusal::Ineligible { .. } | Refusal::NoSuccessor) if has_begun(cx, primary) => Stage::Running(primary),
        Err(why) => Stage::Refused(why),
    }
}

fn has_begun(cx: &Context<'_>, primary: &PilotName) -> bool {
    let holds_logins = cx.world.admin_reports().any(|(_, report)| report.next_primary.is_some());
    holds_logins || cx.world.told_to_administer.contains(&(primary.clone(), None))
}

/// The member that has been commanded for this cause, and what it reports about that.
fn attempt<'a>(cx: &Context<'a>, cause: &str) -> Option<(&'a PilotName, &'a HandOverStatus)> {
    cx.world.admin_reports().find_map(|(name, report)| {
        let status = report.hand_over.as_ref()?;
        status.has_cause(cause).then_some((name, status))
    })
}

/// The member to hand over to, or why the switchover is refused.
fn successor<'a>(
    cx: &Context<'a>,
    request: &'a SwitchoverRequest,
    primary: &PilotName,
) -> Result<&'a PilotName, Refusal> {
    if let Some(from) = &request.from
        && from != primary
    {
        return Err(Refusal::OtherPrimary { primary: primary.clone(), from: from.clone() });
    }
    Running::observed(cx.world, cx.record).admit(Activity::Switchover)?;
    if let Some(why) = cx.world.database_rules().switchover_objection(cx.world, cx.record, primary) {
        return Err(Refusal::WouldStall(why));
    }
    let Some(to) = &request.to else {
        let refusal = || primary::any_loss(cx).map_or(Refusal::NoSuccessor, Refusal::WouldLose);
        return primary::successor(cx, &[]).ok_or_else(refusal);
    };
    if let Some(why) = primary::why_ineligible(cx, to) {
        return Err(Refusal::Ineligible { member: to.clone(), why });
    }
    if let Some(loss) = primary::loss(cx, to) {
        return Err(Refusal::WouldLose(loss));
    }
    if size::wanted(cx).exclude(cx.world, to) {
        return Err(Refusal::ScaledIn(to.clone()));
    }
    Ok(to)
}
