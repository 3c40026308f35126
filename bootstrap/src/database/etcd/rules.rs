//! The images that a pilot cannot run, and what asks for passwords or TLS.

use crate::profile::Protection;
use crate::profile::cautions::{Capacity, Cautions, Size};
use crate::profile::requests::Request;
use crate::profile::rules::{Harmful, Rules};

const OFF: &str = "(?i)|0|f|false";
const PLAIN_URLS: &str = "(http://[^,]*,?)*";

const REQUESTS: &[Request] = &[
    // These two belong to Bitnami's image, whose scripts the pilot does not run.
    Request { names: "ETCD_ROOT_PASSWORD(_FILE)?", unless: "", needs: Protection::Passwords },
    Request { names: "ALLOW_NONE_AUTHENTICATION", unless: "(?i)yes|true|1", needs: Protection::Passwords },
    Request {
        names: "(?i)(ETCD_(CFG_)?)?peer.(auto.tls|client.cert.auth|(client.)?(cert|key).file|(trusted.)?ca.file)",
        unless: OFF,
        needs: Protection::InternodeTls,
    },
    Request {
        names: "(?i)(ETCD_(CFG_)?)?(auto.tls|client.cert.auth|(client.)?(cert|key).file|(trusted.)?ca.file)",
        unless: OFF,
        needs: Protection::ClientTls,
    },
    Request { names: "ETCD_(LISTEN|INITIAL_ADVERTISE)_PEER_URLS", unless: PLAIN_URLS, needs: Protection::InternodeTls },
    Request { names: "ETCD_(LISTEN|ADVERTISE)_CLIENT_URLS", unless: PLAIN_URLS, needs: Protection::ClientTls },
];

const CAUTIONS: Cautions = Cautions {
    unlisted: "experimental-.*",
    directories: "log-outputs",
    // A defragmentation or a backup needs room for a second copy.
    sizes: &[Size { names: "quota-backend-bytes", unit: 1, of: Capacity::Volume, percent: 50 }],
    ..Cautions::NONE
};

pub(super) const RULES: Rules = Rules {
    // Any other image works if it has `etcd` and `etcdutl` in its PATH.
    foreign_images: ".*gardener.*",
    tags: r"3|3\.[4-7](\..*)?",
    cluster_name_setting: "initial-cluster-token",
    stock_cluster_name: "etcd-cluster",
    ignored_settings: &[],
    invalid_settings: "",
    fixed_heap: false,
    requests: REQUESTS,
    security_remedy: "set `authentication` for passwords and `tls` for encryption. `tls.internode` can be set only when the \
                      cluster is created",
    harmful: &[Harmful {
        names: "enable-v2|ETCD_ENABLE_V2",
        unless: OFF,
        rule: "be false, because no backup or recovery has the keys of the v2 API",
        remedy: "move those keys and their clients to the v3 API first",
    }],
    cautions: CAUTIONS,
    written_paths: None,
    jvm_variable: "",
    backup_plugins: &[],
    operators: &[
        ("druid.gardener.cloud", "etcd-druid"),
        ("operator.etcd.io", "the etcd project's operator"),
        ("etcd.database.coreos.com", "CoreOS's etcd operator"),
    ],
    operator_fields: "size or replicas is `members`, etcd's flags are `settings`, and certificates are `tls`",
    catalogs: &[("3", include_str!("../../../chart/settings/etcd-3.yaml"))],
};
