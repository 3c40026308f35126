//! Which members run the current step, and what they report about it.

use super::task::{Current, Stage};
use super::{Backups, report};
use crate::assess::jobs::describe_bytes;
use crate::world::ObservedState;
use humantime::format_duration;
use protocol::backup::{Step, StepStatus};
use protocol::id::PilotName;
use protocol::restore::RestoreStep;
use std::time::Duration;

/// Attempts without progress after which a step fails. They take about ten minutes.
const MOST_FAILURES: u32 = 15;
/// Attempts without progress after which a member counts as failing.
const FAILURES_REPORTED: u32 = 3;

/// The members that run the current step, each with its report on it.
fn workers<'a>(world: &'a ObservedState, current: Current<'a>) -> Vec<(&'a PilotName, Option<&'a StepStatus>)> {
    let task = current.task;
    let alone = match current.restore_step() {
        Some(step) => matches!(step, RestoreStep::Pin | RestoreStep::Prepare | RestoreStep::Finish),
        None => matches!(task.step, Step::Commit | Step::Check | Step::Delete),
    };
    let id = current.step_id();
    let with_status = |name| {
        let own = report(world, name).and_then(|report| report.own.as_ref());
        (name, own.filter(|own| own.step_id() == id))
    };
    task.members.keys().take(if alone { 1 } else { usize::MAX }).map(with_status).collect()
}

fn is_done(status: Option<&StepStatus>) -> bool {
    status.is_some_and(|status| status.done.is_some())
}

/// The members that have not finished the current step.
pub(super) fn unfinished<'a>(world: &'a ObservedState, current: Current<'a>) -> Vec<&'a PilotName> {
    let mut workers = workers(world, current);
    // An unreachable member reports nothing, so it counts even if it had finished.
    workers.retain(|(_, status)| !is_done(*status));
    workers.into_iter().map(|(name, _)| name).collect()
}

/// The only member that works now, or `None` if all do.
pub(super) fn assignee<'a>(world: &'a ObservedState, current: Current<'a>) -> Option<&'a PilotName> {
    let workers = workers(world, current);
    let (first, _) = *workers.first()?;
    if current.restore_step() == Some(RestoreStep::Reconcile) {
        return Some(workers.iter().find(|(_, status)| !is_done(*status)).map_or(first, |(name, _)| name));
    }
    (workers.len() == 1).then_some(first)
}

pub(super) fn failing_member<'a>(world: &'a ObservedState, current: Current<'a>) -> Option<&'a PilotName> {
    let is_failing = |status: &StepStatus| status.failures >= FAILURES_REPORTED;
    workers(world, current).into_iter().find(|(_, status)| status.is_some_and(is_failing)).map(|(name, _)| name)
}

/// Whether every member that has yet to finish the step has failed once. The user should see that error at once.
pub(super) fn has_just_stalled(world: &ObservedState, current: Current<'_>) -> bool {
    let mut workers = workers(world, current);
    workers.retain(|(_, status)| !is_done(*status));
    !workers.is_empty() && workers.iter().all(|(_, status)| status.is_some_and(|status| status.failures == 1))
}

pub(super) fn reported_stage(backups: &Backups<'_>, current: Current<'_>) -> Stage {
    let world = backups.cx.world;
    let workers = workers(world, current);
    let mut retried = None;
    for (name, status) in &workers {
        let Some(StepStatus { error: Some(error), failures, .. }) = status else { continue };
        if error.permanent || *failures >= MOST_FAILURES && !current.has_changed_data() {
            return Stage::Failed(error.clone().about(name));
        }
        retried.get_or_insert_with(|| format!("retrying on {name}: {error}"));
    }
    let unfinished = unfinished(world, current);
    let statuses = || workers.iter().filter_map(|(_, status)| *status);
    if unfinished.is_empty() {
        return Stage::StepDone(statuses().filter_map(|status| status.done.clone()).collect());
    }
    if let Some(name) = unfinished.iter().find(|name| report(world, name).is_none()) {
        return Stage::Blocked(format!(
            "the pilot of {name} is unreachable or has no backup destination: bring the member back, or replace it"
        ));
    }
    let done = statuses().map(|status| status.bytes_done).fold(0, u64::saturating_add);
    let total = statuses().map(|status| status.bytes_total).fold(0, u64::saturating_add);
    let mut parts = Vec::new();
    if total > 0 {
        parts.push(describe_bytes(done, total));
    }
    if retried.is_none() {
        parts.extend(time_left(done, total, backups.now.saturating_sub(current.task.step_started)));
    }
    parts.push(format!("{} of {} members done", workers.len() - unfinished.len(), workers.len()));
    parts.extend(retried);
    Stage::Running(parts.join(", "))
}

/// Assumes that the step goes on at its average rate so far.
fn time_left(done: u64, total: u64, elapsed: u64) -> Option<String> {
    let left = u128::from(total.checked_sub(done)?) * u128::from(elapsed);
    let seconds = u64::try_from(left.checked_div(u128::from(done))?).ok()?;
    let rounded = if seconds > 120 { seconds.checked_next_multiple_of(60)? } else { seconds };
    (rounded > 0).then(|| format!("about {} left", format_duration(Duration::from_secs(rounded))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_left_follows_the_average_rate() {
        assert_eq!(time_left(25, 100, 10).as_deref(), Some("about 30s left"));
        assert_eq!(time_left(1 << 40, 4 << 40, 1_210).as_deref(), Some("about 1h 1m left"));
        assert_eq!([time_left(0, 100, 10), time_left(100, 100, 10), time_left(101, 100, 10)], [None, None, None]);
    }
}
