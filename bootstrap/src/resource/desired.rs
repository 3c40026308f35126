//! A validated cluster resource of any database: the input of rendering.

use super::access::ClientFields;
use super::pool_pod::PoolPod;
use super::pooler::Pooler;
use super::transition::Transition;
use super::{Features, Keys, Metadata, Network, Pilot, Pod, Resources, Seconds, Spread, Storage};
use crate::access::schema::DeclaredSchema;
use crate::constraint::Check;
use crate::manifest::Map;
use crate::manifest::print::PrintError;
use crate::pod::{POOL_ZONE, PilotParts, ROLES};
use crate::profile::{PoolKind, Profile};
use crate::ring::Ring;
use policies::policy::file::Node;
use policies::world::{Rack, share};
use protocol::defaults::Field;
use schemars::JsonSchema;
use serde::Deserialize;
use std::fmt;

/// A validated cluster resource.
#[derive(Debug)]
pub struct Cluster {
    /// The database.
    pub profile: &'static Profile,
    /// The cluster's name and namespace.
    pub metadata: Metadata,
    /// The fields that mean the same for every database.
    pub spec: SharedSpec,
    /// The spec as the database defines it.
    pub(crate) database: Box<dyn DatabaseSpec>,
}

/// The fields of a spec that mean the same for every database. The comments on them are the reference that people read.
///
/// Each database's spec includes this. It defines the skipped fields in its own words, if it has them, and fills them in.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SharedSpec {
    /// The image pull policy: `Always`, `IfNotPresent` or `Never`. Default: the Kubernetes default.
    #[schemars(extend("x-check" = Check::Elsewhere))]
    pub image_pull_policy: Option<String>,
    /// The names of image pull Secrets.
    pub image_pull_secrets: Option<Vec<String>>,
    /// The pilot sidecar.
    #[schemars(extend("x-missing" = "add the line \"pilot: { image: registry.example/pilot:0.5.0 }\""))]
    pub pilot: Pilot,
    /// Each member's PVC, for data, {contents}. Only its size can change (docs/tasks/expand-volumes.md).
    #[schemars(extend("x-missing" = "add the line \"storage: { size: 100Gi }\""))]
    pub storage: Storage,
    /// What the pilots may do automatically: the `spec` of a policy (docs/reference/policy.md). Default: the `balanced`
    /// preset.
    #[schemars(extend("x-check" = Check::Elsewhere))]
    pub policy: Option<Map>,
    /// The mesh keys.
    pub keys: Option<Keys>,
    /// Which clients the NetworkPolicy admits. Default: all pods in the namespace.
    pub network: Option<Network>,
    /// Scheduling of the members' pods, and additions to them.
    pub pod: Option<Pod>,
    /// The optional fields that every database has.
    #[serde(flatten)]
    pub features: Features,
    /// The number of members in all pools.
    #[serde(skip)]
    pub members: u32,
    /// The database version.
    #[serde(skip)]
    pub version: Option<String>,
    /// The database image.
    #[serde(skip)]
    pub image: Option<String>,
    /// The database container's resources in each pool that has none of its own.
    #[serde(skip)]
    pub resources: Resources,
    /// The pools. The first is rendered, and the pilots create the others. Empty if the cluster is one StatefulSet.
    #[serde(skip)]
    pub pools: Vec<Pool>,
    /// The pods' termination grace period.
    #[serde(skip)]
    pub grace: Option<Seconds>,
    /// How members are spread.
    #[serde(skip)]
    pub spread: Spread,
    #[serde(skip)]
    pub(crate) clients: ClientFields,
    #[serde(skip)]
    pub(crate) pooler: Option<Pooler>,
    #[serde(skip)]
    pub(crate) schema: DeclaredSchema,
    #[serde(skip)]
    pub(crate) transition: Transition,
    #[serde(skip)]
    pub(crate) ring: Option<Ring>,
    /// The fields that have their default only because the spec omits them.
    #[serde(skip)]
    pub(crate) omitted: Vec<Field>,
}

/// One database's spec, as rendering needs it.
pub(crate) trait DatabaseSpec: fmt::Debug + Send + Sync {
    /// The fields that mean the same for every database.
    fn shared(&self) -> SharedSpec;

    /// Takes what the layout of the file says beyond its values.
    fn read_layout(&mut self, _spec: &Node) {}

    /// The content of `driver.yaml`.
    fn driver_settings(&self, cluster: &Cluster) -> Result<Map, PrintError>;

    /// The comment above the ConfigMap with `driver.yaml`.
    fn driver_comment(&self) -> &'static str;

    /// The user's input that reaches the database only through `driver.yaml`. A change to it starts a rolling restart.
    ///
    /// It must not include what a later release may add to that file, or upgrading the pilots would restart the database.
    fn restart_on(&self) -> Map;

    /// Sets the Secrets that the pilot mounts and the member's place in the topology.
    fn configure(&self, parts: &mut PilotParts);

    /// A directory of the data volume that gets a PVC of its own, with the same name.
    fn second_volume(&self) -> Option<(&'static str, &Storage)> {
        None
    }

    /// A patch of the pod template with the database's own containers and volumes. The user's additions follow it.
    fn pod_parts(&self, _parts: &PilotParts) -> Map {
        Map::default()
    }

    /// What the first pool adds to the pod template.
    fn first_pool_pod(&self) -> PoolPod {
        PoolPod::default()
    }

    /// The Secret with the key with which members authenticate each other. Both containers mount it.
    fn key_file(&self) -> Option<&str> {
        None
    }

    /// The Secret with the application's `username`, `password` and `database`. Both containers mount it.
    fn application(&self) -> Option<&str> {
        None
    }

    /// The Secrets with the entries of the database's keystore. Only the database container mounts them.
    fn keystore(&self) -> &[String] {
        &[]
    }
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
