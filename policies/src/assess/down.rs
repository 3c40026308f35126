//! The members that stay down, and whether the cluster can go on without them.

use super::peers::{line_of, rings};
use crate::world::ObservedState;
use crate::world::traits::Replacement;
use protocol::database::DatabasePhase;
use protocol::health::VolumeCondition;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

/// A shorter absence may be a restart, for which operations wait.
const LONGER_THAN_A_RESTART: Duration = Duration::from_secs(30);
/// Stands in for `replace.after` where an operation must give up on a member, and the policy does not set it.
const DEFAULT_PATIENCE: Duration = Duration::from_mins(10);

/// The key in a member's `AdminReport::conditions` under which its pilot reports damaged files.
pub const DATA_DAMAGED: &str = "DataDamaged";

/// Why the pilots take a member for down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Its pilot does not report.
    Unreachable,
    /// Its volume takes no writes.
    Volume(VolumeCondition),
    /// Its server keeps exiting or its container does not run, on a volume that works and has room.
    Crashing,
}

/// What the pilots see of this pod, whatever the database says.
pub(crate) fn cause(world: &ObservedState, name: &PilotName) -> Option<Cause> {
    let Some(report) = world.live_report(name) else { return Some(Cause::Unreachable) };
    let volume = world.volume_condition(name);
    if volume.is_unwritable() {
        return Some(Cause::Volume(volume));
    }
    let is_failing = world.admin(name).is_some_and(|admin| world.database_rules().keeps_failing(admin));
    let has_no_launcher = report.database.phase == DatabasePhase::Unknown && report.database.pid.is_none();
    let crashes = is_failing || has_no_launcher || report.database.phase == DatabasePhase::CrashLooping;
    (crashes && volume != VolumeCondition::Full).then_some(Cause::Crashing)
}

/// Whether every other member that reports its view sees this one down. A replication group does not list it at all.
pub(crate) fn database_sees_it_down(world: &ObservedState, record: &ClusterState, name: &PilotName) -> bool {
    let Some(member) = record.members.get(name) else { return true };
    let mut views = rings(world, record, name).map(|(_, ring)| line_of(ring, &member.identity)).peekable();
    views.peek().is_some() && views.all(|line| line.is_none_or(|line| line.up == Some(false)))
}

/// For how long the pilots and the database have both seen this pod down, if that is longer than a restart takes.
pub(crate) fn downtime(world: &ObservedState, name: &PilotName) -> Option<Duration> {
    world.down_for.get(name).copied().filter(|time| *time >= LONGER_THAN_A_RESTART)
}

/// How long a member must be down before the pilots stop waiting for it.
pub(crate) fn patience(world: &ObservedState) -> Duration {
    world.policy.replace.delay().unwrap_or(DEFAULT_PATIENCE)
}

/// The members that have a [`downtime`].
pub(crate) fn members<'a>(world: &ObservedState, record: &'a ClusterState) -> BTreeSet<&'a PilotName> {
    let down = world.down_for.keys().filter(|name| downtime(world, name).is_some());
    down.filter_map(|name| Some(record.members.get_key_value(name)?.0)).collect()
}

/// The members that operations do not wait for: they stay down, and a majority serves all data without them.
pub(crate) fn left_out<'a>(world: &ObservedState, record: &'a ClusterState) -> BTreeSet<&'a PilotName> {
    let down = members(world, record);
    if down.is_empty() || majority_has_all_data(world, record) { down } else { BTreeSet::new() }
}

/// The cluster state without the members that are [`left_out`].
pub(crate) fn without_left_out<'a>(world: &ObservedState, record: &'a ClusterState) -> Cow<'a, ClusterState> {
    let mut rest = Cow::Borrowed(record);
    for name in left_out(world, record) {
        rest.to_mut().members.remove(name);
    }
    rest
}

/// Whether the database reports that all data is served, by a majority. In a token ring, no member can tell that.
pub(crate) fn majority_has_all_data(world: &ObservedState, record: &ClusterState) -> bool {
    world.traits.replacement == Replacement::RemoveThenAdd
        && world.available() == Some(true)
        && majority_serves(world, record, None)
}

/// Whether most members and most voters serve, once `leaver` is gone.
pub(crate) fn majority_serves(world: &ObservedState, record: &ClusterState, leaver: Option<&PilotName>) -> bool {
    let serves = |name: &PilotName| {
        let phase = world.live_report(name).map(|report| report.database.phase);
        matches!(phase, Some(DatabasePhase::Serving | DatabasePhase::Leaving)) && cause(world, name).is_none()
    };
    let most_serve = |mut names: Vec<&PilotName>| {
        names.retain(|name| Some(*name) != leaver);
        names.iter().filter(|name| serves(name)).count() * 2 > names.len()
    };
    most_serve(record.members.keys().collect()) && most_serve(world.database_rules().voters(world, record))
}

/// Whether this pod may be down because of its template, with which any other would fail too.
pub(crate) fn template_is_suspect(world: &ObservedState, record: &ClusterState, name: &PilotName) -> bool {
    let Some(pod) = world.pods.get(name).filter(|pod| !pod.terminating) else { return false };
    let pilot_cannot_start = pod.sidecar.as_ref().is_some_and(|sidecar| sidecar.waits.is_some());
    let fails_to_start = match cause(world, name) {
        Some(Cause::Unreachable) => pod.pending || pilot_cannot_start,
        Some(Cause::Volume(_)) => false,
        // A server that keeps exiting is starting in between.
        Some(Cause::Crashing) | None => true,
    };
    let proves_template = |other: &PilotName| {
        let serves = world.live_report(other).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
        serves && world.pods.get(other).is_some_and(|pod| !world.is_outdated(pod))
    };
    let mut peers = record.members.keys().filter(|other| other.set() == name.set());
    // An outdated pod is recreated first.
    fails_to_start && (world.is_outdated(pod) || !peers.any(proves_template))
}

/// Whether this member's server fails without known damage, and would be retired before a new server could prove the settings.
pub(crate) fn settings_are_unproven(world: &ObservedState, name: &PilotName) -> bool {
    let is_retired_first =
        world.traits.replacement == Replacement::TakeOver || !world.database_rules().joins_beside_down_voter();
    is_retired_first && !is_damaged(world, name) && matches!(cause(world, name), Some(Cause::Crashing) | None)
}

/// Whether this member's pilot has found damaged files since its server last answered.
pub(crate) fn is_damaged(world: &ObservedState, name: &PilotName) -> bool {
    world.admin(name).is_some_and(|admin| admin.conditions.contains_key(DATA_DAMAGED))
}
