//! Pools that are well-formed, but whose members would not start or would get no shards.

use crate::manifest::node::NodeExt;
use crate::resource::AWARENESS;
use crate::resource::check::given::{self, Given};
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, quiet};

fn pools<'n>(spec: &Found<'n>) -> Vec<Found<'n>> {
    spec.find("pools").map(|pools| pools.items()).unwrap_or_default()
}

fn roles_of(pool: &Found<'_>) -> Vec<String> {
    pool.node.find("roles").map(NodeExt::items).unwrap_or_default().iter().filter_map(NodeExt::scalar).collect()
}

/// The server places no shard on a node that lacks an awareness attribute.
pub(super) fn awareness(reader: &mut Reader, spec: &Found<'_>) {
    let pools = pools(spec);
    let mut all = given::variables(spec);
    all.extend(given::settings(spec, "settings"));
    all.extend(given::settings(spec, "clusterSettings"));
    all.extend(pools.iter().flat_map(|pool| given::settings(pool, "settings")));
    // A cluster without pools is like one pool with the spec's fields.
    let mut holders: Vec<&Found<'_>> = pools.iter().filter(|pool| stores_shards(pool)).collect();
    holders.extend(pools.is_empty().then_some(spec));
    for Given { found, value, .. } in all.iter().filter(|given| given.name == AWARENESS) {
        for attribute in value.as_deref().unwrap_or_default().split(',').map(str::trim) {
            if attribute.is_empty() || holders.iter().all(|pool| has_attribute(spec, pool, attribute)) {
                continue;
            }
            let name = quiet(attribute);
            let remedy = match attribute {
                "zone" => {
                    "give every data pool a `zone`, or remove the setting; `spread.zones` only places pods".to_owned()
                }
                _ => format!("set node.attr.{name} in the `settings` of every data pool, or remove the setting"),
            };
            let rule = "name only attributes that every data member has, because the others get no shards";
            reader.fault(found.node.at, &found.path, FaultKind::Conflict, name, rule, &remedy);
        }
    }
}

fn stores_shards(pool: &Found<'_>) -> bool {
    let roles = roles_of(pool);
    roles.is_empty() || roles.iter().any(|role| role.starts_with("data"))
}

fn has_attribute(spec: &Found<'_>, pool: &Found<'_>, attribute: &str) -> bool {
    match attribute {
        "pool" => true,
        "zone" => pool.find("zone").is_some(),
        // Sources that are not in the spec may set any other.
        _ if spec.find("envFrom").is_some() || spec.node.scalar_at("checkSettings").as_deref() == Some("false") => true,
        _ => {
            let sources =
                [given::variables(spec), given::settings(spec, "settings"), given::settings(pool, "settings")];
            sources.iter().flatten().any(|given| given.name == format!("node.attr.{attribute}"))
        }
    }
}

/// OpenSearch 3 gave the role `search` a new meaning, and the old one to `warm`.
pub(super) fn roles(reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
    let is_2 = version.split('.').next() == Some("2");
    for pool in pools(spec) {
        let (Some(found), roles) = (pool.find("roles"), roles_of(&pool)) else { continue };
        let has = |role: &str| roles.iter().any(|own| own == role);
        let mixes_search = has("search") && roles.len() > 1;
        if mixes_search && is_2 {
            warnings.push(format!(
                "{} combines search with other roles, with which OpenSearch 3 does not start. Roles are immutable, so \
                 replace this pool before you upgrade",
                found.path
            ));
        } else if mixes_search {
            let remedy = "give search a pool of its own. In a running cluster, replace the pool before you upgrade";
            reader.beyond(&found, "have the role search only alone, or OpenSearch 3 does not start", remedy);
        }
        if is_2 && roles == ["warm"] {
            let remedy = "for searchable snapshots, use a pool with the role search";
            reader.beyond(&found, "not be only warm, which OpenSearch 2 does not know", remedy);
        } else if is_2 && has("warm") {
            warnings.push(format!("{} has the role warm, which has no effect before OpenSearch 3", found.path));
        }
    }
}
