//! The validation of `spec.ring`.

use super::DEFAULT_DATACENTER;
use super::validate::{Context, DATACENTERS, EXCLUDED, NAME, PEER_CIDRS, SEEDS, conflicts};
use crate::manifest::node::NodeExt;
use crate::resource::reader::{Found, Reader};
use crate::ring::Ring;

/// Checks the section of this spec, if it has one.
pub(crate) fn validate(reader: &mut Reader, spec: &Found<'_>) {
    let Some(section) = spec.get("ring") else { return };
    if let Some(found) = section.get(NAME.name) {
        reader.require(&found, NAME.is_valid, NAME.rule, NAME.remedy);
    }
    for field in [&SEEDS, &DATACENTERS, &PEER_CIDRS, &EXCLUDED] {
        let Some(found) = section.get(field.name) else { continue };
        if found.node.items().len() > field.most {
            reader.beyond(&found, &format!("have at most {} items", field.most), "remove some");
        }
        for item in found.items() {
            reader.require(&item, field.is_valid, field.rule, field.remedy);
        }
    }
    // An invalid value would be reported again, as missing.
    if reader.faults.iter().any(|fault| fault.path.starts_with("spec.ring.")) {
        return;
    }
    let Some(ring) = reader.read::<Ring>(&section) else { return };
    let datacenter = spec.node.scalar_at("dataCenter");
    let context = Context {
        datacenter: Some(datacenter.as_deref().unwrap_or(DEFAULT_DATACENTER)),
        adopts: false,
        restores: spec.find("restoreFrom").is_some(),
        lacks_superuser: lacks_superuser(spec),
    };
    for conflict in conflicts(&ring, &context) {
        let Some(found) = section.get(conflict.field.name) else { continue };
        reader.conflict(&found, "set", &conflict.rule, conflict.in_spec);
    }
}

fn lacks_superuser(spec: &Found<'_>) -> bool {
    spec.find("authentication").is_some() && spec.find("authentication.superuser").is_none()
}

/// What a valid section may still lack. The chart's `pilotmesh.cassandra.warnings` has the same.
pub(crate) fn warnings(spec: &Found<'_>) -> Vec<String> {
    let is_empty = |path: &str| spec.node.find(path).is_none_or(|list| list.items().is_empty());
    let mut warnings = Vec::new();
    if is_empty("ring.datacenters") {
        return warnings;
    }
    if is_empty("ring.peerCidrs") {
        warnings.push(
            "spec.ring.peerCidrs is empty, so the NetworkPolicy blocks the other datacenters: list their address \
             ranges, or add a NetworkPolicy of your own"
                .to_owned(),
        );
    }
    if lacks_superuser(spec) {
        warnings.push(
            "spec.authentication.superuser is not set, so the pilots cannot take the topology lock: no member can be \
             added, removed or replaced while the ring has another datacenter"
                .to_owned(),
        );
    }
    warnings
}
