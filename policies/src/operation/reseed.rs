//! Recovers from a lost majority, and stops the retired members before a reseed starts the first new one.
//!
//! The survivor stages and proves its data first. Only then are the members retired, and their data is moved aside, never deleted.

use super::{has_obeyed, named_calls};
use crate::assess::availability::is_quiet;
use crate::assess::loss::{self, Lost};
use crate::assess::{down, survivors};
use crate::guard;
use crate::plan::record::DATA_LOST;
use crate::plan::{self, ClaimMarks, Decision, Plan, Rule};
use crate::reconcile::marks;
use crate::world::{Context, Outranked};
use protocol::command::{CommandKind, CommandName};
use protocol::id::OperationPurpose;
use protocol::id::{PilotName, Voter};
use protocol::named_call::NamedCall;
use protocol::record::spares::vacancies;
use protocol::record::{Condition, Operation};
use protocol::reseed::Reseed;

const RULE: Rule = Rule::ReplaceByApproval;

/// Advances an approved recovery until its reseed is open. Any other operation would wait for the lost majority forever.
pub(crate) fn recover(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if !world.traits.reseeds {
        return Ok(None);
    }
    let lost: Vec<Lost<'_>> = loss::all_lost(world, record).collect();
    let Some(recovery) = survivors::approved(world, record, &lost) else { return Ok(None) };
    let name = recovery.survivor;
    let is_staged =
        world.admin(name).is_some_and(|report| !report.busy && report.staged.as_ref() == Some(&recovery.operation));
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

/// Stops the next database, or waits for it. `None` once the first new member may start.
///
/// Otherwise clients could go on writing to the old members, and those writes would be lost. A member that was joining may not
/// have reported an identity to retire, so this covers every pod.
pub(super) fn stop_old_members(cx: &Context<'_>, plan: &Plan, intent: &Operation) -> Result<Option<Plan>, Outranked> {
    let world = cx.world;
    let rule = match intent.operation.purpose() {
        OperationPurpose::Recover => RULE,
        OperationPurpose::Restore => Rule::Restore,
        OperationPurpose::Replace | OperationPurpose::Retire | OperationPurpose::Other => return Ok(None),
    };
    let first = &intent.kind.subject().name;
    let has_begun = !has_retired_identity(cx, first);
    let vacancies = vacancies(cx.record);
    let mut waiting = None;
    for name in world.pods.keys().filter(|name| !(has_begun && *name == first)) {
        // The members that were retired while they were down are a minority, which commits nothing.
        if vacancies.contains_key(name) && down::cause(world, name).is_some() {
            continue;
        }
        let Some(report) = world.live_report(name) else {
            if !is_quiet(world, name) {
                waiting = Some((name, "its pilot is unreachable, and its database must stop first"));
            }
            continue;
        };
        if report.database.wants_start || has_obeyed(report, &intent.operation, CommandName::Initialize) {
            continue;
        }
        if !has_obeyed(report, &intent.operation, CommandName::EndAfterLeave) {
            let fact = "stopping its database, because the cluster starts again from staged data";
            return Ok(Some(plan.clone().order(
                (name, report),
                &intent.operation,
                CommandKind::EndAfterLeave,
                rule,
                fact,
            )));
        }
        if !report.database.phase.is_down() {
            waiting = Some((name, "waiting for its database to stop"));
        }
    }
    if let Some(plan) = mark_retired_claim(cx, plan, intent)? {
        return Ok(Some(plan));
    }
    Ok(waiting.filter(|_| !has_begun).map(|(name, why)| plan.clone().wait(name, rule, why)))
}

/// A cluster state that is rebuilt from the PVCs must not take the old members for current ones.
fn mark_retired_claim(cx: &Context<'_>, plan: &Plan, intent: &Operation) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    for (identity, retirement) in record.retired.iter().filter(|(_, retired)| retired.operation == intent.operation) {
        let name = &retirement.name;
        let Some(claim) = world.claims.get(name).filter(|claim| claim.object.uid == retirement.claim) else { continue };
        let wanted = ClaimMarks { cluster: record.cluster.clone(), identity: Some(identity.clone()), retired: true };
        if claim.identity.as_ref() == Some(identity) && marks::lacks(claim, &wanted) {
            return marks::annotate(plan.clone(), world, name, claim, wanted).map(Some);
        }
    }
    Ok(None)
}

/// Reports that the staged data went with the first member's PVC. The reseed cannot end then.
pub(super) fn report_lost_claim(cx: &Context<'_>, plan: Plan, first: &PilotName) -> Decision {
    let message = format!(
        "the PVC of {first} was replaced while the cluster was starting again from its staged data. Restore a backup into a \
         new cluster. The other PVCs still hold the data of their retired members"
    );
    if cx.record.condition(DATA_LOST).is_some() {
        return Ok(plan.wait(first, RULE, message));
    }
    let reason = RULE.word().to_owned();
    let condition =
        Condition { kind: DATA_LOST.to_owned(), status: true, reason, message: message.clone(), approval: None };
    cx.write(plan, |record| record.say(condition), RULE, message)
}

/// True unless the member's pilot reports that it has moved on from a retired identity.
fn has_retired_identity(cx: &Context<'_>, name: &PilotName) -> bool {
    let Some(report) = cx.world.live_report(name) else { return true };
    report.database.identity.as_ref().is_some_and(|identity| cx.record.retired.contains_key(identity))
}
