//! Recovers from a lost majority, and stops the retired members before a reseed starts the first new one.
//!
//! The survivor stages and proves its data first. Only then are the members retired, and their data is moved aside, never deleted.

use super::{has_obeyed, named_calls};
use crate::assess::availability::is_quiet;
use crate::assess::loss::{self, Lost};
use crate::assess::survivors;
use crate::guard;
use crate::plan::{self, Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::id::{PilotName, Voter};
use protocol::named_call::NamedCall;
use protocol::order::{OrderKind, OrderName};
use protocol::record::Intent;
use protocol::reseed::Reseed;

const RULE: Rule = Rule::ReplaceByApproval;

/// Advances an approved recovery until its reseed is open. Any other operation would wait for the lost majority forever.
pub(crate) fn recover(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if !world.traits().reseeds {
        return Ok(None);
    }
    let lost: Vec<Lost<'_>> = loss::all_lost(world, record).collect();
    let Some(recovery) = survivors::approved(world, record, &lost) else { return Ok(None) };
    let name = recovery.survivor;
    let is_staged = world.admin(name).is_some_and(|report| report.staged.as_ref() == Some(&recovery.operation));
    if !is_staged {
        let fact = "copying its data for the recovery, and checking the copy";
        let call = NamedCall::StageRecovery(recovery.operation);
        let commanded = named_calls::command(cx, plan, name, &call, RULE, fact);
        return Ok(Some(commanded.unwrap_or_else(|| plan.clone().wait(name, RULE, fact))));
    }
    if let Err(blocked) = guard::old_commands_expired(cx) {
        return Ok(Some(blocked.explain(plan.clone(), name)));
    }
    let first = Voter { name: name.clone(), claim: recovery.claim.object.uid.clone() };
    let fact = format!("the copy on {name} is checked: retiring all members to start again from it, as approved");
    cx.write(plan.clone(), |record| plan::reseed::open(record, world, Reseed::Recover, first), RULE, fact).map(Some)
}

/// Stops the next retired member, or waits for it. `None` once the first new member may start.
///
/// Otherwise clients could go on writing to the old members, and those writes would be lost.
pub(super) fn stop_retired_members(cx: &Context<'_>, plan: &Plan, intent: &Intent) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    let rule = match Reseed::of(&intent.operation)? {
        Reseed::Restore => Rule::Restore,
        Reseed::Recover | _ => RULE,
    };
    let has_begun = !has_retired_identity(cx, &intent.kind.subject().name);
    let mut waiting = None;
    for retirement in record.retired.values().filter(|retirement| retirement.operation == intent.operation) {
        let name = &retirement.name;
        let Some(report) = world.live_report(name) else {
            if !has_begun && !is_quiet(world, name) {
                waiting = Some((name, "its pilot is unreachable, and its database must stop first"));
            }
            continue;
        };
        if report.database.wants_start || !has_retired_identity(cx, name) {
            continue;
        }
        if has_obeyed(report, &intent.operation, OrderName::EndAfterLeave) {
            waiting = Some((name, "waiting for its database to stop"));
        } else if !has_obeyed(report, &intent.operation, OrderName::Found) {
            let fact = "stopping its database, because the cluster starts again from staged data";
            return Some(plan.clone().order((name, report), &intent.operation, OrderKind::EndAfterLeave, rule, fact));
        }
    }
    waiting.map(|(name, why)| plan.clone().wait(name, rule, why))
}

/// True unless the member's pilot reports that it has moved on from a retired identity.
fn has_retired_identity(cx: &Context<'_>, name: &PilotName) -> bool {
    let Some(report) = cx.world.live_report(name) else { return true };
    report.database.identity.as_ref().is_some_and(|identity| cx.record.retired.contains_key(identity))
}
