//! Tables whose rows the database does not replicate, so that they are lost if another member becomes the primary.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What a driver knows of such tables. It stays on the member, because the list has no bound.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum TableScan {
    /// The database has no such tables, or this member does not look for them.
    #[default]
    NotApplicable,
    /// The driver has no result yet.
    Pending,
    /// The names of those that have rows on the primary, in a stable order.
    Found(Vec<String>),
}

/// The tables with rows that are not replicated, and that the policy does not declare disposable.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TablesAtRisk {
    /// The first few names, each cut to a fixed length. Empty if there is no such table.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// How many there are in all.
    pub count: usize,
    /// Identifies the whole list, so that an approval covers no other table.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
}

impl fmt::Display for TablesAtRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names.join(", "))?;
        match self.count.saturating_sub(self.names.len()) {
            0 => Ok(()),
            others => write!(f, " and {others} more"),
        }
    }
}
