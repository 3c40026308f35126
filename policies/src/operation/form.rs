//! Starts the first member of a new cluster. The `bootstrap` crate decides when this operation is opened, unless it is a reseed.

use super::{has_obeyed, reseed};
use crate::assess::peers::phase_word;
use crate::plan::record::close_with_member;
use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use crate::world::rules::SecondMember;
use protocol::command::{CommandKind, CommandName};
use protocol::database::DatabasePhase;
use protocol::id::OperationPurpose;
use protocol::id::{PilotName, Voter};
use protocol::record::{ClusterState, MemberRecord, Operation};

/// Plans the next step, until the first member serves.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan, intent: &Operation, first: &Voter) -> Decision {
    let name = &first.name;
    let has_new_claim = cx.world.claims.get(name).is_some_and(|claim| claim.object.uid != first.claim);
    if has_new_claim && intent.operation.purpose().is_reseed() {
        return reseed::report_lost_claim(cx, plan, name);
    }
    if let Some(plan) = reseed::stop_old_members(cx, &plan, intent)? {
        return Ok(plan);
    }
    let Some(report) = cx.world.live_report(name) else {
        let why = "the first member's pilot has not reported, and no other member may initialize the cluster";
        return Ok(plan.wait(name, Rule::FoundOnce, why));
    };
    if report.about.claim.as_ref() != Some(&first.claim) {
        let why =
            "the first member's PVC was replaced after initialization began, so the cluster is not initialized on it";
        return Ok(plan.wait(name, Rule::FoundOnce, why));
    }
    let needed = cx.world.database_rules().second_member();
    if let (DatabasePhase::Serving, Some(identity)) = (report.database.phase, &report.database.identity)
        && !cx.record.retired.contains_key(identity)
    {
        let fact = format!("{name} is serving with host ID {identity}: the cluster is initialized");
        let started = started_second(cx, intent);
        let second = started.and_then(|name| Some((name.clone(), serving_member(cx, name)?)));
        if let Some(needed) = needed
            && started.is_some()
            && second.is_none()
        {
            return Ok(start_second(cx, plan, intent, name, needed));
        }
        let change = |record: &mut ClusterState| {
            close_with_member(record, first, identity);
            record.members.extend(second);
        };
        return cx.write(plan, change, Rule::FoundOnce, fact);
    }
    if let Some(needed) = needed
        && (needed.is_awaited)(&report.database)
    {
        return Ok(start_second(cx, plan, intent, name, needed));
    }
    if !report.database.wants_start {
        return Ok(plan.wait(name, Rule::FoundOnce, format!("{name} is {}", phase_word(report.database.phase))));
    }
    // An accepted command does not prove a successful start, so it is repeated for as long as the pilot requests one.
    let kind = CommandKind::Initialize { cluster: cx.record.cluster.clone() };
    let fact = match intent.operation.purpose() {
        OperationPurpose::Recover | OperationPurpose::Restore => {
            "all members have stopped: moving its data aside, and starting it on the staged data"
        }
        OperationPurpose::Replace | OperationPurpose::Retire | OperationPurpose::Other => {
            "every volume is empty: starting the first member of a new cluster"
        }
    };
    Ok(plan.order((name, report), &intent.operation, kind, Rule::FoundOnce, fact))
}

/// Starts the member that the first one needs to serve.
fn start_second(cx: &Context<'_>, plan: Plan, intent: &Operation, first: &PilotName, second: &SecondMember) -> Plan {
    let fits = |name: &PilotName| name != first && (second.fits)(cx.world, name);
    let chosen = started_second(cx, intent).cloned().or_else(|| cx.world.declared().into_iter().find(fits));
    let Some(name) = chosen else { return plan.wait(first, Rule::FoundOnce, second.if_none_fits) };
    match cx.world.live_report(&name) {
        Some(report) if report.database.wants_start => {
            let kind = CommandKind::Join { cluster: cx.record.cluster.clone(), move_aside: None };
            let fact = format!("{first} {}", second.why);
            plan.order((&name, report), &intent.operation, kind, Rule::FoundOnce, fact)
        }
        Some(_) | None => {
            plan.wait(first, Rule::FoundOnce, format!("waiting for the first {}, {name}, to serve", second.noun))
        }
    }
}

/// The second member that this operation has started.
fn started_second<'a>(cx: &Context<'a>, intent: &Operation) -> Option<&'a PilotName> {
    let mut pilots = cx.world.pilots.iter();
    pilots.find(|(_, pilot)| has_obeyed(&pilot.report, &intent.operation, CommandName::Join)).map(|(name, _)| name)
}

fn serving_member(cx: &Context<'_>, name: &PilotName) -> Option<MemberRecord> {
    let report = cx.world.live_report(name).filter(|report| report.database.phase == DatabasePhase::Serving)?;
    Some(MemberRecord { claim: report.about.claim.clone()?, identity: report.database.identity.clone()? })
}
