//! The one type from which a database's resource gets its schemas, and into which it is read.

use super::desired::DatabaseSpec;
use super::spec::Metadata;
use crate::constraint::{CHECK, MISSING};
use crate::manifest::node::NodeExt;
use policies::policy::file::Node;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::OnceLock;

#[derive(Deserialize, JsonSchema)]
struct Document<S> {
    metadata: Metadata,
    /// The desired state.
    spec: S,
}

type Parts = (Metadata, Box<dyn DatabaseSpec>);

/// A database's resource.
pub(crate) struct Definition {
    description: &'static str,
    metadata_description: &'static str,
    /// Why the namespace is required, if it is. Completes "must".
    pub(super) namespace_rule: Option<&'static str>,
    pub(super) deserialize: fn(&Node) -> Option<Parts>,
    schema: fn(SchemaSettings) -> Value,
    spec_schema: fn(SchemaSettings) -> Value,
    /// The coordinator reads a stored resource in every reconcile pass.
    with_checks: OnceLock<Value>,
}

impl Definition {
    /// The resource with the spec `S`. The reference describes it, and its `metadata`, in these words.
    pub(crate) const fn of<S: DatabaseSpec + DeserializeOwned + JsonSchema + 'static>(
        description: &'static str,
        metadata_description: &'static str,
        namespace_rule: Option<&'static str>,
    ) -> Self {
        Self {
            description,
            metadata_description,
            namespace_rule,
            deserialize: deserialize::<S>,
            schema: schema_of::<Document<S>>,
            spec_schema: schema_of::<S>,
            with_checks: OnceLock::new(),
        }
    }

    /// The JSON schema of `metadata` and `spec`. Placeholders in descriptions, such as `{database}`, are filled in later.
    pub(crate) fn schema(&self) -> Value {
        let mut schema = (self.schema)(SchemaSettings::draft2020_12());
        schema["description"] = self.description.into();
        schema["properties"]["metadata"]["description"] = self.metadata_description.into();
        remove_keywords(&mut schema, &[CHECK, MISSING]);
        schema
    }

    /// The same for `spec` alone.
    pub(crate) fn spec_schema(&self, settings: SchemaSettings) -> Value {
        let mut schema = (self.spec_schema)(settings);
        remove_keywords(&mut schema, &[CHECK, MISSING]);
        schema
    }

    /// The schema that a resource is checked against.
    pub(crate) fn with_checks(&self) -> &Value {
        self.with_checks.get_or_init(|| {
            let mut schema = (self.schema)(SchemaSettings::draft2020_12());
            remove_keywords(&mut schema, &["description"]);
            schema
        })
    }
}

fn schema_of<T: JsonSchema>(settings: SchemaSettings) -> Value {
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

fn deserialize<S: DatabaseSpec + DeserializeOwned + 'static>(root: &Node) -> Option<Parts> {
    let Document { metadata, mut spec } = Document::<S>::deserialize(&crate::manifest::Value::from(root)).ok()?;
    spec.read_layout(root.find("spec")?);
    Some((metadata, Box::new(spec)))
}

/// No field has the name of one of these keywords.
fn remove_keywords(schema: &mut Value, keywords: &[&str]) {
    if let Some(object) = schema.as_object_mut() {
        object.retain(|keyword, _| !keywords.contains(&keyword.as_str()));
        object.values_mut().for_each(|part| remove_keywords(part, keywords));
    } else if let Some(parts) = schema.as_array_mut() {
        parts.iter_mut().for_each(|part| remove_keywords(part, keywords));
    }
}
