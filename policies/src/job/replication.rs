//! Takes keyspaces to their declared replication factors.
//!
//! A majority of N replicas overlaps every majority of N + 1, but not of N + 2. So a factor changes by one, and the keyspace is
//! repaired before it changes again. Each step is recorded before the database hears of it, so no interruption loses that repair.

use super::run;
use crate::assess::activity::{Activity, Running};
use crate::assess::cleanup;
use crate::assess::peers::schema_unsettled;
use crate::plan::Rule;
use crate::world::Context;
use protocol::coverage::is_scheduled;
use protocol::id::PilotName;
use protocol::job::replication::{ChangeStage, FactorStep, ReplicationChange};
use protocol::job::{CleanupRecord, JobKind, JobsRecord};
use protocol::maintenance::{RunState, Trigger};
use protocol::record::Approval;

/// The rule that these decisions cite.
pub(crate) const RULE: Rule = Rule::RepairInTime;

/// What a step needs next.
pub(crate) enum Next<'a> {
    /// These jobs are recorded, for this reason.
    Record(Box<JobsRecord>, &'static str),
    /// This member changes the factor.
    Alter(&'a PilotName),
    /// Nothing, for this reason.
    Wait(String),
    /// A user starts the repair that was cancelled.
    RepairByUser,
}

/// The step that is under way or due, and what it needs.
pub(crate) fn next<'a>(cx: &Context<'a>) -> Option<(FactorStep, Next<'a>)> {
    let caller = caller(cx)?;
    let Some(change) = cx.record.jobs.replication_change.as_ref() else {
        let step = first_due(cx, caller)?;
        return Some((step.clone(), begin(cx, step, caller)));
    };
    let next = match change.stage {
        ChangeStage::Alter => alter(cx, &change.step, caller),
        ChangeStage::RepairBefore if is_no_longer_due(cx, &change.step, caller) => {
            Next::Record(jobs_with(cx, None), "it is no longer declared")
        }
        ChangeStage::RepairBefore | ChangeStage::RepairAfter => repair(cx, change, caller),
    };
    Some((change.step.clone(), next))
}

/// The approval that the next step needs before it begins.
///
/// A member computes its share of a counter from its own copy, which a cleanup has deleted if it lost those rows before. As a new
/// replica it would count from zero, and the repair would spread that value.
pub(crate) fn approval(cx: &Context<'_>) -> Option<Approval> {
    let caller = caller(cx)?;
    let step = first_due(cx, caller)?;
    if !step.counters || cx.record.jobs.replication_change.is_some() {
        return None;
    }
    let operation = cx.record.name_operation("raise", format!("{}-to-{}", step.unit, step.to));
    Some(Approval { operation, claim: cx.world.claims.get(caller)?.object.name.clone() })
}

fn is_approved(cx: &Context<'_>, caller: &PilotName) -> bool {
    let given = cx.world.claims.get(caller).and_then(|claim| claim.approved.as_ref());
    approval(cx).is_some_and(|approval| given == Some(&approval.operation))
}

/// Always the same member makes the call, so its report tells whether one can still take effect.
fn caller<'a>(cx: &Context<'a>) -> Option<&'a PilotName> {
    cx.record.members.keys().next()
}

/// A step that needs an approval comes last, so that it holds up no other.
fn first_due<'a>(cx: &Context<'a>, caller: &PilotName) -> Option<&'a FactorStep> {
    due_on(cx, caller).iter().min_by_key(|step| step.counters)
}

fn due_on<'a>(cx: &Context<'a>, member: &PilotName) -> &'a [FactorStep] {
    cx.world.admin(member).map_or(&[], |report| &report.factor_steps)
}

/// Whether the step has been taken or withdrawn, and all members know the result.
fn is_no_longer_due(cx: &Context<'_>, step: &FactorStep, caller: &PilotName) -> bool {
    !due_on(cx, caller).contains(step)
        && cx.world.admin(caller).is_none_or(|report| !report.busy)
        && run::unsteady(cx.world, cx.record).is_none()
        && schema_unsettled(cx.world, cx.record, None).is_none()
}

fn jobs_with(cx: &Context<'_>, change: Option<ReplicationChange>) -> Box<JobsRecord> {
    let mut jobs = cx.record.jobs.clone();
    jobs.replication_change = change;
    Box::new(jobs)
}

fn entering(cx: &Context<'_>, step: &FactorStep, stage: ChangeStage) -> Box<JobsRecord> {
    jobs_with(cx, Some(ReplicationChange::new(step.clone(), stage)))
}

fn begin<'a>(cx: &Context<'a>, step: &FactorStep, caller: &PilotName) -> Next<'a> {
    if step.counters && !is_approved(cx, caller) {
        return Next::Wait("it has counters, so it needs an approval: see `pilot approve`".to_owned());
    }
    if let Some(why) = obstacle(cx, step) {
        return Next::Wait(why);
    }
    let stage = if step.raises() { ChangeStage::Alter } else { ChangeStage::RepairBefore };
    Next::Record(entering(cx, step, stage), "starting")
}

/// Why the factor may not change now.
fn obstacle(cx: &Context<'_>, step: &FactorStep) -> Option<String> {
    let running = Running::observed(cx.world, cx.record);
    if let Some(why) = running.wait_reason(Activity::ReplicationChange).or_else(|| run::obstacle_to_new_repair(cx)) {
        return Some(why);
    }
    // A new replica would serve what it has kept of an earlier ownership, including rows that were deleted since.
    if step.raises() && !cleanup::pending(cx.world, cx.record).is_empty() {
        return Some("a cleanup is outstanding: if you have cancelled it, run `pilot job start cleanup`".to_owned());
    }
    let other = cx.record.members.keys().find(|name| !due_on(cx, name).contains(step))?;
    Some(format!("the pilot of {other} does not report this change yet: if that lasts, upgrade the pilot image"))
}

fn alter<'a>(cx: &Context<'a>, step: &FactorStep, caller: &'a PilotName) -> Next<'a> {
    if !is_no_longer_due(cx, step, caller) {
        return obstacle(cx, step).map_or(Next::Alter(caller), Next::Wait);
    }
    // An entry that was removed no longer tells whether the factor has changed, so the repair follows in any case.
    let mut jobs = entering(cx, step, ChangeStage::RepairAfter);
    if step.raises() {
        return Next::Record(jobs, "a repair follows");
    }
    jobs.cleanup = Some(CleanupRecord { job: run::new_name(cx, JobKind::Cleanup), ..cleanup::new_record(cx.record) });
    Next::Record(jobs, "a cleanup and a repair follow")
}

fn repair<'a>(cx: &Context<'a>, change: &ReplicationChange, caller: &PilotName) -> Next<'a> {
    let Some(last) = &cx.record.jobs.repair else { return start_repair(cx, change) };
    // A schedule leaves tables out.
    let covers = !is_scheduled(&last.job) && last.scope.as_ref().is_none_or(|scope| *scope == change.step.unit);
    let counts = change.repair_started && covers;
    match last.state {
        RunState::Active => Next::Wait(format!("{} is unfinished", last.job)),
        RunState::Finished if counts => after_repair(cx, change, caller),
        RunState::Cancelled if counts => Next::RepairByUser,
        RunState::Finished | RunState::Cancelled => start_repair(cx, change),
    }
}

fn start_repair<'a>(cx: &Context<'a>, change: &ReplicationChange) -> Next<'a> {
    // Replicas that lack rows must not wait for the next maintenance window.
    let trigger = if change.stage == ChangeStage::RepairAfter { Trigger::UrgentRequest } else { Trigger::Request };
    let mut jobs = jobs_with(cx, Some(ReplicationChange { repair_started: true, ..change.clone() }));
    jobs.repair = Some(run::new(cx, JobKind::FullRepair, trigger, Some(change.step.unit.clone())));
    Next::Record(jobs, "starting its repair")
}

fn after_repair<'a>(cx: &Context<'a>, change: &ReplicationChange, caller: &PilotName) -> Next<'a> {
    if change.stage == ChangeStage::RepairBefore {
        return Next::Record(entering(cx, &change.step, ChangeStage::Alter), "the remaining replicas have all rows");
    }
    // This repair also serves as the one before the keyspace's next step.
    let continues = |step: &&FactorStep| step.unit == change.step.unit && step.from == change.step.to;
    // An approval covers one step.
    match due_on(cx, caller).iter().find(continues).filter(|step| !step.counters) {
        Some(step) => Next::Record(entering(cx, step, ChangeStage::Alter), "repaired, and another step follows"),
        None => Next::Record(jobs_with(cx, None), "its repair has finished"),
    }
}
