//! Chooses the secondary that takes a backup, for a database whose primary should not.

use super::wait::TaskWait;
use crate::assess::{down, primary, size};
use crate::world::Context;
use protocol::id::PilotName;

/// The secondary, or what the backup waits for. It is the primary only if no other member that stays has all the data.
pub(super) fn choose<'a>(cx: &Context<'a>) -> Result<&'a PilotName, TaskWait> {
    let leader = primary::current(cx).ok_or(TaskWait::NoPrimary)?;
    if let Some(last) = last_before_upgrade(cx) {
        return match primary::serving_report(cx, last) {
            Some(_) => Ok(last),
            None => Err(TaskWait::OldVersionNotServing(last.clone())),
        };
    }
    let is_partial = |name: &PilotName| cx.world.admin(name).is_some_and(|report| report.partial_copy);
    let down = down::members(cx.world, cx.record);
    let wanted = size::wanted(cx);
    let stays = |name: &PilotName| !wanted.exclude(cx.world, name);
    let is_ruled_out = |name: &PilotName| is_partial(name) || down.contains(name) || !stays(name);
    if cx.record.members.keys().all(|name| name == leader || is_ruled_out(name)) {
        return Ok(leader);
    }
    let is_fit = |name: &PilotName| {
        let is_busy = cx.world.admin(name).is_some_and(|report| report.busy);
        let can_write = !cx.world.volume_condition(name).is_unwritable();
        primary::is_caught_up(cx, name) && can_write && !is_busy && !primary::is_terminating(cx, name)
    };
    let voters = cx.world.database_rules().voters(cx.world, cx.record);
    // Hand-overs prefer low ordinals. So the choice seldom changes, and the next backup reuses this member's chunks.
    let fit = cx.record.members.keys().filter(|name| is_fit(name) && !is_partial(name));
    let chosen = fit.max_by_key(|name| (stays(name), !voters.contains(name), name.ordinal()));
    let chosen = chosen.ok_or(TaskWait::NoSecondary)?;
    if !cx.world.database_rules().backup_stops_acknowledging() {
        return Ok(chosen);
    }

    let others = voters.iter().copied().filter(|name| *name != chosen);
    let acknowledging = others.filter(|name| *name == leader || is_fit(name)).count();
    // Two voters never have one to spare, and must still get backups.
    let all_voters_serve = acknowledging + 1 == voters.len();
    if !voters.contains(&chosen) || acknowledging * 2 > voters.len() || all_voters_serve {
        return Ok(chosen);
    }
    let stays_down = voters.iter().filter(|name| down.contains(*name)).count();
    if (acknowledging + stays_down) * 2 <= voters.len() {
        return Err(TaskWait::VotersBehind(chosen.clone()));
    }
    if cx.world.policy.health.backup_pause.is_zero() {
        return Err(TaskWait::VotersDown(chosen.clone()));
    }
    Ok(chosen)
}

/// The only member that has not run the new version. Until the approval, the condition offers each backup as the way back.
fn last_before_upgrade<'a>(cx: &Context<'a>) -> Option<&'a PilotName> {
    let pause = cx.record.upgrade_pause.as_ref().filter(|pause| pause.maintenance.is_none() && !pause.approved)?;
    cx.record.members.keys().find(|name| **name == pause.member)
}
