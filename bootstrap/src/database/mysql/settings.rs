//! The server's options, and which of them the pilot manages.

use crate::profile::rules::matches;
use std::fmt;

/// The options that the pilot sets or forbids. A final `*` stands for any ending.
pub(super) const OWNED: &[&str] = &[
    "admin_address",
    "admin_port",
    "admin_ssl*",
    "auto_generate_certs",
    "basedir",
    "bind_address",
    "binlog_do_db",
    "binlog_encryption",
    "binlog_expire_logs_auto_purge",
    "binlog_format",
    "binlog_ignore_db",
    "chroot",
    "clone",
    "clone_ssl_*",
    "clone_valid_donor_list",
    "daemonize",
    "datadir",
    "defaults_*",
    "enforce_gtid_consistency",
    "grant_tables",
    "group_replication",
    "group_replication_advertise_recovery_endpoints",
    "group_replication_autorejoin_tries",
    "group_replication_bootstrap_group",
    "group_replication_clone_threshold",
    "group_replication_communication_stack",
    "group_replication_enforce_update_everywhere_checks",
    "group_replication_exit_state_action",
    "group_replication_force_members",
    "group_replication_group_name",
    "group_replication_group_seeds",
    "group_replication_gtid_assignment_block_size",
    "group_replication_ip_allowlist",
    "group_replication_local_address",
    "group_replication_recovery_get_public_key",
    "group_replication_recovery_public_key_path",
    "group_replication_recovery_ssl_*",
    "group_replication_recovery_use_ssl",
    "group_replication_single_primary_mode",
    "group_replication_ssl_mode",
    "group_replication_start_on_boot",
    "group_replication_tls_source",
    "group_replication_view_change_uuid",
    "gtid_mode",
    "init_file",
    "initialize*",
    "innodb_data_home_dir",
    "innodb_directories",
    "innodb_doublewrite_dir",
    "innodb_flush_log_at_trx_commit",
    "innodb_log_group_home_dir",
    "innodb_read_only",
    "innodb_undo_directory",
    "log_bin",
    "log_bin_index",
    "log_error",
    "log_replica_updates",
    "log_slave_updates",
    "networking",
    "no_defaults",
    "offline_mode",
    "performance_schema",
    "persisted_globals_load",
    "pid_file",
    "plugin_load",
    "port",
    "read_only",
    "relay_log",
    "relay_log_index",
    "replica_preserve_commit_order",
    "replica_skip_errors",
    "replica_start",
    "replicate_*",
    "report_host",
    "report_port",
    "require_secure_transport",
    "server_id",
    "slave_preserve_commit_order",
    "slave_skip_errors",
    "slave_start",
    "socket",
    "ssl",
    "ssl_ca",
    "ssl_capath",
    "ssl_cert",
    "ssl_key",
    "super_read_only",
    "sync_binlog",
    "user",
];

/// The options whose value is a list with commas. The server keeps only the last of several lines.
pub(super) const JOINED: &str = "(loose_)?(sql_mode|log_output|optimizer_(switch|trace|trace_features)|myisam_recover_options|\
                                 (admin_|group_replication_recovery_)?tls_version|disabled_storage_engines|\
                                 (protocol|group_replication_recovery)_compression_algorithms|authentication_policy|\
                                 session_track_system_variables|log_error_suppression_list|innodb_monitor_enable|\
                                 (replica|slave)_type_conversions)";

/// What may precede an option's name. The chart's `_mysql.tpl` has the same list.
const MODIFIERS: [&str; 5] = ["loose_", "skip_", "disable_", "enable_", "maximum_"];

/// Whether the pilot sets or forbids this option, in any spelling that the server accepts, such as `loose-skip-log-bin`.
pub fn is_owned(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('-', "_");
    let mut rest = name.as_str();
    while let Some(shorter) = MODIFIERS.iter().find_map(|modifier| rest.strip_prefix(*modifier)) {
        rest = shorter;
    }
    OWNED.iter().any(|owned| owned.strip_suffix('*').map_or(rest == *owned, |start| rest.starts_with(start)))
}

/// Whether this has the form of an option's name.
pub(super) fn is_name(name: &str) -> bool {
    matches("[a-z][-a-z0-9_.]*", name)
}

/// One option of the server. It is displayed as a line of an option file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The name, with underscores in place of dashes.
    pub name: String,
    /// The value without quotes or escapes, unless the option stands alone.
    pub value: Option<String>,
}

impl Setting {
    /// An option whose name may have dashes.
    pub fn new(name: &str, value: Option<&str>) -> Self {
        Self { name: name.replace('-', "_"), value: value.map(str::to_owned) }
    }

    /// The name without `loose_`.
    pub fn variable(&self) -> &str {
        self.name.trim_start_matches("loose_")
    }

    /// The value. An option that stands alone is turned on.
    pub(super) fn text(&self) -> &str {
        self.value.as_deref().unwrap_or("ON")
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        match &self.value {
            None => f.write_str(name),
            Some(value) if matches("[-A-Za-z0-9_.,/:+]+", value) => write!(f, "{name}={value}"),
            Some(value) => {
                let escaped = value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").replace('\r', r"\r");
                write!(f, "{name}=\"{escaped}\"")
            }
        }
    }
}
