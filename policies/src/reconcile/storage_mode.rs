//! Moves a cluster that runs a new major version through the storage modes, one rolling restart for each.
//!
//! `UPGRADING` already writes files that the old version cannot read, so the approval comes before it. This module only records
//! the mode. Pods that lack it count as outdated, and ordinary restarts do the rest.

use crate::assess::availability::not_all_serving;
use crate::assess::jobs::is_supported;
use crate::assess::{rollout, window};
use crate::plan::condition::UPGRADE_UNFINISHED;
use crate::plan::{Plan, Rule};
use crate::world::version::Version;
use crate::world::{Context, ObservedState, Outranked};
use protocol::job::JobKind;
use protocol::maintenance::{StorageMode, UpgradeRecord};
use protocol::record::{Approval, ClusterState};

enum Stage {
    /// Members are restarting or down.
    Unsteady,
    /// The old version can still read all data.
    Reversible(Approval),
    /// The next step waits for this reason.
    Waiting(String),
    /// The members can move to this mode.
    Ready(StorageMode),
    /// All members run in the last mode.
    Complete,
}

/// Opens an upgrade when the last member reaches a new release line, and withdraws it after a rollback.
pub(super) fn follow_release_line(world: &ObservedState, record: &mut ClusterState, oldest: Option<&str>) {
    let (Some(old), Some(new)) = (record.behind.as_deref().and_then(Version::parse), oldest.and_then(Version::parse))
    else {
        return;
    };
    let mode = record.jobs.upgrade.as_ref().and_then(|upgrade| upgrade.mode);
    if new > old && is_supported(world, JobKind::UpgradeSstables) {
        open(world, record, mode);
    } else if new < old && mode.is_none() {
        record.jobs.upgrade = None;
        record.say_no_more(UPGRADE_UNFINISHED.name);
    }
}

fn open(world: &ObservedState, record: &mut ClusterState, mode: Option<StorageMode>) {
    let operation = record.name_operation("finalize-upgrade", &world.set.object.name);
    record.jobs.upgrade = Some(UpgradeRecord { operation, mode, finished: false });
}

/// Whether an upgrade has only the SSTables left to rewrite.
pub(crate) fn is_complete(cx: &Context<'_>) -> bool {
    unfinished(cx.record).is_some_and(|upgrade| matches!(stage(cx, upgrade), Stage::Complete))
}

/// Asks for the approval, or records the next mode.
pub(crate) fn advance(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let pinned = record.members.keys().filter_map(|name| world.maintenance_facts(name)?.pinned_mode).max();
    if pinned > record.jobs.upgrade.as_ref().and_then(|upgrade| upgrade.mode) {
        // The cluster state was lost. Without the mode, a new member would start in the old one.
        let fact = "recording the storage mode that the members' volumes hold";
        return cx.write(plan.clone(), |record| open(world, record, pinned), Rule::UpgradeInSteps, fact).map(Some);
    }
    let Some(upgrade) = unfinished(record) else { return Ok(None) };
    match stage(cx, upgrade) {
        Stage::Unsteady | Stage::Complete => Ok(None),
        Stage::Waiting(why) => cx.update_condition(plan, UPGRADE_UNFINISHED, Some(why), None),
        Stage::Reversible(approval) => {
            let message = format!(
                "all members run the new version in {}, so you can still roll back. `pilot approve {}` ends that for good: {}",
                world.wording().old_storage_mode,
                approval.operation,
                world.wording().leaving_old_storage_mode
            );
            cx.update_condition(plan, UPGRADE_UNFINISHED, Some(message), Some(approval))
        }
        Stage::Ready(mode) => {
            let change = |record: &mut ClusterState| {
                record.jobs.upgrade = Some(UpgradeRecord { mode: Some(mode), ..upgrade.clone() });
                for condition in record.conditions.iter_mut().filter(|c| c.kind == UPGRADE_UNFINISHED.name) {
                    (condition.message, condition.approval) = (restarting(world, mode), None);
                }
            };
            cx.write(plan.clone(), change, Rule::UpgradeInSteps, restarting(world, mode)).map(Some)
        }
    }
}

fn unfinished(record: &ClusterState) -> Option<&UpgradeRecord> {
    record.jobs.upgrade.as_ref().filter(|upgrade| !upgrade.finished)
}

fn restarting(world: &ObservedState, mode: StorageMode) -> String {
    if world.set.rolls_itself {
        format!(
            "the StatefulSet restarts its own pods: run `kubectl rollout restart` to move them to storage mode {mode}"
        )
    } else {
        format!("restarting all members in storage mode {mode}")
    }
}

fn stage(cx: &Context<'_>, upgrade: &UpgradeRecord) -> Stage {
    let Context { world, record, .. } = *cx;
    // An outdated pod may mean that the user is rolling back.
    let rolls = rollout::is_due(world, record) || world.sets().any(|set| set.revision.is_none());
    if record.intent.is_some() || rolls || not_all_serving(world, record, None).is_some() {
        return Stage::Unsteady;
    }
    let is_old =
        |name: &&_| world.live_report(name).is_some_and(|report| !report.jobs.supports(JobKind::UpgradeSstables));
    if let Some(name) = record.members.keys().find(is_old) {
        return Stage::Waiting(format!(
            "the pilot of {name} is too old to finish the upgrade: upgrade the pilot image"
        ));
    }
    let modes = record.members.keys().map(|name| Some((world.maintenance_facts(name)?.storage_mode?, name)));
    let Some((lowest, name)) = modes.min().flatten() else { return Stage::Unsteady };
    match upgrade.mode {
        _ if lowest == StorageMode::Current => Stage::Complete,
        Some(mode) if lowest < mode => Stage::Waiting(format!(
            "{name} runs in storage mode {lowest} instead of {mode}: delete its pod. If that does not help, set \
             `{}: {mode}` in its configuration",
            world.wording().storage_mode_setting
        )),
        Some(_) => Stage::Ready(StorageMode::Current),
        None => before_approval(cx, upgrade),
    }
}

fn before_approval(cx: &Context<'_>, upgrade: &UpgradeRecord) -> Stage {
    let Some(claim) = cx.record.members.keys().find_map(|name| cx.world.claims.get(name)) else {
        return Stage::Unsteady;
    };
    if claim.approved.as_ref() != Some(&upgrade.operation) {
        return Stage::Reversible(Approval { operation: upgrade.operation.clone(), claim: claim.object.name.clone() });
    }
    match window::may_start(cx.world) {
        Ok(()) => Stage::Ready(StorageMode::Upgrading),
        Err(why) => Stage::Waiting(format!("leaving the old storage format is approved and waits: {why}")),
    }
}
