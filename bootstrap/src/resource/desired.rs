//! A validated cluster resource of any database: the input of rendering.

use super::DatabaseSpec;
use super::{Apart, Features, Keys, Metadata, Network, Pilot, Pod, Resources, Seconds, Storage};
use crate::manifest::Map;
use crate::pod::{POOL_ZONE, ROLES};
use crate::profile::{PoolKind, Profile};
use policies::world::{Rack, share};

/// A validated cluster resource.
#[derive(Debug)]
pub struct Cluster {
    /// The database.
    pub profile: &'static Profile,
    /// The cluster's name and namespace.
    pub metadata: Metadata,
    /// The fields that mean the same for every database.
    pub spec: SharedSpec,
    /// The other fields.
    pub(crate) database: Box<dyn DatabaseSpec>,
}

/// The fields of a spec that mean the same for every database. Each database's reference describes them.
#[derive(Debug, Clone, PartialEq)]
pub struct SharedSpec {
    /// The number of members in all pools.
    pub members: u32,
    /// The database version.
    pub version: Option<String>,
    /// The database image.
    pub image: Option<String>,
    /// The pull policy of both images.
    pub image_pull_policy: Option<String>,
    /// The names of image pull Secrets.
    pub image_pull_secrets: Option<Vec<String>>,
    /// The pilot sidecar.
    pub pilot: Pilot,
    /// The PVC of each member whose pool has no storage of its own.
    pub storage: Storage,
    /// The database container's resources in each pool that has none of its own.
    pub resources: Resources,
    /// The pools. The first is rendered, and the pilots create the others. Empty if the cluster is one StatefulSet.
    pub pools: Vec<Pool>,
    /// The pods' termination grace period.
    pub grace: Option<Seconds>,
    /// How members are spread over nodes.
    pub spread_nodes: Option<Apart>,
    /// How members are spread over zones.
    pub spread_zones: Option<Apart>,
    /// The `spec` of the policy.
    pub policy: Option<Map>,
    /// The mesh keys.
    pub keys: Option<Keys>,
    /// Which clients the NetworkPolicy admits.
    pub network: Option<Network>,
    /// Pod scheduling.
    pub pod: Option<Pod>,
    /// The optional fields.
    pub features: Features,
}

/// A StatefulSet of the cluster. A rack is a pool with a zone.
#[derive(Debug, Clone, PartialEq)]
pub struct Pool {
    /// The name, which is unique in the cluster.
    pub name: String,
    /// The desired number of members, if the pool has its own. Otherwise, it has an even share of the cluster's.
    pub members: Option<u32>,
    /// The roles of its members. Empty for the database's default.
    pub roles: Vec<String>,
    /// The zone in which its pods run.
    pub zone: Option<String>,
    /// The database container's resources, if the pool has its own.
    pub resources: Option<Resources>,
    /// Each member's PVC, if the pool has its own.
    pub storage: Option<Storage>,
}

impl From<&Rack> for Pool {
    fn from(rack: &Rack) -> Self {
        Self {
            name: rack.name.clone(),
            members: None,
            roles: Vec::new(),
            zone: Some(rack.zone.clone()),
            resources: None,
            storage: None,
        }
    }
}

impl Pool {
    /// The rack that this is, if it has a zone.
    pub fn rack(&self) -> Option<Rack> {
        Some(Rack { name: self.name.clone(), zone: self.zone.clone()? })
    }

    /// Whether its members only manage the cluster, and so should get no requests from clients.
    pub(crate) fn is_dedicated_manager(&self, profile: &Profile) -> bool {
        let mut roles = self.roles.iter().map(String::as_str).filter(|role| *role != "remote_cluster_client");
        roles.next().is_some_and(|role| profile.roles.first() == Some(&role)) && roles.next().is_none()
    }

    /// The agent's arguments with the pool's roles and zone, which a rack does not need.
    pub fn arguments(&self, profile: &Profile) -> Vec<String> {
        let mut arguments = Vec::new();
        if !self.roles.is_empty() {
            arguments.push(format!("{ROLES}={}", self.roles.join(",")));
        }
        if let Some(zone) = &self.zone
            && profile.pool_kind == PoolKind::Independent
        {
            arguments.push(format!("{POOL_ZONE}={zone}"));
        }
        arguments
    }
}

/// The fields of a stored `spec` from which the pilots derive its pools. Null if it has no `pools`.
pub fn pool_fields(spec: &serde_json::Value) -> serde_json::Value {
    if spec["pools"].is_null() {
        return serde_json::Value::Null;
    }
    let fields = ["pools", "resources", "storage", "heap"].into_iter();
    let mut fields: serde_json::Value = fields.filter_map(|name| Some((name, spec.get(name)?.clone()))).collect();
    // A dynamic setting overrides a static one.
    let attributes = ["clusterSettings", "settings"].into_iter().find_map(|field| setting(&spec[field], AWARENESS));
    if attributes.is_some_and(|attributes| attributes.to_string().split(['"', ',', ' ']).any(|name| name == "zone")) {
        fields[policies::world::ZONE_AWARENESS] = true.into();
    }
    fields
}

/// The setting with the node attributes over which the copies of a shard are spread.
pub(crate) const AWARENESS: &str = "cluster.routing.allocation.awareness.attributes";

/// A setting whose name may be dotted, nested or both.
fn setting<'a>(settings: &'a serde_json::Value, name: &str) -> Option<&'a serde_json::Value> {
    settings.as_object()?.iter().find_map(|(key, value)| match name.strip_prefix(key.as_str())? {
        "" => Some(value),
        rest => setting(value, rest.strip_prefix('.')?),
    })
}

impl SharedSpec {
    /// The replica count of the first StatefulSet.
    pub fn first_replicas(&self) -> u32 {
        self.pools.first().and_then(|pool| pool.members).unwrap_or_else(|| share(self.members, self.pools.len(), 0))
    }
}
