//! Replaces a member whose data is lost with a new one of the same name, after a manual approval.
//!
//! An empty volume shows that the data is lost, but not that the old process is gone. It may still run on an unreachable
//! node, and would take its token ranges back from the replacement. The mesh cannot rule that out, so the user confirms it
//! on the PVC that the new member will use.
//!
//! A database that drops the old member and admits a new one needs no approval if the others have all data.
//!
//! This module covers the time until the operation is opened. The other members are repaired during it (`job/repair.rs`).
//! The new member then bootstraps as in a join.

mod condition;
mod guards;

pub(crate) use guards::may_replace;

use crate::assess::approval::{self, is_approved};
use crate::assess::loss::{self, Loss, Lost, all_lost, can_decide};
use crate::assess::{datacenters, takeover};
use crate::database::{Quorum, Replacement};
use crate::guard::{self, Blocked};
use crate::plan::record::{DATA_LOST, open, without_voter};
use crate::plan::{Decision, Plan, Rule, Verdict};
use crate::reconcile::absence;
use crate::world::{Context, ObservedState, Outranked};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use protocol::record::{ClusterState, OperationKind, Retirement};

/// Where the replacement of one or more lost members stands.
enum Stage<'a> {
    /// The user approved starting this member on its old data instead.
    OldDataApproved(&'a Lost<'a>),
    /// An out-of-service taint on its old node would count as approval, and the node has not been read yet.
    CheckingNode,
    /// There is no approval, or nothing that could be approved.
    NotApproved,
    /// It is approved, but a guard fails.
    Blocked(Blocked),
    /// The members can be declared lost under this approval.
    Approved(OperationId),
}

/// Opens a replacement if one is due, and reports the members whose volumes cannot be judged yet.
pub(crate) fn begin(cx: &Context<'_>, mut plan: Plan) -> Decision {
    if let Some((name, identity)) = cx.record.given_up.iter().next() {
        return begin_next(cx, plan, name, identity);
    }
    let mut lost = Vec::new();
    for (name, member) in loss::wanted(cx.world, cx.record) {
        match loss::loss(cx.world, cx.record, name, member) {
            Loss::None => {}
            Loss::Unknown(why) => plan.note(Verdict::Refuse, name, Rule::UnknownHolds, why),
            Loss::Lost(found) => lost.push(found),
        }
    }
    if lost.is_empty() { condition::clear(cx, plan) } else { advance(cx, plan, &lost) }
}

/// Handles a loss during another operation that would wait for the lost member indefinitely: because the voting majority went
/// with the volumes, or because a new member streams from all others. While this has to wait, the open operation goes
/// on, since it may bring back the members that this waits for.
pub(crate) fn unblock_operation(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let lost: Vec<Lost<'_>> = all_lost(cx.world, cx.record).collect();
    if let Some(member) = approved_for_old_data(cx.record, &lost) {
        return allow_old_data(cx, plan.clone(), member).map(Some);
    }
    // A replacement cannot be withdrawn, and starts only while all members serve.
    let replaces = cx.record.intent.as_ref().is_some_and(|intent| intent.kind.replaces().is_some());
    let admits = replaces && cx.world.traits.replacement == Replacement::RemoveThenAdd;
    // The lost voter must be removed first, or those that remain would be no majority.
    let removes_voter = cx.world.traits.quorum == Quorum::Voters
        && cx
            .record
            .intent
            .as_ref()
            .is_some_and(|intent| matches!(intent.kind, OperationKind::Decommission { granted: true, .. }));
    let waits_for_all = takeover::takes_from_all(cx.world, cx.record) || admits || removes_voter;
    if can_decide(cx.record, &lost) && !waits_for_all {
        return Ok(None);
    }
    let plan = advance(cx, plan.clone(), &lost)?;
    Ok(plan.act.is_some().then_some(plan))
}

/// Reports lost data while another operation waits, possibly for the lost member.
pub(crate) fn report_losses(cx: &Context<'_>, plan: Plan) -> Decision {
    let lost: Vec<Lost<'_>> = all_lost(cx.world, cx.record).collect();
    condition::report(cx, plan, &lost)
}

/// Reports a loss that took the voting majority with it, or applies an approval to start on old data. Both are correct
/// whichever pilot coordinates, so they need no majority.
pub(crate) fn report_lost_majority(cx: &Context<'_, ()>) -> Decision {
    let lost: Vec<Lost<'_>> = all_lost(cx.world, cx.record).collect();
    if can_decide(cx.record, &lost) || is_approved(cx.world, cx.record, &lost) {
        return Ok(Plan::default());
    }
    if let Some(member) = approved_for_old_data(cx.record, &lost) {
        return allow_old_data(cx, Plan::default(), member);
    }
    let plan = condition::report(cx, Plan::default(), &lost)?;
    Ok(if plan.act.is_some() { plan } else { Plan::default() })
}

fn advance(cx: &Context<'_>, plan: Plan, lost: &[Lost<'_>]) -> Decision {
    let Some(first) = lost.first() else { return Ok(plan) };
    match stage(cx, first, lost) {
        Stage::OldDataApproved(member) => allow_old_data(cx, plan, member),
        Stage::CheckingNode => {
            let why = "checking whether the node of its old volume has the out-of-service taint";
            Ok(plan.wait(first.name, Rule::UnknownHolds, why))
        }
        Stage::NotApproved => condition::report(cx, plan, lost),
        Stage::Blocked(blocked) => Ok(blocked.explain(plan, first.name)),
        Stage::Approved(approved) => {
            let fact = format!(
                "all other members are serving and see {} down: starting {approved}",
                loss::names(lost, " and ")
            );
            let change = |record: &mut ClusterState| {
                declare_lost(record, lost, &approved);
                match &record.intent {
                    None => {
                        open_replacement(record, cx.world, first.name, &first.member.identity, &first.claim.object.uid)
                    }
                    // The open operation is about a member that no longer exists.
                    Some(intent) if record.given_up.contains_key(&intent.kind.subject().name) => record.intent = None,
                    Some(_) => {}
                }
            };
            let approves = is_approved(cx.world, cx.record, lost);
            cx.write(plan, change, if approves { Rule::ReplaceByApproval } else { Rule::ReplaceFromCopies }, fact)
        }
    }
}

fn stage<'a>(cx: &Context<'_>, first: &Lost<'_>, lost: &'a [Lost<'a>]) -> Stage<'a> {
    if let Some(member) = approved_for_old_data(cx.record, lost) {
        return Stage::OldDataApproved(member);
    }
    let automatic = approval::is_not_needed(cx.world, cx.record, lost).then(|| approval::operation(cx.record, lost));
    match approval::approval(cx.world, cx.record, lost).or(automatic) {
        None if lost.len() == 1 && approval::is_fenced(cx.world, cx.record, first).is_none() => Stage::CheckingNode,
        None => Stage::NotApproved,
        Some(approved) if datacenters::isolation(cx.world).is_some() && !approval::is_isolated(&approved) => {
            Stage::NotApproved
        }
        Some(approved) => match guards::may_replace(cx, first, lost) {
            Ok(()) => Stage::Approved(approved),
            Err(blocked) => Stage::Blocked(blocked),
        },
    }
}

fn approved_for_old_data<'a>(record: &ClusterState, lost: &'a [Lost<'a>]) -> Option<&'a Lost<'a>> {
    lost.iter()
        .find(|lost| lost.outlived.is_some() && lost.claim.approved == Some(approval::start_operation(record, lost)))
}

fn allow_old_data<L>(cx: &Context<'_, L>, plan: Plan, lost: &Lost<'_>) -> Decision {
    let change = |record: &mut ClusterState| {
        if let Some(missed) = record.missed.remove(&lost.member.identity) {
            absence::repair_if_needed(cx.world, record, lost.name, missed);
        }
        record.next_operation += 1;
        record.say_no_more(DATA_LOST);
    };
    cx.write(plan, change, Rule::TombstonesGone, format!("{} may start on its old data, as approved", lost.name))
}

/// Retires all lost members at once, because none of them would serve while another is replaced.
pub(super) fn declare_lost(record: &mut ClusterState, lost: &[Lost<'_>], operation: &OperationId) {
    for lost in lost {
        let Lost { name, member, .. } = *lost;
        record.members.remove(name);
        let retirement = Retirement { name: name.clone(), claim: member.claim.clone(), operation: operation.clone() };
        record.retired.insert(member.identity.clone(), retirement);
        record.given_up.insert(name.clone(), member.identity.clone());
        // On the same PVC it keeps its vote. On a new one it gets a vote after joining: swapping both at once could
        // create two majorities that do not overlap.
        if lost.takes_its_voice_along() {
            without_voter(record, name);
        }
    }
    record.say_no_more(DATA_LOST);
}

/// Opens the replacement of the next member that was declared lost earlier.
fn begin_next(cx: &Context<'_>, plan: Plan, name: &PilotName, identity: &DatabaseIdentity) -> Decision {
    if let Err(blocked) = guard::check(cx, name, guards::BEFORE_NEXT) {
        return Ok(blocked.explain(plan, name));
    }
    // If its pod was scaled away, it may have no PVC now. The operation brings the pod back.
    let old = cx.record.retired.get(identity).map(|retirement| &retirement.claim);
    let Some(claim) = cx.world.claims.get(name).map(|claim| &claim.object.uid).or(old) else {
        return Ok(plan.wait(name, Rule::UnknownHolds, "its data was declared lost, but its PVC is unknown"));
    };
    let fact = format!("replacing {name}, the next of the members that were declared lost");
    cx.write(plan, |record| open_replacement(record, cx.world, name, identity, claim), Rule::ReplaceByApproval, fact)
}

fn open_replacement(
    record: &mut ClusterState,
    world: &ObservedState,
    name: &PilotName,
    identity: &DatabaseIdentity,
    claim: &Uid,
) {
    record.given_up.remove(name);
    let joiner = Voter { name: name.clone(), claim: claim.clone() };
    open(record, world, OperationKind::Replace { joiner, identity: identity.clone() });
}
