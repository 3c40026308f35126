//! Starts repairs on the policy's schedule, and warns about tables that go unrepaired for too long.

use super::{coverage, run};
use crate::assess::activity::{Activity, Running};
use crate::assess::datacenters;
use crate::assess::jobs::is_supported;
use crate::plan::condition::{REPAIR_DELEGATED, REPAIR_OVERDUE};
use crate::plan::{Plan, Rule, Verdict};
use crate::policy::recurrence::Recurrence;
use crate::policy::schedule::{Schedule, rfc3339};
use crate::world::{Context, ObservedState, Outranked};
use protocol::coverage::{SCHEDULED_PREFIX, TableFacts};
use protocol::job::JobKind;
use protocol::maintenance::{Tables, Trigger};
use protocol::record::ClusterState;

/// A recorded time that is further ahead than this many seconds came from a wrong clock.
const CLOCK_SKEW: u64 = 3_600;
/// No schedule can keep up with a shorter `gc_grace_seconds`. Such tables usually hold only expiring data.
const SHORTEST_GRACE: u64 = 86_400;

fn schedule(world: &ObservedState) -> Option<Schedule> {
    if is_supported(world, JobKind::FullRepair) { world.policy.repair.schedule() } else { None }
}

/// When the next repair is due. All times that were missed count as one.
pub(super) fn next_due(world: &ObservedState, record: &ClusterState) -> Option<u64> {
    let schedule = schedule(world).filter(|_| record.condition(REPAIR_DELEGATED.name).is_none())?;
    schedule.next_after(record.jobs.repaired.scheduled_until?)
}

/// Why the pilots leave repairs to the database.
pub(super) fn delegated(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let is_on = record.members.keys().any(|name| world.maintenance_facts(name).is_some_and(|facts| facts.auto_repair));
    is_on.then(|| format!("{} is on, so the pilots run no scheduled repairs", world.wording().own_repairs))
}

/// Starts a repair if one is due.
pub(crate) fn advance(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(now) = world.clock else { return Ok(None) };
    // A coordinator of 0.4.0 has no default schedule, and would erase the times that are recorded for it.
    let is_written = matches!(world.policy.repair.schedule, Recurrence::At(_));
    if !is_supported(world, JobKind::FullRepair) || !(is_written || world.pilots_have_one_version()) {
        return Ok(None);
    }
    let history = &record.jobs.repaired;
    let count_from = |time: Option<u64>, fact: String| {
        let change = |record: &mut ClusterState| {
            record.jobs.repaired.since = Some(history.since.map_or(now, |since| since.min(now)));
            record.jobs.repaired.scheduled_until = time;
        };
        cx.write(plan.clone(), change, Rule::RepairInTime, fact).map(Some)
    };
    match (schedule(world), history.scheduled_until) {
        (None, None) if history.since.is_some_and(|since| is_plausible(since, now)) => return Ok(None),
        (None, _) => return count_from(None, "the policy has turned scheduled repairs off".to_owned()),
        (Some(_), Some(until)) if is_plausible(until, now) => {}
        (Some(schedule), _) => {
            let next = schedule.next_after(now).map_or_else(|| "no time".to_owned(), rfc3339);
            return count_from(Some(now), format!("the next repair is scheduled for {next}"));
        }
    }
    if next_due(world, record).is_none_or(|due| due > now)
        || run::active(record, JobKind::FullRepair).is_some()
        || delegated(world, record).is_some()
    {
        return Ok(None);
    }
    if let Err(conflict) = Running::observed(world, record).only(Activity::REBUILDS).admit(Activity::Repair) {
        let fact = format!("the scheduled repair waits: {conflict}");
        plan.note(Verdict::Wait, &world.set.object.name, Rule::RepairInTime, fact);
        return Ok(None);
    }
    let change = |record: &mut ClusterState| {
        record.jobs.repaired.scheduled_until = Some(now);
        record.jobs.repair =
            Some(run::prefixed(SCHEDULED_PREFIX, run::new(cx, JobKind::FullRepair, Trigger::Automatic, None)));
        coverage::reset(&mut record.jobs);
    };
    cx.write(plan.clone(), change, Rule::RepairInTime, "starting the scheduled repair, one member at a time").map(Some)
}

fn is_plausible(time: u64, now: u64) -> bool {
    time <= now.saturating_add(CLOCK_SKEW)
}

/// Keeps `RepairDelegated` and `RepairOverdue` up to date.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let (Some(now), Some(tables)) = (world.clock, &world.tables) else { return Ok(None) };
    let is_scheduled = schedule(world).is_some();
    let delegated = delegated(world, record);
    let has_replicas = record.members.len() > 1 || datacenters::has_others(world);
    let is_watched = delegated.is_none() && has_replicas;
    let message = if is_scheduled { delegated } else { None };
    match cx.update_condition(plan, REPAIR_DELEGATED, message, None)? {
        Some(plan) => Ok(Some(plan)),
        None => cx.update_condition(plan, REPAIR_OVERDUE, is_watched.then(|| overdue(cx, tables, now)).flatten(), None),
    }
}

/// The warning for the table whose tombstones expire first.
fn overdue(cx: &Context<'_>, tables: &Tables, now: u64) -> Option<String> {
    let (history, percent) = (&cx.record.jobs.repaired, u64::from(cx.world.policy.repair.warn_at_percent));
    let (left_out, policy) = (&cx.record.jobs.left_out, &cx.world.policy.repair);
    let late = tables.iter().filter_map(|(table, facts)| {
        let facts = TableFacts::unpack(*facts);
        let grace = facts.grace;
        if grace < SHORTEST_GRACE || policy.leaves_out(table, facts) {
            return None;
        }
        let last = left_out.last_repair(history, table).filter(|last| is_plausible(*last, now));
        // What a repair before that has missed is beyond help, and must raise no alert at an upgrade.
        let last = last.unwrap_or(0).max(history.since?);
        (now.saturating_sub(last) >= grace / 100 * percent).then(|| (last.saturating_add(grace), table))
    });
    let (deadline, table) = late.clone().min()?;
    Some(format!(
        "{table} must be repaired by {} ({}), or deleted rows can reappear; overdue tables: {}. \
         `pilot status` shows what a running repair waits for, and `pilot job start repair` starts one",
        rfc3339(deadline),
        cx.world.wording().tombstone_lifetime,
        late.count()
    ))
}
