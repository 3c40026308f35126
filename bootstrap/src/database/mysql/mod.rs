//! MySQL: its profile, the `MySQLCluster` resource, and the options that the pilot manages.

mod check;
mod client;
mod inject;
mod option_file;
mod read;
mod render;
mod rules;
mod settings;
mod spec;

pub use option_file::{OptionFileError, server_settings};
pub use settings::{Setting, is_owned};

use super::{Database, Port, Profile, REGISTRY, Versions};
use crate::profile::{PoolKind, Rendering};

/// The port for clients and members.
pub const PORT: u16 = 3306;

/// Group Replication's limit.
const MOST_MEMBERS: u32 = 9;

const SQL_PORT: Port = Port { name: "mysql", number: PORT };

/// The profile of MySQL.
pub static PROFILE: Profile = Profile {
    name: "mysql",
    title: "MySQL",
    family: "mysql",
    kind: "MySQLCluster",
    plural: "mysqlclusters",
    status_resource: "mysqlclusters/status",
    short_name: "mysqlc",
    image: "mysql",
    versions: Versions {
        default: "8.4.10",
        pattern: r"^(8\.4|9\.[0-9])(\.[0-9]{1,3}){1,2}$",
        description: "a release of 8.4 or 9, such as 8.4.10",
    },
    user: 999,
    group: 999,
    read_only_root: true,
    // Leaving a group can take over a minute if a commit is blocked.
    grace: 120,
    data_dir: "/var/lib/mysql",
    volume_contents: "redo log and binary logs",
    tls_dir: Some("/etc/pilot/tls"),
    backs_up_itself: false,
    client_port: SQL_PORT,
    client_protocol: "MySQL",
    peer_port: SQL_PORT,
    config_file: "my.cnf",
    reserved_settings: settings::OWNED,
    name_variables: [&[], &[], &[]],
    roles: &[],
    pool_noun: "pool",
    pools_field: "pools",
    pools_guide: "docs/databases/mysql/index.md",
    has_primary: true,
    rendering: Rendering {
        archives_log: true,
        binding_has_uri: true,
        has_own_file_format: true,
        joined_settings: Some(settings::JOINED),
        socket_dir: Some("/var/run/mysqld"),
        ..Rendering::PLAIN
    },
    security: client::SECURITY,
    rules: rules::RULES,
    pool_kind: PoolKind::Racks,
    registry: &REGISTRY,
};

pub(super) static DATABASE: Database = Database { profile: &PROFILE, resource: &MySql, injection: &MySql };

/// Implements the profile's traits.
struct MySql;
