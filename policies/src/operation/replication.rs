//! Plans the write or the command that a change of a replication factor needs, and keeps its condition up to date.

use super::named_calls;
use crate::job::factors::{self, Pending};
use crate::job::replication::{self, Next, RULE};
use crate::plan::condition::REPLICATION_CHANGING;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::job::replication::FactorStep;
use protocol::record::{Approval, ClusterState};

/// Advances the change that is under way or due.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let next = replication::next(cx);
    let approval = replication::approval(cx);
    if let Some(updated) = void_approval(cx, plan, approval.as_ref())? {
        return Ok(Some(updated));
    }
    let (message, is_cancelled) = match (&next, factors::pending(cx.record)) {
        (Some((step, next)), _) => {
            let is_cancelled = matches!(next, Next::RepairByUser);
            (Some(message(step, is_cancelled, approval.as_ref())), is_cancelled)
        }
        (None, Some(Pending { step, is_cancelled })) => (Some(message(&step, is_cancelled, None)), is_cancelled),
        (None, None) => (None, false),
    };
    // The reason tells `pilot status` whether the next move is the user's.
    let reason = if is_cancelled { Rule::JobRequested } else { RULE };
    if let Some(updated) = cx.update_condition(plan, REPLICATION_CHANGING.because(reason), message, approval)? {
        return Ok(Some(updated));
    }
    let Some((step, next)) = next else { return Ok(None) };
    match next {
        Next::Record(jobs, fact) => {
            cx.write(plan.clone(), |record| record.jobs = *jobs, RULE, format!("{step}: {fact}")).map(Some)
        }
        Next::Alter(member) => Ok(named_calls::command(cx, plan, member, &step.call(), RULE, &step.to_string())),
        Next::Wait(why) => {
            *plan = plan.clone().wait(&cx.world.set.object.name, RULE, format!("{step}: {why}"));
            Ok(None)
        }
        Next::RepairByUser => Ok(None),
    }
}

/// Keeps an approval that was used or is no longer wanted from counting for a later step. The condition stays meanwhile,
/// because its end tells the user that increments are safe again.
fn void_approval(cx: &Context<'_>, plan: &Plan, wanted: Option<&Approval>) -> Result<Option<Plan>, Outranked> {
    let Some(mut condition) = cx.record.condition(REPLICATION_CHANGING.name).cloned() else { return Ok(None) };
    let Some(offered) = condition.approval.take().filter(|offered| Some(offered) != wanted) else { return Ok(None) };
    if ClusterState::operation_number(&offered.operation) != Some(cx.record.next_operation) {
        return Ok(None);
    }
    let change = |record: &mut ClusterState| {
        record.say(condition);
        record.next_operation += 1;
    };
    cx.write(plan.clone(), change, RULE, format!("{} is no longer waiting for approval", offered.operation)).map(Some)
}

/// It leaves out what the step waits for, because each new text costs a write.
fn message(step: &FactorStep, is_cancelled: bool, approval: Option<&Approval>) -> String {
    if let Some(Approval { operation, .. }) = approval {
        return format!(
            "{step} needs an approval, because an increment before its repair has finished can reset a counter. Stop all \
             writes to the counter tables of {}, run `pilot approve {operation}`, and resume them only after the \
             condition {} has cleared",
            step.unit, REPLICATION_CHANGING.name
        );
    }
    let advice = if is_cancelled {
        "Its repair was cancelled: run `pilot job start repair`"
    } else {
        "`pilot why` shows what it waits for"
    };
    let counters = if step.counters { " Keep all writes to its counter tables stopped." } else { "" };
    format!("{step}: reads below a quorum can miss rows until it is repaired.{counters} {advice}")
}
