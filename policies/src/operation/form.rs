//! Starts the first member of a new cluster. The `bootstrap` crate decides when this operation is opened.

use crate::assess::peers::phase_word;
use crate::plan::record::close_with_member;
use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use protocol::database::DatabasePhase;
use protocol::id::Voter;
use protocol::order::OrderKind;
use protocol::record::Intent;

/// Plans the next step, until the first member serves.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan, intent: &Intent, first: &Voter) -> Decision {
    let name = &first.name;
    let Some(report) = cx.world.live_report(name) else {
        let why = "the first member's pilot has not reported, and no other member may initialize the cluster";
        return Ok(plan.wait(name, Rule::FoundOnce, why));
    };
    if report.about.claim.as_ref() != Some(&first.claim) {
        let why =
            "the first member's PVC was replaced after initialization began, so the cluster is not initialized on it";
        return Ok(plan.wait(name, Rule::FoundOnce, why));
    }
    if let (DatabasePhase::Serving, Some(identity)) = (report.database.phase, &report.database.identity) {
        let fact = format!("{name} is serving with host ID {identity}: the cluster is initialized");
        return cx.write(plan, |record| close_with_member(record, first, identity), Rule::FoundOnce, fact);
    }
    if !report.database.wants_start {
        return Ok(plan.wait(name, Rule::FoundOnce, format!("{name} is {}", phase_word(report.database.phase))));
    }
    // An accepted command does not prove a successful start, so it is repeated for as long as the pilot requests one.
    let kind = OrderKind::Found { cluster: cx.record.cluster.clone() };
    let fact = "every volume is empty: starting the first member of a new cluster";
    Ok(plan.order((name, report), &intent.operation, kind, Rule::FoundOnce, fact))
}
