//! Repairs all tables after a join or decommission that may have left a member without acknowledged writes.
//!
//! Peers send writes to a joining or leaving member only while they count it as a replica. One that drops out near the end of
//! its operation and comes back as a full member gets neither those writes nor hints for them.

use super::run;
use crate::assess::jobs::is_supported;
use crate::assess::peers::line_of;
use crate::assess::recovery::repair_after_join;
use crate::assess::stranger::strangers;
use crate::plan::{Plan, Rule};
use crate::world::{Context, ObservedState, Outranked};
use protocol::coverage::is_scheduled;
use protocol::database::{RingStatus, VolumeState};
use protocol::id::{OperationId, PilotName};
use protocol::job::JobKind;
use protocol::maintenance::Trigger;
use protocol::record::{ClusterState, OperationKind};
use protocol::recovery::{JoinTrouble, RECOVERY_PREFIX, is_recovery};
use protocol::report::Report;

/// Peers forget a bootstrapping member after five minutes of silence. They take a while to mark it down, hence the margin.
const FORGOTTEN_AFTER_SECONDS: u64 = 240;

/// Records the signs that the open join or replacement was interrupted. Most are gone by the time it completes.
pub(crate) fn watch_join(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(intent) = record.intent.as_ref().filter(|_| is_supported(world, JobKind::FullRepair)) else {
        return Ok(None);
    };
    let (OperationKind::Join { joiner, .. } | OperationKind::Replace { joiner, .. }) = &intent.kind else {
        return Ok(None);
    };
    let (name, operation) = (&joiner.name, &intent.operation);
    let recorded = trouble(record, operation);
    if recorded.interrupted {
        return Ok(None);
    }
    let mut seen = recorded.clone();
    if let Some(database) = world.live_report(name).map(|report| &report.database) {
        if let Some((_, count)) = database.failed_joins.as_ref().filter(|(failed, _)| failed == operation) {
            seen.failed_attempts = seen.failed_attempts.max(*count);
        }
        // It is in a new pod, and nothing says how far the previous one came.
        let has_begun = matches!(&database.volume, Some(VolumeState::Begun(begun)) if begun == operation);
        seen.interrupted = has_begun && database.starts == 0;
    }
    if let Some(now) = world.clock {
        // After a jump of the clock in either direction, the time is unknown, and a repair is the safe choice.
        seen.interrupted |= seen.down_since.is_some_and(|since| now.abs_diff(since) >= FORGOTTEN_AFTER_SECONDS);
        match is_joiner_down(world, record) {
            Some(true) => seen.down_since = seen.down_since.or(Some(now)),
            Some(false) => seen.down_since = None,
            None => {}
        }
    }
    if seen == recorded {
        return Ok(None);
    }
    let fact = if seen.interrupted {
        format!("the bootstrap of {name} was interrupted: all tables will be repaired once it has joined")
    } else if seen.failed_attempts > recorded.failed_attempts {
        format!("attempt {} to bootstrap {name} has failed", seen.failed_attempts)
    } else if seen.down_since.is_some() {
        format!("a peer sees the bootstrapping member {name} as down")
    } else {
        format!("its peers see the bootstrapping member {name} as up again")
    };
    let change = |record: &mut ClusterState| record.jobs.recovery.join = Some(seen);
    cx.write(plan.clone(), change, Rule::PeersDecide, fact).map(Some)
}

fn trouble(record: &ClusterState, operation: &OperationId) -> JoinTrouble {
    let recorded = record.jobs.recovery.join.clone().filter(|join| join.operation.as_ref() == Some(operation));
    let mut trouble = recorded.unwrap_or_default();
    trouble.operation = Some(operation.clone());
    trouble
}

/// Whether any member sees the bootstrapping one as down. `None` if it is in no ring.
fn is_joiner_down(world: &ObservedState, record: &ClusterState) -> Option<bool> {
    let (identity, _) = strangers(world, record).into_iter().find(|(_, status)| *status == RingStatus::Joining)?;
    let mut rings = record.members.keys().filter_map(|name| world.live_report(name)?.ring.as_deref());
    Some(rings.any(|ring| line_of(ring, &identity).is_some_and(|line| line.up == Some(false))))
}

/// Part of the write that completes a join: orders the repair if the join was interrupted.
pub(crate) fn after_join(world: &ObservedState, record: &mut ClusterState, operation: &OperationId, name: &PilotName) {
    let trouble = trouble(record, operation);
    let starts = world.live_report(name).map_or(0, |report| starts_in_join(report, &trouble));
    // A start that follows no failed attempt may have followed one that had finished streaming.
    if trouble.interrupted || starts > u64::from(trouble.failed_attempts) + 1 {
        repair_after_join(world, record, name);
    } else {
        record.jobs.recovery.join = None;
    }
}

/// The launcher counts starts for as long as its PVC lives. A count that has not risen has begun again.
fn starts_in_join(report: &Report, trouble: &JoinTrouble) -> u64 {
    let starts = report.database.starts;
    match &trouble.earlier_starts {
        Some((joiner, earlier)) if report.about.claim.as_ref() == Some(&joiner.claim) && starts > *earlier => {
            starts - earlier
        }
        Some(_) | None => starts,
    }
}

/// Starts the repair that is owed.
pub(crate) fn advance(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let record = cx.record;
    let Some(reason) = record.jobs.recovery.owed.as_ref().filter(|_| record.intent.is_none()) else { return Ok(None) };
    // It covers everything that an automatic repair would. A user's repair finishes first.
    if run::active(record, JobKind::FullRepair).is_some_and(|run| !is_scheduled(&run.job) && !is_recovery(&run.job)) {
        return Ok(None);
    }
    let fact = format!("starting a repair of all tables: {reason}, so a member may have missed writes");
    let change = |record: &mut ClusterState| {
        record.jobs.repair =
            Some(run::prefixed(RECOVERY_PREFIX, run::new(cx, JobKind::FullRepair, Trigger::Automatic, None)));
        record.jobs.recovery.started = record.jobs.recovery.owed.take();
    };
    cx.write(plan.clone(), change, Rule::RepairInTime, fact).map(Some)
}
