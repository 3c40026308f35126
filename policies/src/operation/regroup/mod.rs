//! Starts the replication group when none runs: at a formation, an adoption or a restore, and after an outage.
//!
//! This runs beside the open operation, which waits for serving members meanwhile. See [`protocol::regroup`] for the steps.

mod choice;
mod condition;

use super::{named_calls, replace};
use crate::assess::departures;
use crate::assess::loss::{self, Lost};
use crate::assess::regroup::{self, Attendance, Participant};
use crate::guard;
use crate::plan::condition::GROUP_DOWN;
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use choice::Choice;
use protocol::id::{OperationId, PilotName};
use protocol::named_call::NamedCall;
use protocol::record::ClusterState;
use protocol::regroup::{FirstMember, Group, Regroup, RegroupRecord, Standing};
use protocol::report::OperationReport;

const RULE: Rule = Rule::FoundOnce;

/// A finished plan, or `None` to let the other steps have their turn. One of them may bring a missing member back.
type Next = Result<Option<Plan>, Outranked>;

/// Plans the next step, until a group runs.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Next {
    let Context { world, record, .. } = *cx;
    if !world.traits.regroups {
        return Ok(None);
    }
    // A rebuilt cluster state blocks the members that are down, as if they had missed deletes. One of them may have everything.
    if !record.missed.is_empty() {
        let fact = "members may start on their data, because it is compared before they enter a group";
        return cx.write(plan.clone(), |record| record.missed.clear(), RULE, fact).map(Some);
    }
    if regroup::standalone(world, record).is_some() {
        return Ok(None);
    }
    let state = &record.regroup;
    if let Some(group) = regroup::running_group(world, record) {
        return finish(cx, plan, state, group);
    }
    let attendance = regroup::attendance(world, record);
    let Some(open) = &state.open else { return begin(cx, plan, &attendance) };
    let generation = state.generation;
    plan.operation = Some(describe(cx, generation, open));
    if let Some(why) = doubt(cx, generation, open, &attendance) {
        let fact = format!("abandoning generation {generation} of the group: {why}");
        let change = |record: &mut ClusterState| {
            record.regroup.open = None;
            condition::report_failed_start(record, generation, &attendance);
        };
        return cx.write(plan.clone(), change, RULE, fact).map(Some);
    }
    match &open.first {
        Some(first) => Ok(start(cx, plan, generation, first)),
        None => compare(cx, plan, state, open, &attendance),
    }
}

/// A regroup takes the place of an election, so it continues during a pause. The first start of a group waits.
pub(crate) fn advance_while_paused(cx: &Context<'_>, plan: &mut Plan) -> Next {
    let has_begun = regroup::participants(cx.world, cx.record).iter().any(|member| member.floor() > 0);
    if has_begun { advance(cx, plan) } else { Ok(None) }
}

/// Names the missing members. This needs no majority, which may be missing with them.
pub(crate) fn report_without_majority(cx: &Context<'_, ()>) -> Next {
    let Context { world, record, .. } = *cx;
    if !world.traits.regroups
        || regroup::standalone(world, record).is_some()
        || regroup::running_group(world, record).is_some()
    {
        return Ok(None);
    }
    let attendance = regroup::attendance(world, record);
    let open = record.regroup.open.as_ref();
    if open.is_some_and(|open| open.first.is_some() || is_complete(open, &attendance)) {
        return Ok(None);
    }
    condition::report_missing(cx, &mut Plan::default(), &attendance)
}

fn finish(cx: &Context<'_>, plan: &Plan, state: &RegroupRecord, group: Group) -> Next {
    let is_recorded = state.open.is_none() && !state.gave_up_data && state.generation >= group.generation;
    if is_recorded && cx.record.condition(GROUP_DOWN.name).is_none() {
        return Ok(None);
    }
    let change = |record: &mut ClusterState| {
        GROUP_DOWN.withdraw(record);
        let state = &mut record.regroup;
        state.generation = state.generation.max(group.generation);
        state.open = None;
        state.gave_up_data = false;
    };
    cx.write(plan.clone(), change, RULE, "the replication group is running").map(Some)
}

/// Opens the next generation if all members are present, or the others have departed or are given up.
fn begin(cx: &Context<'_>, plan: &mut Plan, attendance: &Attendance<'_>) -> Next {
    if attendance.present.is_empty() {
        return Ok(None);
    }
    let generation = next_generation(cx);
    if attendance.missing.is_empty() {
        let fact = format!(
            "no replication group is running, and all members have reported: preparing generation {generation}"
        );
        return cx.write(plan.clone(), |record| open(record, generation, Regroup::default()), RULE, fact).map(Some);
    }
    let Some(witness) = departures::witness(cx.record, attendance) else {
        return begin_if_approved(cx, plan, attendance);
    };
    let change = |record: &mut ClusterState| {
        open(record, generation, Regroup::default());
        record.regroup.lineage = witness.report.last.map(|group| group.lineage);
    };
    let fact = format!(
        "no replication group is running, and the last one had gone on without {}: preparing generation {generation}",
        attendance.missing_names(" and ")
    );
    cx.write(plan.clone(), change, RULE, fact).map(Some)
}

/// Opens the next generation if the user has approved to go without the missing members, and otherwise asks for that.
fn begin_if_approved(cx: &Context<'_>, plan: &mut Plan, attendance: &Attendance<'_>) -> Next {
    let Context { world, record, .. } = *cx;
    let generation = next_generation(cx);
    let Some(waiver) = attendance.waiver(world, record).filter(|waiver| waiver.is_approved()) else {
        return condition::report_missing(cx, plan, attendance);
    };
    if let Err(blocked) = guard::old_commands_expired(cx) {
        return Ok(Some(blocked.explain(plan.clone(), &world.set.object.name)));
    }
    let regroup = Regroup {
        without: attendance.missing.iter().map(|member| member.name.clone()).collect(),
        ..Regroup::default()
    };
    // Their votes may be gone with their volumes, and the others must be a majority from now on. A stale member still has its data.
    let stale = &record.stale;
    let lost: Vec<Lost<'_>> =
        loss::all_lost(world, record).filter(|lost| !stale.contains(&lost.member.identity)).collect();
    let change = |record: &mut ClusterState| {
        open(record, generation, regroup);
        // The approval stays on its PVC, and must not count for a later outage.
        record.next_operation += 1;
        give_up(record, &lost, &waiver.operation);
    };
    let fact = format!(
        "preparing generation {generation} of the group without {}, as approved",
        attendance.missing_names(" and ")
    );
    cx.write(plan.clone(), change, Rule::ReplaceByApproval, fact).map(Some)
}

/// The reports count too, because the cluster state may have been rebuilt.
fn next_generation(cx: &Context<'_>) -> u32 {
    let mut highest = cx.record.regroup.generation;
    for report in cx.world.admin_reports().filter_map(|(_, report)| report.group.as_ref()) {
        highest = highest.max(report.promised).max(report.last.map_or(0, |group| group.generation));
    }
    highest.saturating_add(1)
}

fn open(record: &mut ClusterState, generation: u32, regroup: Regroup) {
    condition::withdraw_request(record);
    let state = &mut record.regroup;
    state.generation = generation;
    state.open = Some(regroup);
}

/// Retires the members whose data is lost. They are replaced once the group runs.
fn give_up(record: &mut ClusterState, lost: &[Lost<'_>], approval: &OperationId) {
    if lost.is_empty() {
        return;
    }
    replace::declare_lost(record, lost, approval);
    let given_up = &record.given_up;
    record.intent.take_if(|intent| given_up.contains_key(&intent.kind.subject().name));
    record.regroup.gave_up_data = true;
}

/// Why this generation must not be started any more. The next one compares all members again.
fn doubt(cx: &Context<'_>, generation: u32, open: &Regroup, attendance: &Attendance<'_>) -> Option<String> {
    if let Some(member) = attendance.present.iter().find(|member| member.report.promised > generation) {
        return Some(format!("{} has promised a later one", member.name));
    }
    let has_tried = |member: &Participant<'_>| member.last_generation() >= generation;
    let Some(FirstMember { name, digest, .. }) = &open.first else {
        let member = attendance.present.iter().find(|member| has_tried(member))?;
        return Some(format!("{} has been in it before", member.name));
    };
    let Some(first) = attendance.present.iter().find(|member| member.name == name) else {
        return Some(format!("{name} was to start it, and is missing"));
    };
    let is_busy = cx.world.admin(name).is_some_and(|report| report.busy);
    if has_tried(first) && first.report.standing == Standing::Outside && !is_busy {
        return Some(format!("{name} has tried to start it, and is in no group"));
    }
    // The volume of the first member may have been set back to before its start.
    let has_dropped_out = |member: &&Participant<'_>| has_tried(member) && member.report.standing == Standing::Outside;
    if !has_tried(first)
        && let Some(member) = attendance.present.iter().find(has_dropped_out)
    {
        return Some(format!("{} has been in it before", member.name));
    }
    if first.report.holdings_for(generation).is_some_and(|holdings| holdings.digest != *digest) {
        return Some(format!("the transactions of {name} have changed since it was chosen"));
    }
    None
}

/// Whether every member is present that the regroup has to wait for.
fn is_complete(open: &Regroup, attendance: &Attendance<'_>) -> bool {
    attendance.missing.iter().all(|member| open.without.contains(member.name))
}

/// Prepares all members, and records the one that has everything.
fn compare(
    cx: &Context<'_>,
    plan: &mut Plan,
    state: &RegroupRecord,
    open: &Regroup,
    attendance: &Attendance<'_>,
) -> Next {
    let generation = state.generation;
    let is_unprepared = |member: &Participant<'_>| member.report.holdings_for(generation).is_none();
    // This includes those whose preparation has failed, which count as missing until it succeeds.
    for member in regroup::participants(cx.world, cx.record).into_iter().filter(is_unprepared) {
        if let Some(commanded) = prepare(cx, plan, member.name, generation) {
            return Ok(Some(commanded));
        }
    }
    let needs_proof = !is_complete(open, attendance);
    if needs_proof && departures::witness(cx.record, attendance).is_none() {
        return begin(cx, plan, attendance);
    }
    if let Some(member) = attendance.present.iter().find(|member| is_unprepared(member)) {
        return Ok(wait(plan, member.name, "waiting for it to stop replicating, and to apply what it has received"));
    }
    let has_proof = |name: &PilotName| {
        let member = attendance.present.iter().find(|member| member.name == name);
        member.is_some_and(|member| departures::shows_all_departed(cx.record, attendance, member))
    };
    match choice::choose(cx, state, &attendance.present) {
        Choice::None => Ok(None),
        Choice::Comparing { largest, other } => {
            Ok(wait(plan, largest, format!("waiting for it to compare its transactions with those of {other}")))
        }
        Choice::Complete(first) if needs_proof && has_proof(first.name) => {
            let missing = attendance.missing_names(" and ");
            let fact =
                format!("{} has every transaction, also those of {missing}: it will start the group", first.name);
            record_first(cx, plan, &first, false, fact)
        }
        Choice::Complete(_) | Choice::Forked(_) | Choice::Approved(_) if needs_proof => {
            begin_if_approved(cx, plan, attendance)
        }
        Choice::Forked(candidates) => condition::report_fork(cx, plan, &candidates),
        Choice::Complete(first) => {
            let fact = format!("{} has every transaction that the others report: it will start the group", first.name);
            record_first(cx, plan, &first, !attendance.missing.is_empty(), fact)
        }
        Choice::Approved(first) => {
            record_first(cx, plan, &first, true, format!("{} will start the group, as approved", first.name))
        }
    }
}

fn record_first(cx: &Context<'_>, plan: &Plan, first: &choice::Candidate<'_>, loses_data: bool, fact: String) -> Next {
    let change = |record: &mut ClusterState| {
        condition::withdraw_request(record);
        let state = &mut record.regroup;
        state.gave_up_data |= loses_data;
        let lineage = choice::lineage(cx, state, first);
        state.lineage = Some(lineage);
        if let Some(open) = &mut state.open {
            open.first = Some(FirstMember::new(first.name.clone(), first.holdings.digest.clone(), lineage));
        }
    };
    cx.write(plan.clone(), change, RULE, fact).map(Some)
}

fn start(cx: &Context<'_>, plan: &mut Plan, generation: u32, first: &FirstMember) -> Option<Plan> {
    let name = &first.name;
    let report = cx.world.admin(name)?.group.as_ref()?;
    let commanded = if report.last.is_some_and(|last| last.generation >= generation) {
        None
    } else if report.holdings_for(generation).is_none() {
        // Its pilot or its database has restarted since it was chosen.
        prepare(cx, plan, name, generation)
    } else {
        let group = Group { generation, lineage: first.lineage };
        let call = NamedCall::StartGroup { group, digest: first.digest.clone() };
        named_calls::command(cx, plan, name, &call, RULE, &format!("starting generation {generation} of the group"))
    };
    commanded.or_else(|| wait(plan, name, "waiting for it to start the group"))
}

fn prepare(cx: &Context<'_>, plan: &Plan, name: &PilotName, generation: u32) -> Option<Plan> {
    let fact = "stopping its replication, and applying what it has received";
    named_calls::command(cx, plan, name, &NamedCall::PrepareRegroup(generation), RULE, fact)
}

fn wait(plan: &mut Plan, name: &PilotName, why: impl Into<String>) -> Option<Plan> {
    plan.note(Verdict::Wait, name, RULE, why);
    None
}

fn describe(cx: &Context<'_>, generation: u32, open: &Regroup) -> OperationReport {
    let (subject, step) = match &open.first {
        Some(first) => (first.name.to_string(), "starting the group"),
        None => (cx.world.set.object.name.clone(), "comparing the members' transactions"),
    };
    let operation = OperationId::new(format!("regroup-{generation}"));
    OperationReport { operation, kind: "regroup".to_owned(), subject, step: step.to_owned() }
}
