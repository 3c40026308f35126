//! Apache Cassandra: its profile, the `CassandraCluster` resource, and the settings that the pilot manages.

mod adoption;
mod client;
mod configuration;
mod declared;
mod inject;
mod layout;
mod racks;
mod render;
mod resource;
mod ring;
mod rules;
mod spec;
mod tls;

use super::{Database, Port, Profile, REGISTRY, Versions};
use crate::profile::{PoolKind, Rendering};

/// The `kind` of the resource.
pub const KIND: &str = "CassandraCluster";
/// Its plural in the Kubernetes API.
pub const PLURAL: &str = "cassandraclusters";

/// Where the official image keeps everything that must last.
const DATA_DIR: &str = "/var/lib/cassandra";

/// The profile of Cassandra.
pub static PROFILE: Profile = Profile {
    name: "cassandra",
    title: "Cassandra",
    family: "cassandra",
    kind: KIND,
    plural: PLURAL,
    status_resource: "cassandraclusters/status",
    short_name: "cassc",
    image: "cassandra",
    versions: Versions {
        default: "5.0",
        pattern: r"^(4\.1|5\.0)(\.[0-9]{1,5})?$",
        description: "4.1, 5.0, or a patch release such as 5.0.9",
    },
    user: 999,
    group: 999,
    read_only_root: true,
    grace: crate::injection::GRACE,
    data_dir: DATA_DIR,
    volume_contents: "commit log and hints",
    tls_dir: None,
    backs_up_itself: false,
    client_port: Port { name: "cql", number: CQL_PORT },
    client_protocol: "CQL",
    peer_port: Port { name: "intra", number: 7000 },
    config_file: "cassandra.yaml",
    reserved_settings: &OWNED,
    name_variables: [&["CASSANDRA_CLUSTER_NAME"], &["CASSANDRA_DC"], &["CASSANDRA_RACK"]],
    roles: &[],
    pool_noun: "rack",
    pools_field: "racks",
    pools_guide: "docs/databases/cassandra/racks.md",
    has_primary: false,
    rendering: Rendering::PLAIN,
    security: client::SECURITY,
    rules: rules::RULES,
    pool_kind: PoolKind::Racks,
    registry: &REGISTRY,
};

pub(super) static DATABASE: Database = Database { profile: &PROFILE, resource: &Cassandra, injection: &Cassandra };

/// Implements the profile's traits.
struct Cassandra;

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
