//! A cluster's place in a ring that has other datacenters: the section `ring`, or the `--ring-*` flags.
//!
//! The comments on the fields are the reference that people read.

use crate::manifest::tree::{Map, map};
use protocol::datacenter::MOST_DATACENTERS;
use schemars::JsonSchema;
use serde::Deserialize;

/// The key of the policy ConfigMap in which `pilot inject` stores the `ring` section.
///
/// Every pod mounts that ConfigMap, so the section can be added or changed without a change to the pod template.
pub const FILE: &str = "ring.yaml";

/// A regular expression for an IPv4 address, as a literal.
macro_rules! ipv4 {
    () => {
        r"((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])"
    };
}

/// The same for the outline of an IPv6 address.
macro_rules! ipv6 {
    () => {
        "([0-9a-fA-F]{0,4}:){2,8}[0-9a-fA-F]{0,4}"
    };
}

/// The ring exists already, so its name can be any line of text.
pub(crate) const CLUSTER_NAME: &str = r"^[^\x00-\x20\x7f]([^\x00-\x1f\x7f]{0,126}[^\x00-\x20\x7f])?$";
pub(crate) const SEED: &str = concat!(
    r"^(([A-Za-z0-9]([-A-Za-z0-9]{0,61}[A-Za-z0-9])?\.)*[A-Za-z]([-A-Za-z0-9]{0,61}[A-Za-z0-9])?\.?|",
    ipv4!(),
    "|",
    ipv6!(),
    ")$"
);
pub(crate) const DATACENTER: &str = "^[-_.A-Za-z0-9]{1,64}$";
pub(crate) const CIDR: &str =
    concat!("^(", ipv4!(), "/(3[0-2]|[12]?[0-9])|", ipv6!(), "/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))$");
pub(crate) const KEYSPACE: &str = "^[_A-Za-z0-9]{1,48}$";

/// The longest DNS name.
pub(crate) const LONGEST_SEED: usize = 253;
pub(crate) const MOST_SEEDS: usize = 16;
/// The list may also name the cluster's own.
pub(crate) const MOST_LISTED: usize = MOST_DATACENTERS + 1;
pub(crate) const MOST_CIDRS: usize = 64;
pub(crate) const MOST_EXCLUDED: usize = 256;

/// The other datacenters of the ring.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Ring {
    /// The ring's cluster name, exactly as `nodetool describecluster` or `pilot status` shows it. It gets no suffix, and
    /// takes precedence over `spec.clusterName`. Members with data keep their name. Required with `seeds`.
    #[schemars(regex(pattern = CLUSTER_NAME))]
    pub cluster_name: Option<String>,
    /// Up to 16 DNS names or IP addresses of nodes in other datacenters, without ports. For a datacenter with pilots, use
    /// its headless Service, `NAME-members`. With seeds, a new cluster joins their ring instead of initializing its own.
    /// With `authentication`, its `superuser` is then required, and must be an existing superuser of that ring.
    #[schemars(length(max = MOST_SEEDS), inner(length(max = LONGEST_SEED), regex(pattern = SEED)))]
    #[schemars(!default, with = "Option<Vec<String>>")]
    #[serde(default)]
    pub seeds: Vec<String>,
    /// The names of up to 8 other datacenters. The pilots never replace or remove their nodes. Nodes of a datacenter that
    /// is not listed block operations. The cluster's own name is ignored, so all datacenters can share one list.
    #[schemars(length(max = MOST_LISTED), inner(regex(pattern = DATACENTER)))]
    #[schemars(!default, with = "Option<Vec<String>>")]
    #[serde(default)]
    pub datacenters: Vec<String>,
    /// The address ranges of the other datacenters' nodes, such as `10.8.0.0/16`. The NetworkPolicy admits them to the
    /// internode and CQL ports.
    #[schemars(length(max = MOST_CIDRS), inner(regex(pattern = CIDR)))]
    #[schemars(!default, with = "Option<Vec<String>>")]
    #[serde(default)]
    pub peer_cidrs: Vec<String>,
    /// The keyspaces that are deliberately not replicated to this datacenter. A rebuild does not wait for them.
    #[schemars(length(max = MOST_EXCLUDED), inner(regex(pattern = KEYSPACE)))]
    #[schemars(!default, with = "Option<Vec<String>>")]
    #[serde(default, rename = "excludedKeyspaces")]
    pub excluded: Vec<String>,
    /// Whether the seeds' CQL port uses TLS. Default: as this cluster's own, by `tls.client`.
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
