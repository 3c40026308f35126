//! A cluster's place in a ring that has other datacenters.

use crate::manifest::tree::{Map, map};

/// The key of the policy ConfigMap in which `pilot inject` stores the `ring` section.
///
/// Every pod mounts that ConfigMap, so the section can be added or changed without a change to the pod template.
pub const FILE: &str = "ring.yaml";

/// The section `ring` of a resource, or the `--ring-*` flags. Start from the default, because fields may be added.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ring {
    /// The ring's cluster name, which gets no suffix.
    pub cluster_name: Option<String>,
    /// The DNS names or addresses of nodes in other datacenters.
    pub seeds: Vec<String>,
    /// The other datacenters. The cluster's own may be among them, and is ignored.
    pub datacenters: Vec<String>,
    /// The address ranges of their nodes.
    pub peer_cidrs: Vec<String>,
    /// The names of the data that is deliberately not replicated to this datacenter.
    pub excluded: Vec<String>,
    /// Whether the seeds' client port uses TLS, if that differs from the cluster's own.
    pub seed_tls: Option<bool>,
}

impl Ring {
    /// The NetworkPolicy rule for the traffic with the other datacenters. `direction` is `from` or `to`.
    ///
    /// There is none without address ranges, because a rule without peers would admit every address.
    pub(crate) fn network_rule(&self, direction: &str, ports: [u16; 2]) -> Option<Map> {
        if self.peer_cidrs.is_empty() {
            return None;
        }
        let peers: Vec<Map> = self.peer_cidrs.iter().map(|cidr| map! { "ipBlock": map! { "cidr": cidr } }).collect();
        let ports: Vec<Map> = ports.into_iter().map(|port| map! { "port": port, "protocol": "TCP" }).collect();
        let mut rule = Map::default();
        rule.set(direction, peers);
        rule.set("ports", ports);
        Some(rule.about("Other datacenters: their nodes, and their pilots' checks before they join."))
    }
}
