//! Reading `spec.ring`.

use super::DEFAULT_DATACENTER;
use super::validate::{Context, DATACENTERS, EXCLUDED, Field, NAME, PEER_CIDRS, SEEDS, conflicts};
use crate::manifest::node::NodeExt;
use crate::resource::reader::{Found, Reader, Section};
use crate::ring::Ring;
use policies::policy::fault::FaultKind;

const SEED_TLS: &str = "seedTls";

/// Reads the section of this spec, if it has one. An invalid value is reported and left out.
pub(crate) fn section(reader: &mut Reader, spec: &Found<'_>) -> Option<Ring> {
    let errors_before = reader.faults.len();
    let names = [NAME.name, SEEDS.name, DATACENTERS.name, PEER_CIDRS.name, EXCLUDED.name, SEED_TLS];
    let section = reader.section(&spec.find("ring")?, &names)?;
    let cluster_name = section.get(NAME.name);
    let ring = Ring {
        cluster_name: cluster_name.and_then(|found| reader.text_like(&found, NAME.is_valid, NAME.rule, NAME.remedy)),
        seeds: list(reader, &section, &SEEDS),
        datacenters: list(reader, &section, &DATACENTERS),
        peer_cidrs: list(reader, &section, &PEER_CIDRS),
        excluded: list(reader, &section, &EXCLUDED),
        seed_tls: section.get(SEED_TLS).and_then(|found| reader.flag(&found)),
    };
    // A value that was left out would be reported again, as missing.
    if reader.faults.len() > errors_before {
        return Some(ring);
    }
    let datacenter = spec.node.scalar_at("dataCenter");
    let context = Context {
        datacenter: Some(datacenter.as_deref().unwrap_or(DEFAULT_DATACENTER)),
        adopts: false,
        restores: spec.find("restoreFrom").is_some(),
        lacks_superuser: lacks_superuser(spec),
    };
    for conflict in conflicts(&ring, &context) {
        let Some(found) = section.get(conflict.field.name) else { continue };
        let set = "set".to_owned();
        reader.fault(found.node.at, &found.path, FaultKind::Conflict, set, &conflict.rule, conflict.in_spec);
    }
    Some(ring)
}

fn list(reader: &mut Reader, section: &Section<'_>, field: &Field) -> Vec<String> {
    let Some(found) = section.get(field.name) else { return Vec::new() };
    if found.node.items().len() > field.most {
        reader.beyond(&found, &format!("have at most {} items", field.most), "remove some");
    }
    reader.texts_like(&found, field.is_valid, field.rule, field.remedy).unwrap_or_default()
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
