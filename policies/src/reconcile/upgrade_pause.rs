//! Records the pause before the last restart of an upgrade, and its approval.

use crate::assess::upgrade_pause::{Progress, awaits_backup, progress};
use crate::plan::condition::UPGRADE_PAUSED;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::backup::{Action, Step};
use protocol::id::{OperationId, PilotName};
use protocol::record::{Approval, ClusterRecord};
use protocol::upgrade_pause::UpgradePause;

/// Returns a plan if the cluster state has to be written.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let recorded = UpgradePause::of(record);
    let mut pause = match (progress(world, record), recorded) {
        (Progress::LastMember(last, line), Some(pause)) if pause.member == *last && pause.line == line.to_string() => {
            pause
        }
        (Progress::LastMember(last, line), _) => {
            let pause = UpgradePause::new(last.clone(), line.to_string(), world.clock.unwrap_or_default());
            return store(cx, plan, Some(pause), format!("only {last} has yet to run {line}: pausing the upgrade"));
        }
        (Progress::NotAtLastMember, Some(_)) => {
            return store(cx, plan, None, "the upgrade is no longer at its last member".to_owned());
        }
        // The approval may be what lets the members start.
        (Progress::Unknown, Some(pause)) => pause,
        (Progress::NotAtLastMember | Progress::Unknown, None) => return Ok(None),
    };
    let (last, line) = (&pause.member.clone(), pause.line.clone());
    let Some(claim) = world.claims.get(last).filter(|_| !pause.approved) else { return Ok(None) };
    // A restart changes the number of the next operation, so the name has the start of the pause instead.
    let operation = OperationId::new(format!("finish-upgrade-{line}-{}", pause.since));
    let is_backing_up = record.jobs.backups.as_deref().is_some_and(|backups| {
        backups.task.as_ref().is_some_and(|task| task.work.action == Action::Create && task.step != Step::Queued)
            && awaits_backup(record, backups)
    });
    if claim.approved.as_ref() == Some(&operation) && !is_backing_up {
        pause.approved = true;
        return store(cx, plan, Some(pause), format!("{last} may start {line}, as approved"));
    }
    let message = message(record, last, &pause, &operation);
    let approval = Approval { operation, claim: claim.object.name.clone() };
    cx.update_condition(plan, UPGRADE_PAUSED, Some(message), Some(approval))
}

fn message(record: &ClusterRecord, last: &PilotName, pause: &UpgradePause, operation: &OperationId) -> String {
    let backups = record.jobs.backups.as_deref();
    let newest = backups.and_then(|backups| backups.complete.last()).filter(|backup| backup.created >= pause.since);
    let backup = match newest {
        Some(backup) => format!("Backup {} was taken for it", backup.name),
        None => "No backup has been taken for it yet".to_owned(),
    };
    format!(
        "{last} is the last member to get version {line}, and once it has started no member can go back. {backup}. To \
         finish the upgrade, run `pilot approve {operation}`. To go back, revert the image",
        line = pause.line
    )
}

fn store(cx: &Context<'_>, plan: &Plan, pause: Option<UpgradePause>, fact: String) -> Result<Option<Plan>, Outranked> {
    let change = |record: &mut ClusterRecord| {
        UpgradePause::store(pause.as_ref(), record);
        record.say_no_more(UPGRADE_PAUSED.name);
    };
    cx.write(plan.clone(), change, Rule::UpgradeInSteps, fact).map(Some)
}
