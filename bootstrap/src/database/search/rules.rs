//! The images and settings that OpenSearch and Elasticsearch cannot start with under a pilot.

use crate::database::rules::Rules;
use crate::manifest::node::NodeExt;
use policies::file::Node;

pub(super) const OPENSEARCH: Rules = Rules {
    foreign_images: ".*(bitnami|opendistro).*",
    tags: r"2|(2\.19|3)(\..*)?",
    cluster_name_setting: "cluster.name",
    stock_cluster_name: "docker-cluster",
    ignored_settings: &[
        (r"(http|transport)\.host|network\.(bind_|publish_)?host|node\.name|path\.data", ".*"),
        (r"discovery\.seed_hosts|cluster\.initial_(master|cluster_manager)_nodes", ".*"),
        (r"http\.port", "9200"),
        (r"transport\.port", "9300"),
    ],
    invalid_settings: r"xpack\..*|index\.(number_of_.*|refresh_interval)",
    fixed_heap: true,
    catalogs: &[("2", include_str!("../../../chart/settings/opensearch-2.yaml"))],
};

pub(super) const ELASTICSEARCH: Rules = Rules {
    tags: r"8|(8\.19|9)(\..*)?",
    invalid_settings: r"(plugins\.security|discovery\.zen)\..*|node\.(ingest|ml)|index\.(number_of_.*|refresh_interval)",
    catalogs: &[("8", include_str!("../../../chart/settings/elasticsearch-8.yaml"))],
    ..OPENSEARCH
};

/// Drops the switch for security if it agrees with `spec.tls`.
pub(super) fn drop_security_switch(spec: &mut Node) -> Vec<String> {
    let (is_secure, mut dropped) = (spec.find("tls").is_some(), Vec::new());
    let Some(settings) = spec.find_mut("settings") else { return dropped };
    for (switch, value) in [("xpack.security.enabled", is_secure), ("plugins.security.disabled", !is_secure)] {
        settings.retain(|name, node| {
            let agrees = name == switch && node.scalar() == Some(value.to_string());
            dropped.extend(agrees.then(|| name.to_owned()));
            !agrees
        });
    }
    dropped
}
