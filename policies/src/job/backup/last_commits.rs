//! Gets the last commits into the log archive before a full restore replaces them, so that the restore can be undone whole.
//!
//! The members fence their clients. The switch starts once the archive has passed the moment at which the primary's fence held.

use super::task::{Current, Stage};
use super::{Backups, describe, rule};
use crate::assess::primary;
use crate::plan::{Decision, Plan};
use crate::policy::schedule::rfc3339;
use protocol::admin::AdminReport;
use protocol::backup::protection::Closing;
use protocol::backup::{BackupTask, Failure, StepResult, Task};

/// For how many seconds the clients are kept out while the switch waits.
const CLOSED_FOR: u64 = 60;

/// The stage of a restore in its last check. `stage` is what it would be without an archive.
pub(super) fn stage(backups: &Backups<'_>, current: Current<'_>, stage: Stage) -> Stage {
    let closing = backups.protection.closing.as_ref().filter(|closing| closing.task == current.task.id);
    let is_overdue = closing.is_some_and(|closing| backups.now.abs_diff(closing.since) > CLOSED_FOR);
    match stage {
        Stage::StepDone(results) if closing.is_none() => begin(backups, current.task, results),
        Stage::StepDone(results) if is_archived(backups) => Stage::StepDone(results),
        Stage::StepDone(results) if is_overdue => without_last_commits(backups, results),
        Stage::StepDone(_) => Stage::Blocked("keeping the clients out, and archiving the last commits".to_owned()),
        Stage::Blocked(why) | Stage::Running(why) if is_overdue => Stage::Failed(Failure::transient(format!(
            "the switch could not start, so clients are admitted again: {why}"
        ))),
        other @ (Stage::Failed(_)
        | Stage::Cancelled
        | Stage::Interrupted(_)
        | Stage::Ready(_)
        | Stage::TakenOver(_)
        | Stage::MemberChanged(_)
        | Stage::Reseeded(_)
        | Stage::MustClose
        | Stage::Blocked(_)
        | Stage::Running(_)) => other,
    }
}

fn begin(backups: &Backups<'_>, task: &Task, results: Vec<StepResult>) -> Stage {
    let is_promotion = matches!(task.work, BackupTask::Promote { .. });
    let has_clients = !backups.site.is_fenced() && !backups.state.awaits_restore;
    if !task.work.replaces() || is_promotion || !has_clients || backups.state.complete.is_empty() {
        return Stage::StepDone(results);
    }
    let Some(report) = of_primary(backups) else { return Stage::StepDone(results) };
    match &report.archive {
        Some(archive) if archive.error.is_some() || archive.needs_backup => without_last_commits(backups, results),
        Some(_) if report.standby.is_some() => Stage::MustClose,
        Some(_) | None => Stage::StepDone(results),
    }
}

/// Tells the members to fence their clients.
pub(super) fn close(backups: &Backups<'_>, plan: Plan, task: &Task) -> Decision {
    let mut next = backups.next();
    next.protection.closing = Some(Closing { task: task.id.clone(), since: backups.now });
    let fact = format!("{}: disconnecting the clients, to archive their last commits", describe(&task.work));
    backups.cx.write(plan, |record| next.store(record), rule(task.work.action()), fact)
}

fn of_primary<'a>(backups: &Backups<'a>) -> Option<&'a AdminReport> {
    backups.cx.world.admin(primary::current(backups.cx)?)
}

fn archived_until(backups: &Backups<'_>) -> Option<u64> {
    of_primary(backups)?.archive.as_ref()?.complete_until
}

/// Both times are by the primary's clock.
fn is_archived(backups: &Backups<'_>) -> bool {
    let closed = of_primary(backups).and_then(|report| report.standby.as_ref()?.closed_at);
    closed.is_some() && archived_until(backups) > closed
}

/// The user has approved the loss of these commits, and a failing archive may be the reason for the restore.
fn without_last_commits(backups: &Backups<'_>, mut results: Vec<StepResult>) -> Stage {
    let which = match archived_until(backups) {
        Some(millis) => format!("the commits after {}", rfc3339(millis / 1000)),
        None => "the last commits".to_owned(),
    };
    let note = format!("{which} may not be in the log archive, so an undo can lack them. The old files have them");
    results.push(StepResult::of_notes([note]));
    Stage::StepDone(results)
}
