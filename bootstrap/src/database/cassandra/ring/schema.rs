//! The schema of `spec.ring`. The comments on its fields are the reference that people read.

use super::validate::{
    CIDR, CLUSTER_NAME, DATACENTER, DATACENTERS, EXCLUDED, KEYSPACE, LONGEST_SEED, PEER_CIDRS, SEED, SEEDS,
};
use crate::resource::Features;
use schemars::JsonSchema;
use serde_json::{Value, json};

/// The optional fields of a `CassandraCluster`.
#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
pub(crate) struct FeaturesSection {
    /// Makes the cluster one datacenter of a larger ring. A change takes effect when you render and apply, or run `helm
    /// upgrade`, and restarts no member.
    ring: Option<RingSection>,
    #[schemars(flatten)]
    shared: Features,
}

/// The other datacenters of the ring.
#[derive(JsonSchema)]
#[schemars(rename = "Ring", rename_all = "camelCase")]
#[allow(dead_code, reason = "only its schema is used")]
struct RingSection {
    /// The ring's cluster name, exactly as `nodetool describecluster` or `pilot status` shows it. It gets no suffix, and
    /// takes precedence over `spec.clusterName`. Members with data keep their name. Required with `seeds`.
    #[schemars(regex(pattern = CLUSTER_NAME))]
    cluster_name: Option<String>,
    /// Up to 16 DNS names or IP addresses of nodes in other datacenters, without ports. For a datacenter with pilots, use
    /// its headless Service, `NAME-members`. With seeds, a new cluster joins their ring instead of initializing its own.
    /// With `authentication`, its `superuser` is then required, and must be an existing superuser of that ring.
    #[schemars(length(max = SEEDS.most), inner(length(max = LONGEST_SEED), regex(pattern = SEED)))]
    seeds: Option<Vec<String>>,
    /// The names of up to 8 other datacenters. The pilots never replace or remove their nodes. Nodes of a datacenter that
    /// is not listed block operations. The cluster's own name is ignored, so all datacenters can share one list.
    #[schemars(length(max = DATACENTERS.most), inner(regex(pattern = DATACENTER)))]
    datacenters: Option<Vec<String>>,
    /// The address ranges of the other datacenters' nodes, such as `10.8.0.0/16`. The NetworkPolicy admits them to the
    /// internode and CQL ports.
    #[schemars(length(max = PEER_CIDRS.most), inner(regex(pattern = CIDR)))]
    peer_cidrs: Option<Vec<String>>,
    /// The keyspaces that are deliberately not replicated to this datacenter. A rebuild does not wait for them.
    #[schemars(length(max = EXCLUDED.most), inner(regex(pattern = KEYSPACE)))]
    excluded_keyspaces: Option<Vec<String>>,
    /// Whether the seeds' CQL port uses TLS. Default: as this cluster's own, by `tls.client`.
    seed_tls: Option<bool>,
}

/// The CEL rules of `spec` that concern `ring`.
pub(crate) fn validations() -> [Value; 3] {
    let with_seeds = |rule: &str, message: &str| {
        let rule = format!("!has(self.ring) || !has(self.ring.seeds) || size(self.ring.seeds) == 0 || {rule}");
        json!({ "rule": rule, "message": message })
    };
    [
        with_seeds(
            "has(self.ring.clusterName) && has(self.ring.datacenters) && size(self.ring.datacenters) > 0",
            "ring.seeds needs ring.clusterName, and the seeds' datacenter in ring.datacenters",
        ),
        with_seeds(
            "!has(self.restoreFrom)",
            "ring.seeds cannot be combined with restoreFrom: a datacenter that joins gets its data from a rebuild",
        ),
        with_seeds(
            "!has(self.authentication) || has(self.authentication.superuser)",
            "ring.seeds needs authentication.superuser, with an existing superuser of the ring",
        ),
    ]
}
