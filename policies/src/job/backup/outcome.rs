//! Ends a task, and records its outcome.

use super::task::Current;
use super::{Backups, Next, automatic, damage, describe, drills, incomplete, left_out, rule};
use crate::job::cleanup;
use crate::plan::{Decision, Plan};
use crate::world::ObservedState;
use humantime::format_duration;
use protocol::backup::protection::{BackupCause, DueBackup};
use protocol::backup::{Action, BackupTask, BackupsRecord, Failure, Outcome, Step, StepResult, findings};
use protocol::cause::{Cause, TaskError};
use protocol::record::ClusterState;
use std::time::Duration;

/// The number of finished tasks that the cluster state lists.
const OUTCOMES_KEPT: usize = 16;
/// The note of a restore that has fenced the clients, and then ended before its switch.
pub const AFTER_FENCE: &str = "If the database has subscriptions, they were disabled for the switch: enable them again";

pub(super) fn end(
    backups: &Backups<'_>,
    plan: Plan,
    mut next: Next,
    current: Current<'_>,
    result: Result<StepResult, TaskError>,
) -> Decision {
    let (task, now) = (current.task, backups.now);
    let work = &task.work;
    next.state.task = None;
    let was_fenced = next.protection.closing.take().is_some_and(|closing| closing.task == task.id);
    let result = match (work, result, damage::lasting_fault(&next.details, work.backup())) {
        (BackupTask::Verify { .. }, Ok(_), Some(fault)) => {
            let cause = if damage::is_bad_data(fault) { Cause::BadData } else { Cause::Other };
            let failure = Failure::permanent(format!("it can be read, but an earlier finding stands: {fault}"));
            Err(TaskError::Failed(Failure { cause: Some(cause), ..failure }))
        }
        (BackupTask::Create { .. }, Ok(mut result), Some(_)) => {
            result.summary.damaged = true;
            Ok(result)
        }
        (_, result, _) => result,
    };
    match work {
        BackupTask::Create { .. } | BackupTask::Verify { .. } | BackupTask::Delete { .. } | BackupTask::Thin { .. } => {
            update_list(&mut next.state, current, &result, now)
        }
        BackupTask::Drill { .. } => drills::record(backups, &mut next.protection.drills, task, &result),
        BackupTask::Keep { .. } | BackupTask::Unknown(_) if !work.restores() => {}
        // A restore that cannot be read may have changed data too.
        BackupTask::Restore { .. } | BackupTask::Promote { .. } | BackupTask::Keep { .. } | BackupTask::Unknown(_) => {
            end_restore(backups.cx.world, &mut next, current, &result);
        }
    }
    if let (Ok(_), BackupTask::Thin { after }) = (&result, work) {
        next.retention.holds.entry(after.clone()).or_default().thinned = true;
    }
    damage::record(backups, &mut next, current, &result);
    next.protection.due = due_backup(next.protection.due, current, &result, now);
    let Next { state, details, .. } = &mut next;
    details
        .warnings
        .retain(|name, warnings| !warnings.is_empty() && state.complete.iter().any(|backup| backup.name == *name));

    let partly = if current.has_changed_data() {
        ". The data may be partly restored: run the restore again".to_owned()
    } else if was_fenced && result != Err(TaskError::Cancelled) {
        format!(". {AFTER_FENCE}")
    } else {
        String::new()
    };
    if was_fenced
        && !current.has_changed_data()
        && let Some(restore) = &mut details.restore
    {
        restore.notes.push(AFTER_FENCE.into());
    }
    let cause = result.as_ref().err().map_or(Cause::Other, TaskError::cause);
    let error = match result {
        Ok(_) => damage::shortfall(details, current),
        Err(failure) => Some(format!("{failure}{partly}").into()),
    };
    let warnings = details.warnings.get(work.backup()).filter(|_| work.is_backup());
    let fact = match (&error, warnings) {
        (Some(error), _) => findings::describe_error(&describe(work), error),
        (None, _) if current.is_dry_run() => format!("the dry run for the {} passed its checks", describe(work)),
        (None, _) if matches!(work, BackupTask::Drill { .. }) => {
            let took = Duration::from_secs(now.saturating_sub(task.step_started));
            format!("{} passed in {}", describe(work), format_duration(took))
        }
        (None, Some(warnings)) => format!("{} is complete, but {}", describe(work), damage::join(warnings)),
        (None, None) => format!("{} is complete{}", describe(work), left_out(details, task)),
    };
    let cause = error.is_some().then_some(cause);
    add(state, Outcome { request: task.request.clone(), work: work.clone(), ended: now, error, cause });
    let change = |record: &mut ClusterState| {
        next.store(record);
        // Restored files can hold rows that their member does not own.
        if current.has_changed_data() {
            cleanup::invalidate(record);
        }
    };
    backups.cx.write(plan, change, rule(work.action()), fact)
}

/// The backup that is due after this task.
fn due_backup(
    due: Option<DueBackup>,
    current: Current<'_>,
    result: &Result<StepResult, TaskError>,
    now: u64,
) -> Option<DueBackup> {
    let work = &current.task.work;
    let is_backup = work.is_backup();
    match result {
        Ok(_) if is_backup => None,
        Err(TaskError::Cancelled) if is_backup && automatic::is_automatic(work.backup()) => None,
        Ok(_) | Err(_) if current.has_changed_data() => {
            let reseed = due.filter(|due| due.cause == BackupCause::Reseed);
            reseed.or(Some(DueBackup { cause: BackupCause::Restore, since: now }))
        }
        Ok(_) | Err(_) => due,
    }
}

fn end_restore(world: &ObservedState, next: &mut Next, current: Current<'_>, result: &Result<StepResult, TaskError>) {
    let task = current.task;
    match result {
        Ok(_) if current.is_dry_run() => {}
        Ok(_) => {
            incomplete::complete(world, &mut next.details, &task.work);
            next.state.awaits_restore &= !task.work.is_whole();
        }
        Err(error) => {
            // A copy under another name changes no live data.
            if current.has_changed_data() && task.work.selection().rename.is_none() {
                incomplete::mark(&mut next.details, task.id.clone(), task.work.clone());
            }
            // Otherwise `restoreFrom` would start again at once.
            if *error == TaskError::Cancelled && task.request.is_none() {
                next.state.awaits_restore = false;
                incomplete::mark(&mut next.details, task.id.clone(), task.work.clone());
            }
        }
    }
}

fn update_list(state: &mut BackupsRecord, current: Current<'_>, result: &Result<StepResult, TaskError>, now: u64) {
    let work = &current.task.work;
    let listed = state.complete.iter_mut().find(|backup| backup.name == work.backup());
    match (work.action(), result, listed) {
        (Action::Create, Ok(result), _) => state.complete.push(result.summary.clone()),
        (Action::Delete, Ok(_), _) => state.complete.retain(|backup| backup.name != work.backup()),
        (Action::Verify, Ok(_), Some(backup)) => {
            backup.verified = Some(now);
            backup.damaged = false;
            state.last_verified = Some(now);
        }
        (Action::Verify, Err(TaskError::Failed(failure)), Some(backup))
            if failure.permanent && current.task.step == Step::Verify =>
        {
            backup.verified = None;
            backup.damaged = true;
        }
        (_, _, _) => {}
    }
}

pub(super) fn add(state: &mut BackupsRecord, outcome: Outcome) {
    state.outcomes.push(outcome);
    if state.outcomes.len() > OUTCOMES_KEPT {
        // The last outcome of each action stays, because conditions are derived from it.
        let outcomes = &state.outcomes;
        let superseded =
            |at: &usize| outcomes[at + 1..].iter().any(|later| later.work.action() == outcomes[*at].work.action());
        state.outcomes.remove((0..outcomes.len()).find(superseded).unwrap_or(0));
    }
}
