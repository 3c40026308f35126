//! Plans the write or the command that a change of a replication factor needs, and keeps its condition up to date.

use super::named_calls;
use crate::job::replication::{self, Next, RULE};
use crate::plan::condition::REPLICATION_CHANGING;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::internal::replication::FactorStep;

/// Advances the change that is under way or due.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let next = replication::next(cx);
    let message = next.as_ref().map(|(step, next)| message(step, next));
    // The reason tells `pilot status` whether the next move is the user's.
    let reason = if matches!(next, Some((_, Next::RepairByUser))) { Rule::JobRequested } else { RULE };
    if let Some(updated) = cx.update_condition(plan, REPLICATION_CHANGING.because(reason), message, None)? {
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

/// It leaves out what the step waits for, because each new text costs a write.
fn message(step: &FactorStep, next: &Next<'_>) -> String {
    let advice = match next {
        Next::RepairByUser => "Its repair was cancelled: run `pilot job start repair`",
        Next::Record(..) | Next::Alter(_) | Next::Wait(_) => "`pilot why` shows what it waits for",
    };
    format!("{step}: reads below a quorum can miss rows until it is repaired. {advice}")
}
