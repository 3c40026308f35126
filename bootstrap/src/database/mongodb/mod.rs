//! MongoDB: its profile, the `MongoDBCluster` resource, and the settings that the pilot manages.

mod check;
mod client;
mod inject;
mod read;
mod render;
mod rules;
mod settings;
mod spec;

pub use settings::is_owned;

use super::{Database, Port, Profile, REGISTRY, Versions};
use crate::profile::{PoolKind, Rendering};

/// The port for clients and members.
pub const PORT: u16 = 27017;
/// The file with the key with which members authenticate each other, in both containers.
pub const KEY_FILE_AT: &str = "/etc/pilot/key-file/key";

const ONLY_PORT: Port = Port { name: "mongodb", number: PORT };

/// The profile of MongoDB.
pub static PROFILE: Profile = Profile {
    name: "mongodb",
    title: "MongoDB",
    family: "mongodb",
    kind: "MongoDBCluster",
    plural: "mongodbclusters",
    status_resource: "mongodbclusters/status",
    short_name: "mongoc",
    image: "mongo",
    versions: Versions {
        default: "8.0.23",
        pattern: r"^(7\.0|8\.[0-9])\.[0-9]{1,3}$",
        description: "a release of 7.0 or 8, such as 8.0.23",
    },
    user: 999,
    group: 999,
    read_only_root: true,
    grace: 60,
    data_dir: "/var/lib/mongodb",
    volume_contents: "oplog and journal",
    tls_dir: Some("/etc/pilot/tls"),
    backs_up_itself: false,
    client_port: ONLY_PORT,
    client_protocol: "MongoDB",
    peer_port: ONLY_PORT,
    config_file: "mongod.conf",
    reserved_settings: settings::OWNED,
    name_variables: [&[], &[], &[]],
    roles: &[],
    pool_noun: "pool",
    pools_field: "pools",
    pools_guide: "docs/databases/mongodb/index.md",
    has_primary: true,
    rendering: Rendering { cluster_parameter: Some("replicaSet"), archives_log: true, ..Rendering::PLAIN },
    security: client::SECURITY,
    rules: rules::RULES,
    pool_kind: PoolKind::Racks,
    registry: &REGISTRY,
};

pub(super) static DATABASE: Database = Database { profile: &PROFILE, resource: &MongoDb, injection: &MongoDb };

/// Implements the profile's traits.
struct MongoDb;
