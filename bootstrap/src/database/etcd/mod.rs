//! etcd: its profile, the `EtcdCluster` resource, and the flags that the pilot manages.

mod check;
mod client;
mod flags;
mod inject;
mod read;
mod render;
mod rules;
mod spec;

pub use flags::{is_flag_name, is_owned};

use super::{Database, Port, Profile, REGISTRY, Versions};
use crate::profile::{PoolKind, Rendering};

/// The port for clients.
pub const CLIENT_PORT: u16 = 2379;
/// The port for traffic between members.
pub const PEER_PORT: u16 = 2380;
/// The port for etcd's own metrics and health checks, over plain HTTP.
pub const METRICS_PORT: u16 = 2381;

/// The profile of etcd.
pub static PROFILE: Profile = Profile {
    name: "etcd",
    title: "etcd",
    family: "etcd",
    kind: "EtcdCluster",
    plural: "etcdclusters",
    status_resource: "etcdclusters/status",
    short_name: "etcdc",
    image: "gcr.io/etcd-development/etcd",
    versions: Versions {
        default: "3.6.16",
        pattern: r"^3\.[4-7]\.[0-9]{1,3}$",
        description: "a release from 3.4 to 3.7, such as 3.6.16",
    },
    // The image has no user of its own. This is `nonroot` of its distroless base.
    user: 65532,
    group: 65532,
    read_only_root: true,
    grace: 60,
    data_dir: "/var/lib/etcd",
    volume_contents: "write-ahead log and snapshots",
    tls_dir: Some("/etc/pilot/tls"),
    backs_up_itself: false,
    client_port: Port { name: "client", number: CLIENT_PORT },
    client_protocol: "gRPC and HTTP",
    peer_port: Port { name: "peer", number: PEER_PORT },
    config_file: "etcd.conf.yml",
    reserved_settings: &flags::OWNED,
    name_variables: [&[], &[], &[]],
    roles: &[],
    pool_noun: "pool",
    pools_field: "pools",
    pools_guide: "docs/databases/etcd/index.md",
    // Every member accepts writes, and forwards them to the leader.
    has_primary: false,
    rendering: Rendering {
        tag_prefix: "v",
        metrics_port: Some(Port { name: "metrics", number: METRICS_PORT }),
        binding_lists_members: true,
        ..Rendering::PLAIN
    },
    security: client::SECURITY,
    rules: rules::RULES,
    pool_kind: PoolKind::Racks,
    registry: &REGISTRY,
};

pub(super) static DATABASE: Database = Database { profile: &PROFILE, resource: &Etcd, injection: &Etcd };

/// Implements the profile's traits.
struct Etcd;
