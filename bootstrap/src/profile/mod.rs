//! What shared code knows about a database.

pub(crate) mod cautions;
pub mod image;
pub(crate) mod requests;
pub(crate) mod rules;
pub(crate) mod security;

pub use requests::Protection;

use crate::labels::Labels;
use rules::Rules;
use security::Security;
use serde::Serialize;
use std::fmt;

/// A database, as rendering, injection, drift correction, RBAC and the Helm chart see it.
///
/// The chart reads the serialized form from `chart/profiles/`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Profile {
    /// The value of `--database` and of the label `app.kubernetes.io/name`.
    pub name: &'static str,
    /// The product's name in messages and comments.
    pub title: &'static str,
    /// The driver that runs it. Databases with one driver share a spec section and chart templates.
    pub family: &'static str,
    /// The kind of its resource.
    pub kind: &'static str,
    /// The plural of its resource in the Kubernetes API.
    pub plural: &'static str,
    /// The resource's status subresource, as RBAC names it.
    #[serde(skip)]
    pub status_resource: &'static str,
    /// The short name of its resource for `kubectl`.
    #[serde(skip)]
    pub short_name: &'static str,
    /// The repository of the official image, whose tags are versions.
    pub image: &'static str,
    /// The supported versions.
    pub versions: Versions,
    /// The official image's user. It is also the group of the pod's volumes.
    pub user: u32,
    /// The official image's group.
    pub group: u32,
    /// Whether the database runs with a read-only root file system.
    pub read_only_root: bool,
    /// The default termination grace period in seconds, and the shortest that injection keeps.
    pub grace: u64,
    /// Where the data volume is mounted.
    pub data_dir: &'static str,
    /// What that volume holds besides data.
    #[serde(skip)]
    pub volume_contents: &'static str,
    /// Where the TLS Secrets are mounted, if the database container reads all Secrets itself. Otherwise only the pilot mounts them, and
    /// converts the certificates for the database.
    pub tls_dir: Option<&'static str>,
    /// Whether the server writes backups to their destination. Otherwise the pilot does.
    pub backs_up_itself: bool,
    /// The port for clients.
    pub client_port: Port,
    /// The name of the client protocol.
    #[serde(skip)]
    pub client_protocol: &'static str,
    /// The port for traffic between members.
    pub peer_port: Port,
    /// The configuration file that `spec.settings` adds to.
    #[serde(skip)]
    pub config_file: &'static str,
    /// The settings that the pilot manages, which `spec.settings` must not contain.
    pub reserved_settings: &'static [&'static str],
    /// The variables of the official image that set the cluster name, the datacenter and the rack.
    #[serde(skip)]
    pub name_variables: [&'static [&'static str]; 3],
    /// The roles that a pool can have, beginning with the one that the first pool needs. Empty if all members are alike.
    pub roles: &'static [&'static str],
    /// What the spec calls a pool.
    pub pool_noun: &'static str,
    /// The field of the spec that lists the pools.
    pub pools_field: &'static str,
    /// The page that explains pools.
    pub pools_guide: &'static str,
    /// Whether clients must write to one member. The client Service then leads to it, and a read Service to the others.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_primary: bool,
    #[serde(skip_serializing_if = "Rendering::is_plain")]
    pub(crate) rendering: Rendering,
    /// Its passwords, certificates and clients.
    pub security: Security,
    pub(crate) rules: Rules,
    #[serde(skip)]
    pub(crate) pool_kind: PoolKind,
    #[serde(skip)]
    pub(crate) registry: &'static Registry,
}

/// What only some databases need in their rendered objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Rendering {
    /// What precedes the version in the official image's tags.
    pub(crate) tag_prefix: &'static str,
    /// The port on which the database serves its own metrics. It is open to the same clients as the pilot's.
    pub(crate) metrics_port: Option<Port>,
    /// Whether clients take a list of all members' URLs, which the Service Binding Secret then has as `endpoints`.
    pub(crate) binding_lists_members: bool,
    /// The parameter that names the cluster, if clients take one URI with all members. The binding's `uri` is then that one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cluster_parameter: Option<&'static str>,
    /// Whether the database has a log archive, without which `restoreFrom.time` is refused.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) archives_log: bool,
    /// Whether the Service Binding Secret has a `uri` of the client Service, with the database's name as its scheme.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) binding_has_uri: bool,
    /// The query of a URI with all members, by which clients find the primary. The binding has that URI as `members-uri`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) members_uri: Option<&'static str>,
    /// Whether the database adds to the pod template. The chart then merges the family's `podParts` into it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_own_pod_parts: bool,
    /// Whether the configuration file is not YAML. The chart then reads it with the family's `readSettings`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_own_file_format: bool,
    /// The settings whose value is a list with commas, in a file in which any other list repeats its setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) joined_settings: Option<&'static str>,
    /// Where the image's clients look for the server's socket. The volume `tmp` is mounted there too, to make it writable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) socket_dir: Option<&'static str>,
}

impl Rendering {
    /// None of it.
    pub(crate) const PLAIN: Self = Self {
        tag_prefix: "",
        metrics_port: None,
        binding_lists_members: false,
        cluster_parameter: None,
        archives_log: false,
        binding_has_uri: false,
        members_uri: None,
        has_own_pod_parts: false,
        has_own_file_format: false,
        joined_settings: None,
        socket_dir: None,
    };

    fn is_plain(&self) -> bool {
        *self == Self::PLAIN
    }
}

/// How the StatefulSets of one cluster may differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PoolKind {
    /// They are copies of the first, each in its own zone.
    Racks,
    /// Each has its own roles, resources and placement. Existing StatefulSets can be adopted as such pools.
    Independent,
}

/// The profiles of all supported databases. Shared code reaches it through a profile, so it imports no implementation.
pub(crate) struct Registry {
    pub(crate) all: &'static [&'static Profile],
    pub(crate) default: &'static Profile,
}

impl Registry {
    /// The operator that owns this API group, and its database.
    pub(crate) fn operator_of(&self, api_version: &str) -> Option<(&'static str, &'static Profile)> {
        let group = api_version.split('/').next()?;
        self.all.iter().find_map(|profile| {
            let (_, operator) = profile.rules.operators.iter().find(|(own, _)| *own == group)?;
            Some((*operator, *profile))
        })
    }
}

/// A TCP port of the database container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Port {
    /// Its name in the container and in Services.
    pub name: &'static str,
    /// Its number.
    pub number: u16,
}

/// The versions that `spec.version` accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Versions {
    /// The version of a spec that names none. Changing it would restart such clusters on another image.
    pub default: &'static str,
    /// A regular expression that matches them.
    pub pattern: &'static str,
    /// The same in words.
    pub description: &'static str,
}

impl Profile {
    /// Whether the pilots run this database only with passwords.
    pub fn always_has_passwords(&self) -> bool {
        self.security.has_users && !self.security.has_key_file
    }

    /// What decisions know about its family.
    pub(crate) fn traits(&self) -> Option<&'static policies::database::DatabaseTraits> {
        policies::database::FAMILIES.into_iter().find(|traits| traits.name == self.family)
    }

    /// The labels of the cluster with this name.
    pub fn labels(&self, cluster: &str) -> Labels {
        Labels { database: self.name.to_owned(), instance: cluster.to_owned() }
    }

    /// Whether the database has a log archive, and so restores to a point in time.
    pub fn archives_log(&self) -> bool {
        self.rendering.archives_log
    }

    /// What selects this database in a suggested `pilot rbac` command, with a leading space. Empty for the default database.
    pub fn rbac_argument(&self) -> String {
        if self.is_default() { String::new() } else { format!(" --database={}", self.name) }
    }

    /// The port for traffic between members, unless they use that of the clients.
    pub(crate) fn separate_peer_port(&self) -> Option<Port> {
        Some(self.peer_port).filter(|port| *port != self.client_port)
    }

    /// Whether this is the database of a command or StatefulSet that names none.
    pub(crate) fn is_default(&self) -> bool {
        self == self.registry.default
    }
}

impl PartialEq for Profile {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Profile {}

impl fmt::Debug for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
