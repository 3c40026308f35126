//! What the coordinator gossips about maintenance.

use super::{cleanup, run, schedule};
use crate::assess::rebuild;
use crate::plan::condition::{REPAIR_OVERDUE, UPGRADE_UNFINISHED};
use crate::policy::Limits;
use crate::world::{Context, ObservedState};
use protocol::job::JobKind;
use protocol::job::{JobState, JobStatus};
use protocol::maintenance::MaintenanceSummary;

/// The summary, unless there is nothing to report.
pub fn summary(world: &ObservedState, limits: Limits) -> Option<MaintenanceSummary> {
    let cx = &Context::new(limits, world, world.record.as_ref()?);
    let record = cx.record;
    let mut statuses = record.members.keys().filter_map(|name| world.live_report(name)?.jobs.own.as_ref());
    let summary = MaintenanceSummary {
        paused: world.is_paused(),
        last_repair: record.jobs.repaired.all,
        next_repair: schedule::next_due(world, record),
        repair_overdue: record.condition(REPAIR_OVERDUE.name).is_some(),
        awaits_approval: record.awaited().any(|(condition, _)| condition.kind == UPGRADE_UNFINISHED.name),
        stopping: statuses
            .find(|own| own.state == JobState::Running && is_unwanted(cx, own))
            .map(|own| own.job.clone()),
    };
    (summary != MaintenanceSummary::default()).then_some(summary)
}

fn is_unwanted(cx: &Context<'_>, own: &JobStatus) -> bool {
    match own.kind {
        JobKind::Cleanup => cleanup::is_cancelled(cx),
        JobKind::FullRepair | JobKind::UpgradeSstables => {
            run::active(cx.record, own.kind).is_none_or(|run| run.job != own.job)
        }
        JobKind::Rebuild => rebuild::active(cx.record).is_none_or(|run| run.job != own.job),
        JobKind::Repair | JobKind::Unknown => false,
    }
}
