//! The server's settings: which of them the pilot manages, and which need a restart.

use super::PROFILE;
use crate::profile::rules::matches;
use std::fmt;

/// The settings that the pilot sets or forbids. A final `*` stands for any ending.
pub(super) const OWNED: &[&str] = &[
    "allow_alter_system",
    "archive_cleanup_command",
    "archive_command",
    "archive_library",
    "archive_mode",
    "archive_timeout",
    "config_file",
    "data_directory",
    "data_sync_retry",
    "external_pid_file",
    "fsync",
    "full_page_writes",
    "hba_file",
    "hot_standby",
    "hot_standby_feedback",
    "ident_file",
    "idle_replication_slot_timeout",
    "include",
    "include_dir",
    "include_if_exists",
    "listen_addresses",
    "logging_collector",
    "port",
    "primary_conninfo",
    "primary_slot_name",
    "recovery_end_command",
    "recovery_min_apply_delay",
    "recovery_target*",
    "restart_after_crash",
    "restore_command",
    "ssl",
    "ssl_ca_file",
    "ssl_cert_file",
    "ssl_key_file",
    "ssl_passphrase_command*",
    "sync_replication_slots",
    "synchronized_standby_slots",
    "synchronous_standby_names",
    "unix_socket_*",
    "wal_level",
    "wal_log_hints",
    "wal_receiver_create_temp_slot",
    "wal_receiver_status_interval",
    "wal_recycle",
    "wal_retrieve_retry_interval",
];

/// The settings of extensions that a reload applies. The chart's `_postgresql.tpl` has the same pattern.
const RELOADED_EXTENSIONS: &str =
    r"(auto_explain|pg_trgm|pgaudit|plpgsql|postgres_fdw)\..*|pg_stat_statements\.(save|track.*)";

/// Whether the pilot sets or forbids this setting. Case does not matter.
pub fn is_owned(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    OWNED.iter().any(|owned| match owned.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => name == *owned,
    })
}

/// Whether a server of this major version, such as `18`, applies a setting only when it starts.
///
/// An unknown setting counts as such, because an extension may define it that way.
pub fn needs_restart(name: &str, major: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let catalog = PROFILE.rules.catalogs.iter().find(|(version, _)| *version == major);
    let start = format!("{name}: ");
    match catalog.and_then(|(_, text)| text.lines().find(|line| line.starts_with(&start))) {
        Some(line) => line.ends_with(" static"),
        None => !matches(RELOADED_EXTENSIONS, &name),
    }
}

/// Whether this has the form of a setting's name in a configuration file.
pub(super) fn is_name(name: &str) -> bool {
    matches(r"[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z_][A-Za-z0-9_]*)?", name)
}

/// One setting of the server. It is displayed as a line of `postgresql.conf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The name in lower case.
    pub name: String,
    /// The value without quotes or escapes.
    pub value: String,
}

impl Setting {
    /// A setting whose name may have capitals.
    pub fn new(name: &str, value: &str) -> Self {
        Self { name: name.to_ascii_lowercase(), value: value.to_owned() }
    }

    /// Whether this is `include`, `include_if_exists` or `include_dir`, whose value is a path.
    pub fn is_include(&self) -> bool {
        ["include", "include_if_exists", "include_dir"].contains(&self.name.as_str())
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let escaped = self.value.replace('\\', r"\\").replace('\'', "''").replace('\n', r"\n").replace('\r', r"\r");
        write!(f, "{} = '{escaped}'", self.name)
    }
}
