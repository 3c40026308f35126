//! The images that a pilot cannot run, and what asks for passwords or TLS.

use crate::profile::Protection;
use crate::profile::cautions::{Capacity, Cautions, Size};
use crate::profile::requests::Request;
use crate::profile::rules::{Harmful, Rules};

const OFF: &str = "(?i)|0|no|false|disabled";

/// The variables belong to the scripts of the official image and of others, which the pilot does not run.
const REQUESTS: &[Request] = &[
    Request { names: r"MONGO(DB)?_(\w+_)?(TLS|SSL)(_\w+)?", unless: OFF, needs: Protection::ClientTls },
    Request {
        names: r"MONGO(DB)?_(\w+_)?(PASS|PASSWORDS?|KEY|KEYFILE|INITDB_ROOT_USERNAME)(_FILE)?",
        unless: "",
        needs: Protection::Passwords,
    },
    Request { names: r"(MONGO(DB)?_)?AUTH(_ENABLED)?", unless: OFF, needs: Protection::Passwords },
    Request { names: "ALLOW_EMPTY_PASSWORD", unless: "(?i)yes|true|1", needs: Protection::Passwords },
    Request {
        names: r"security\.(authorization|keyFile|clusterAuthMode|transitionToAuth|clusterIpSource\w+|(ldap|sasl)\..*)",
        unless: OFF,
        needs: Protection::Passwords,
    },
    Request {
        names: r"setParameter\.(authenticationMechanisms|clusterAuthMode)",
        unless: "",
        needs: Protection::Passwords,
    },
    Request {
        names: r"net\.(tls|ssl)(\..*)?|setParameter\.(tls|ssl)Mode",
        unless: "disabled",
        needs: Protection::ClientTls,
    },
];

const CAUTIONS: Cautions = Cautions {
    unlisted: r"setParameter\.featureFlag.*",
    risky: &[Harmful {
        names: r"auditLog\.destination",
        unless: "",
        rule: "be omitted, because the official image has no audit log, and does not start with it",
        remedy: "remove auditLog, unless your image has it",
    }],
    directories: r"setParameter\.(diagnosticDataCollectionDirectoryPath|trafficRecordingDirectory|backtraceLogFile)",
    sizes: &[
        Size {
            names: r"storage\.wiredTiger\.engineConfig\.cacheSizeGB",
            unit: 1 << 30,
            of: Capacity::Memory,
            percent: 80,
        },
        Size { names: r"replication\.oplogSizeMB", unit: 1 << 20, of: Capacity::Volume, percent: 50 },
    ],
    ..Cautions::NONE
};

pub(super) const RULES: Rules = Rules {
    // Any other image works if it has `mongod` in its PATH.
    foreign_images: ".*mongodb-(agent|atlas|enterprise-database).*",
    tags: r"7|7\.0(\..*)?|8(\..*)?",
    cluster_name_setting: "replication.replSetName",
    stock_cluster_name: "",
    ignored_settings: &[
        (
            r"storage\.dbPath|systemLog\.(destination|path|logAppend|logRotate)|processManagement\.(fork|pidFilePath)",
            ".*",
        ),
        (r"storage\.engine", "wiredTiger"),
        (r"net\.port", "27017"),
        (r"net\.bindIp", r"0\.0\.0\.0"),
        (r"net\.bindIpAll", "true"),
    ],
    // A name without a dot is either a section or misplaced.
    invalid_settings: "[^.]*",
    fixed_heap: false,
    requests: REQUESTS,
    security_remedy: "set `authentication` for passwords and `tls` for encryption. Both can be set only when the cluster is \
                      created",
    harmful: &[
        Harmful {
            names: r"setParameter\.authenticationMechanisms",
            unless: "(.*,)?SCRAM-SHA-256(,.*)?",
            rule: "include SCRAM-SHA-256, with which the pilots log in",
            remedy: "add it to the list",
        },
        Harmful {
            names: r"storage\.journal\.enabled",
            unless: "",
            rule: "be omitted, because MongoDB 7.0 and later always have a journal and reject this setting",
            remedy: "remove it",
        },
    ],
    cautions: CAUTIONS,
    written_paths: None,
    jvm_variable: "",
    backup_plugins: &[],
    operators: &[
        ("psmdb.percona.com", "Percona's operator for MongoDB"),
        ("mongodbcommunity.mongodb.com", "MongoDB's community operator"),
        ("mongodb.com", "MongoDB's enterprise operator"),
    ],
    operator_fields: "the replica set's size is `members`, its configuration is `settings`, and certificates are `tls`",
    catalogs: &[
        ("7", include_str!("../../../chart/settings/mongodb-7.yaml")),
        ("8", include_str!("../../../chart/settings/mongodb-8.yaml")),
    ],
};
