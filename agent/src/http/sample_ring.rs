//! The sample mesh as the datacenter `dc2` of a ring that also has `dc1`.

use super::sample::{healthy, name};
use super::summary::ring::RingOverview;
use protocol::admin::{AdminReport, AdminReports};
use protocol::datacenter::{
    Claim, ClaimId, DatacenterReport, KeyspaceSet, KeyspaceSummary, LockReport, NodeCounts, OtherDatacenter,
    RingDetails, Statement,
};
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) const STATEMENT: &str =
    "ALTER KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3, 'dc2': 3};";

/// `shop` has no replicas here.
pub(crate) fn details() -> RingDetails {
    RingDetails {
        cluster_name: "Shop".to_owned(),
        datacenter: "dc2".to_owned(),
        keyspaces: Some(Vec::new()),
        missing: vec![Statement::new("shop", STATEMENT)],
        ..RingDetails::default()
    }
}

/// The reports of three members that see these nodes in `dc1`, which claims the lock.
pub(crate) fn reports(nodes: NodeCounts) -> AdminReports {
    let lock = LockReport { rival: Some(Claim::new(ClaimId::new("first", 1), "dc1")), ..LockReport::default() };
    let keyspaces = KeyspaceSummary {
        missing: KeyspaceSet::of(["shop"]),
        dependent: KeyspaceSet::of(["carts", "stock"]),
        ..KeyspaceSummary::default()
    };
    let datacenters = DatacenterReport {
        own: "dc2".to_owned(),
        others: vec![OtherDatacenter::new("dc1", true, nodes)],
        schema_agreed: Some(true),
        lock: Some(lock),
        keyspaces: Some(keyspaces),
        ..DatacenterReport::default()
    };
    let report = AdminReport { datacenters: Some(datacenters), ..AdminReport::default() };
    (0..3).map(|ordinal| (name(ordinal), Arc::new(report.clone()))).collect()
}

/// The body of `/state` with these reports.
pub(crate) fn state(admin: &AdminReports) -> Value {
    let mut state = json!(healthy());
    state["ring"] = json!(RingOverview::of(&healthy(), admin, Some(&details())));
    state["admin"] = json!(admin);
    state
}
