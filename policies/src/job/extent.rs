//! The members and datacenters that a run was started for.

use crate::assess::datacenters;
use crate::assess::jobs::ring_digest;
use crate::world::{Context, ObservedState};
use protocol::datacenter::{DatacenterReport, digest};
use protocol::job::JobKind;
use std::collections::BTreeSet;

const SEPARATOR: char = '+';

/// The value of a new run's `ring`: a digest of the members, and for a repair one of each other datacenter's name.
pub(super) fn of(cx: &Context<'_>, kind: JobKind) -> String {
    let mut extent = members(cx);
    for datacenter in others(cx.world, kind) {
        extent.push(SEPARATOR);
        extent.push_str(&datacenter);
    }
    extent
}

/// Whether the run must start over, because the members have changed or it has not covered a datacenter from its start.
///
/// Changes within another datacenter, and its removal, move no range between our members.
pub(super) fn has_changed(cx: &Context<'_>, kind: JobKind, recorded: &str) -> bool {
    let mut parts = recorded.split(SEPARATOR);
    if parts.next() != Some(members(cx).as_str()) {
        return true;
    }
    let covered: BTreeSet<&str> = parts.collect();
    others(cx.world, kind).iter().any(|datacenter| !covered.contains(datacenter.as_str()))
}

/// Why a repair waits for another datacenter. It never goes on without one, so a finished repair has compared all replicas.
pub(super) fn foreign_obstacle(world: &ObservedState, kind: JobKind) -> Option<String> {
    if kind != JobKind::FullRepair {
        return None;
    }
    if let Some(why) = datacenters::any_down(world).or_else(|| datacenters::changing(world)) {
        return Some(why);
    }
    if datacenters::reports(world).any(|report| report.has_others() && report.schema_agreed == Some(false)) {
        return Some("the datacenters do not agree on the schema".to_owned());
    }
    None
}

fn members(cx: &Context<'_>) -> String {
    ring_digest(cx.record.members.values().map(|member| &member.identity))
}

fn others(world: &ObservedState, kind: JobKind) -> BTreeSet<String> {
    if kind != JobKind::FullRepair {
        return BTreeSet::new();
    }
    let present = datacenters::reports(world).flat_map(DatacenterReport::present);
    present.map(|other| digest([other.name.as_str()])).collect()
}
