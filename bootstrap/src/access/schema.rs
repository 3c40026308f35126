//! Declared keyspaces, templates and pipelines. The comments on the fields are the reference that people read.

use crate::constraint::{ADD_NAME, Check};
use crate::manifest::Map;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

pub(crate) const KEYSPACE_NAME: &str = "^[A-Za-z0-9_]{1,48}$";
pub(crate) const KEYSPACE_RULE: &str = "be up to 48 letters, digits and underscores";
const MOST_REPLICAS: u32 = 16;
/// The servers read `*` and `,` as a selection of objects, and a leading `_` as an API.
const JSON_NAME: &str = r"^[^\x00-\x20*,_]([^\x00-\x1f*,]{0,253}[^\x00-\x20*,])?$";
const JSON_RULE: &str = "have at most 255 characters, without `*`, `,` or a leading `_`";

/// A keyspace that the pilots create if it is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeclaredKeyspace {
    /// Its name, which is case-sensitive: up to 48 letters, digits and underscores.
    #[schemars(regex(pattern = KEYSPACE_NAME))]
    #[schemars(extend("x-check" = Check::Pattern(KEYSPACE_RULE, "choose another name"), "x-missing" = ADD_NAME))]
    pub name: String,
    /// Its number of replicas in this datacenter, 1 to 16.
    #[schemars(range(min = 1, max = MOST_REPLICAS))]
    #[schemars(extend("x-missing" = "add the line \"replicationFactor: 3\""))]
    pub replication_factor: u32,
}

/// An object that the server's API takes as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclaredJson {
    /// Its name, without `*`, `,` or a leading `_`.
    #[schemars(regex(pattern = JSON_NAME))]
    #[schemars(extend("x-check" = Check::Pattern(JSON_RULE, "choose another name"), "x-missing" = ADD_NAME))]
    pub name: String,
    /// The body of the server's `PUT` request.
    #[schemars(with = "Map")]
    #[schemars(extend("x-missing" = "put the body of the server's PUT request there"))]
    pub body: Value,
}

/// What a [`DeclaredJson`] describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsonKind {
    /// An ingest pipeline.
    IngestPipeline,
    /// A part that index templates share.
    ComponentTemplate,
    /// A composable index template.
    IndexTemplate,
}

/// What a database without a primary declares beside its users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeclaredSchema {
    /// The keyspaces.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keyspaces: Vec<DeclaredKeyspace>,
    /// The ingest pipelines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ingest_pipelines: Vec<DeclaredJson>,
    /// The component templates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub component_templates: Vec<DeclaredJson>,
    /// The index templates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub index_templates: Vec<DeclaredJson>,
}

impl DeclaredSchema {
    /// Every entry, after those that it can refer to.
    pub fn objects(&self) -> Vec<SchemaObject<'_>> {
        let mut objects: Vec<_> = self.keyspaces.iter().map(SchemaObject::Keyspace).collect();
        for (kind, entries) in [
            (JsonKind::IngestPipeline, &self.ingest_pipelines),
            (JsonKind::ComponentTemplate, &self.component_templates),
            (JsonKind::IndexTemplate, &self.index_templates),
        ] {
            objects.extend(entries.iter().map(|entry| SchemaObject::Json(kind, entry)));
        }
        objects
    }

    /// Whether a user's `database` has an entry of its own.
    pub fn lists(&self, database: &str) -> bool {
        self.keyspaces.iter().any(|entry| entry.name == database)
    }
}

/// One thing for a driver to create or update.
#[derive(Debug, Clone, Copy)]
pub enum SchemaObject<'a> {
    /// A declared keyspace.
    Keyspace(&'a DeclaredKeyspace),
    /// A user's `database` that has no entry of its own. It is never changed once it exists.
    UserDatabase {
        /// Its name.
        name: &'a str,
        /// The size that the cluster has, or is growing to.
        members: usize,
    },
    /// A declared template or pipeline.
    Json(JsonKind, &'a DeclaredJson),
}

impl fmt::Display for SchemaObject<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Keyspace(entry) => write!(f, "keyspace {:?}", entry.name),
            Self::UserDatabase { name, .. } => write!(f, "database {name:?}"),
            Self::Json(JsonKind::IngestPipeline, entry) => write!(f, "ingest pipeline {:?}", entry.name),
            Self::Json(JsonKind::ComponentTemplate, entry) => write!(f, "component template {:?}", entry.name),
            Self::Json(JsonKind::IndexTemplate, entry) => write!(f, "index template {:?}", entry.name),
        }
    }
}
