//! The role that gives a declared user its access.

use crate::Product;
use crate::backup::DRILL_PREFIX;
use bootstrap::access::declared::AccessLevel;
use driver_core::accounts::Grant;
use serde_json::{Value, json};

/// The indices without a leading dot that hold the requests or documents of all users.
const SERVER_PREFIXES: [&str; 4] = ["security-auditlog-", "top_queries-", "ilm-history-", DRILL_PREFIX];
/// Clients and frameworks request these when they connect, and in their health checks.
const CONNECT: [&str; 2] = ["cluster:monitor/main", "cluster:monitor/health"];
const REFRESH: &str = "indices:admin/refresh*";
/// `all` would include clones and rollovers, whose new index Elasticsearch lets have any name.
const ELASTICSEARCH_OWNER: &[&str] = &[
    "read",
    "write",
    "view_index_metadata",
    "auto_configure",
    "create_index",
    "delete_index",
    "maintenance",
    "monitor",
    "manage_ilm",
    "indices:admin/aliases*",
    "indices:admin/analyze*",
    "indices:admin/block/*",
    "indices:admin/cache/*",
    "indices:admin/close*",
    "indices:admin/data_stream/lifecycle/*",
    "indices:admin/mapping/*",
    "indices:admin/open*",
    "indices:admin/reload_analyzers*",
    "indices:admin/settings/*",
];
/// What an owner has beyond `readWrite`. The plugin checks only the index that gets an alias, never the alias's name. So
/// this lacks `indices:admin/aliases`, and resizes and rollovers, whose request can add aliases without that permission.
const OPENSEARCH_OWNER: &[&str] = &[
    "indices_monitor",
    "indices:admin/analyze*",
    "indices:admin/block/*",
    "indices:admin/cache/*",
    "indices:admin/close*",
    "indices:admin/data_stream/create",
    "indices:admin/data_stream/delete",
    "indices:admin/delete",
    "indices:admin/flush*",
    "indices:admin/forcemerge*",
    "indices:admin/open*",
    "indices:admin/settings/*",
    "indices:admin/shards/search_shards",
];

/// Whether the name means only itself in a role, and covers none of the server's indices.
pub(super) fn is_own_prefix(name: &str) -> bool {
    let prefix = format!("{name}-");
    is_literal(name) && !SERVER_PREFIXES.iter().any(|own| own.starts_with(&prefix) || prefix.starts_with(own))
}

/// Whether a role for the database `outer` covers the indices of `inner`.
pub(super) fn includes(outer: &str, inner: &str) -> bool {
    inner.strip_prefix(outer).is_some_and(|rest| rest.starts_with('-'))
}

/// Whether the servers find no pattern or variable in the name, and a URL can have it as it is.
pub(super) fn is_literal(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|character| character.is_ascii_alphanumeric() || "-_.@".contains(character))
}

pub(super) fn body(product: Product, grant: &Grant) -> Value {
    let indices = [grant.database.clone(), format!("{}-*", grant.database)];
    match product {
        Product::OpenSearch => opensearch(&indices, grant.access),
        Product::Elasticsearch => elasticsearch(&indices, grant.access),
    }
}

fn elasticsearch(indices: &[String], access: AccessLevel) -> Value {
    let privileges: &[&str] = match access {
        AccessLevel::Owner => ELASTICSEARCH_OWNER,
        AccessLevel::ReadWrite => &["read", "view_index_metadata", "write", "auto_configure", REFRESH],
        AccessLevel::ReadOnly => &["read", "view_index_metadata"],
    };
    json!({ "cluster": CONNECT, "indices": [{ "names": indices, "privileges": privileges }] })
}

fn opensearch(indices: &[String], access: AccessLevel) -> Value {
    // A request with several parts needs a cluster permission. Each part is then checked against its index.
    let mut cluster = CONNECT.to_vec();
    cluster.extend([
        "indices:data/read/mget",
        "indices:data/read/msearch*",
        "indices:data/read/mtv",
        "indices:data/read/scroll*",
    ]);
    if access != AccessLevel::ReadOnly {
        cluster.extend(["indices:data/write/bulk", "indices:data/write/reindex"]);
    }
    let mut actions = vec![
        "read",
        "indices:admin/get",
        "indices:admin/aliases/get",
        "indices:admin/mappings/get",
        "indices:admin/data_stream/get",
        "indices:admin/validate/query*",
        "indices:monitor/settings/get",
    ];
    if access != AccessLevel::ReadOnly {
        // The plugin has no separate permission for the index that a first write creates.
        actions.extend(["write", "indices:admin/create", REFRESH]);
    }
    if access == AccessLevel::Owner {
        actions.extend(OPENSEARCH_OWNER);
    }
    json!({
        "cluster_permissions": cluster,
        "index_permissions": [{ "index_patterns": indices, "allowed_actions": actions }],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn database_includes_only_those_that_continue_with_a_dash() {
        assert!(includes("shop", "shop-eu"));
        for other in ["shop", "shop_eu", "shopping", "sho"] {
            assert!(!includes("shop", other), "{other}");
        }
    }

    #[test]
    fn prefix_that_reaches_other_indices_is_refused() {
        for name in ["", "*", "a?", "/.+/", "${user.name}", ".security", "security", "security-auditlog-2030.01.01"] {
            assert!(!is_own_prefix(name), "{name}");
        }
        assert!(!is_own_prefix("pilotmesh"), "it covers the copies of a drill");
        assert!(is_own_prefix("security-events"));
    }
}
