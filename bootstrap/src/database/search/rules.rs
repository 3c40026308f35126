//! The images and settings that OpenSearch and Elasticsearch cannot start with under a pilot.

use crate::manifest::node::NodeExt;
use crate::profile::Protection;
use crate::profile::cautions::Cautions;
use crate::profile::requests::Request;
use crate::profile::rules::{Harmful, Rules};
use policies::policy::file::Node;

const OFF: &str = "(?i)|false|no";

/// Both servers share the table: a user who writes the other's name for a password wants one too.
const REQUESTS: &[Request] = &[
    Request {
        names: r"(?i)DISABLE_(SECURITY_PLUGIN|INSTALL_DEMO_CONFIG)|(opensearch\.)?(plugins[._]|opendistro_)security[._]disabled",
        unless: "(?i)|true",
        needs: Protection::Passwords,
    },
    Request {
        names: r"(?i)(es_setting_|es\.|opensearch\.)?((xpack|plugins)[._]|opendistro_)security[._](http[._]ssl|ssl[._]http)[._]enabled|(ELASTIC|OPEN)SEARCH_ENABLE_REST_TLS",
        unless: OFF,
        needs: Protection::ClientTls,
    },
    Request {
        names: r"(?i)(es_setting_|es\.|opensearch\.)?((xpack|plugins)[._]|opendistro_)security[._].*|(ELASTIC|OPEN)SEARCH_ENABLE_SECURITY",
        unless: OFF,
        needs: Protection::Passwords,
    },
    Request {
        names: r"(ELASTIC|ELASTICSEARCH|OPENSEARCH)_((INITIAL_)?ADMIN_)?PASSWORD(_FILE)?|bootstrap\.password",
        unless: "",
        needs: Protection::Passwords,
    },
    Request {
        names: r"/usr/share/(open|elastic)search/config/(opensearch-security(/.*)?|users|users_roles|(roles|role_mapping)\.yml)",
        unless: "",
        needs: Protection::Passwords,
    },
];

const HARMFUL: &[Harmful] = &[
    Harmful {
        names: r"bootstrap\.memory_lock|ES_SETTING_BOOTSTRAP_MEMORY__LOCK",
        unless: "|false",
        rule: "be false, because the server stops if it cannot lock its memory, which a restricted pod does not allow",
        remedy: "remove it; Kubernetes gives pods no swap by default",
    },
    Harmful {
        names: r"(?i).*security[._](http[._]ssl[._]client_+authentication|ssl[._]http[._]clientauth_+mode)",
        unless: "(?i)|none|optional",
        rule: "not require client certificates, because the pilot would turn that off",
        remedy: "remove it, and check the certificates in a proxy in front of the cluster",
    },
    Harmful {
        names: "(ES|OPENSEARCH)_PATH_CONF",
        unless: "|/usr/share/(open|elastic)search/config/?",
        rule: "be absent, because the pilot checks and writes the configuration in the image's own directory",
        remedy: "remove it, and move that directory's settings to `settings`, `authentication` and `tls`",
    },
    // The only index settings that a node accepts.
    Harmful {
        names: r"index\.(codec|store\.).*|ES_SETTING_INDEX_(CODEC|STORE_).*",
        unless: ".*",
        rule: "",
        remedy: "",
    },
    Harmful {
        names: r"index\..*|ES_SETTING_INDEX_.*",
        unless: "",
        rule: "be set on an index, because the server refuses it anywhere else",
        remedy: "move it to an index template",
    },
    Harmful {
        names: r"path\.(logs|repo|shared_data)|ES_SETTING_PATH_(LOGS|REPO|SHARED__DATA)",
        unless: "|[^/].*|/(tmp|usr/share/(open|elastic)search)(/.*)?",
        rule: "be a directory that the server's user can create",
        remedy: "mount a volume there, or remove it",
    },
];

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
    invalid_settings: r"xpack\..*",
    fixed_heap: true,
    requests: REQUESTS,
    security_remedy: "set `authentication` and `tls` (with `tls.client` for HTTPS), and then remove it. A cluster that \
                      already runs without them cannot get them, so migrate its data to a new one",
    harmful: HARMFUL,
    cautions: Cautions { needs_image_user: true, ..Cautions::NONE },
    written_paths: Some(
        r"/usr/share/(open|elastic)search/config(/(opensearch-security(/(internal_users|roles|roles_mapping)\.yml)?|users|users_roles|roles\.yml|unicast_hosts\.txt))?/?",
    ),
    jvm_variable: "OPENSEARCH_JAVA_OPTS",
    backup_plugins: &[("s3://", "repository-s3"), ("gs://", "repository-gcs"), ("az://", "repository-azure")],
    operators: &[("opensearch.opster.io", "the OpenSearch operator"), ("opensearch.org", "the OpenSearch operator")],
    operator_fields: "nodePools is `pools`, general.version is `version`, general.additionalConfig is `settings`, and \
                      security needs `authentication` and `tls`",
    catalogs: &[("2", include_str!("../../../chart/settings/opensearch-2.yaml"))],
};

pub(super) const ELASTICSEARCH: Rules = Rules {
    tags: r"8|(8\.19|9)(\..*)?",
    invalid_settings: r"(plugins\.security|discovery\.zen)\..*|node\.(ingest|ml)",
    cautions: Cautions::NONE,
    jvm_variable: "ES_JAVA_OPTS",
    // The distribution includes them as modules.
    backup_plugins: &[],
    operators: &[("elasticsearch.k8s.elastic.co", "Elastic Cloud on Kubernetes (ECK)")],
    operator_fields: "nodeSets is `pools`, config is `settings`, secureSettings is `keystore`, and security, which is on by \
                      default there, needs `authentication` and `tls`",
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
