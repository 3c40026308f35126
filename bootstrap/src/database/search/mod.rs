//! OpenSearch and Elasticsearch: their profiles, and the spec that `OpenSearchCluster` and `ElasticsearchCluster` share.

mod adoption;
mod check;
mod client;
mod declared;
mod discovery;
mod inject;
mod pools;
mod read;
mod render;
mod roles;
mod rules;
mod security;
mod settings;
mod spec;
mod status;

pub use settings::{OWNED, is_name as is_setting_name, is_owned};

use super::{Database, Port, Profile, REGISTRY, Versions};
use crate::profile::{PoolKind, Rendering};

/// The port for clients.
pub const HTTP_PORT: u16 = 9200;
/// The port for traffic between members.
pub const TRANSPORT_PORT: u16 = 9300;

/// The profile of OpenSearch.
pub static OPENSEARCH: Profile = Profile {
    name: "opensearch",
    title: "OpenSearch",
    family: FAMILY,
    kind: "OpenSearchCluster",
    plural: "opensearchclusters",
    status_resource: "opensearchclusters/status",
    short_name: "osc",
    image: "opensearchproject/opensearch",
    versions: Versions {
        default: "2.19.6",
        pattern: r"^(2\.19|3\.[0-9]{1,3})\.[0-9]{1,3}$",
        description: "a 2.19 or 3.x release, such as 2.19.6",
    },
    user: 1000,
    group: 1000,
    read_only_root: false,
    grace: GRACE,
    data_dir: "/usr/share/opensearch/data",
    // The server reads files only below its configuration directory.
    tls_dir: Some("/usr/share/opensearch/config/pilot-tls"),
    volume_contents: "translog and cluster metadata",
    backs_up_itself: true,
    client_port: HTTP,
    client_protocol: "HTTP",
    peer_port: TRANSPORT,
    config_file: "opensearch.yml",
    reserved_settings: &OWNED,
    name_variables: [&["cluster.name"], &[], &[]],
    roles: &["cluster_manager", "data", "ingest", "ml", "remote_cluster_client", "search", "warm", pools::COORDINATING],
    pool_noun: "pool",
    pools_field: "pools",
    pools_guide: GUIDE,
    has_primary: false,
    rendering: Rendering::PLAIN,
    security: client::SECURITY,
    rules: rules::OPENSEARCH,
    pool_kind: PoolKind::Independent,
    registry: &REGISTRY,
};

/// The profile of Elasticsearch.
pub static ELASTICSEARCH: Profile = Profile {
    name: "elasticsearch",
    title: "Elasticsearch",
    family: FAMILY,
    kind: "ElasticsearchCluster",
    plural: "elasticsearchclusters",
    status_resource: "elasticsearchclusters/status",
    short_name: "esc",
    image: "docker.elastic.co/elasticsearch/elasticsearch",
    versions: Versions {
        default: "8.19.21",
        pattern: r"^(8\.19|9\.[0-9]{1,3})\.[0-9]{1,3}$",
        description: "an 8.19 or 9.x release, such as 8.19.21",
    },
    user: 1000,
    group: 0,
    read_only_root: false,
    grace: GRACE,
    data_dir: "/usr/share/elasticsearch/data",
    // The server reads files only below its configuration directory.
    tls_dir: Some("/usr/share/elasticsearch/config/pilot-tls"),
    volume_contents: "translog and cluster metadata",
    backs_up_itself: true,
    client_port: HTTP,
    client_protocol: "HTTP",
    peer_port: TRANSPORT,
    config_file: "elasticsearch.yml",
    reserved_settings: &OWNED,
    name_variables: [&["cluster.name", "ES_SETTING_CLUSTER_NAME"], &[], &[]],
    roles: &[
        "master",
        "data",
        "data_content",
        "data_hot",
        "data_warm",
        "data_cold",
        "data_frozen",
        "ingest",
        "ml",
        "remote_cluster_client",
        "transform",
        pools::COORDINATING,
    ],
    pool_noun: "pool",
    pools_field: "pools",
    pools_guide: GUIDE,
    has_primary: false,
    rendering: Rendering::PLAIN,
    security: client::SECURITY,
    rules: rules::ELASTICSEARCH,
    pool_kind: PoolKind::Independent,
    registry: &REGISTRY,
};

pub(super) static OPENSEARCH_DATABASE: Database =
    Database { profile: &OPENSEARCH, resource: &OPENSEARCH_PRODUCT, injection: &OPENSEARCH_PRODUCT };

pub(super) static ELASTICSEARCH_DATABASE: Database =
    Database { profile: &ELASTICSEARCH, resource: &ELASTICSEARCH_PRODUCT, injection: &ELASTICSEARCH_PRODUCT };

const FAMILY: &str = "search";
const GUIDE: &str = "docs/databases/search/configure.md";
const HTTP: Port = Port { name: "http", number: HTTP_PORT };
const TRANSPORT: Port = Port { name: "transport", number: TRANSPORT_PORT };
/// A member that is scaled in moves its shards away within the grace period.
const GRACE: u64 = 600;

static OPENSEARCH_PRODUCT: Product = Product {
    profile: &OPENSEARCH,
    oldest: (2, 19),
    security_off: &[("DISABLE_SECURITY_PLUGIN", "true"), ("plugins.security.disabled", "true")],
    // The image's demo configuration enables it.
    https: ("plugins.security.ssl.http.enabled", true),
    manager_role: "cluster_manager",
};

static ELASTICSEARCH_PRODUCT: Product = Product {
    profile: &ELASTICSEARCH,
    oldest: (8, 19),
    security_off: &[("xpack.security.enabled", "false")],
    https: ("xpack.security.http.ssl.enabled", false),
    manager_role: "master",
};

/// What differs between the two servers beyond their profiles. It implements the profiles' traits.
struct Product {
    profile: &'static Profile,
    /// The oldest supported major and minor version. Every release of the next major version is supported too.
    oldest: (u32, u32),
    /// The variables and settings that disable security in the official image, where it is enabled by default.
    security_off: &'static [(&'static str, &'static str)],
    /// The setting that enables HTTPS, and its value in the official image if security is enabled.
    https: (&'static str, bool),
    /// The role of members that can be elected to manage the cluster.
    manager_role: &'static str,
}

impl Product {
    fn supports(&self, major: u32, minor: u32) -> bool {
        (major, minor) == self.oldest || major == self.oldest.0 + 1
    }
}
