//! Records the pause before an upgrade's point of no return, and its approval.

use crate::assess::finalization;
use crate::assess::upgrade_pause::{Progress, awaits_backup, progress};
use crate::plan::condition::UPGRADE_PAUSED;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::backup::Step;
use protocol::id::{OperationId, PilotName};
use protocol::record::{Approval, ClusterState};
use protocol::upgrade_pause::UpgradePause;

/// Returns a plan if the cluster state has to be written.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let recorded = record.upgrade_pause.clone();
    if !world.traits.last_restart_finalizes {
        return before_maintenance(cx, plan, recorded);
    }
    let pause = match (progress(world, record), recorded) {
        (Progress::LastMember(last, line), Some(pause)) if pause.member == *last && pause.line == line.to_string() => {
            pause
        }
        (Progress::LastMember(..), _) if has_earlier_backup(cx) => return Ok(None),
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
    await_approval(cx, plan, pause)
}

/// Whether a backup that may be from an upgraded secondary would count as that of a pause that begins now.
///
/// The last member is not restarted meanwhile, because it has no approval.
fn has_earlier_backup(cx: &Context<'_>) -> bool {
    let Context { world, record, .. } = *cx;
    let Some(backups) = record.jobs.backups.as_deref() else { return false };
    if !world.traits.backs_up_secondary || record.members.len() < 2 {
        return false;
    }
    let is_running = backups.task.as_ref().is_some_and(|task| task.work.is_backup() && task.step != Step::Queued);
    let has_just_ended =
        backups.outcomes.iter().any(|outcome| outcome.work.is_backup() && Some(outcome.ended) == world.clock);
    is_running || has_just_ended
}

fn before_maintenance(
    cx: &Context<'_>,
    plan: &Plan,
    recorded: Option<UpgradePause>,
) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(pause) = recorded else {
        let Some(pause) = finalization::due_pause(world, record) else { return Ok(None) };
        let state = if world.database_rules().converts_data() { "have the image of" } else { "run" };
        let fact = format!("all members {state} {}: pausing the upgrade before its last step", pause.line);
        return store(cx, plan, Some(pause), fact);
    };
    if finalization::is_over(world, record, &pause) {
        return store(cx, plan, None, "the upgrade is no longer at its last step".to_owned());
    }
    await_approval(cx, plan, pause)
}

fn await_approval(cx: &Context<'_>, plan: &Plan, mut pause: UpgradePause) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let (last, line) = (&pause.member.clone(), pause.line.clone());
    let Some(claim) = world.claims.get(last).filter(|_| !pause.approved) else { return Ok(None) };
    // Otherwise no backup would count as the pause's until then, and one would follow the other.
    if let Some(now) = world.clock.filter(|now| *now < pause.since) {
        pause.since = now;
        return store(cx, plan, Some(pause), "the clock has gone back: the upgrade's pause begins again".to_owned());
    }
    // A restart changes the number of the next operation, so the name has the start of the pause instead.
    let operation = OperationId::new(format!("finish-upgrade-{line}-{}", pause.since));
    let is_backing_up = record.jobs.backups.as_deref().is_some_and(|backups| {
        backups.task.as_ref().is_some_and(|task| task.work.is_backup() && task.step != Step::Queued)
            && awaits_backup(record, backups)
    });
    if claim.approved.as_ref() == Some(&operation) && !is_backing_up {
        pause.approved = true;
        let fact = match pause.maintenance {
            Some(_) => format!("the upgrade to {line} may be finished, as approved"),
            None => format!("{last} may start {line}, as approved"),
        };
        return store(cx, plan, Some(pause), fact);
    }
    let message = message(cx, last, &pause, &operation);
    let approval = Approval { operation, claim: claim.object.name.clone() };
    cx.update_condition(plan, UPGRADE_PAUSED, Some(message), Some(approval))
}

fn message(cx: &Context<'_>, last: &PilotName, pause: &UpgradePause, operation: &OperationId) -> String {
    let during_pause = pause.since..=cx.world.clock.unwrap_or(u64::MAX);
    let newest = cx.record.jobs.backups.as_ref().and_then(|backups| backups.complete.last());
    let newest = newest.filter(|backup| during_pause.contains(&backup.created));
    let backup = match newest {
        Some(backup) if backup.damaged => format!("Backup {} is damaged or partial, so take another", backup.name),
        Some(backup) => format!("Backup {} was taken for it", backup.name),
        None => "No backup has been taken for it yet".to_owned(),
    };
    let line = &pause.line;
    let point = match pause.maintenance {
        Some(_) if cx.world.database_rules().converts_data() => format!(
            "all members have the image of version {line}, and still run the previous one. Clients are refused while the \
             data is converted and copied to a second member, and afterwards no member can go back. A standby cluster \
             stops following, and must be installed again on the new version"
        ),
        Some(_) => format!("all members run version {line}, and once the upgrade is finished no member can go back"),
        None => {
            format!("{last} is the last member to get version {line}, and once it has started no member can go back")
        }
    };
    let going_back = cx.world.wording().going_back;
    format!("{point}. {backup}. To finish the upgrade, run `pilot approve {operation}`. {going_back}")
}

/// A backup that a wrong clock has dated in the future would count as that of a pause that begins now.
fn correct_future_outcomes(record: &mut ClusterState, clock: Option<u64>) {
    let (Some(backups), Some(now)) = (&mut record.jobs.backups, clock) else { return };
    for outcome in backups.outcomes.iter_mut().filter(|outcome| outcome.ended > now) {
        outcome.ended = now.saturating_sub(1);
    }
}

fn store(cx: &Context<'_>, plan: &Plan, pause: Option<UpgradePause>, fact: String) -> Result<Option<Plan>, Outranked> {
    let change = |record: &mut ClusterState| {
        if pause.as_ref().is_some_and(|pause| !pause.approved) {
            correct_future_outcomes(record, cx.world.clock);
        }
        record.upgrade_pause = pause;
        record.say_no_more(UPGRADE_PAUSED.name);
    };
    cx.write(plan.clone(), change, Rule::UpgradeInSteps, fact).map(Some)
}
