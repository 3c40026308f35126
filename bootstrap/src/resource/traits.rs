//! What a database implements so that its cluster resource can be read and rendered.

use super::pool_pod::PoolPod;
use super::reader::{Found, Reader};
use super::{Cluster, Pool, Storage};
use crate::manifest::Map;
use crate::manifest::print::PrintError;
use crate::pod::PilotParts;
use crate::profile::Profile;
use policies::policy::fault::{Fault, Faults};
use policies::policy::file::Node;
use schemars::generate::SchemaSettings;
use serde_json::Value;
use std::fmt;

/// Why the pools of a stored resource cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PoolsError {
    #[error("this database has no spec.pools: remove the field")]
    Unsupported,
    #[error("{}", without_positions(.0))]
    Invalid(Vec<Fault>),
}

/// Lines and columns would refer to a JSON text that the user never sees.
fn without_positions(faults: &[Fault]) -> String {
    let mut messages = Vec::new();
    for Fault { path, found, rule, remedy, .. } in faults {
        messages.push(format!("{path} is {found} but must {rule}: {remedy}"));
    }
    messages.join("; ")
}

/// Parsing and schemas of a database's resource.
pub(crate) trait Resource: Sync {
    /// Reads and validates a resource, and reports every error.
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults>;

    /// Reads `settings` that are the text of a configuration file, unless that file is YAML.
    fn read_configuration_file(&self, _text: &str) -> Option<Result<Node, Fault>> {
        None
    }

    /// Drops the settings of a stock configuration file that other fields of the spec replace, and returns their names.
    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String>;

    /// Rejects what the database cannot start with, beyond the rules in its profile.
    fn check(&self, _reader: &mut Reader, _spec: &Found<'_>, _version: &str, _warnings: &mut Vec<String>) {}

    /// The JSON schema of `metadata` and `spec`. Placeholders in descriptions, such as `{database}`, are filled in later.
    fn schema(&self, settings: SchemaSettings) -> Value;

    /// The same for `spec` alone.
    fn spec_schema(&self, settings: SchemaSettings) -> Value;

    /// Adds the CEL rules of the database's own fields to the CRD's schema of `spec`.
    fn add_validations(&self, spec: &mut Value);

    /// Adds the database's own status fields and printer columns to a version of the CRD.
    fn add_status(&self, _version: &mut Value) {}

    /// Reads the [`crate::resource::pool_fields`] of the stored resource with this name.
    fn stored_pools(&self, _cluster: &str, _fields: &Value) -> Result<(Vec<Pool>, Vec<PoolPod>), PoolsError> {
        Err(PoolsError::Unsupported)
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

    /// A patch of the pod template with the database's own containers and volumes. The user's additions follow it.
    fn pod_parts(&self, _parts: &PilotParts) -> Map {
        Map::default()
    }

    /// What the first pool adds to the pod template.
    fn first_pool_pod(&self) -> PoolPod {
        PoolPod::default()
    }

    /// The Secret with the key with which members authenticate each other. Both containers mount it.
    fn key_file(&self) -> Option<&str> {
        None
    }

    /// The Secret with the application's `username`, `password` and `database`. Both containers mount it.
    fn application(&self) -> Option<&str> {
        None
    }

    /// The Secrets with the entries of the database's keystore. Only the database container mounts them.
    fn keystore(&self) -> &[String] {
        &[]
    }
}
