//! Starts the first member of a new cluster. The `bootstrap` crate decides when this operation is opened.

use super::has_obeyed;
use crate::assess::peers::phase_word;
use crate::assess::roles;
use crate::plan::record::close_with_member;
use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use protocol::database::DatabasePhase;
use protocol::id::{PilotName, Voter};
use protocol::order::{OrderKind, OrderName};
use protocol::record::{ClusterRecord, Intent, MemberRecord};
use protocol::search::holds_data;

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
        let data_node = started_data_node(cx, intent);
        let second = data_node.and_then(|name| Some((name.clone(), serving_member(cx, name)?)));
        if data_node.is_some() && second.is_none() {
            return Ok(start_data_node(cx, plan, intent, name));
        }
        let change = |record: &mut ClusterRecord| {
            close_with_member(record, first, identity);
            record.members.extend(second);
        };
        return cx.write(plan, change, Rule::FoundOnce, fact);
    }
    if report.database.search.as_ref().is_some_and(|search| search.awaits_data_node) {
        return Ok(start_data_node(cx, plan, intent, name));
    }
    if !report.database.wants_start {
        return Ok(plan.wait(name, Rule::FoundOnce, format!("{name} is {}", phase_word(report.database.phase))));
    }
    // An accepted command does not prove a successful start, so it is repeated for as long as the pilot requests one.
    let kind = OrderKind::Found { cluster: cx.record.cluster.clone() };
    let fact = "every volume is empty: starting the first member of a new cluster";
    Ok(plan.order((name, report), &intent.operation, kind, Rule::FoundOnce, fact))
}

/// Starts a data node for a dedicated cluster manager that rejects all logins without one: OpenSearch keeps its users in an index. Both
/// are recorded together, because that index is on the data node only.
fn start_data_node(cx: &Context<'_>, plan: Plan, intent: &Intent, first: &PilotName) -> Plan {
    let is_data_node = |name: &PilotName| name != first && holds_data(roles::of_set(cx.world, name.set()));
    let chosen = started_data_node(cx, intent).cloned().or_else(|| cx.world.declared().into_iter().find(is_data_node));
    let Some(name) = chosen else {
        return plan.wait(
            first,
            Rule::FoundOnce,
            "its security index needs a data node: add a pool with the `data` role",
        );
    };
    match cx.world.live_report(&name) {
        Some(report) if report.database.wants_start => {
            let kind = OrderKind::Join { cluster: cx.record.cluster.clone(), move_aside: None };
            let fact = format!("{first} has no data role: starting a data node for its security index");
            plan.order((&name, report), &intent.operation, kind, Rule::FoundOnce, fact)
        }
        Some(_) | None => {
            plan.wait(first, Rule::FoundOnce, format!("waiting for the first data node, {name}, to serve"))
        }
    }
}

/// The data node that this operation has started.
fn started_data_node<'a>(cx: &Context<'a>, intent: &Intent) -> Option<&'a PilotName> {
    let mut pilots = cx.world.pilots.iter();
    pilots.find(|(_, pilot)| has_obeyed(&pilot.report, &intent.operation, OrderName::Join)).map(|(name, _)| name)
}

fn serving_member(cx: &Context<'_>, name: &PilotName) -> Option<MemberRecord> {
    let report = cx.world.live_report(name).filter(|report| report.database.phase == DatabasePhase::Serving)?;
    Some(MemberRecord { claim: report.about.claim.clone()?, identity: report.database.identity.clone()? })
}
