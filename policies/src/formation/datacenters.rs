//! What other datacenters mean for a cluster that has no cluster state yet.

use crate::world::ObservedState;
use protocol::datacenter::{DatacenterReport, MOST_DATACENTERS};
use protocol::id::PilotName;

fn report<'a>(world: &'a ObservedState, name: &PilotName) -> Option<&'a DatacenterReport> {
    world.admin.get(name)?.datacenters.as_ref()
}

/// The problem and its remedy, if this member sees nodes of a datacenter that is not listed.
pub(super) fn unlisted(world: &ObservedState, name: &PilotName) -> Option<String> {
    let report = report(world, name)?;
    if report.omitted > 0 {
        return Some(format!(
            "it sees more other datacenters than the {MOST_DATACENTERS} that `ring.datacenters` can list. Leave their \
             nodes in the ring"
        ));
    }
    let other = report.present().find(|other| !other.listed)?;
    Some(format!(
        "it sees nodes of datacenter {0}, which is not listed. Leave them in the ring, and add {0} to \
         `ring.datacenters`, or repeat `pilot inject` with `--ring-datacenter {0}`",
        other.name
    ))
}

/// The problem, if these members are not all in one datacenter.
pub(super) fn split<'a>(world: &ObservedState, names: impl Iterator<Item = &'a PilotName>) -> Option<String> {
    let mut places = names.filter_map(|name| Some((name, &report(world, name)?.own)));
    let (first, datacenter) = places.next()?;
    let (second, other) = places.find(|(_, other)| *other != datacenter)?;
    Some(format!(
        "{first} is in datacenter {datacenter} and {second} in {other}, but a StatefulSet must be one datacenter. \
         Remove the pilots with `pilot inject --remove`"
    ))
}
