//! Which nodes and tokens belong to which datacenter, as `system.peers_v2` has it. That table outlasts a partition.

use crate::cql::rows;
use crate::wire::{Connection, CqlError};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

const LOCAL: &str = "SELECT broadcast_address, data_center, tokens, partitioner FROM system.local";
const PEERS: &str = "SELECT peer, data_center, tokens FROM system.peers_v2";
const NO_LOCAL_ROW: CqlError = CqlError::Unexpected("no row in system.local");

/// A node's address, datacenter and tokens.
pub(crate) type Node = (IpAddr, Option<String>, Vec<String>);

/// The nodes that own tokens.
pub(crate) struct Topology {
    /// This member's address.
    pub(crate) own: IpAddr,
    /// This member's datacenter.
    pub(crate) datacenter: String,
    /// The partitioner's class.
    pub(crate) partitioner: String,
    /// This member too.
    pub(crate) nodes: Vec<Node>,
}

impl Topology {
    pub(crate) async fn read(connection: &mut Connection) -> Result<Self, CqlError> {
        let local = rows::<(IpAddr, String, Vec<String>, String)>(connection, LOCAL).await?.pop();
        let (own, datacenter, tokens, partitioner) = local.ok_or(NO_LOCAL_ROW)?;
        let mut nodes = rows::<Node>(connection, PEERS).await?;
        nodes.retain(|(_, _, tokens)| !tokens.is_empty());
        nodes.push((own, Some(datacenter.clone()), tokens));
        Ok(Self { own, datacenter, partitioner, nodes })
    }

    /// The nodes that are known to be in this datacenter.
    pub(crate) fn local(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|(_, datacenter, _)| datacenter.as_ref() == Some(&self.datacenter))
    }

    /// The nodes that are known to be in another datacenter, listed or not.
    pub(crate) fn foreign(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|(_, datacenter, _)| datacenter.as_ref().is_some_and(|name| *name != self.datacenter))
    }

    /// The names of the other datacenters.
    pub(crate) fn others(&self) -> BTreeSet<String> {
        self.foreign().filter_map(|(_, datacenter, _)| datacenter.clone()).collect()
    }

    pub(crate) fn has_others(&self) -> bool {
        self.foreign().next().is_some()
    }

    /// Whether the ring has other datacenters, and this replication gives ours no replica.
    pub(crate) fn is_elsewhere(&self, replication: &BTreeMap<String, String>) -> bool {
        self.has_others() && is_per_datacenter(replication) && !has_replicas_in(replication, &self.datacenter)
    }

    /// Member 10.0.0.1 of datacenter `new`, and these nodes: the last byte of the address, the datacenter and the tokens.
    #[cfg(test)]
    pub(crate) fn example(nodes: &[(u8, &str, &[i64])]) -> Self {
        let mut all = Vec::new();
        for (number, datacenter, tokens) in nodes {
            let tokens: Vec<String> = tokens.iter().map(i64::to_string).collect();
            all.push((IpAddr::from([10, 0, 0, *number]), Some((*datacenter).to_owned()), tokens));
        }
        Self {
            own: IpAddr::from([10, 0, 0, 1]),
            datacenter: "new".to_owned(),
            partitioner: "org.apache.cassandra.dht.Murmur3Partitioner".to_owned(),
            nodes: all,
        }
    }
}

/// Whether these replication options are those of `NetworkTopologyStrategy`.
pub(crate) fn is_per_datacenter(replication: &BTreeMap<String, String>) -> bool {
    replication.get("class").is_some_and(|class| class.ends_with("NetworkTopologyStrategy"))
}

/// Whether the options of `NetworkTopologyStrategy` give this datacenter a replica.
pub(crate) fn has_replicas_in(replication: &BTreeMap<String, String>, datacenter: &str) -> bool {
    replication.get(datacenter).is_some_and(|factor| factor != "0")
}

/// A token range and its replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TokenRange {
    pub(super) start: String,
    pub(super) end: String,
    pub(crate) replicas: Vec<IpAddr>,
}

#[cfg(test)]
impl TokenRange {
    /// A range whose replicas have these last bytes in their addresses.
    pub(crate) fn example(start: i64, end: i64, replicas: &[u8]) -> Self {
        let replicas = replicas.iter().map(|number| IpAddr::from([10, 0, 0, *number])).collect();
        Self { start: start.to_string(), end: end.to_string(), replicas }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replication(class: &str, name: &str, factor: &str) -> BTreeMap<String, String> {
        [("class".to_owned(), class.to_owned()), (name.to_owned(), factor.to_owned())].into()
    }

    #[test]
    fn keyspace_is_elsewhere_only_in_a_ring_with_other_datacenters() {
        let shared = Topology::example(&[(1, "new", &[0]), (9, "old", &[5])]);
        let only_old = replication("NetworkTopologyStrategy", "old", "3");
        assert!(shared.is_elsewhere(&only_old));
        assert!(shared.is_elsewhere(&replication("NetworkTopologyStrategy", "new", "0")));
        assert!(!shared.is_elsewhere(&replication("NetworkTopologyStrategy", "new", "1")));
        assert!(!shared.is_elsewhere(&replication("SimpleStrategy", "replication_factor", "1")));
        assert!(!Topology::example(&[(1, "new", &[0])]).is_elsewhere(&only_old));
    }

    #[test]
    fn node_without_a_datacenter_is_neither_local_nor_foreign() {
        let mut topology = Topology::example(&[(1, "new", &[0]), (9, "old", &[5])]);
        topology.nodes[1].1 = None;
        assert_eq!((topology.local().count(), topology.has_others()), (1, false));
    }
}
