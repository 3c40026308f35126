//! The other datacenters of the ring, as the members report them. A member's view may lag, so the worst one counts.

use crate::world::ObservedState;
use protocol::database::DatabasePhase;
use protocol::datacenter::{Claim, DatacenterReport, LockObstacle, OtherDatacenter};
use protocol::id::PilotName;

/// The reports of the members that serve, in order of name.
pub(crate) fn by_member(world: &ObservedState) -> impl Iterator<Item = (&PilotName, &DatacenterReport)> {
    world.admin.iter().filter_map(move |(name, admin)| {
        let report = admin.datacenters.as_ref()?;
        let is_member = world.record.as_ref()?.record.members.contains_key(name);
        let serves = matches!(world.live_report(name)?.database.phase, DatabasePhase::Serving | DatabasePhase::Leaving);
        if is_member && serves { Some((name, report)) } else { None }
    })
}

/// The same without the names.
pub(crate) fn reports(world: &ObservedState) -> impl Iterator<Item = &DatacenterReport> {
    by_member(world).map(|(_, report)| report)
}

/// The first of them.
pub(crate) fn view(world: &ObservedState) -> Option<&DatacenterReport> {
    reports(world).next()
}

/// Whether the ring has a node outside this datacenter, listed or not.
pub(crate) fn has_others(world: &ObservedState) -> bool {
    reports(world).any(DatacenterReport::has_others)
}

/// Names a datacenter in which a node joins, leaves or moves.
pub(crate) fn changing(world: &ObservedState) -> Option<String> {
    reports(world).find_map(topology_change)
}

/// The same for a replacement, which does not wait for an unreachable datacenter.
pub(crate) fn changing_in_reach(world: &ObservedState) -> Option<String> {
    reports(world).find_map(change_in_reach)
}

/// Why a join or decommission that has not begun gives way. While it is open, no restart or replacement can start.
pub(crate) fn reason_to_postpone(world: &ObservedState) -> Option<String> {
    changing(world).or_else(|| unreachable(world))
}

/// Names a datacenter in which a node is down.
pub(crate) fn any_down(world: &ObservedState) -> Option<String> {
    let other = reports(world).flat_map(DatacenterReport::present).find(|other| other.nodes.down > 0)?;
    Some(format!("a node of datacenter {} is down", other.name))
}

/// Names a datacenter of which at most half of the nodes are up.
pub(crate) fn unreachable(world: &ObservedState) -> Option<String> {
    reports(world).find_map(unreachable_datacenter)
}

/// Names the datacenters that are in the ring and not listed, with the remedy.
pub(crate) fn unlisted(world: &ObservedState) -> Option<String> {
    reports(world).find_map(unlisted_datacenters)
}

/// Why the topology lock is needed and cannot be claimed.
pub(crate) fn isolation(world: &ObservedState) -> Option<String> {
    reports(world).find_map(why_no_lock)
}

/// Names a datacenter in which this member sees a node join, leave or move.
fn topology_change(report: &DatacenterReport) -> Option<String> {
    change_among(report, report.present())
}

/// The same without unreachable datacenters, whose last known state stays in gossip until they are back.
pub fn change_in_reach(report: &DatacenterReport) -> Option<String> {
    change_among(report, report.present().filter(|other| !other.nodes.is_unreachable()))
}

/// Another datacenter's claim, unless that datacenter is unreachable and so cannot release it.
pub fn rival_in_reach(report: &DatacenterReport) -> Option<&Claim> {
    let rival = report.lock.as_ref()?.rival.as_ref()?;
    let is_unreachable = report.other(&rival.datacenter).is_some_and(|other| other.nodes.is_unreachable());
    if is_unreachable { None } else { Some(rival) }
}

fn change_among<'a>(
    report: &DatacenterReport,
    mut others: impl Iterator<Item = &'a OtherDatacenter>,
) -> Option<String> {
    let Some(OtherDatacenter { name, nodes, .. }) = others.find(|other| other.nodes.changing() > 0) else {
        if report.omitted > 0 {
            return Some("the state of some datacenters is not known".to_owned());
        }
        return None;
    };
    let change = if nodes.joining > 0 {
        "joining the ring"
    } else if nodes.leaving > 0 {
        "leaving the ring"
    } else {
        "moving its tokens"
    };
    Some(format!("a node of datacenter {name} is {change}"))
}

/// Names the datacenters that this member sees and `ring.datacenters` does not list, with the remedy.
pub fn unlisted_datacenters(report: &DatacenterReport) -> Option<String> {
    let names: Vec<&str> = report.present().filter(|other| !other.listed).map(|other| other.name.as_str()).collect();
    if names.is_empty() {
        return None;
    }
    let names = names.join(" and ");
    Some(format!(
        "the ring has nodes of datacenter {names}: add {names} to `ring.datacenters`, which restarts no member"
    ))
}

/// Why this member needs the topology lock and cannot claim it.
pub fn why_no_lock(report: &DatacenterReport) -> Option<String> {
    if !report.has_others() {
        return None;
    }
    if let Some(why) = unreachable_datacenter(report) {
        return Some(why);
    }
    let why = match report.lock.as_ref()?.obstacle? {
        LockObstacle::MixedVersions => "the ring runs several major versions until all datacenters are upgraded",
        LockObstacle::NoSuperuser => "the database requires a login, and the pilots have no `superuser` Secret",
        LockObstacle::Unknown => "a newer pilot reports an obstacle",
    };
    Some(why.to_owned())
}

fn unreachable_datacenter(report: &DatacenterReport) -> Option<String> {
    let other = report.present().find(|other| other.nodes.is_unreachable())?;
    Some(format!("datacenter {} is unreachable (at least half of its nodes are down)", other.name))
}
