//! The images that a pilot cannot run, what requests TLS, and the settings that replication cannot work with.

use crate::profile::Protection;
use crate::profile::cautions::{Capacity, Cautions, Connections, Size};
use crate::profile::requests::Request;
use crate::profile::rules::{Harmful, Rules};

const OFF: &str = "(?i)|0|off|no?|f(alse)?|disabled?";

/// Passwords are always on, so only TLS can be missing.
const REQUESTS: &[Request] = &[
    Request { names: "ssl|ssl_(ca|cert|crl|key)_file|ssl_crl_dir", unless: OFF, needs: Protection::ClientTls },
    Request { names: r"POSTGRES(QL)?_(\w+_)?(TLS|SSL)(_\w+)?", unless: OFF, needs: Protection::ClientTls },
];

/// The managed settings whose loss takes nothing from clients.
const REPLACED: &[(&str, &str)] = &[
    ("(?i)data_directory|external_pid_file|unix_socket_.*|logging_collector", ".*"),
    ("(?i)wal_level|wal_log_hints|hot_standby(_feedback)?|sync_replication_slots|archive_timeout", ".*"),
    ("(?i)fsync|full_page_writes|restart_after_crash|allow_alter_system", ".*"),
    ("(?i)wal_receiver_status_interval|wal_recycle|wal_retrieve_retry_interval", ".*"),
    ("(?i)listen_addresses", r"\*|(0\.0\.0\.0|::)(, *(0\.0\.0\.0|::))?"),
    ("(?i)port", "5432"),
    ("(?i)archive_mode|data_sync_retry|ssl", "(?i)0|off|no|false"),
    ("(?i)recovery_target_timeline", "latest"),
];

const HARMFUL: &[Harmful] = &[
    Harmful {
        names: "checkpoint_segments|db_user_namespace|force_parallel_mode|old_snapshot_threshold|promote_trigger_file|stats_temp_directory|vacuum_defer_cleanup_age|wal_keep_segments",
        unless: "",
        rule: "be omitted, because it is obsolete, and PostgreSQL 17 and later do not start with it",
        remedy: "remove it",
    },
    Harmful {
        names: "max_wal_senders|max_replication_slots",
        unless: "[1-9][0-9]+",
        rule: "be at least 10, because standbys, clones and the archive each need their own",
        remedy: "remove it",
    },
    Harmful {
        names: "max_slot_wal_keep_size",
        unless: "[1-9].*",
        rule: "be above 0, because slots must keep some WAL, and must not fill the volume",
        remedy: "remove it for a share of the volume",
    },
    Harmful {
        names: "password_encryption",
        unless: "(?i)scram-sha-256",
        rule: "be scram-sha-256, because clients authenticate with SCRAM",
        remedy: "remove it",
    },
    Harmful {
        names: "default_transaction_read_only",
        unless: OFF,
        rule: "be off, because clients with several hosts would find no primary",
        remedy: "set it for single roles with ALTER ROLE",
    },
    Harmful {
        names: "POSTGRES_HOST_AUTH_METHOD",
        unless: "|scram-sha-256|md5|password",
        rule: "require a password, because passwords are always on",
        remedy: "give your clients passwords, and remove it. On a running server, also replace `trust` in pg_hba.conf",
    },
    Harmful {
        names: "POSTGRES_INITDB_WALDIR",
        unless: "",
        rule: "be omitted, because a member's WAL must be in its data directory",
        remedy: "remove it for a new cluster. If the server has data, load a dump into a new cluster",
    },
    Harmful {
        names: "PGPORT",
        unless: "|5432",
        rule: "be 5432, which is the port of every member",
        remedy: "remove it together with any other targetPort in your Services",
    },
];

const CAUTIONS: Cautions = Cautions {
    risky: &[Harmful {
        names: "io_method",
        unless: "(?i)worker|sync",
        rule: "not be io_uring, which the seccomp profile RuntimeDefault of current container runtimes blocks, so that the \
               server does not start",
        remedy: "remove it, unless your pods' profile allows io_uring",
    }],
    sizes: &[
        Size { names: "shared_buffers|wal_buffers", unit: 8 << 10, of: Capacity::Memory, percent: 75 },
        Size {
            names: "(maintenance_|autovacuum_|logical_decoding_)?work_mem",
            unit: 1 << 10,
            of: Capacity::Memory,
            percent: 50,
        },
        Size {
            names: "(max|min)_wal_size|(max_slot_)?wal_keep_size",
            unit: 1 << 20,
            of: Capacity::Volume,
            percent: 50,
        },
    ],
    reserved_users: "postgres|public|none|template[01]|pilotmesh_supervisor|pg_.*|/.*",
    has_one_owner: true,
    connections: Some(Connections { setting: "max_connections", default: 100, reserved: 10 }),
    ..Cautions::NONE
};

pub(super) const RULES: Rules = Rules {
    foreign_images: ".*(bitnami|cloudnative-pg|crunchy|enterprisedb|kartoza|percona|rhel[0-9]+/|sclorg/|spilo|timescaledb-ha).*",
    tags: r"15(\.(1[3-9]|[2-9][0-9]))?|16(\.(9|[1-9][0-9]))?|1[78](\..*)?",
    cluster_name_setting: "",
    stock_cluster_name: "",
    ignored_settings: REPLACED,
    // The settings of an extension have a dot.
    invalid_settings: "[^.]+",
    fixed_heap: false,
    requests: REQUESTS,
    security_remedy: "remove `secure: false`, or set `tls`",
    harmful: HARMFUL,
    cautions: CAUTIONS,
    written_paths: None,
    jvm_variable: "",
    backup_plugins: &[],
    operators: &[
        ("postgresql.cnpg.io", "CloudNativePG"),
        ("acid.zalan.do", "Zalando's operator for PostgreSQL"),
        ("postgres-operator.crunchydata.com", "Crunchy Data's operator for PostgreSQL"),
        ("pgv2.percona.com", "Percona's operator for PostgreSQL"),
        ("stackgres.io", "StackGres"),
    ],
    operator_fields: "instances or numberOfInstances is `members`, parameters are `settings`, pg_hba is `hba`, and \
                      certificates are `tls`",
    catalogs: &[
        ("15", include_str!("../../../chart/settings/postgresql-15.yaml")),
        ("16", include_str!("../../../chart/settings/postgresql-16.yaml")),
        ("17", include_str!("../../../chart/settings/postgresql-17.yaml")),
        ("18", include_str!("../../../chart/settings/postgresql-18.yaml")),
    ],
};
