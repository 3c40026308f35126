//! Names the tables whose rows a planned step would lose, and offers the approval that gives them up.

use crate::assess::planned_loss::{self, Risk};
use crate::assess::primary;
use crate::plan::Plan;
use crate::plan::condition::ROWS_AT_RISK;
use crate::world::{Context, Outranked};
use protocol::record::Approval;

/// Returns a plan if the condition has to be set, changed or cleared.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if !cx.world.traits.has_primary {
        return Ok(None);
    }
    // During an election, nothing is known either way.
    let Some(primary) = primary::current(cx) else { return Ok(None) };
    let risk = if planned_loss::is_reported(cx) { planned_loss::risk(cx) } else { None };
    let Some(risk) = risk else {
        return cx.update_condition(plan, ROWS_AT_RISK, None, None);
    };
    let claim = if risk.is_approved { None } else { cx.world.claims.get(primary) };
    let approval = claim.map(|claim| Approval { operation: risk.operation.clone(), claim: claim.object.name.clone() });
    cx.update_condition(plan, ROWS_AT_RISK, Some(message(cx, &risk)), approval)
}

fn message(cx: &Context<'_>, risk: &Risk<'_>) -> String {
    let wording = cx.world.database_rules().wording();
    let fact = format!(
        "the rows of the {} {} are not replicated from {}, so a failover can lose them",
        wording.unreplicated_tables, risk.tables, risk.primary
    );
    if risk.is_approved {
        return format!("{fact}. So can a planned step, as approved. To keep them, {}", wording.replicate_tables);
    }
    format!("{fact}. Planned steps that would lose them wait: {}", planned_loss::remedy(cx, risk))
}
