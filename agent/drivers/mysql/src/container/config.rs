//! The option files of the live server and of private ones. Of two lines for one option, the later counts.

use super::user_files;
use crate::launch::Launch;
use crate::relaxed;
use crate::volume::{BINARY_LOG, server_id};
use bootstrap::database::mysql::{PORT, Setting};
use std::fmt::Display;
use std::path::Path;

/// The name of the `--init-file` in a server's directory.
pub(super) const INIT_FILE: &str = "init.sql";
/// The name of the option file there.
pub(super) const OPTION_FILE: &str = "my.cnf";

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// What the user may change.
const DEFAULTS: &[&str] = &[
    "skip_name_resolve=ON",
    "host_cache_size=0",
    // Some builds have another default than the official image.
    "character_set_server=utf8mb4",
    "loose_mysqlx=OFF",
    "skip_replica_start=ON",
    "max_binlog_size=128M",
    "binlog_expire_logs_seconds=604800",
    "group_replication_member_expel_timeout=0",
    "group_replication_unreachable_majority_timeout=20",
    "group_replication_consistency=BEFORE_ON_PRIMARY_FAILOVER",
    "group_replication_message_cache_size=128M",
    "group_replication_recovery_reconnect_interval=2",
    "group_replication_components_stop_timeout=30",
];

/// Clones and backups have only InnoDB's rows. The user may change this, and a private server must replay any statement.
const ONLY_INNODB: &str = "disabled_storage_engines=MyISAM,MRG_MYISAM,MEMORY,CSV,ARCHIVE,BLACKHOLE,FEDERATED";

/// What every server needs.
const ALWAYS: &[&str] = &[
    "gtid_mode=ON",
    "enforce_gtid_consistency=ON",
    "relay_log=relay",
    "binlog_expire_logs_auto_purge=OFF",
    "plugin_load_add=group_replication.so",
    "plugin_load_add=mysql_clone.so",
    "group_replication_start_on_boot=OFF",
];

/// A member takes no client and no write until its pilot has put it into a group.
const LIVE: &[&str] = &[
    "super_read_only=ON",
    "offline_mode=ON",
    "sync_binlog=1",
    "innodb_flush_log_at_trx_commit=1",
    // Without these, the server would start even if a plugin is missing from the image.
    "group_replication=FORCE",
    "clone=FORCE",
    "group_replication_communication_stack=MYSQL",
    "group_replication_recovery_use_ssl=ON",
    "group_replication_autorejoin_tries=0",
    "group_replication_exit_state_action=OFFLINE_MODE",
    "group_replication_gtid_assignment_block_size=1",
    "group_replication_clone_threshold=9223372036854775807",
];

/// A private server changes nothing by itself, and shares the container's memory with the live one.
const PRIVATE: &[&str] = &[
    "skip_networking=ON",
    "loose_mysqlx=OFF",
    "persisted_globals_load=OFF",
    "event_scheduler=OFF",
    "skip_replica_start=ON",
    "general_log=OFF",
    "slow_query_log=OFF",
    "performance_schema=ON",
    // A server whose time zone tables are empty does not start with a named zone.
    "default_time_zone=SYSTEM",
    "max_allowed_packet=1G",
    "innodb_dedicated_server=OFF",
    "innodb_buffer_pool_size=128M",
    "innodb_buffer_pool_instances=1",
    "innodb_log_buffer_size=8M",
    "key_buffer_size=8M",
    "temptable_max_ram=16M",
    "table_open_cache=400",
    "table_definition_cache=400",
    // By default, these take more memory than the buffer pool.
    "performance_schema_digests_size=0",
    "performance_schema_error_size=0",
    "performance_schema_accounts_size=0",
    "performance_schema_hosts_size=0",
    "performance_schema_users_size=0",
    "performance_schema_max_program_instances=0",
    "performance_schema_max_thread_instances=128",
    "performance_schema_events_stages_history_size=0",
    "performance_schema_events_stages_history_long_size=0",
    "performance_schema_events_statements_history_size=0",
    "performance_schema_events_statements_history_long_size=0",
    "performance_schema_events_transactions_history_size=0",
    "performance_schema_events_transactions_history_long_size=0",
    "performance_schema_events_waits_history_size=0",
    "performance_schema_events_waits_history_long_size=0",
    "innodb_buffer_pool_load_at_startup=OFF",
    "innodb_buffer_pool_dump_at_shutdown=OFF",
    "auto_generate_certs=OFF",
    "caching_sha2_password_auto_generate_rsa_keys=OFF",
    "loose_sha256_password_auto_generate_rsa_keys=OFF",
];

/// The lines of an option file.
pub(super) struct Options(Vec<String>);

impl Options {
    /// The pilot's defaults.
    fn new(launch: &Launch) -> Self {
        let mut options = Self(Vec::new());
        if rustix::process::geteuid().is_root() {
            options.set("user", "root");
        }
        options
            .set("secure_file_priv", user_files::directory(&launch.files).unwrap_or_else(|| "NULL".into()).display());
        options.add(DEFAULTS);
        options
    }

    fn set(&mut self, name: &str, value: impl Display) {
        self.0.push(Setting::new(name, Some(&value.to_string())).to_string());
    }

    fn add(&mut self, lines: &[impl AsRef<str>]) {
        self.0.extend(lines.iter().map(|line| line.as_ref().to_owned()));
    }

    /// Where the server keeps its data, and the files of its process.
    fn place(&mut self, data: &Path, home: &Path, socket: &str) {
        self.set("datadir", data.display());
        self.set("socket", socket);
        self.set("pid_file", home.join("mysqld.pid").display());
    }

    /// `--initialize` loads no plugin, so it must skip the options that it does not know.
    pub(super) fn loose(mut self) -> Self {
        for line in &mut self.0 {
            if !line.starts_with("loose_") {
                line.insert_str(0, "loose_");
            }
        }
        self
    }

    pub(super) fn text(&self) -> String {
        format!("[mysqld]\n{}\n", self.0.join("\n"))
    }
}

/// The options of the member with this `server_uuid`, in a container with this memory limit.
pub(super) fn live(launch: &Launch, member: &str, socket: &str, memory: Option<u64>) -> Options {
    let mut options = Options::new(launch);
    if let Some(limit) = memory {
        let pool = buffer_pool(limit);
        options.set("innodb_buffer_pool_size", pool);
        // The server rounds the size up to 128 MiB for each instance, and derives their number from the node's cores.
        options.set("innodb_buffer_pool_instances", if pool < 8 * GIB { 1 } else { 8 });
        options.set("temptable_max_ram", temporary_tables(limit));
    }
    options.add(&[ONLY_INNODB]);
    options.add(relaxed::OPTIONS);
    options.add(&launch.overrides);
    options.add(ALWAYS);
    options.add(LIVE);
    options.place(&launch.files.data_dir, &launch.config, socket);
    options.set("init_file", launch.config.join(INIT_FILE).display());
    options.set("log_bin", BINARY_LOG);
    options.set("server_id", server_id(member));
    options.set("port", PORT);
    options.set("admin_address", launch.access.admin_interface().ip());
    options.set("admin_port", launch.access.admin_interface().port());
    options.set("report_host", launch.host_name());
    options.set("group_replication_local_address", &launch.host);
    match launch.peer_address {
        Some(peer) if peer == launch.address => options.set("bind_address", peer),
        Some(peer) => options.set("bind_address", format!("{},{peer}", launch.address)),
        None => options.set("bind_address", "*"),
    }
    if let Some(secret) = &launch.access.tls {
        for (name, file) in [("ca", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key")] {
            options.set(&format!("ssl_{name}"), secret.join(file).display());
        }
    }
    let Some(secret) = launch.access.peer_tls() else {
        options.set("group_replication_ssl_mode", "REQUIRED");
        return options;
    };
    if launch.access.tls_mode.is_required() {
        options.set("require_secure_transport", "ON");
    }
    options.set("group_replication_ssl_mode", "VERIFY_CA");
    options.set("group_replication_recovery_ssl_ca", secret.join("ca.crt").display());
    options
}

/// The options of a private server on `data`. The user's apply too, because some must agree with the files.
pub(super) fn private(launch: &Launch, data: &Path, home: &Path, socket: &str, log: &Path) -> Options {
    let mut options = Options::new(launch);
    options.add(&launch.overrides);
    options.add(ALWAYS);
    options.add(PRIVATE);
    options.add(relaxed::OPTIONS);
    options.place(data, home, socket);
    options.set("log_error", log.display());
    options.set("server_id", rand::random_range(0x4000_0000_u32..0x8000_0000));
    if let Some(secret) = launch.access.peer_tls() {
        options.set("clone_ssl_ca", secret.join("ca.crt").display());
    }
    options
}

/// Three quarters of what is left after a gigabyte for sessions, the group's cache and a private server.
pub(crate) fn buffer_pool(limit: u64) -> u64 {
    let size = limit.saturating_sub(GIB) / 4 * 3;
    let unit = if size < 8 * GIB { 128 * MIB } else { GIB };
    (size - size % unit).max(128 * MIB)
}

/// The memory of all internal temporary tables.
pub(crate) fn temporary_tables(limit: u64) -> u64 {
    (limit / 16).max(16 * MIB)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bootstrap::database::mysql::{is_owned, server_settings};

    /// The value that the server takes for this option.
    fn value(options: &Options, name: &str) -> Option<String> {
        server_settings(&options.text()).unwrap().into_iter().rfind(|setting| setting.variable() == name)?.value
    }

    #[test]
    fn buffer_pool_follows_the_memory_limit() {
        assert_eq!([512 * MIB, 2 * GIB, 16 * GIB].map(buffer_pool), [128 * MIB, 768 * MIB, 11 * GIB]);
    }

    #[test]
    fn users_values_win_over_defaults_but_not_in_a_private_server() {
        let launch = Launch { overrides: vec!["innodb_buffer_pool_size=9G".to_owned()], ..Launch::example() };
        assert_eq!(value(&live(&launch, "a", "/s", Some(2 * GIB)), "innodb_buffer_pool_size").unwrap(), "9G");
        let private = private(&launch, Path::new("/d"), Path::new("/h"), "/s", Path::new("/l"));
        assert_eq!(value(&private, "innodb_buffer_pool_size").unwrap(), "128M");
    }

    #[test]
    fn member_creates_only_innodb_tables_unless_the_user_says_otherwise() {
        let disabled = |options: &Options| value(options, "disabled_storage_engines");
        let mut launch = Launch::example();
        let engines = disabled(&live(&launch, "a", "/s", None)).unwrap();
        assert!(["MyISAM", "MEMORY", "CSV"].iter().all(|engine| engines.split(',').any(|it| it == *engine)));
        assert_eq!(disabled(&private(&launch, Path::new("/d"), Path::new("/h"), "/s", Path::new("/l"))), None);
        launch.overrides = vec!["disabled_storage_engines=MyISAM".to_owned()];
        assert_eq!(disabled(&live(&launch, "a", "/s", None)).unwrap(), "MyISAM");
    }

    #[test]
    fn appliers_are_not_strict_and_no_setting_makes_a_replay_so() {
        let mut launch = Launch::example();
        assert_eq!(value(&live(&launch, "a", "/s", None), "innodb_strict_mode").unwrap(), "OFF");
        launch.overrides = vec!["innodb_strict_mode=ON".to_owned(), "log_bin_trust_function_creators=OFF".to_owned()];
        assert_eq!(value(&live(&launch, "a", "/s", None), "innodb_strict_mode").unwrap(), "ON");
        let private = private(&launch, Path::new("/d"), Path::new("/h"), "/s", Path::new("/l"));
        assert_eq!(value(&private, "innodb_strict_mode").unwrap(), "OFF");
        assert_eq!(value(&private, "log_bin_trust_function_creators").unwrap(), "ON");
    }

    #[test]
    fn members_always_use_tls_and_clients_must_with_a_secret() {
        let mut launch = Launch::example();
        assert_eq!(value(&live(&launch, "a", "/s", None), "group_replication_ssl_mode").unwrap(), "REQUIRED");
        launch.access.tls = Some("/tls".into());
        let options = live(&launch, "a", "/s", None);
        assert_eq!(value(&options, "group_replication_ssl_mode").unwrap(), "VERIFY_CA");
        assert_eq!(value(&options, "require_secure_transport").unwrap(), "ON");
    }

    #[test]
    fn admin_interface_is_reachable_only_within_the_pod() {
        let options = live(&Launch::example(), "a", "/s", None);
        assert_eq!(value(&options, "admin_address").unwrap(), "127.0.0.1");
        assert_eq!(value(&options, "admin_port").unwrap(), "33062");
    }

    /// Otherwise a persisted value would override them.
    #[test]
    fn options_that_a_member_needs_are_owned() {
        for line in ALWAYS.iter().chain(LIVE).filter(|line| !line.starts_with("plugin_load_add")) {
            assert!(is_owned(line.split('=').next().unwrap()), "{line}");
        }
    }

    #[test]
    fn private_server_starts_without_time_zone_tables() {
        let launch = Launch { overrides: vec!["default_time_zone=Europe/Berlin".to_owned()], ..Launch::example() };
        assert_eq!(value(&live(&launch, "a", "/s", None), "default_time_zone").unwrap(), "Europe/Berlin");
        let private = private(&launch, Path::new("/d"), Path::new("/h"), "/s", Path::new("/l"));
        assert_eq!(value(&private, "default_time_zone").unwrap(), "SYSTEM");
    }
}
