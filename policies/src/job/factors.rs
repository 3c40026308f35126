//! Records each keyspace's replication factor, and repairs one that has changed, also through `ALTER KEYSPACE`.

use super::{cleanup, run};
use crate::assess::jobs::is_supported;
use crate::assess::peers::schema_unsettled;
use crate::assess::recovery::repair_unknown_factors;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::coverage::is_scheduled;
use protocol::factors::{RecordedFactors, Unrepaired};
use protocol::job::replication::FactorStep;
use protocol::job::{CleanupRecord, JobKind, JobsRecord};
use protocol::maintenance::{RunState, Trigger};
use protocol::record::ClusterState;

/// Keeps the recorded factors up to date. It runs before any step that replaces the last repair with the next.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let recorded = record.replication_factors.as_ref();
    let Some(mut next) = wanted(cx, recorded) else { return Ok(None) };
    next.unrepaired
        .retain(|unit, unrepaired| state_of_repair(&record.jobs, unit, unrepaired) != Some(RunState::Finished));
    if recorded == Some(&next) {
        return Ok(None);
    }
    let changes = recorded.map(|recorded| changes_between(recorded, &next)).unwrap_or_default();
    let fact = match changes.first() {
        Some(step) => format!("the schema shows a change, {step}: its replicas count once they are repaired"),
        None => format!("recording each {}'s replication factor and repair", world.traits.terms.replicated_unit),
    };
    let is_lowered_by_user = changes.iter().any(|step| !step.raises() && !is_declared(record, &step.unit));
    // A spare cannot ask for an approval, so it must not have to wait for the first scheduled repair.
    let holds_up_spares = recorded.is_none() && !next.unrepaired.is_empty() && world.policy.replace.delay().is_some();
    let change = |record: &mut ClusterState| {
        record.replication_factors = Some(next);
        if is_lowered_by_user {
            owe_cleanup(cx, record);
        }
        if holds_up_spares {
            repair_unknown_factors(world, record);
        }
    };
    cx.write(plan.clone(), change, Rule::RepairInTime, fact).map(Some)
}

/// The record with what the coordinator's own database shows.
fn wanted(cx: &Context<'_>, recorded: Option<&RecordedFactors>) -> Option<RecordedFactors> {
    let Context { world, record, .. } = *cx;
    let Some(seen) = &world.factors else { return recorded.cloned() };
    let mut next = RecordedFactors::after_seeing(record, seen);
    // A member with an outdated schema lacks keyspaces that still exist.
    if run::unsteady(world, record).is_none() && schema_unsettled(world, record, None).is_none() {
        next.factors.retain(|unit, _| seen.contains_key(unit));
        next.unrepaired.retain(|unit, _| seen.contains_key(unit));
    }
    Some(next)
}

fn changes_between(before: &RecordedFactors, after: &RecordedFactors) -> Vec<FactorStep> {
    let mut changes = Vec::new();
    for (unit, &to) in &after.factors {
        if let Some(&from) = before.factors.get(unit).filter(|from| **from != to) {
            changes.push(FactorStep::new(unit, from, to));
        }
    }
    changes
}

/// Whether the pilots themselves are changing this keyspace's factor, which has its own repair and cleanup.
fn is_declared(record: &ClusterState, unit: &str) -> bool {
    record.jobs.replication_change.as_ref().is_some_and(|change| change.step.unit == unit)
}

/// The former replicas keep rows that miss all later deletions, so no range may return to them before a cleanup.
///
/// That cleanup starts only when an operation needs it. Until then, a user who has lowered the factor by mistake can undo that.
fn owe_cleanup(cx: &Context<'_>, record: &mut ClusterState) {
    let was_wanted = cleanup::outstanding(record).next().is_some() && !record.jobs.cleanup_is_cancelled();
    let job = run::new_name(cx, JobKind::Cleanup);
    if !was_wanted {
        record.jobs.cancelled_cleanup = Some(job.clone());
    }
    record.jobs.cleanup = Some(CleanupRecord { job, ..cleanup::new_record(record) });
}

/// The state of the last repair, if it began late enough and covers all tables of the keyspace.
fn state_of_repair(jobs: &JobsRecord, unit: &str, unrepaired: &Unrepaired) -> Option<RunState> {
    let run = jobs.repair.as_ref()?;
    if unrepaired.earlier_repair.as_ref() == Some(&run.job) || run.scope.as_ref().is_some_and(|scope| scope != unit) {
        return None;
    }
    if is_scheduled(&run.job) && jobs.left_out.by_scheduled_run.has_part_of(unit) {
        return None;
    }
    Some(run.state)
}

/// A change that awaits its repair.
pub(crate) struct Pending {
    pub(crate) step: FactorStep,
    /// Whether a user has cancelled that repair, and so has to start the next.
    pub(crate) is_cancelled: bool,
}

/// The change to repair next.
pub(crate) fn pending(record: &ClusterState) -> Option<Pending> {
    let recorded = record.replication_factors.as_ref()?;
    let mut all = Vec::new();
    for (unit, unrepaired) in &recorded.unrepaired {
        if let Some(step) = unrepaired.change.clone()
            && !is_declared(record, unit)
        {
            let is_cancelled = state_of_repair(&record.jobs, unit, unrepaired) == Some(RunState::Cancelled);
            all.push(Pending { step, is_cancelled });
        }
    }
    // Another keyspace's repair would erase the cancellation, and the cancelled one would start again.
    all.into_iter().max_by_key(|pending| (pending.is_cancelled, pending.step.may_leave_one_copy()))
}

/// Starts the repair of a keyspace whose factor a user has changed.
pub(crate) fn repair(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(Pending { step, is_cancelled: false }) = pending(record) else { return Ok(None) };
    if run::active(record, JobKind::FullRepair).is_some() || !is_supported(world, JobKind::FullRepair) {
        return Ok(None);
    }
    // Replicas that lack rows must not wait for the next maintenance window.
    let run = run::new(cx, JobKind::FullRepair, Trigger::UrgentRequest, Some(step.unit.clone()));
    let fact = format!("{step}: starting its repair");
    cx.write(plan.clone(), |record| record.jobs.repair = Some(run), Rule::RepairInTime, fact).map(Some)
}
