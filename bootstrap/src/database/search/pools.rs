//! `spec.pools`: StatefulSets with their own roles, size, resources, storage, placement and settings.

use super::{Product, settings};
use crate::manifest::Map;
use crate::names::{self, MAX_SET_CHARS};
use crate::pod::ZONE;
use crate::resource::pool_pod::PoolPod;
use crate::resource::read::all;
use crate::resource::reader::{Found, Reader, Section};
use crate::resource::{self, Quantity, Resources, Storage};
use policies::policy::fault::FaultKind;
use policies::policy::file::Written;
use schemars::JsonSchema;
use serde_json::{Value, json};

/// Stands for an empty `node.roles`: such members only route requests.
pub(super) const COORDINATING: &str = "coordinating";
/// The most pools in a cluster.
const MOST: usize = 16;
/// The longest name of a pool.
const LONGEST: usize = 20;
const FIELDS: [&str; 11] = [
    "name",
    "members",
    "roles",
    "zone",
    "resources",
    "storage",
    "heap",
    "settings",
    "nodeSelector",
    "tolerations",
    "affinity",
];

/// A StatefulSet whose members have the same roles.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub(super) struct Pool {
    /// 1 to 20 lower-case letters, digits and dashes, starting with a letter. It is also the node attribute `pool`.
    #[schemars(length(min = 1, max = 20), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub(super) name: String,
    /// The number of members, 1 to 1000. Change it here to scale the pool.
    #[schemars(range(min = 1, max = 1000))]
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
    /// Reads `spec.pools` of the cluster with this name, and checks it against the rest of `spec`.
    pub(super) fn read_pools(
        &self,
        reader: &mut Reader,
        found: &Found<'_>,
        spec: &Section<'_>,
        cluster: &str,
    ) -> Option<Vec<Pool>> {
        let items = if let Written::List(items) = &found.node.value { items.as_slice() } else { &[] };
        if !(1..=MOST).contains(&items.len()) {
            let rule = format!("be a list of 1 to {MOST} pools");
            reader.beyond(found, &rule, "for example, [{ name: main, members: 3 }]");
            return None;
        }
        let mut names = Vec::new();
        let mut pools = Vec::new();
        for (number, node) in items.iter().enumerate() {
            let found = Found { path: format!("{}.{number}", found.path), node };
            // The first pool's StatefulSet has the cluster's name.
            let room = if number == 0 { LONGEST } else { MAX_SET_CHARS.saturating_sub(cluster.len() + 1) };
            let Some(pool) = self.read_pool(reader, &found, room.min(LONGEST), &mut names) else { continue };
            if number == 0 {
                self.check_first(reader, &found, &pool);
            }
            // Errors in `spec.resources` are reported where that field is read.
            let mut silent = Reader { profile: reader.profile, faults: Vec::new() };
            let shared = spec.get("resources").and_then(|found| silent.database_resources(&found));
            let heap = found.find("heap").or(spec.get("heap").filter(|_| pool.resources.is_some()));
            if let (Some(heap), Some(resources)) = (heap, pool.resources.as_ref().or(shared.as_ref())) {
                check_heap(reader, &heap, resources, &pool.name);
            }
            pools.push(pool);
        }
        if pools.len() < items.len() {
            return None;
        }
        if !pools.iter().any(Pool::has_data) {
            let (rule, remedy) = ("include a pool that stores shards", "add the role data to a pool");
            reader.fault(found.node.at, &found.path, FaultKind::Conflict, "without a data role".into(), rule, remedy);
        }
        Some(pools)
    }

    fn read_pool(
        &self,
        reader: &mut Reader,
        found: &Found<'_>,
        longest: usize,
        names: &mut Vec<String>,
    ) -> Option<Pool> {
        let s = reader.section(found, &FIELDS)?;
        let name = reader.needed(&s, "name", "add \"name: data\"").and_then(|found| {
            let rule = format!(
                "be unique and at most {longest} lower-case letters, digits and dashes, starting with a letter"
            );
            let is_valid =
                |name: &str| names::is_service(name) && name.len() <= longest && names.iter().all(|used| used != name);
            reader.text_like(&found, is_valid, &rule, "choose another name")
        });
        names.extend(name.clone());
        let members = reader.needed(&s, "members", "add \"members: 3\"");
        let members = members.and_then(|found| reader.count(&found, 1, 1000));
        let roles = s.get("roles").map(|found| self.read_roles(reader, &found));
        let zone = s.get("zone").map(|found| reader.zone(&found));
        let resources = s.get("resources").map(|found| reader.database_resources(&found));
        let storage = s.get("storage").map(|found| reader.storage(&found));
        let heap = s.get("heap").map(|found| reader.heap(&found, None));
        let settings = s.get("settings").map(|found| settings::read(reader, &found));
        let node_selector = s.get("nodeSelector").map(|found| read_node_selector(reader, &found));
        let tolerations = s.get("tolerations").map(|found| reader.tolerations(&found));
        let affinity = s.get("affinity").map(|found| reader.map(&found, "affinity rules"));
        Some(Pool {
            name: name?,
            members: members?,
            roles: all(roles)?,
            zone: all(zone)?,
            resources: all(resources)?,
            storage: all(storage)?,
            heap: all(heap)?,
            settings: all(settings)?,
            node_selector: all(node_selector)?,
            tolerations: all(tolerations)?,
            affinity: all(affinity)?,
        })
    }

    fn read_roles(&self, reader: &mut Reader, found: &Found<'_>) -> Option<Vec<String>> {
        let (known, before) = (self.profile.roles, reader.faults.len());
        let rule = format!("be one of {}", known.join(", "));
        let remedy = format!("correct it; {} calls the manager role {}", self.profile.title, self.manager_role);
        let roles = reader.texts_like(found, |role| known.contains(&role), &rule, &remedy)?;
        if reader.faults.len() > before {
            return None;
        }
        let repeats = roles.iter().enumerate().any(|(at, role)| roles[..at].contains(role));
        let is_mixed = roles.len() > 1 && roles.iter().any(|role| role == COORDINATING);
        if roles.is_empty() || repeats || is_mixed {
            let remedy = "omit it for the default roles; for members that only route requests, use [coordinating]";
            reader.beyond(found, "list one or more different roles, or only coordinating", remedy);
            return None;
        }
        Some(roles)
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

fn read_node_selector(reader: &mut Reader, found: &Found<'_>) -> Option<Map> {
    let labels = reader.node_selector(found)?;
    if labels.get(ZONE).is_some() {
        reader.beyond(found, "not select a zone", "set the pool's zone instead");
    }
    Some(labels)
}

/// `spec.heap` applies to every pool that has none of its own.
fn check_heap(reader: &mut Reader, heap: &Found<'_>, resources: &Resources, pool: &str) {
    let before = reader.faults.len();
    reader.heap(heap, Some(resources));
    // A malformed value is reported once, where the field itself is read.
    let too_large = reader.faults.split_off(before).into_iter().filter(|fault| fault.kind == FaultKind::Conflict);
    reader.faults.extend(too_large.map(|mut fault| {
        fault.remedy = format!("remove it so that each pool derives its own, or raise the limit of pool {pool}");
        fault
    }));
}

/// Rejects the fields of `spec` that pools replace.
pub(super) fn check_conflicts(reader: &mut Reader, spec: &Section<'_>, pools: &[Pool], pod: Option<&resource::Pod>) {
    if let (Some(members), Some(_)) = (spec.get("members"), spec.get("pools")) {
        reader.beyond(&members, "be omitted if spec.pools is set", "remove it; each pool has its own members");
    }
    let selects_zone = pod.and_then(|pod| pod.node_selector.as_ref()?.get(ZONE)).is_some();
    if let Some(found) = spec.get("pod").filter(|_| selects_zone && !pools.is_empty()) {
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
