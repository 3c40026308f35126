//! What shared code knows about a database.

use super::rules::Rules;
use crate::cluster::pool_pod::PoolPod;
use crate::cluster::reader::{Found, Reader};
use crate::cluster::{Cluster, Pool, Storage};
use crate::inject::Options;
use crate::inject::Work;
use crate::inject::database::{Data, Image};
use crate::inject::edit::Step;
use crate::inject::facts::Judge;
use crate::labels::Labels;
use crate::manifest::Map;
use crate::manifest::print::PrintError;
use crate::pod::PilotParts;
use policies::fault::Faults;
use policies::file::Node;
use schemars::generate::SchemaSettings;
use serde::Serialize;
use serde_json::Value;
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
    pub(crate) rules: Rules,
    #[serde(skip)]
    pub(crate) resource: &'static dyn Resource,
    #[serde(skip)]
    pub(crate) injection: &'static dyn Injection,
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
    /// The labels of the cluster with this name.
    pub fn labels(&self, cluster: &str) -> Labels {
        Labels { database: self.name.to_owned(), instance: cluster.to_owned() }
    }

    /// What selects this database in a suggested `pilot rbac` command, with a leading space. Empty for the default database.
    pub fn rbac_argument(&self) -> String {
        if self == super::DEFAULT { String::new() } else { format!(" --database={}", self.name) }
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

/// Parsing and schemas of a database's resource.
pub(crate) trait Resource: Sync {
    /// Reads and validates a resource, and reports every error.
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults>;

    /// Drops the settings of a stock configuration file that other fields of the spec replace, and returns their names.
    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String>;

    /// Rejects what the database cannot start with, beyond its [`Rules`].
    fn check(&self, _reader: &mut Reader, _spec: &Found<'_>, _version: &str, _warnings: &mut Vec<String>) {}

    /// The JSON schema of `metadata` and `spec`. Placeholders in descriptions, such as `{database}`, are filled in later.
    fn schema(&self, settings: SchemaSettings) -> Value;

    /// The same for `spec` alone.
    fn spec_schema(&self, settings: SchemaSettings) -> Value;

    /// Adds the CEL rules of the database's own fields to the CRD's schema of `spec`.
    fn add_validations(&self, spec: &mut Value);

    /// Adds the database's own status fields and printer columns to a version of the CRD.
    fn add_status(&self, _version: &mut Value) {}

    /// Reads the [`crate::cluster::pool_fields`] of the stored resource with this name. The error lists every problem.
    fn stored_pools(&self, _cluster: &str, _fields: &Value) -> Result<(Vec<Pool>, Vec<PoolPod>), String> {
        Err("this database has no spec.pools: remove the field".to_owned())
    }
}

/// The fields of a spec that only one database has, as rendering needs them.
pub(crate) trait DatabaseSpec: fmt::Debug + Send + Sync {
    /// The content of `driver.yaml`.
    fn driver_settings(&self) -> Result<Map, PrintError>;

    /// The comment above the ConfigMap with `driver.yaml`.
    fn driver_comment(&self) -> &'static str;

    /// The user's input that reaches the database only through `driver.yaml`. A change to it starts a rolling restart.
    ///
    /// It must not include what a later release may add to that file, or upgrading the pilots would restart the database.
    fn restart_on(&self) -> Map;

    /// Sets the Secrets that the pilot mounts and the member's place in the topology.
    fn configure(&self, parts: &mut PilotParts);

    /// A directory of the data volume that gets a PVC of its own, with the same name.
    fn second_volume(&self) -> Option<(&'static str, &Storage)> {
        None
    }

    /// What the first pool adds to the pod template.
    fn first_pool_pod(&self) -> PoolPod {
        PoolPod::default()
    }

    /// The Secrets with the entries of the database's keystore. Only the database container mounts them.
    fn keystore(&self) -> &[String] {
        &[]
    }
}

/// The steps of `pilot inject` that depend on the database, in the order in which they run.
pub(crate) trait Injection: Sync {
    /// Whether the image's name is this database's, even if its version or layout is not supported.
    fn recognizes(&self, image: &Image<'_>) -> bool;

    /// The directories of the data volume that may be volumes of their own.
    fn separable_directories(&self) -> &'static [&'static str] {
        &[]
    }

    /// Adapts the data volume's mounts to the layout that the driver expects, or rejects them.
    fn locate_data(&self, _judge: &mut Judge<'_>, _container: &str, _data: &mut Data, _options: &Options) {}

    /// Rejects what would keep the pilot from starting or reaching the database. `data` is the data volume's mount path.
    fn check_container(&self, judge: &mut Judge<'_>, container: &str, data: Option<&str>, options: &Options);

    /// Rejects a configuration that cannot work under a pilot, and returns notes about the rest.
    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String>;

    /// The settings of a mounted configuration file that may ask for security, each with its volume and its value.
    fn mounted_settings(&self, _judge: &Judge<'_>) -> Vec<(Vec<Step>, String, String)> {
        Vec::new()
    }

    /// The cluster name and the seed hosts with which this container starts, as far as the input shows them.
    fn membership(&self, judge: &Judge<'_>, container: &str) -> (Option<String>, Vec<String>);

    /// The roles of this container's server. Empty if it has the default ones.
    fn roles(&self, _judge: &Judge<'_>, _container: &str) -> Vec<String> {
        Vec::new()
    }

    /// The content of a `driver.yaml` that uses the Secrets of these parts.
    fn driver_settings(&self, parts: &PilotParts) -> Map;

    /// Completes the pilot's parts for this database.
    fn configure(&self, _parts: &mut PilotParts) {}

    /// What the launcher runs instead of the container's own command, and where that command's settings belong.
    fn instead_of_command(&self) -> &'static str;

    /// Adds the last edits and notes, after the launcher has replaced the container's command.
    fn finish(&self, _work: &mut Work, _parts: &PilotParts) {}

    /// What to do before a cluster that pilots initialized runs without them.
    fn removal_note(&self) -> &'static str;

    /// The same for an adopted cluster.
    fn adopted_removal_note(&self) -> Option<&'static str> {
        None
    }

    /// Whether passwords and TLS, also between members, are turned on together and only in a new cluster.
    fn security_is_fixed(&self) -> bool {
        false
    }

    /// Whether Kubernetes may roll the pilots into a running cluster, which is safe only if a ready pod lets the next one stop.
    fn adopts_by_rolling_update(&self) -> bool {
        true
    }
}
