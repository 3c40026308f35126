//! Rings and keyspaces for tests.

use super::settings::Ring;
use super::view::{Node, View};
use crate::replication::SYSTEM;
use crate::rows::Keyspace;
use protocol::database::RingStatus;
use protocol::id::DatabaseIdentity;

/// A keyspace with `NetworkTopologyStrategy`.
pub(crate) fn keyspace(name: &str, entries: &[(&str, &str)]) -> Keyspace {
    let class = [("class", "org.apache.cassandra.locator.NetworkTopologyStrategy")];
    let replication = class.iter().chain(entries).map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    Keyspace { name: name.to_owned(), replication: replication.collect() }
}

/// A keyspace with `SimpleStrategy`.
pub(crate) fn simple(name: &str, replicas: u32) -> Keyspace {
    keyspace(name, &[("class", "SimpleStrategy"), ("replication_factor", replicas.to_string().as_str())])
}

/// Healthy nodes `n0`, `n1` and so on in these datacenters, as the first one sees them. The system keyspaces are in `dc1`.
pub(crate) fn view(datacenters: &[&str]) -> View {
    let node = |(number, datacenter): (u8, &&str)| Node {
        identity: DatabaseIdentity::new(format!("n{number}")),
        address: Some([10, 0, 0, number].into()),
        datacenter: Some((*datacenter).to_owned()),
        rack: Some("a".to_owned()),
        status: RingStatus::Normal,
        moving: false,
        up: Some(true),
        schema: Some("s".to_owned()),
        version: Some("5.0.9".to_owned()),
    };
    View {
        cluster_name: "Shop".to_owned(),
        own: datacenters[0].to_owned(),
        nodes: (0_u8..).zip(datacenters).map(node).collect(),
        keyspaces: SYSTEM.map(|name| keyspace(name, &[("dc1", "3")])).to_vec(),
        with_counters: [].into(),
        schema: Some("s".to_owned()),
    }
}

/// A `ring` section that lists these datacenters.
pub(super) fn listing(datacenters: &[&str]) -> Ring {
    Ring { datacenters: datacenters.iter().map(|name| (*name).to_owned()).collect(), ..Ring::default() }
}
