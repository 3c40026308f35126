//! `spec.pools`: StatefulSets with their own roles, size, resources, storage, placement and settings.

use super::{Product, settings};
use crate::constraint::Check;
use crate::manifest::Map;
use crate::resource::pool_pod::PoolPod;
use crate::resource::reader::{Found, Reader};
use crate::resource::{self, Quantity, Resources, Storage, validate};
use policies::policy::fault::FaultKind;
use policies::policy::file::Written;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

/// Stands for an empty `node.roles`: such members only route requests.
pub(super) const COORDINATING: &str = "coordinating";
pub(super) const ADD_MEMORY_LIMIT: &str = "add the line \"resources: { limits: { memory: 8Gi } }\"";

/// A StatefulSet whose members have the same roles.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Pool {
    /// 1 to 20 lower-case letters, digits and dashes, starting with a letter. It is also the node attribute `pool`.
    #[schemars(length(min = 1, max = 20), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    #[schemars(extend("x-missing" = "add \"name: data\""))]
    pub(super) name: String,
    /// The number of members, 1 to 1000. Change it here to scale the pool.
    #[schemars(range(min = 1, max = 1000))]
    #[schemars(extend("x-missing" = "add \"members: 3\""))]
    members: u32,
    /// The members' `node.roles`, from {roles}. `coordinating` stands alone, and means no role. Immutable.
    /// Default: the server's default roles.
    #[schemars(length(min = 1, max = 16), inner(length(max = 32)))]
    roles: Option<Vec<String>>,
    /// The pods run on nodes with this `topology.kubernetes.io/zone` label. It is also the node attribute `zone`.
    /// Immutable. Default: any zone.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z0-9]([-_.A-Za-z0-9]*[A-Za-z0-9])?$"))]
    zone: Option<String>,
    /// The {database} container's resources, including `limits.memory`. Default: `spec.resources`.
    resources: Option<Resources>,
    /// Each member's PVC. Only its size can change. Default: `spec.storage`.
    storage: Option<Storage>,
    /// The Java heap size in `M` or `G`. At most three quarters of the pool's memory limit. Default: `spec.heap`.
    #[schemars(with = "Option<String>", regex(pattern = r"^[0-9]{1,6}[MG]$"))]
    heap: Option<Quantity>,
    /// Server settings, merged over `spec.settings`. Node attributes go here, such as `node.attr.tier: hot`.
    settings: Option<Map>,
    /// Node labels, merged over `spec.pod.nodeSelector`. For the zone, use `zone`.
    node_selector: Option<Map>,
    /// The pods' `tolerations`, in place of `spec.pod.tolerations`.
    #[schemars(extend("x-check" = Check::Elsewhere))]
    tolerations: Option<Vec<Map>>,
    /// The pods' `affinity`, merged over `spec.pod.affinity` and in addition to `spec.spread`.
    affinity: Option<Map>,
}

impl Pool {
    pub(super) fn pod(&self) -> PoolPod {
        let filled = |map: &Option<Map>| map.clone().filter(|map| !map.is_empty());
        PoolPod {
            placement: Map::default()
                .with("nodeSelector", filled(&self.node_selector))
                .with("tolerations", self.tolerations.clone())
                .with("affinity", filled(&self.affinity)),
            configuration: Map::default()
                .with("heap", self.heap.as_ref().map(Quantity::as_str))
                .with("settings", filled(&self.settings)),
        }
    }

    fn has(&self, is_role: impl Fn(&str) -> bool) -> bool {
        self.roles.as_ref().is_none_or(|roles| roles.iter().any(|role| is_role(role)))
    }

    fn has_data(&self) -> bool {
        self.has(|role| role.starts_with("data"))
    }
}

/// The number of members in all pools.
pub(super) fn total(pools: &[Pool]) -> u32 {
    pools.iter().map(|pool| pool.members).sum()
}

/// The pools as shared code takes them. The other StatefulSets are copies of the first, so they need the spec's defaults
/// spelled out if the first has its own values.
pub(super) fn shared(pools: &[Pool], resources: &Resources, storage: &Storage) -> Vec<resource::Pool> {
    let convert = |pool: &Pool| resource::Pool {
        name: pool.name.clone(),
        members: Some(pool.members),
        roles: pool.roles.clone().unwrap_or_default(),
        zone: pool.zone.clone(),
        resources: pool.resources.as_ref().or(pools[0].resources.as_ref().and(Some(resources))).cloned(),
        storage: pool.storage.as_ref().or(pools[0].storage.as_ref().and(Some(storage))).cloned(),
    };
    pools.iter().map(convert).collect()
}

impl Product {
    /// Checks `spec.pools` of the cluster with this name. Returns the pools if each can be read.
    pub(super) fn validate_pools(&self, reader: &mut Reader, spec: &Found<'_>, cluster: &str) -> Option<Vec<Pool>> {
        let found = spec.get("pools").filter(|found| reader.accepts(found))?;
        let items = found.items();
        validate::pool_names(reader, &items, cluster);
        for item in &items {
            self.validate_roles(reader, item);
            validate_pool(reader, item, spec);
        }
        let pools: Vec<Option<Pool>> = items.iter().map(|item| reader.read(item)).collect();
        if let (Some(item), Some(Some(pool))) = (items.first(), pools.first()) {
            self.check_first(reader, item, pool);
        }
        let pools: Vec<Pool> = pools.into_iter().collect::<Option<_>>()?;
        if !pools.iter().any(Pool::has_data) {
            let rule = "include a pool that stores shards";
            reader.conflict(&found, "without a data role", rule, "add the role data to a pool");
        }
        Some(pools)
    }

    fn validate_roles(&self, reader: &mut Reader, pool: &Found<'_>) {
        let Some(found) = pool.get("roles").filter(|found| reader.accepts(found)) else { return };
        let known = self.profile.roles;
        let rule = format!("be one of {}", known.join(", "));
        let remedy = format!("correct it; {} calls the manager role {}", self.profile.title, self.manager_role);
        let items = found.items();
        for item in &items {
            reader.require(item, |role| known.contains(&role), &rule, &remedy);
        }
        let roles: Vec<&str> = items.iter().filter_map(Found::text).filter(|role| known.contains(role)).collect();
        let repeats = roles.iter().enumerate().any(|(at, role)| roles[..at].contains(role));
        let is_mixed = roles.len() > 1 && roles.contains(&COORDINATING);
        if items.is_empty() || repeats || is_mixed {
            let remedy = "omit it for the default roles; for members that only route requests, use [coordinating]";
            reader.beyond(&found, "list one or more different roles, or only coordinating", remedy);
        }
    }

    /// The first pod of the first pool initializes the cluster alone.
    fn check_first(&self, reader: &mut Reader, found: &Found<'_>, pool: &Pool) {
        if !pool.has(|role| role == self.manager_role) {
            let rule = format!("include {}, because the first pool initializes the cluster", self.manager_role);
            let (path, roles) = (format!("{}.roles", found.path), pool.roles.clone().unwrap_or_default().join(", "));
            let remedy = "add the role, or list a pool that has it first";
            reader.fault(found.node.at, &path, FaultKind::Conflict, format!("[{roles}]"), &rule, remedy);
        }
    }
}

fn validate_pool(reader: &mut Reader, pool: &Found<'_>, spec: &Found<'_>) {
    validate::zone(reader, pool);
    validate::storage(reader, pool, "storage");
    validate::resources(reader, pool);
    require_memory_limit(reader, pool);
    validate::heap(reader, pool);
    validate::placement(reader, pool);
    if let Some(labels) = pool.get("nodeSelector").filter(|_| validate::selects_zone(pool)) {
        reader.beyond(&labels, "not select a zone", "set the pool's zone instead");
    }
    if let Some(found) = pool.get("settings") {
        settings::validate(reader, &found);
    }
    // The spec's heap and resources apply to every pool that has none of its own.
    let owner = |field| if pool.get(field).is_some() { pool } else { spec };
    if pool.get("heap").is_some() || pool.get("resources").is_some() {
        let name = pool.get("name").and_then(|name| name.text()).unwrap_or_default();
        let remedy = format!("remove it so that each pool derives its own, or raise the limit of pool {name}");
        validate::heap_within_limit(reader, owner("heap"), owner("resources"), &remedy);
    }
}

/// Only a spec in a file gets a default for it.
pub(super) fn require_memory_limit(reader: &mut Reader, owner: &Found<'_>) {
    let Some(found) = owner.get("resources").filter(|found| matches!(found.node.value, Written::Map(_))) else {
        return;
    };
    if found.find("limits.memory").is_none() {
        let path = format!("{}.limits.memory", found.path);
        let rule = "be set, because the Java heap size is derived from it";
        reader.fault(found.node.at, &path, FaultKind::Missing, "missing".into(), rule, ADD_MEMORY_LIMIT);
    }
}

/// Rejects the fields of `spec` that pools replace.
pub(super) fn check_conflicts(reader: &mut Reader, spec: &Found<'_>) {
    if spec.get("pools").is_none() {
        return;
    }
    if let Some(members) = spec.get("members") {
        reader.beyond(&members, "be omitted if spec.pools is set", "remove it; each pool has its own members");
    }
    if let Some(found) = spec.get("pod").filter(validate::selects_zone) {
        let (path, rule) = (format!("{}.nodeSelector", found.path), "not select a zone if spec.pools is set");
        reader.fault(found.node.at, &path, FaultKind::Conflict, "a zone".into(), rule, "set each pool's zone instead");
    }
}

/// Adds the CEL rules for pools to the CRD's schema of `spec`, after those for security.
pub(super) fn add_validations(spec: &mut Value, roles: &[&str]) {
    let pools = &mut spec["properties"]["pools"];
    // This makes names unique, and gives each pool's rules the pool's previous value.
    pools["x-kubernetes-list-type"] = json!("map");
    pools["x-kubernetes-list-map-keys"] = json!(["name"]);
    pools["items"]["properties"]["roles"]["items"]["enum"] = json!(roles);
    let immutable = |field: &str| {
        json!({
            "rule": resource::unchanged(field),
            "message": format!("a pool's {field} cannot be changed: add a new pool, then remove this one"),
        })
    };
    pools["items"]["x-kubernetes-validations"] = json!([immutable("roles"), immutable("zone"), {
        "rule": "has(self.storage) == has(oldSelf.storage)",
        "message": "a pool's storage cannot be added or removed: add a new pool, then remove this one",
    }]);
    pools["items"]["properties"]["storage"]["x-kubernetes-validations"] = json!([immutable("class")]);
    let rules = [
        json!({
            "rule": "!has(self.pools) || !has(self.members) || has(oldSelf.members) && self.members == oldSelf.members",
            "message": "members cannot be changed in a cluster with pools: change the members of a pool",
        }),
        json!({
            "rule": "!has(oldSelf.pools) || has(self.pools) && self.pools[0].name == oldSelf.pools[0].name",
            "message": "the first pool cannot be renamed, moved or removed, because it is the cluster's own StatefulSet",
        }),
        json!({
            "rule": "has(oldSelf.pools) || !has(self.pools) || \
                     !(has(self.pools[0].roles) || has(self.pools[0].zone) || has(self.pools[0].storage))",
            "message": "the existing members become the first pool: omit its roles, zone and storage",
        }),
    ];
    if let Some(all) = spec["x-kubernetes-validations"].as_array_mut() {
        all.extend(rules);
    }
}
