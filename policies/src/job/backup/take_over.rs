//! What becomes of a task whose member is down or leaves: another member takes over a backup, and other tasks give way.
//!
//! The first member may be only frozen or cut off, and go on with its step. It cannot harm the second attempt. That has
//! another name, only its own member's reports count, and the destination allows concurrent uploads. The task keeps its
//! ID, so the CLI goes on following it, and the first member cleans up only after it has ended.

use super::task::{self, Current, Members, Stage};
use super::{Backups, automatic, intake, progress, schedule};
use crate::assess::down;
use crate::database::BackupBy;
use crate::plan::{Decision, Plan};
use crate::world::Context;
use protocol::backup::{Action, Step, Task};
use protocol::id::PilotName;
use protocol::record::{ClusterState, OperationKind};

/// The take-over of this task, if it is a backup whose member leaves, or has been down for longer than a restart takes.
pub(super) fn stage(backups: &Backups<'_>, task: &Task) -> Option<Stage> {
    let Context { world, record, .. } = *backups.cx;
    if !task.work.is_backup() || world.traits.backup != BackupBy::OneMember {
        return None;
    }
    let worker = task.members.keys().next()?;
    if down::downtime(world, worker).is_none() && !leaves(record, worker) {
        return None;
    }
    // If the backup is what kills its member, it must not go through all of them.
    let has_started_over = !task.id.as_str().ends_with(task.work.backup());
    if has_started_over {
        return None;
    }
    // It has left the queue once, so it does not wait for an operation again, such as the dead member's replacement.
    let overdue = task::queued(task.id.clone(), task.work.clone(), 0);
    match task::participants(backups, &overdue) {
        Ok(members) if members.contains_key(worker) => None,
        Ok(members) => Some(Stage::TakenOver(members)),
        // The others may need a moment to catch up after a hand-over.
        Err(why) if leaves(record, worker) => Some(Stage::Blocked(format!("{worker} leaves the cluster, and {why}"))),
        Err(_) => None,
    }
}

/// Whether this member has left, or its decommission may have begun. Until then, it may still finish the backup.
fn leaves(record: &ClusterState, name: &PilotName) -> bool {
    let operation = record.intent.as_ref().map(|intent| &intent.kind);
    let is_granted =
        matches!(operation, Some(OperationKind::Decommission { leaver, granted: true, .. }) if leaver.name == *name);
    is_granted || !record.members.contains_key(name)
}

/// Gives the backup to these members.
pub(super) fn reassign(backups: &Backups<'_>, plan: Plan, task: &Task, members: Members) -> Decision {
    let names = |members: &Members| members.keys().map(PilotName::as_str).collect::<Vec<_>>().join(", ");
    let old_name = task.work.backup();
    let is_down = task.members.keys().any(|name| down::downtime(backups.cx.world, name).is_some());
    let why = if is_down { "is down" } else { "leaves the cluster" };
    let fact = format!("{} takes over backup {old_name} from {}, which {why}", names(&members), names(&task.members));
    let now = backups.now;
    let mut next = backups.next();
    let mut task = Task { members, step_started: now, progress: String::new(), progress_at: now, ..task.clone() };

    // The first member may have marked the backup as complete, and retention would never see it. If the pilots have
    // uploaded it, any member can repeat that step. A server's own snapshot is deleted when the first member returns.
    let is_uploaded = task.step == Step::Commit && backups.cx.world.traits.reseeds;
    // Only the first member knows whether its warning makes the backup a damaged one.
    if is_uploaded && !backups.details.warnings.contains_key(old_name) {
        next.state.task = Some(task);
        return backups.write(plan, next, Action::Create, fact);
    }

    let name = backups.name_with_suffix(&next, automatic::suffix(old_name));
    if let Some(gap) = &mut next.details.gap_backup
        && gap.backup == old_name
    {
        gap.backup.clone_from(&name);
    }
    let fact = format!("{fact}: it starts over as {name}");
    task.work.set_backup(name);
    task.step = Step::Snapshot;
    task.started = now;
    next.state.task = Some(task);
    backups.write(plan, next, Action::Create, fact)
}

/// A member that this task has waited for long enough. That is soon if it holds up work that could run without it.
pub(super) fn dead_worker<'a>(backups: &Backups<'a>, current: Current<'a>) -> Option<&'a PilotName> {
    if current.task.work.restores() {
        return None;
    }
    let world = backups.cx.world;
    let is_dead = |name: &&PilotName| {
        let Some(downtime) = down::downtime(world, name) else { return false };
        let is_in_the_way = intake::pending(backups).is_some() || schedule::backup_is_due(backups);
        downtime >= down::patience(world) || is_in_the_way && task::could_back_up(backups, backups.now)
    };
    progress::unfinished(world, current).into_iter().find(is_dead)
}
