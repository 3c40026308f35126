//! What is known of Cassandra before any of it runs.

/// The setting of TLS with clients.
pub const CLIENT_TLS: &str = "client_encryption_options";
/// The setting of TLS between members.
pub const INTERNODE_TLS: &str = "server_encryption_options";

/// What the pilot sets in [`CLIENT_TLS`] and [`INTERNODE_TLS`], where it sees to that side, and what would contradict it.
pub const SET_BY_TLS: [&str; 12] = [
    "enabled",
    "internode_encryption",
    "keystore",
    "keystore_password",
    "legacy_ssl_storage_port_enabled",
    "optional",
    "outbound_keystore",
    "require_client_auth",
    "ssl_context_factory",
    "store_type",
    "truststore",
    "truststore_password",
];

/// What the pilot alone sets: who the member is, where it listens, where its data lies, through whom it finds the
/// others, that it takes its data over from them. In the user's own settings these are left out, and the rendered file names
/// those that were.
pub const OWNED: [&str; 20] = [
    "auto_bootstrap",
    "broadcast_address",
    "broadcast_rpc_address",
    "cdc_raw_directory",
    "cluster_name",
    "commitlog_directory",
    "data_file_directories",
    "endpoint_snitch",
    "hints_directory",
    "initial_token",
    "listen_address",
    "listen_interface",
    "local_system_data_file_directory",
    "native_transport_port",
    "rpc_address",
    "rpc_interface",
    "saved_caches_directory",
    "seed_provider",
    "start_native_transport",
    "storage_port",
];

/// For clients of the database.
pub const CQL_PORT: u16 = 9042;
