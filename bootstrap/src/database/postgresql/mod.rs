//! PostgreSQL: its profile, the `PostgreSQLCluster` resource, and the settings that the pilot manages.

mod check;
mod client;
mod conf_file;
mod hba;
mod inject;
mod read;
mod render;
mod rules;
mod settings;
mod spec;
mod upgrade;

pub use conf_file::{ConfFileError, parse_settings, raw_setting, server_settings};
pub use hba::open_rule;
pub use settings::{Setting, is_owned, needs_restart};

use super::{Database, Port, Profile, REGISTRY, Versions};
use crate::profile::{PoolKind, Rendering};

/// The port for clients and members.
pub const PORT: u16 = 5432;

/// The largest number of members. Each one keeps a replication slot for every other.
pub const MOST_MEMBERS: u32 = 9;

/// Where the image's clients look for the server's socket.
pub const SOCKET_DIR: &str = "/var/run/postgresql";

const SQL_PORT: Port = Port { name: "postgresql", number: PORT };

/// The profile of PostgreSQL.
pub static PROFILE: Profile = Profile {
    name: "postgresql",
    title: "PostgreSQL",
    family: "postgresql",
    kind: "PostgreSQLCluster",
    plural: "postgresqlclusters",
    status_resource: "postgresqlclusters/status",
    short_name: "pgc",
    image: "postgres",
    versions: Versions {
        default: "18.6",
        pattern: r"^(15\.(1[3-9]|[2-9][0-9])|16\.(9|[1-9][0-9])|(17|18)\.[0-9]{1,2})$",
        description: "a release of 15 (from 15.13), 16 (from 16.9), 17 or 18, such as 18.6",
    },
    user: 999,
    group: 999,
    read_only_root: true,
    // A shutdown ends with a checkpoint, which writes all changed buffers.
    grace: 120,
    // The images up to 17 and those of 18 declare different volumes in /var/lib/postgresql, which would hide parts of a PVC there.
    data_dir: "/var/lib/pgdata",
    volume_contents: "WAL and room for a second copy in a clone, restore or major upgrade",
    tls_dir: Some("/etc/pilot/tls"),
    backs_up_itself: false,
    client_port: SQL_PORT,
    client_protocol: "PostgreSQL",
    peer_port: SQL_PORT,
    config_file: "postgresql.conf",
    reserved_settings: settings::OWNED,
    name_variables: [&[], &[], &[]],
    roles: &[],
    pool_noun: "pool",
    pools_field: "pools",
    pools_guide: "docs/databases/postgresql/index.md",
    has_primary: true,
    rendering: Rendering {
        archives_log: true,
        binding_has_uri: true,
        members_uri: Some(render::MEMBERS_URI),
        has_own_file_format: true,
        has_own_pod_parts: true,
        socket_dir: Some(SOCKET_DIR),
        ..Rendering::PLAIN
    },
    security: client::SECURITY,
    rules: rules::RULES,
    pool_kind: PoolKind::Racks,
    registry: &REGISTRY,
};

pub(super) static DATABASE: Database = Database { profile: &PROFILE, resource: &PostgreSql, injection: &PostgreSql };

/// Implements the profile's traits.
struct PostgreSql;
