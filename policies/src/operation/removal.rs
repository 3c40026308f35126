//! Removes this datacenter from its ring: a repair, the user's change of replication, an approval, and then ordinary
//! decommissions until no member is left.
//!
//! The replica count is not changed. A decommissioned member keeps its pod, and so can join again if the removal is cancelled.

use super::named_calls;
use crate::assess::datacenters;
use crate::assess::removal::{self, Facts};
use crate::job;
use crate::plan::condition::DATACENTER_REMOVAL;
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::datacenter::digest;
use protocol::id::{OperationId, PilotName};
use protocol::named_call::NamedCall;
use protocol::record::{Approval, ClusterState, OperationKind};
use protocol::removal::{Removal, RemovalCall, RemovalRepair};

const RULE: Rule = Rule::LeaveByGrant;

/// Where a removal stands between two operations.
enum Stage<'a> {
    /// Some user data may have no copy in another datacenter.
    OnlyCopy,
    /// The repair across datacenters is unfinished.
    Repairing,
    /// A user has cancelled that repair.
    RepairCancelled,
    /// User keyspaces have replicas here, and only the user changes their replication.
    Replicated,
    /// This member does not know of the removal yet.
    Unnotified(&'a PilotName),
    /// A member reports what the user has to change.
    Obstructed(&'a str),
    /// Nothing depends on this datacenter any more.
    AwaitingApproval,
    /// This member sees system keyspaces that need all present members.
    Unprepared(&'a PilotName),
    /// The next member can be decommissioned.
    Decommissioning,
}

/// Plans the next step that is not part of a decommission.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Some(recorded) = &cx.record.jobs.removal else { return undo(cx, plan) };
    if let Some(plan) = record_last_statement(cx, plan, recorded)? {
        return Ok(Some(plan));
    }
    if cx.record.intent.is_some() {
        return Ok(None);
    }
    let name = &recorded.datacenter;
    if removal::is_alone(cx.world) {
        let message = format!(
            "the removal of datacenter {name} cannot go on, because no other datacenter in `ring.datacenters` has nodes \
             in the ring: list those that have, or run `pilot datacenter remove --cancel`"
        );
        return cx.update_condition(plan, DATACENTER_REMOVAL, Some(message), None);
    }
    let facts = match removal::facts(cx.world, cx.record) {
        Ok(facts) => facts,
        Err(why) => {
            wait(cx, plan, Rule::UnknownHolds, &why.to_string());
            return Ok(None);
        }
    };
    if let Some(plan) = job::removal::follow_repair(cx, plan, recorded, facts.summary)? {
        return Ok(Some(plan));
    }
    let unit = cx.world.traits.terms.replicated_unit;
    let message = match stage(cx, recorded, &facts) {
        Stage::OnlyCopy => format!(
            "the removal of datacenter {name} waits, because {} {unit}(s) may have no copy elsewhere: `pilot datacenter \
             check {name}` names them. Give each one replicas in another datacenter and KEEP those here until the \
             repair has finished, or drop it",
            facts.summary.only_here
        ),
        Stage::Repairing => format!(
            "datacenter {name} is being repaired against the others before its removal. Its clients must have moved \
             by now. Do not change the replication yet: `pilot job list` shows the progress"
        ),
        Stage::RepairCancelled => format!(
            "the removal of datacenter {name} needs a repair of all tables, which was cancelled: run `pilot job start \
             repair`, or `pilot datacenter remove --cancel`"
        ),
        Stage::Replicated => format!(
            "the removal of datacenter {name} waits until no {unit} has replicas in it (now: {}): run the \
             statements that `pilot datacenter check {name}` prints",
            recorded.dependent.count
        ),
        Stage::Unnotified(member) => {
            let fact = format!("notifying it that datacenter {name} is being removed");
            return Ok(call(cx, plan, member, RemovalCall::Begin, &fact));
        }
        Stage::Obstructed(why) => format!("the removal of datacenter {name} waits: {why}"),
        Stage::AwaitingApproval => return await_approval(cx, plan, recorded, &facts),
        Stage::Unprepared(member) => return Ok(prepare(cx, plan, member)),
        Stage::Decommissioning => decommissioning(cx.record, name),
    };
    cx.update_condition(plan, DATACENTER_REMOVAL, Some(message), None)
}

/// Keeps decommissioned members from joining again, and the others from a rolling restart.
pub(crate) fn hold_other_operations(cx: &Context<'_>, mut plan: Plan) -> Plan {
    plan.holds_others_up |= cx.record.jobs.removal.as_ref().is_some_and(|removal| removal.begun);
    plan
}

fn stage<'a>(cx: &Context<'a>, recorded: &Removal, facts: &Facts<'_>) -> Stage<'a> {
    let Context { world, record, .. } = *cx;
    if facts.summary.only_here > 0 {
        return Stage::OnlyCopy;
    }
    if recorded.dependent.count > 0 {
        if recorded.repair == RemovalRepair::Over {
            return Stage::Replicated;
        }
        return if job::removal::is_repairing(record) { Stage::Repairing } else { Stage::RepairCancelled };
    }
    for name in record.members.keys() {
        let Some(report) = removal::report(world, name) else { return Stage::Unnotified(name) };
        if let Some(why) = &report.obstacle {
            return Stage::Obstructed(why);
        }
    }
    if !recorded.approved {
        return Stage::AwaitingApproval;
    }
    removal::unprepared(world, record).map_or(Stage::Decommissioning, Stage::Unprepared)
}

fn await_approval(
    cx: &Context<'_>,
    plan: &Plan,
    recorded: &Removal,
    facts: &Facts<'_>,
) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(claim) = record.members.keys().find_map(|name| world.claims.get(name)) else { return Ok(None) };
    let name = &recorded.datacenter;
    let remaining: Vec<&str> = facts.ring.present().map(|other| other.name.as_str()).collect();
    let remaining = remaining.join(", ");
    // Any change of what was checked gives the approval another name.
    let checked = format!("{} {} {} {name} {remaining}", record.cluster, recorded.request, recorded.round);
    let operation = OperationId::new(format!("remove-datacenter-{}", digest([checked.as_str()])));
    if claim.approved.as_ref() == Some(&operation) {
        let mut approved = recorded.clone();
        approved.approved = true;
        approved.begun = true;
        let change = |record: &mut ClusterState| {
            record.jobs.removal = Some(approved);
            job::removal::cancel_repair(record);
            if let Some(condition) = record.conditions.iter_mut().find(|said| said.kind == DATACENTER_REMOVAL.name) {
                condition.message = format!("the removal of datacenter {name} is approved");
                condition.approval = None;
            }
        };
        let fact = format!("removing datacenter {name}, as approved");
        return cx.write(plan.clone(), change, RULE, fact).map(Some);
    }
    let repair = if recorded.unrepaired {
        "NOT all data was repaired while it had replicas here, so writes that reached only this datacenter will \
         be lost"
    } else {
        "Its data was repaired against the other datacenters, except for what clients wrote here after that repair began"
    };
    let warning = record.members.keys().find_map(|member| removal::report(world, member)?.warning.as_ref());
    let warning = warning.map(|warning| format!(" {warning}.")).unwrap_or_default();
    let unit = world.traits.terms.replicated_unit;
    let message = format!(
        "no {unit} has replicas in datacenter {name} any more. {repair}.{warning} To decommission all its members and leave \
         the ring to {remaining}, run `pilot approve {operation}`. To keep it, run `pilot datacenter remove --cancel`"
    );
    let approval = Approval { operation, claim: claim.object.name.clone() };
    cx.update_condition(plan, DATACENTER_REMOVAL, Some(message), Some(approval))
}

/// The database refuses a change of replication while a node is stopped, joins or leaves.
fn prepare(cx: &Context<'_>, plan: &mut Plan, member: &PilotName) -> Option<Plan> {
    if let Some(why) = datacenters::changing(cx.world).or_else(|| datacenters::any_down(cx.world)) {
        wait(cx, plan, Rule::AllServing, &why);
        return None;
    }
    let fact = "lowering this datacenter's replication of system data, so that a member can leave";
    call(cx, plan, member, RemovalCall::Prepare, fact)
}

fn decommissioning(record: &ClusterState, name: &str) -> String {
    match record.members.len() {
        1 => format!(
            "the last member of datacenter {name} is being decommissioned. If it can no longer start, check the ring \
             in a remaining datacenter, remove the node there if it is still listed, and uninstall this cluster"
        ),
        members => format!("datacenter {name} is being removed: {members} members have yet to be decommissioned"),
    }
}

/// Once the last member has left, no database here can read the replication of the other datacenters.
fn record_last_statement(cx: &Context<'_>, plan: &Plan, recorded: &Removal) -> Result<Option<Plan>, Outranked> {
    let mut reports = cx.record.members.keys().filter_map(|name| removal::report(cx.world, name));
    let reported = reports.find_map(|report| report.last_statement.clone());
    if reported.is_none() || reported == recorded.last_statement {
        return Ok(None);
    }
    let mut removal = recorded.clone();
    removal.last_statement = reported;
    let fact = "recording the statement that follows the decommission of the last member";
    cx.write(plan.clone(), |record| record.jobs.removal = Some(removal), RULE, fact).map(Some)
}

/// Clears what a cancelled removal has left in the cluster state and on the members.
fn undo(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if let Some(plan) = cx.update_condition(plan, DATACENTER_REMOVAL, None, None)? {
        return Ok(Some(plan));
    }
    // The members would raise the replication of system data, and the database would then refuse the decommission.
    if cx.record.intent.as_ref().is_some_and(|intent| matches!(intent.kind, OperationKind::Decommission { .. })) {
        return Ok(None);
    }
    let reports = cx.world.admin.iter();
    let mut notified = reports.filter(|(_, admin)| admin.removal.as_ref().is_some_and(|report| !report.left));
    let end = NamedCall::Removal(RemovalCall::End);
    let fact = "notifying it that the removal of its datacenter is cancelled";
    Ok(notified.find_map(|(name, _)| named_calls::command(cx, plan, name, &end, RULE, fact)))
}

fn call(cx: &Context<'_>, plan: &mut Plan, member: &PilotName, call: RemovalCall, fact: &str) -> Option<Plan> {
    let commanded = named_calls::command(cx, plan, member, &NamedCall::Removal(call), RULE, fact);
    if commanded.is_none() {
        plan.note(Verdict::Wait, member, RULE, format!("{fact}: if this lasts, check its pilot's log"));
    }
    commanded
}

fn wait(cx: &Context<'_>, plan: &mut Plan, rule: Rule, why: &str) {
    plan.note(Verdict::Wait, &cx.world.set.object.name, rule, format!("the removal of this datacenter waits: {why}"));
}
