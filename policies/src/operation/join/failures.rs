//! The condition that reports a join that keeps failing. The joiner's pilot counts the failures and backs off.

use crate::plan::record::JOIN_FAILING;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::record::{Condition, Operation, OperationKind};

/// A single failure is retried at once and is not reported.
const REPORTED_FROM: u32 = 2;

/// Sets, updates or removes the condition. Returns a plan if the cluster state has to be written.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let mut message = None;
    if let Some(Operation {
        operation,
        kind: OperationKind::Join { joiner, .. } | OperationKind::Replace { joiner, .. },
        ..
    }) = &record.intent
    {
        // An unreachable pilot has not fixed anything.
        let Some(report) = world.live_report(&joiner.name) else { return Ok(None) };
        if let Some((failed, count)) = &report.database.failed_joins
            && failed == operation
            && *count >= REPORTED_FROM
        {
            message = Some(format!(
                "{name} has failed to bootstrap {count} times, and its pilot retries with increasing pauses: check the free space \
                 on its PVC and `kubectl logs {name} --all-containers`",
                name = joiner.name
            ));
        }
    }
    if record.condition(JOIN_FAILING).map(|condition| &condition.message) == message.as_ref() {
        return Ok(None);
    }
    let Some(message) = message else {
        let fact = "no bootstrap is failing any more";
        return cx.write(plan.clone(), |r| r.say_no_more(JOIN_FAILING), Rule::JoinByGrant, fact).map(Some);
    };
    let condition = Condition {
        kind: JOIN_FAILING.to_owned(),
        status: true,
        reason: "BackOff".to_owned(),
        message: message.clone(),
        approval: None,
    };
    cx.write(plan.clone(), |r| r.say(condition), Rule::JoinByGrant, message).map(Some)
}
