//! Whether the cluster may lose a member. These guards defer, so that the join, replacement or rollout that they wait
//! for can start.

use super::{Blocked, Check, defer_if};
use crate::assess::activity::{Activity, Running};
use crate::assess::planned_loss::{self, Step};
use crate::assess::replicas::Replicas;
use crate::assess::{cleanup, down, loss, primary, racks, removal, size, voters};
use crate::database::{BackupBy, Quorum};
use crate::guard;
use crate::plan::Rule;
use crate::world::{Context, ObservedState};
use protocol::backup::BackupTask;
use protocol::factors::RecordedFactors;
use protocol::id::Voter;
use protocol::record::{ClusterState, OperationKind};
use std::cell::LazyCell;

type ClusterGuard = fn(&Context<'_>) -> Check;

/// Checked until the decommission is granted.
const BEFORE_GRANT: &[ClusterGuard] = &[
    // First, because too few members may remain until those joins are done, and that is not for the user to fix.
    other_racks_have_grown,
    enough_members_remain,
    no_data_lost,
    majority_remains,
    // With a decommission waiting for the upgrade, no other member would be restarted.
    guard::one_release_line,
    is_rebuilt,
    cleanup_finished,
    replication_is_settled,
    rows_are_kept,
    share_is_backed_up,
];

/// Checked from the grant until the member begins to decommission.
const AFTER_GRANT: &[ClusterGuard] = &[enough_members_remain, no_data_lost, majority_remains];

/// Checked instead of both if the datacenter is being removed. No user data moves then, and no member has to remain.
const DURING_REMOVAL: &[ClusterGuard] = &[no_data_lost, guard::one_release_line, nothing_depends_on_datacenter];

/// Whether a decommission may be opened or granted.
pub(crate) fn may_start(cx: &Context<'_>) -> Check {
    let guards = if removal::is_approved(cx.record) { DURING_REMOVAL } else { BEFORE_GRANT };
    guards.iter().try_for_each(|guard| guard(cx))
}

/// Whether a granted decommission may still begin.
pub(crate) fn may_continue(cx: &Context<'_>) -> Check {
    let guards = if removal::is_approved(cx.record) { DURING_REMOVAL } else { AFTER_GRANT };
    guards.iter().try_for_each(|guard| guard(cx))
}

/// Whether a member is to be decommissioned as soon as the others are cleaned up.
pub(crate) fn waits_for_cleanup(cx: &Context<'_>) -> bool {
    size::next_leaver(cx).is_some() && may_start(cx).is_err_and(|blocked| blocked.rule == Rule::CleanupFirst)
}

/// If members move between racks, the new ones join first, unless those joins themselves wait for a decommission.
fn other_racks_have_grown(cx: &Context<'_>) -> Check {
    let Some(why) = racks::joins_come_first(cx) else { return Ok(()) };
    if racks::joins_wait_for_a_leave(cx) && enough_members_remain(cx).is_ok() {
        return Ok(());
    }
    Err(Blocked::defer(Rule::RacksBalanced, why))
}

fn enough_members_remain(cx: &Context<'_>) -> Check {
    let left = u32::try_from(cx.record.members.len()).unwrap_or(u32::MAX).saturating_sub(1);
    let minimum = size::minimum(cx);
    if left < minimum {
        let why = format!("{left} members would remain, but `scale.bounds.min` is {minimum}");
        return Err(Blocked::defer(Rule::Bounds, why));
    }
    let traits = cx.world.traits;
    if traits.quorum == Quorum::Voters {
        return database_rules_allow(cx);
    }
    match Replicas::of(cx.world, cx.record).promised {
        Some(factor) if left < factor && !traits.has_roles => {
            let why = format!(
                "{left} members would remain for a replication factor of {factor}: lower the replication factor first"
            );
            Err(Blocked::defer(Rule::ReplicasKeepHomes, why))
        }
        Some(_) => database_rules_allow(cx),
        None => Err(Blocked::defer(Rule::UnknownHolds, "no member has reported its replication factors")),
    }
}

/// The final size has been checked already. This checks the next step, because new members may not have joined yet.
fn database_rules_allow(cx: &Context<'_>) -> Check {
    let open = cx.record.intent.as_ref().filter(|intent| matches!(intent.kind, OperationKind::Decommission { .. }));
    // Most families have no rule that asks.
    let leaver = LazyCell::new(|| open.map(|intent| &intent.kind.subject().name).or_else(|| size::next_leaver(cx)));
    if cx.world.traits.quorum == Quorum::Voters
        && let Some(leaver) = *leaver
    {
        defer_if(Rule::RolesKept, voters::needs_member(cx.world, cx.record, leaver))?;
    }
    let leaves = |set: &str| u32::from(leaver.is_some_and(|name| name.set() == set));
    let remaining = |set: &str| size::members_of(cx.record, set).saturating_sub(leaves(set));
    match cx.world.database_rules().shortfall(cx.world, cx.record, &remaining) {
        Some((rule, why)) => Err(Blocked::defer(rule, why)),
        None => Ok(()),
    }
}

/// Beside members that stay down, the leaver may be what makes the others a majority.
fn majority_remains(cx: &Context<'_>) -> Check {
    let Context { world, record, .. } = *cx;
    let Some(down) = down::left_out(world, record).pop_first() else { return Ok(()) };
    let open = record.intent.as_ref().filter(|intent| matches!(intent.kind, OperationKind::Decommission { .. }));
    let Some(leaver) = open.map(|intent| &intent.kind.subject().name).or_else(|| size::next_leaver(cx)) else {
        return Ok(());
    };
    if down::majority_serves(world, record, Some(leaver)) {
        return Ok(());
    }
    Err(Blocked::defer(Rule::AllServing, format!("{down} is down, so no majority would serve without {leaver}")))
}

/// A replacement streams from all other members, including the one that would leave.
fn no_data_lost(cx: &Context<'_>) -> Check {
    defer_if(Rule::AllServing, loss::undecided(cx.world, cx.record))
}

fn nothing_depends_on_datacenter(cx: &Context<'_>) -> Check {
    match removal::objection(cx.world, cx.record) {
        Some((rule, why)) => Err(Blocked::defer(rule, why)),
        None => Ok(()),
    }
}

/// A member that is not rebuilt would hand incomplete ranges to one that is.
fn is_rebuilt(cx: &Context<'_>) -> Check {
    let rebuilds = Running::observed(cx.world, cx.record).only(Activity::REBUILDS);
    defer_if(Rule::AllServing, rebuilds.wait_reason(Activity::Decommission))
}

/// A factor may be about to rise, or may have fallen without its cleanup being recorded yet.
fn replication_is_settled(cx: &Context<'_>) -> Check {
    let changes = Running::of(cx.record).only(&[Activity::ReplicationChange]);
    defer_if(Rule::AllServing, changes.wait_reason(Activity::Decommission))?;
    let unrepaired = cx.record.replication_factors.iter().flat_map(RecordedFactors::changes).next();
    defer_if(
        Rule::RepairInTime,
        unrepaired.map(|step| format!("the repair after {step} has not finished: see `pilot job list`")),
    )
}

/// An open decommission that waits for its switchover would block every other operation.
fn rows_are_kept(cx: &Context<'_>) -> Check {
    let Some(loss) = planned_loss::of_step(cx, Step::Switchover) else { return Ok(()) };
    let leaver = size::next_leaver(cx).filter(|name| primary::current(cx) == Some(*name));
    defer_if(Rule::ClusterHealth, leaver.map(|name| format!("{name} is the primary, and a switchover {loss}")))
}

/// If each member backs up or verifies its own share, no other can take over.
fn share_is_backed_up(cx: &Context<'_>) -> Check {
    let task = cx.record.jobs.backups.as_ref().and_then(|backups| backups.task.as_ref());
    let task = task.filter(|task| matches!(task.work, BackupTask::Create { .. } | BackupTask::Verify { .. }));
    let Some(task) = task.filter(|_| cx.world.traits.backup == BackupBy::EveryMember) else { return Ok(()) };
    let leaver = size::next_leaver(cx).filter(|name| task.members.contains_key(*name));
    defer_if(Rule::Backup, leaver.map(|name| format!("{name} takes part in the running {}", task.work.noun())))
}

fn cleanup_finished(cx: &Context<'_>) -> Check {
    defer_if(Rule::CleanupFirst, cleanup::blocks_decommission(cx.world, cx.record, size::next_leaver(cx)))
}

/// Whether the pods beyond the size take several members with them, or the majority of the roster, should they end before these have left.
pub(crate) fn more_than_one_may_end(world: &ObservedState, record: &ClusterState) -> bool {
    if record.members.keys().filter(|name| world.is_beyond(name)).count() > 1 {
        return true;
    }
    let stays = |voter: &&Voter| {
        !world.is_beyond(&voter.name)
            && world.live_report(&voter.name).is_some_and(|report| report.about.claim.as_ref() == Some(&voter.claim))
    };
    record.roster.iter().filter(stays).count() * 2 <= record.roster.len()
}
