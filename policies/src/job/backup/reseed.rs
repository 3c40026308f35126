//! The switch of a restore, for a database that starts again from one member's staged data.

use super::task::{Current, Stage};
use crate::assess::availability::not_all_serving;
use crate::world::Context;
use protocol::backup::{Action, Failure, Task};
use protocol::id::Voter;
use protocol::reseed::Reseed;
use protocol::restore::RestoreStep;

/// The stage of a restore whose reseed has been opened. Its member is retired then, and it cannot be cancelled.
pub(super) fn stage(cx: &Context<'_>, current: Current<'_>) -> Option<Stage> {
    if !cx.world.traits().reseeds || current.restore_step() != Some(RestoreStep::Prepare) {
        return None;
    }
    let (name, _) = current.task.members.first_key_value()?;
    if Reseed::open_in(cx.record) == Some(Reseed::Restore) {
        return Some(Stage::Blocked(format!("stopping all members, and starting {name} on the restored data")));
    }
    let member = cx.record.members.get(name)?;
    Some(Stage::Reseeded([(name.clone(), member.identity.clone())].into()))
}

/// Holds a restore before its switch until the members can be retired.
pub(super) fn check_before_switch(cx: &Context<'_>, current: Current<'_>, stage: Stage) -> Stage {
    let Context { world, record, .. } = *cx;
    let is_last_check = current.restore_step() == Some(RestoreStep::Recheck) && matches!(stage, Stage::StepDone(_));
    if !world.traits().reseeds || !is_last_check {
        return stage;
    }
    let operation = record.intent.as_ref().map(|intent| format!("operation {} is running", intent.operation));
    match operation.or_else(|| not_all_serving(world, record, None)) {
        // Clients could write to the empty cluster meanwhile, and nobody has approved replacing that.
        Some(why) if current.task.work.action != Action::Replace => Stage::Failed(Failure::transient(why)),
        Some(why) => Stage::Blocked(why),
        None if world.patience => Stage::Blocked("a former coordinator's commands may still arrive".to_owned()),
        None => stage,
    }
}

/// The member to reseed the cluster from, if the restore now goes to this step.
pub(super) fn first_member(cx: &Context<'_>, task: &Task, step: Option<RestoreStep>) -> Option<Voter> {
    if !cx.world.traits().reseeds || step != Some(RestoreStep::Prepare) {
        return None;
    }
    let (name, _) = task.members.first_key_value()?;
    Some(Voter { name: name.clone(), claim: cx.record.members.get(name)?.claim.clone() })
}
