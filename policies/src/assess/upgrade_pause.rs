//! Whether an upgrade has reached its last member, whose restart cannot be undone.

use crate::world::ObservedState;
use crate::world::version::Version;
use protocol::backup::BackupsRecord;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::upgrade_pause::UpgradePause;

/// How far the members have come to the newest release line that any of their images has.
pub(crate) enum Progress<'a> {
    /// Some member has not reported its versions.
    Unknown,
    /// None is behind, or several are.
    NotAtLastMember,
    /// Only this member has not run this line yet.
    LastMember(&'a PilotName, Version),
}

pub(crate) fn progress<'a>(world: &ObservedState, record: &'a ClusterState) -> Progress<'a> {
    let Some(rules) = world.versions.filter(|_| world.traits.last_restart_finalizes) else {
        return Progress::NotAtLastMember;
    };
    let mut lines = Vec::new();
    for name in record.members.keys() {
        let Some(database) = world.live_report(name).map(|report| &report.database) else { return Progress::Unknown };
        let Some(program) = database.versions.program.as_deref().and_then(|version| rules.line_of(version)) else {
            return Progress::Unknown;
        };
        // A member without data is replaced by one with its image's version.
        let ran = database.runs_or_ran().and_then(|version| rules.line_of(version)).unwrap_or_else(|| program.clone());
        lines.push((name, ran, program));
    }
    let Some(newest) = lines.iter().map(|(_, _, program)| program).max() else { return Progress::NotAtLastMember };
    let mut behind = lines.iter().filter(|(_, ran, _)| ran < newest);
    match (behind.next(), behind.next()) {
        (Some((name, _, _)), None) => Progress::LastMember(name, newest.clone()),
        (Some(_) | None, _) => Progress::NotAtLastMember,
    }
}

/// Whether a rollout may be an upgrade whose last member waits for an approval.
pub(crate) fn may_pause(world: &ObservedState, record: &ClusterState) -> bool {
    world.traits.last_restart_finalizes && super::upgrade::mixed(world, record).is_some()
}

/// The member that alone keeps the old version while the upgrade awaits its approval.
pub(crate) fn last_old_member(record: &ClusterState) -> Option<PilotName> {
    let pause = record.upgrade_pause.as_ref()?;
    (!pause.approved && pause.maintenance.is_none()).then(|| pause.member.clone())
}

/// Why this member is not restarted before an approval.
pub(crate) fn holds(world: &ObservedState, record: &ClusterState, name: &PilotName) -> Option<String> {
    let Progress::LastMember(last, line) = progress(world, record) else { return None };
    let has_new_image = world.live_report(name)?.database.versions.program.as_deref().is_some_and(|program| {
        world.versions.and_then(|rules| rules.line_of(program)).is_some_and(|program| program == line)
    });
    // If its pod has the new image already, the next one has a reverted template.
    if last != name || has_new_image || UpgradePause::approves(record, &line.to_string()) {
        return None;
    }
    Some(format!("it is the last member to get {line}, which cannot be undone: run `pilot approve` for details"))
}

/// Whether the backup that the pause begins with has yet to end. A single member that waits for its restart cannot take one.
pub(crate) fn awaits_backup(record: &ClusterState, backups: &BackupsRecord) -> bool {
    let can_back_up = |pause: &UpgradePause| record.members.len() > 1 || pause.maintenance.is_some();
    let Some(pause) = record.upgrade_pause.as_ref().filter(|pause| !pause.approved && can_back_up(pause)) else {
        return false;
    };
    !backups.outcomes.iter().any(|outcome| outcome.work.is_backup() && outcome.ended >= pause.since)
}
