//! What a database implements so that its cluster resource can be read.

use super::definition::Definition;
use super::desired::Pool;
use super::pool_pod::PoolPod;
use super::reader::{Found, Reader};
use policies::policy::fault::Fault;
use policies::policy::file::Node;
use serde_json::Value;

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
    /// The type that it is read into.
    fn definition(&self) -> &'static Definition;

    /// The rules for its own fields that the schema cannot express. Pilots also apply them to a stored resource.
    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, cluster: &str);

    /// Reads `settings` that are the text of a configuration file, unless that file is YAML.
    fn read_configuration_file(&self, _text: &str) -> Option<Result<Node, Fault>> {
        None
    }

    /// Drops the settings of a stock configuration file that other fields of the spec replace, and returns their names.
    fn drop_stock_settings(&self, _spec: &mut Node) -> Vec<String> {
        Vec::new()
    }

    /// Rejects what the database cannot start with, beyond the rules in its profile.
    fn check(&self, _reader: &mut Reader, _spec: &Found<'_>, _version: &str, _warnings: &mut Vec<String>) {}

    /// Adds the CEL rules of the database's own fields to the CRD's schema of `spec`.
    fn add_validations(&self, spec: &mut Value);

    /// Adds the database's own status fields and printer columns to a version of the CRD.
    fn add_status(&self, _version: &mut Value) {}

    /// Reads the [`crate::resource::pool_fields`] of the stored resource with this name.
    fn stored_pools(&self, _cluster: &str, _fields: &Value) -> Result<(Vec<Pool>, Vec<PoolPod>), PoolsError> {
        Err(PoolsError::Unsupported)
    }
}
