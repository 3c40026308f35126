//! The images that a pilot cannot run, what requests TLS, and the options that a group cannot work with.

use crate::profile::Protection;
use crate::profile::cautions::{Capacity, Cautions, Size};
use crate::profile::requests::Request;
use crate::profile::rules::{Harmful, Rules};

const OFF: &str = "(?i)|0|off|no|false|disabled";
const ON: &str = "(?i)1|on|true";

/// Passwords are always on, so only TLS can be missing.
const REQUESTS: &[Request] = &[
    Request {
        names: r"(loose_|enable_)*(ssl_(ca|capath|cert|key|crl|crlpath)|require_secure_transport)",
        unless: OFF,
        needs: Protection::ClientTls,
    },
    Request { names: r"MYSQL_(\w+_)?(TLS|SSL|SECURE_TRANSPORT)(_\w+)?", unless: OFF, needs: Protection::ClientTls },
];

/// The managed options whose loss changes nothing for clients. A dot also matches either separator of a name's words.
const REPLACED: &[(&str, &str)] = &[
    ("datadir|socket|pid.file|user|log.error|server.id|report.(host|port)|relay.log(.index)?", ".*"),
    ("(skip.|disable.)?log.bin|log.bin.index|binlog.format|binlog.expire.logs.auto.purge", ".*"),
    ("gtid.mode|enforce.gtid.consistency|log.(replica|slave).updates|(replica|slave).preserve.commit.order", ".*"),
    ("sync.binlog|innodb.flush.log.at.trx.commit|(skip.)?performance.schema|skip.(replica|slave).start", ".*"),
    ("basedir", "/usr/?"),
    ("port", "3306"),
    ("bind.address", r"\*|0\.0\.0\.0|::"),
    ("(super.)?read.only|require.secure.transport|skip.networking|binlog.encryption", "(?i)0|off|false"),
    ("auto.generate.certs|persisted.globals.load", ON),
];

const HARMFUL: &[Harmful] = &[
    Harmful {
        names: "default_authentication_plugin",
        unless: "",
        rule: "be omitted, because MySQL 8.4 and later do not start with it",
        remedy: "remove it. On 8.4, mysql_native_password=ON admits accounts that use the old plugin",
    },
    Harmful {
        // `bootstrap/tools/catalogs.py` writes the file.
        names: concat!(r"query_cache_\w+|skip_character_set_client_handshake|", include_str!("removed_options.txt")),
        unless: "",
        rule: "be omitted, because MySQL 8.4 and later do not start with it",
        remedy: "remove it",
    },
    Harmful {
        names: "(loose_)?default_storage_engine",
        unless: "(?i)innodb",
        rule: "be InnoDB, the only engine that Group Replication supports",
        remedy: "remove it",
    },
    Harmful {
        names: "(loose_)?sql_mode",
        // Every mode but one: of those that start with P, only PIPES_AS_CONCAT.
        unless: "(?i)(,| |[^p, ][^,]*|pi[^,]*)*",
        rule: "not have PAD_CHAR_TO_FULL_LENGTH, with which MySQL leaves each new primary read-only",
        remedy: "set that mode in the sessions that need it",
    },
    Harmful {
        names: "(loose_)?tls_version",
        unless: r"(?i).*TLSv1\.[23].*",
        rule: "include TLSv1.2 or TLSv1.3, because members always use TLS with each other",
        remedy: "remove it",
    },
    Harmful {
        names: "(loose_)?group_replication_unreachable_majority_timeout",
        unless: "[1-9][0-9]*",
        rule: "be above 0, or a member without a majority blocks clients indefinitely",
        remedy: "remove it",
    },
    Harmful {
        names: "(loose_)?innodb_force_recovery",
        unless: "0",
        rule: "be omitted, because a member in that mode cannot apply the group's transactions",
        remedy: "remove it once the data is repaired",
    },
    Harmful {
        names: r"(loose_)?(default_table_encryption|innodb_(redo|undo)_log_encrypt|keyring_\w+)",
        unless: OFF,
        rule: "be omitted, because a backup does not include the keyring",
        remedy: "use an encrypted StorageClass. Decrypt any existing tables before you remove it",
    },
];

const CAUTIONS: Cautions = Cautions {
    // The server ignores an unknown option with `loose_`. A name with a dot belongs to a component.
    unlisted: r"(loose|skip|disable|enable|maximum)_.*|.*\..*",
    directories: "(loose_)?((innodb_|(replica|slave)_load_)?tmpdir|innodb_temp_tablespaces_dir|(slow_query|general)_log_file)",
    sizes: &[
        Size {
            names: "(loose_)?(innodb_(buffer_pool|log_buffer)_size|key_buffer_size|temptable_max_ram|group_replication_message_cache_size)",
            unit: 1,
            of: Capacity::Memory,
            percent: 80,
        },
        Size { names: "(loose_)?innodb_(redo_log_capacity|log_file_size)", unit: 1, of: Capacity::Volume, percent: 50 },
    ],
    reserved_users: r"root|(mysql\.|pilotmesh_(replication|private|local)).*",
    ..Cautions::NONE
};

pub(super) const RULES: Rules = Rules {
    // Oracle's mysql/mysql-server has another entry point, and ended with 8.0, so that is also its `latest`.
    foreign_images: ".*(bitnami|mariadb|percona|sclorg/|rhel[0-9]+/|mysql-router|mysql-operator|mysql-cluster).*|\
                     (.*/)?mysql/mysql-server",
    tags: r"8|8\.4(\..*)?|9(\..*)?",
    // The pilots name the group.
    cluster_name_setting: "",
    stock_cluster_name: "",
    ignored_settings: REPLACED,
    // Any other name may belong to a plugin or a component.
    invalid_settings: r"(binlog|character|collation|default|group_replication|innodb|log|max|performance_schema|relay|replica|slow|sql|table)_\w+|mysql_native_password",
    fixed_heap: false,
    requests: REQUESTS,
    security_remedy: "remove `secure: false`, or set `tls`",
    harmful: HARMFUL,
    cautions: CAUTIONS,
    written_paths: None,
    jvm_variable: "",
    backup_plugins: &[],
    operators: &[
        ("mysql.oracle.com", "Oracle's operator for MySQL"),
        ("ps.percona.com", "Percona's operator for MySQL"),
        ("pxc.percona.com", "Percona's operator for XtraDB Cluster"),
        ("moco.cybozu.com", "MOCO"),
        ("mysql.presslabs.org", "Bitpoke's operator for MySQL"),
    ],
    operator_fields: "instances, size or replicas is `members`, my.cnf is `settings`, and certificates are `tls`",
    catalogs: &[
        ("8", include_str!("../../../chart/settings/mysql-8.yaml")),
        ("9", include_str!("../../../chart/settings/mysql-9.yaml")),
    ],
};
