//! The switch of a restore, for a database that starts again from one member's staged data.

use super::task::{Current, Stage};
use super::{Backups, last_commits};
use crate::assess::activity::{Activity, RestorePhase, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::{down, upgrade};
use crate::world::Context;
use protocol::backup::{Failure, Task};
use protocol::id::Voter;
use protocol::reseed::Reseed;
use protocol::restore::RestoreStep;

/// For how many seconds a check that the cluster is empty counts.
const EMPTY_FOR: u64 = 30;

/// A restore of a part loads into the running cluster, because a reseed would lose the rest.
fn reseeds(cx: &Context<'_>, task: &Task) -> bool {
    cx.world.traits.reseeds && task.work.is_whole()
}

/// The stage of a restore whose reseed has been opened. Its member is retired then, and it cannot be cancelled.
pub(super) fn stage(cx: &Context<'_>, current: Current<'_>) -> Option<Stage> {
    if !reseeds(cx, current.task) || current.restore_step() != Some(RestoreStep::Prepare) {
        return None;
    }
    let (name, _) = current.task.members.first_key_value()?;
    if cx.record.open_reseed() == Some(Reseed::Restore) {
        return Some(Stage::Blocked(format!("stopping all members, and starting {name} on the restored data")));
    }
    let member = cx.record.members.get(name)?;
    Some(Stage::Reseeded([(name.clone(), member.identity.clone())].into()))
}

/// Holds a restore before its switch until the members can be retired, and their last commits are archived.
pub(super) fn check_before_switch(backups: &Backups<'_>, current: Current<'_>, stage: Stage) -> Stage {
    if !reseeds(backups.cx, current.task) || current.restore_step() != Some(RestoreStep::Recheck) {
        return stage;
    }
    last_commits::stage(backups, current, check_members(backups, current, stage))
}

fn check_members(backups: &Backups<'_>, current: Current<'_>, stage: Stage) -> Stage {
    let Context { world, record, .. } = *backups.cx;
    if !matches!(stage, Stage::StepDone(_)) {
        return stage;
    }
    let wanted = Activity::wanted_by(&current.task.work, current.is_dry_run(), RestorePhase::Switching);
    let other_work = Running::observed_by_task(world, record).wait_reason(wanted);
    let patience = || world.patience.then(|| "a former coordinator's commands may still arrive".to_owned());
    // Clients could have written to the empty cluster since, and nobody has approved replacing that.
    if !current.task.work.replaces() && backups.now.abs_diff(current.task.step_started) > EMPTY_FOR {
        return Stage::Failed(Failure::transient("the switch was delayed, so the cluster may no longer be empty"));
    }
    // The cluster starts again from the member that has staged the data.
    let founder = current.task.members.keys().find(|name| down::cause(world, name).is_some());
    let rest = down::without_left_out(world, record);
    let obstacle = other_work.or_else(|| founder.map(|name| format!("{name} has staged the data, and is down")));
    let obstacle = obstacle.or_else(|| not_all_serving(world, &rest, None)).or_else(patience);
    let obstacle = obstacle.or_else(|| upgrade::mixed(world, record));
    obstacle.map_or(stage, Stage::Blocked)
}

/// The member to reseed the cluster from, if the restore now goes to this step.
pub(super) fn first_member(cx: &Context<'_>, task: &Task, step: Option<RestoreStep>) -> Option<Voter> {
    if !reseeds(cx, task) || step != Some(RestoreStep::Prepare) {
        return None;
    }
    let (name, _) = task.members.first_key_value()?;
    Some(Voter { name: name.clone(), claim: cx.record.members.get(name)?.claim.clone() })
}
