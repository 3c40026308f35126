//! The checks of pools that depend on the version and on other settings, in `pilot render` and the chart.

use super::spec::resource;
use super::{helm, template, values};
use bootstrap::cluster::Cluster;
use bootstrap::database::search::OPENSEARCH;

const ZONE: &str = "clusterSettings: {cluster.routing.allocation.awareness.attributes: zone}";
const TIER: &str = "settings: {cluster.routing.allocation.awareness: {attributes: [pool, tier]}}";

/// Gives both a cluster with dedicated managers, this second pool and these further fields. Returns the warnings.
fn check(pool: &str, fields: &str, error: Option<&str>) -> String {
    let pools = format!("pools: [{{name: a, members: 3, roles: [cluster_manager]}}, {{name: b, members: 2, {pool}}}]");
    let text = resource(&OPENSEARCH, &format!("{pools}\n{fields}")).replace("  members: 3\n", "");
    let loaded = Cluster::load(&text, "").map(|loaded| loaded.warnings.concat()).map_err(|errors| errors.to_string());
    let values = format!("{}document: true\n", values(&text));
    for result in [Some(loaded.clone()), helm().map(|helm| template(helm, "orders", &values))].into_iter().flatten() {
        match (result, error) {
            (Ok(_), None) => {}
            (Err(found), Some(error)) if found.contains(error) => {}
            (result, _) => panic!("{pool} with {fields}: {:?}", result.err()),
        }
    }
    loaded.unwrap_or_default()
}

#[test]
fn awareness_needs_its_attribute_on_every_data_pool() {
    super::spec::refused(&OPENSEARCH, ZONE, "give every data pool a `zone`");
    check("roles: [data]", ZONE, Some("give every data pool a `zone`"));
    check("roles: [data], zone: z", ZONE, None);
    check("roles: [data]", TIER, Some("set node.attr.tier"));
    check("roles: [data], settings: {node: {attr.tier: hot}}", TIER, None);
}

#[test]
fn search_and_warm_depend_on_the_version() {
    check("roles: [data, search]", "version: 3.5.0", Some("search only alone"));
    assert!(check("roles: [data, search]", "", None).contains("before you upgrade"));
    check("roles: [data, warm]", "version: 3.5.0", None);
    check("}, {name: c, members: 1, roles: [warm]", "", Some("OpenSearch 2 does not know"));
    check("}, {name: c, members: 1, roles: [search]", "version: 3.5.0", None);
}

#[test]
fn own_fields_of_a_pool_are_checked_like_the_specs() {
    for (pool, error) in [
        ("heap: 4G", "three quarters"),
        ("heap: 1M", "at least 64M"),
        ("settings: {node.roles: data}", "node.roles is managed"),
        ("settings: {action.auto_create_indx: true}", "did you mean action.auto_create_index?"),
        ("settings: {plugins.security.audit.type: debug}", "must come with `authentication`"),
        ("nodeSelector: {topology.kubernetes.io/zone: z}", "set the pool's zone instead"),
        ("tolerations: [{key: a, effect: Noschedule}]", "NoSchedule"),
    ] {
        check(pool, "", Some(error));
    }
    check("heap: 512m, resources: {limits: {memory: 1Gi}}", "heap: 3G", None);
}
