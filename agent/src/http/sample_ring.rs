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
    let mut details = RingDetails::default();
    details.cluster_name = "Shop".to_owned();
    details.datacenter = "dc2".to_owned();
    details.keyspaces = Some(Vec::new());
    details.missing = vec![Statement::new("shop", STATEMENT)];
    details
}

/// The reports of three members that see these nodes in `dc1`, which claims the lock.
pub(crate) fn reports(nodes: NodeCounts) -> AdminReports {
    let mut lock = LockReport::default();
    lock.rival = Some(Claim::new(ClaimId::new("first", 1), "dc1"));
    let mut keyspaces = KeyspaceSummary::default();
    keyspaces.missing = KeyspaceSet::of(["shop"]);
    keyspaces.dependent = KeyspaceSet::of(["carts", "stock"]);
    let mut datacenters = DatacenterReport::default();
    datacenters.own = "dc2".to_owned();
    datacenters.others = vec![OtherDatacenter::new("dc1", true, nodes)];
    datacenters.schema_agreed = Some(true);
    datacenters.lock = Some(lock);
    datacenters.keyspaces = Some(keyspaces);
    let mut report = AdminReport::default();
    report.datacenters = Some(datacenters);
    (0..3).map(|ordinal| (name(ordinal), Arc::new(report.clone()))).collect()
}

/// The body of `/state` with these reports.
pub(crate) fn state(admin: &AdminReports) -> Value {
    let mut state = json!(healthy());
    state["ring"] = json!(RingOverview::of(&healthy(), admin, Some(&details())));
    state["admin"] = json!(admin);
    state
}
