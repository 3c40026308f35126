//! Whether an upgrade has reached maintenance that cannot be undone.

use super::availability::not_all_serving;
use super::upgrade;
use crate::world::ObservedState;
use crate::world::version::Version;
use protocol::id::PilotName;
use protocol::named_call::MaintenanceScope;
use protocol::record::ClusterState;
use protocol::upgrade_pause::UpgradePause;

/// The pause that begins now, because every member reports the same irreversible maintenance.
pub(crate) fn due_pause(world: &ObservedState, record: &ClusterState) -> Option<UpgradePause> {
    if !world.traits.takes_admin_calls {
        return None;
    }
    let first = record.members.keys().next()?;
    let due = world.admin(first)?.maintenance.iter().find(|due| due.scope == MaintenanceScope::Irreversible)?;
    let line = target_line(world, first)?.to_string();
    let mut pause = UpgradePause::new(first.clone(), line, world.clock.unwrap_or_default());
    pause.maintenance = Some(due.name.clone());
    let all_report = record.members.keys().all(|name| reports(world, name, &pause));
    (all_report && !is_over(world, record, &pause)).then_some(pause)
}

/// Whether the maintenance is done, or a member has gone back. Its approval and backup then count for no later upgrade.
pub(crate) fn is_over(world: &ObservedState, record: &ClusterState, pause: &UpgradePause) -> bool {
    let runs_other_line = |name| target_line(world, name).is_some_and(|line| line.to_string() != pause.line);
    let is_done =
        |name| world.admin(name).is_some_and(|report| report.available.is_some()) && !reports(world, name, pause);
    !record.members.contains_key(&pause.member)
        || record.members.keys().any(runs_other_line)
        || record.members.keys().all(is_done)
}

/// Whether the maintenance of this name is approved, and no member is down or about to get another image.
pub(crate) fn may_start(world: &ObservedState, record: &ClusterState, maintenance: &str) -> bool {
    let is_approved = |pause: &UpgradePause| pause.approved && pause.maintenance.as_deref() == Some(maintenance);
    let is_current =
        |name| world.pods.get(name).is_some_and(|pod| world.revision_for(pod).is_some() && !world.is_outdated(pod));
    record.upgrade_pause.as_ref().is_some_and(is_approved)
        && not_all_serving(world, record, None).is_none()
        && record.members.keys().all(is_current)
}

/// The release line that this member runs after the maintenance.
fn target_line(world: &ObservedState, name: &PilotName) -> Option<Version> {
    if !world.database_rules().converts_data() {
        return upgrade::line(world, name);
    }
    world.versions?.line_of(world.live_report(name)?.database.versions.program.as_deref()?)
}

fn reports(world: &ObservedState, name: &PilotName, pause: &UpgradePause) -> bool {
    let Some(report) = world.admin(name) else { return false };
    report.maintenance.iter().any(|due| pause.maintenance.as_ref() == Some(&due.name))
}
