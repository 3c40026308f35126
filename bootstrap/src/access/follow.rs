//! `follow.server`. The comments on the fields are the reference that people read.

use super::declared::{MOST_ENTRIES, NAME};
use crate::constraint::{ADD_SECRET, Check, SECRET};
use crate::names::SUBDOMAIN;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The name of the ConfigMap with the state of a cluster's import.
pub fn follow_state_name(cluster: &str) -> String {
    format!("{cluster}-follow")
}

/// The `follow` section of a cluster that imports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Follow {
    /// A running server.
    pub server: SourceServer,
}

/// A server whose databases are imported.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub struct SourceServer {
    /// A Secret with its `host`, `username`, `password` and `ca.crt`, and optionally `port` and `sslmode`.
    #[schemars(regex(pattern = SUBDOMAIN))]
    #[schemars(extend("x-check" = SECRET, "x-missing" = ADD_SECRET))]
    pub secret: String,
    /// Up to 64 of its databases. This cluster must not have them yet.
    #[schemars(length(min = 1, max = MOST_ENTRIES), inner(regex(pattern = NAME)))]
    #[schemars(extend("x-check" = Check::Pattern("have at most 64 characters", "correct it")))]
    #[schemars(extend("x-missing" = "list those to import"))]
    pub databases: Vec<String>,
    /// Copy only after `pilot promote` has stopped the source's writes, which needs no replication. MongoDB is always
    /// imported this way. Default: `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offline: Option<bool>,
    /// PostgreSQL only: other names that databases get in this cluster, such as `{postgres: shop}`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-check" = Check::Elsewhere))]
    pub rename: Option<BTreeMap<String, String>>,
}

impl SourceServer {
    /// The name that one of its databases gets in this cluster.
    pub fn target_name<'a>(&'a self, database: &'a str) -> &'a str {
        self.rename.as_ref().and_then(|names| names.get(database)).map_or(database, String::as_str)
    }

    /// The same for all of them.
    pub fn target_names(&self) -> impl Iterator<Item = &str> {
        self.databases.iter().map(|database| self.target_name(database))
    }
}
