//! The rules for `rack`, `racks` and `spread.racks`.

use crate::manifest::node::NodeExt;
use crate::resource::reader::{Found, Reader};
use crate::resource::validate;

/// `cluster` is the cluster's name.
pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>, cluster: &str, members: Option<u32>) {
    let spread = spec.node.scalar_at("spread.racks");
    if let Some(rack) = spec.get("rack").filter(|_| spread.as_deref() == Some("zones")) {
        let rule = "be omitted if spread.racks is zones, which names each rack after its zone";
        reader.conflict(&rack, "set", rule, "remove one of the two");
    }
    let Some(found) = spec.get("racks") else { return };
    let racks = if reader.accepts(&found) { found.items() } else { Vec::new() };
    if let Some(members) = members.filter(|members| (*members as usize) < racks.len()) {
        let rule = format!("not exceed the number of members ({members})");
        reader.conflict(&found, &format!("{} racks", racks.len()), &rule, "raise spec.members");
    }
    validate::pool_names(reader, &racks, cluster);
    for rack in &racks {
        validate::zone(reader, rack);
    }
    for (other, is_set) in [
        ("spec.rack", spec.get("rack").is_some()),
        ("spec.spread.racks", spread.is_some()),
        ("a zone in spec.pod.nodeSelector", spec.get("pod").is_some_and(|pod| validate::selects_zone(&pod))),
    ] {
        if is_set {
            reader.conflict(&found, "set", &format!("not be combined with {other}"), "remove one of the two");
        }
    }
}
