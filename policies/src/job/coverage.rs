//! Records which tables a repair has covered, so that one that was left out never counts as repaired.

use super::run;
use crate::plan::{Plan, Rule};
use crate::world::{Context, ObservedState, Outranked};
use protocol::coverage::{TableSet, is_scheduled};
use protocol::job::{JobKind, JobsRecord};
use protocol::maintenance::{RepairHistory, RunRecord, covers};
use protocol::record::ClusterState;

/// Adds what the policy excludes now to what the scheduled repair has left out. The policy and the schema can change during
/// a run, and members that have finished do not go back.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let is_running = run::active(record, JobKind::FullRepair).is_some_and(|run| is_scheduled(&run.job));
    let Some(tables) = world.tables.as_ref().filter(|_| is_running) else { return Ok(None) };
    let recorded = &record.jobs.left_out;
    let mut left_out = recorded.clone();
    left_out.by_scheduled_run.add(&world.policy.repair.excluded(tables));
    if left_out == *recorded {
        return Ok(None);
    }
    let fact = "the scheduled repair leaves out time-window or excluded tables: `pilot job list` names them";
    cx.write(plan.clone(), |record| record.jobs.left_out = left_out, Rule::RepairInTime, fact).map(Some)
}

/// Forgets what the previous scheduled repair has left out, when the next one starts.
pub(super) fn reset(jobs: &mut JobsRecord) {
    jobs.left_out.by_scheduled_run = TableSet::default();
}

/// Why a scheduled repair waits: each member applies the exclusions of its own copy of the policy.
pub(crate) fn policies_differ(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let mut policies = record.members.keys().filter_map(|name| Some((name, &world.live_report(name)?.about.policy)));
    let (first, policy) = policies.next()?;
    let (other, _) = policies.find(|(_, other)| *other != policy)?;
    Some(format!("{first} and {other} have different policies: if this lasts, check their pilots' logs"))
}

/// Records a finished repair for the tables that it covered, and forgets dropped tables.
pub(super) fn record_success(world: &ObservedState, jobs: &mut JobsRecord, run: &RunRecord) {
    let left_out = &mut jobs.left_out;
    let skipped = if is_scheduled(&run.job) { left_out.by_scheduled_run.clone() } else { TableSet::default() };
    let history = &mut jobs.repaired;
    let time = |table: &String| {
        if !covers(run.scope.as_deref(), table) {
            history.tables.get(table).copied()
        } else if skipped.contains(table) {
            left_out.last_repair(history, table)
        } else {
            Some(run.started)
        }
    };
    let tables = world.tables.iter().flat_map(|tables| tables.keys());
    let times =
        tables.filter_map(|table| Some((table.clone(), time(table)?))).take(RepairHistory::MAX_TABLES).collect();
    history.tables = times;
    if run.scope.is_some() {
        return;
    }
    if skipped == TableSet::default() {
        left_out.nothing_at = None;
    } else if left_out.by_last_complete == TableSet::default() {
        left_out.nothing_at = history.all;
    }
    left_out.by_last_complete = skipped;
    history.all = Some(run.started);
}
