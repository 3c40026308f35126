//! Keeps two datacenters from changing the topology at the same time.
//!
//! A join, decommission or replacement is opened only under a claim that is held. Each step is recorded before the next:
//!
//! 1. The claim's ID is recorded, and a member is commanded to make the claim.
//! 2. That member reports it as held, which is recorded. The operation is then opened.
//! 3. After the operation, or if it is no longer wanted, the claim is taken out of the cluster state.
//! 4. A member is commanded to drop every claim of this datacenter that is not recorded.
//!
//! The wall clock only decides who has to wait, and never who holds the lock.

use super::named_calls;
use crate::assess::{approval, datacenters};
use crate::plan::condition::TOPOLOGY_BLOCKED;
use crate::plan::{Action, Decision, LockWait, Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::datacenter::{Claim, ClaimId, LockRecord, LockReport};
use protocol::id::PilotName;
use protocol::named_call::NamedCall;
use protocol::record::{Approval, ClusterState, OperationKind};

const RULE: Rule = Rule::OneAtATime;
/// The seconds between a release and the next claim, in which a waiting datacenter can make its own.
const OTHERS_TURN: u64 = 20;
/// The seconds for which a claim that is not held yet keeps restarts waiting.
const PATIENCE: u64 = 120;

/// Where an operation that changes the topology stands with the lock, in order of precedence.
enum Stage<'a> {
    /// The operation may be opened.
    Free,
    /// The recorded claim has served another operation, or yields to another datacenter's.
    MustRelease(String),
    /// No claim can be made now. The user may be able to approve going on without one.
    Blocked(String, Option<Approval>),
    /// Another datacenter holds the lock, or will withdraw its claim for ours.
    Contested(&'a Claim),
    /// The last claim is not dropped yet, or was dropped a moment ago.
    OthersTurn,
    /// A claim can be recorded.
    Unclaimed,
    /// The recorded claim is not held yet. This member makes it.
    Claiming(&'a PilotName, ClaimId),
    /// The same for too long. The user may be able to approve going on without it.
    Stalled { member: &'a PilotName, id: ClaimId, why: String, approval: Option<Approval> },
    /// A member has seen it held.
    SeenHeld,
}

/// Replaces a plan that would open a join, decommission or replacement with the next step towards the lock, until that is held.
pub(crate) fn admit(cx: &Context<'_>, mut plan: Plan) -> Decision {
    let Some(Action::WriteRecord(_, next)) = &plan.act else { return Ok(plan) };
    let Some(kind) = next.intent.as_ref().map(|intent| &intent.kind) else { return Ok(plan) };
    if cx.record.intent.is_some() || !changes_topology(kind) || !datacenters::has_others(cx.world) {
        return Ok(plan);
    }
    let lock = cx.record.jobs.topology_lock.clone();
    let stage = stage(cx, &lock, kind, next);
    let name = kind.subject().name.clone();
    let is_isolated = without_lock(cx, kind, next, "").is_ok();
    if is_isolated
        && let Some(Action::WriteRecord(_, next)) = &mut plan.act
        && let Some(intent) = &mut next.intent
    {
        // The new member's pilot learns from the operation's name what was approved.
        intent.operation = approval::isolated(&intent.operation);
    }
    if !matches!(stage, Stage::Free) {
        plan.act = None;
        plan.reasons.pop();
    }
    match stage {
        Stage::Free => Ok(plan),
        Stage::MustRelease(why) => release(cx, plan, lock, &why),
        Stage::Blocked(why, approval) => block(cx, plan, &name, LockWait::Blocked, why, approval),
        Stage::Contested(rival) => block(cx, plan, &name, LockWait::Contested, describe_rival(cx, rival), None),
        Stage::OthersTurn => {
            let why = "the topology lock was just released: another datacenter may take its turn first";
            Ok(wait(cx, plan, &lock, &name, why))
        }
        Stage::Unclaimed => record_claim(cx, plan, lock, &name),
        Stage::Claiming(member, id) => {
            let command = command_claim(cx, &plan, member, id);
            let why = format!(
                "waiting for the claim on the topology lock to reach every datacenter; if it does not, see the log of the \
                 pilot of {member}"
            );
            Ok(command.unwrap_or_else(|| wait(cx, plan, &lock, &name, &why)))
        }
        Stage::Stalled { member, id, why, approval } => {
            let plan = block(cx, plan, &name, LockWait::Contested, why, approval)?;
            if plan.act.is_some() {
                return Ok(plan);
            }
            Ok(command_claim(cx, &plan, member, id).unwrap_or(plan))
        }
        Stage::SeenHeld => {
            let mut lock = lock;
            lock.held = true;
            store(cx, plan, &lock, "this datacenter holds the topology lock")
        }
    }
}

/// If the plan has no action: releases a claim that no operation needs, drops leftover ones, and clears the condition.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let lock = cx.record.jobs.topology_lock.clone();
    if lock.claim.is_some() && !is_needed(cx, plan, &lock) {
        return release(cx, plan.clone(), lock, "no operation needs it").map(Some);
    }
    if let Some((member, id)) = leftover(cx, &lock) {
        let call = NamedCall::ReleaseTopology(id.clone());
        let fact = "dropping a released claim on the topology lock";
        if let Some(plan) = named_calls::command(cx, plan, member, &call, RULE, fact) {
            return Ok(Some(plan));
        }
    }
    match plan.lock_wait {
        Some(LockWait::Blocked | LockWait::Contested) => Ok(None),
        Some(LockWait::Claiming) | None => cx.update_condition(plan, TOPOLOGY_BLOCKED, None, None),
    }
}

fn command_claim(cx: &Context<'_>, plan: &Plan, member: &PilotName, id: ClaimId) -> Option<Plan> {
    named_calls::command(cx, plan, member, &NamedCall::ClaimTopology(id), RULE, "claiming the topology lock")
}

fn describe_rival(cx: &Context<'_>, rival: &Claim) -> String {
    format!(
        "datacenter {} has claimed the topology lock, and releases it after its operation. Only if its pilots are gone \
         and none of its nodes joins or leaves, {}",
        rival.datacenter,
        (cx.world.wording().drop_claim)(&rival.id)
    )
}

fn changes_topology(kind: &OperationKind) -> bool {
    matches!(kind, OperationKind::Join { .. } | OperationKind::Decommission { .. } | OperationKind::Replace { .. })
}

/// `next` is the cluster state that opens the operation.
fn stage<'a>(cx: &Context<'a>, lock: &LockRecord, kind: &OperationKind, next: &ClusterState) -> Stage<'a> {
    let world = cx.world;
    if lock.claim.is_some() && lock.operation != cx.record.next_operation {
        return Stage::MustRelease("its operation has ended".to_owned());
    }
    let replaces = kind.replaces().is_some();
    let change = if replaces { datacenters::changing_in_reach(world) } else { datacenters::changing(world) };
    if let Some(why) = change {
        return Stage::Blocked(format!("{why}, and only one datacenter changes the topology at a time"), None);
    }
    if let Some(why) = datacenters::isolation(world) {
        if let Some(rival) = datacenters::reports(world).find_map(datacenters::rival_in_reach) {
            return Stage::Blocked(describe_rival(cx, rival), None);
        }
        return match without_lock(cx, kind, next, &why) {
            Ok(()) => Stage::Free,
            Err((why, approval)) => Stage::Blocked(why, approval),
        };
    }
    if lock.held {
        // A user may have dropped it while no pilot coordinated.
        let exists = locks(cx).any(|(_, report)| report.own.iter().any(|id| lock.claim.as_ref() == Some(id)));
        return if exists { Stage::Free } else { Stage::MustRelease("no member sees it any more".to_owned()) };
    }
    let Some((member, _)) = locks(cx).next() else {
        return Stage::Blocked("no member has reported the state of the topology lock".to_owned(), None);
    };
    let rivals = locks(cx).filter_map(|(_, report)| report.rival.as_ref());
    let rival = rivals.min_by(|a, b| a.datacenter.cmp(&b.datacenter));
    let yields_to = |rival: &Claim| datacenters::view(world).is_some_and(|view| rival.datacenter < view.own);
    let is_held = |id: &ClaimId| locks(cx).any(|(_, report)| report.held && report.own.iter().eq([id]));
    match (&lock.claim, rival) {
        (Some(id), _) if is_held(id) => Stage::SeenHeld,
        (Some(_), Some(rival)) if yields_to(rival) => {
            Stage::MustRelease(format!("datacenter {} has claimed it too, and goes first", rival.datacenter))
        }
        (Some(_) | None, Some(rival)) => Stage::Contested(rival),
        (Some(id), None) if is_patient(cx, lock) => Stage::Claiming(member, id.clone()),
        (Some(id), None) => {
            let why = format!(
                "its claim has not reached enough nodes in {PATIENCE} s (check that the datacenters agree on the schema, \
                 and see the log of the pilot of {member})"
            );
            match without_lock(cx, kind, next, &why) {
                Ok(()) => Stage::Free,
                Err((why, approval)) => Stage::Stalled { member, id: id.clone(), why, approval },
            }
        }
        (None, None) if leftover(cx, lock).is_some() || is_recent(cx, lock, OTHERS_TURN) => Stage::OthersTurn,
        (None, None) => Stage::Unclaimed,
    }
}

/// Only a replacement may do without the lock, and only under an approval that says so. The error has the message for the user,
/// and that approval.
fn without_lock(
    cx: &Context<'_>,
    kind: &OperationKind,
    next: &ClusterState,
    why: &str,
) -> Result<(), (String, Option<Approval>)> {
    let blocked = format!("the topology lock cannot be claimed: {why}");
    let Some(identity) = kind.replaces() else { return Err((blocked, None)) };
    let approved = next.retired.get(identity).map(|retired| &retired.operation);
    if approved.is_some_and(approval::is_isolated) {
        return Ok(());
    }
    let name = &kind.subject().name;
    let Some(claim) = cx.world.claims.get(name) else { return Err((blocked, None)) };
    let operation = match approved {
        Some(approved) if !cx.record.retired.contains_key(identity) => approval::isolated(approved),
        // It was declared lost earlier, with others.
        Some(_) | None => approval::isolated(&cx.record.name_operation("replace", name)),
    };
    if claim.approved.as_ref() == Some(&operation) {
        return Ok(());
    }
    let message = format!("{} To replace {name}, run `pilot approve {operation}`", approval::isolation_warning(why));
    Err((message, Some(Approval { operation, claim: claim.object.name.clone() })))
}

fn locks<'a>(cx: &Context<'a>) -> impl Iterator<Item = (&'a PilotName, &'a LockReport)> {
    datacenters::by_member(cx.world).filter_map(|(name, report)| Some((name, report.lock.as_ref()?)))
}

/// A claim of this datacenter that is not recorded, and a member that sees it.
fn leftover<'a>(cx: &Context<'a>, lock: &LockRecord) -> Option<(&'a PilotName, &'a ClaimId)> {
    let mut able = locks(cx).filter(|(_, report)| report.obstacle.is_none());
    able.find_map(|(name, report)| Some((name, report.own.iter().find(|id| lock.claim.as_ref() != Some(*id))?)))
}

fn is_needed(cx: &Context<'_>, plan: &Plan, lock: &LockRecord) -> bool {
    if let Some(intent) = &cx.record.intent {
        return lock.held && changes_topology(&intent.kind);
    }
    // The claim itself changes the schema, and the operation's own guards then wait for agreement.
    let passes_soon = |rule: Rule| matches!(rule, Rule::SchemaAgreed | Rule::Settle | Rule::OneOldLease);
    match plan.lock_wait {
        Some(LockWait::Claiming | LockWait::Contested) => true,
        Some(LockWait::Blocked) => false,
        None => {
            lock.operation == cx.record.next_operation
                && is_patient(cx, lock)
                && plan.reasons.iter().any(|reason| reason.verdict == Verdict::Wait && passes_soon(reason.rule))
        }
    }
}

/// Whether the last claim or release was less than `seconds` ago. A time in the future is another pilot's clock, and is not.
fn is_recent(cx: &Context<'_>, lock: &LockRecord, seconds: u64) -> bool {
    let age = cx.world.clock.zip(lock.changed_at).and_then(|(now, then)| now.checked_sub(then));
    age.is_some_and(|age| age < seconds)
}

fn is_patient(cx: &Context<'_>, lock: &LockRecord) -> bool {
    cx.world.clock.is_none() || is_recent(cx, lock, PATIENCE)
}

/// The operation keeps its turn for a while. After that, restarts go first.
fn wait(cx: &Context<'_>, mut plan: Plan, lock: &LockRecord, name: &PilotName, why: &str) -> Plan {
    plan.lock_wait.get_or_insert(LockWait::Claiming);
    plan.note(Verdict::Wait, name, RULE, why);
    plan.holds_others_up |= is_patient(cx, lock);
    plan
}

/// The operation lets restarts go first. The condition describes the first operation that is blocked.
fn block(
    cx: &Context<'_>,
    mut plan: Plan,
    name: &PilotName,
    wait: LockWait,
    why: String,
    approval: Option<Approval>,
) -> Decision {
    if plan.lock_wait.is_none() {
        plan.lock_wait = Some(wait);
        if let Some(plan) = cx.update_condition(&plan, TOPOLOGY_BLOCKED, Some(why.clone()), approval)? {
            return Ok(plan);
        }
    }
    plan.note(Verdict::Wait, name, RULE, why);
    Ok(plan)
}

fn record_claim(cx: &Context<'_>, plan: Plan, mut lock: LockRecord, name: &PilotName) -> Decision {
    lock.claims += 1;
    // A cluster state that is rebuilt or restored counts again, but in a new ConfigMap or under a later epoch.
    let origin = format!("{} {} {}", cx.record.cluster, cx.object.uid, cx.world.epoch.0);
    lock.claim = Some(ClaimId::new(&origin, lock.claims));
    lock.operation = cx.record.next_operation;
    lock.changed_at = cx.world.clock;
    store(
        cx,
        plan,
        &lock,
        &format!("the ring has other datacenters: recording a claim on the topology lock for {name}"),
    )
}

fn release(cx: &Context<'_>, plan: Plan, mut lock: LockRecord, why: &str) -> Decision {
    lock.claim = None;
    lock.held = false;
    lock.changed_at = cx.world.clock;
    store(cx, plan, &lock, &format!("releasing the claim on the topology lock: {why}"))
}

fn store(cx: &Context<'_>, plan: Plan, lock: &LockRecord, fact: &str) -> Decision {
    cx.write(plan, |record| record.jobs.topology_lock.clone_from(lock), RULE, fact)
}
