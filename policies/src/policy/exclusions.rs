//! The settings that leave tables out of scheduled repairs.

use super::json_settings::JsonSetting;
use super::read::Reader;
use protocol::coverage::TableFacts;
use protocol::maintenance::{Tables, covers};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const EXCLUDE: &str = "spec.repair.exclude";
pub(super) const TIME_WINDOW: &str = "spec.repair.includeTimeWindowTables";

pub(super) const MAX_NAMES: usize = 200;
/// Cassandra's own limits are 48 characters for a keyspace and 222 for a table.
pub(super) const MAX_NAME_BYTES: usize = 271;

const EXCLUDE_DOC: &str = "Keyspaces and tables that scheduled repairs leave out, each as `KEYSPACE` or `KEYSPACE.TABLE`. \
    Names are case-sensitive. `RepairOverdue` ignores these tables, and deleted rows can reappear in them.";
const TIME_WINDOW_DOC: &str = "Whether scheduled repairs include tables with `TimeWindowCompactionStrategy`. Repair adds \
    SSTables to their old time windows, which are then compacted again. Set it if you delete or overwrite rows in such a table.";

pub(super) const NAMES: JsonSetting = JsonSetting {
    path: EXCLUDE,
    doc: EXCLUDE_DOC,
    kind: || format!("list of at most {MAX_NAMES} names"),
    schema: || {
        let name =
            json!({ "type": "string", "maxLength": MAX_NAME_BYTES, "pattern": "^[A-Za-z0-9_]+([.][A-Za-z0-9_]+)?$" });
        json!({ "type": "array", "maxItems": MAX_NAMES, "items": name })
    },
    get: |policy| json!(policy.repair_exclusions.names),
    read: Reader::excluded_names,
};

pub(super) const TIME_WINDOW_TABLES: JsonSetting = JsonSetting {
    path: TIME_WINDOW,
    doc: TIME_WINDOW_DOC,
    kind: || "true or false".to_owned(),
    schema: || json!({ "type": "boolean", "default": false }),
    get: |policy| json!(policy.repair_exclusions.include_time_window_tables),
    read: Reader::time_window_tables,
};

/// What scheduled repairs leave out. All other repairs ignore it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RepairExclusions {
    /// `repair.exclude`: keyspaces and tables.
    pub names: BTreeSet<String>,
    /// `repair.includeTimeWindowTables`.
    pub include_time_window_tables: bool,
}

impl RepairExclusions {
    /// Whether `keyspace.table` is left out.
    pub fn leaves_out(&self, table: &str, facts: TableFacts) -> bool {
        self.leaves_out_kind(facts) || self.names.iter().any(|name| covers(Some(name), table))
    }

    /// The keyspaces and tables that are left out of a cluster with these tables.
    pub fn resolve<'a>(&'a self, tables: &'a Tables) -> Vec<&'a str> {
        let by_kind = tables.iter().filter(|(_, facts)| self.leaves_out_kind(TableFacts::unpack(**facts)));
        self.names.iter().chain(by_kind.map(|(table, _)| table)).map(String::as_str).collect()
    }

    fn leaves_out_kind(&self, facts: TableFacts) -> bool {
        facts.time_window && !self.include_time_window_tables
    }

    /// The path and value of each setting.
    pub fn settings(&self) -> [(&'static str, Value); 2] {
        [(EXCLUDE, json!(self.names)), (TIME_WINDOW, json!(self.include_time_window_tables))]
    }

    /// The settings that differ from their defaults. Only these are hashed and written, so older pilots can read the rest.
    pub fn changed(&self) -> Vec<(&'static str, Value)> {
        let defaults = Self::default().settings();
        self.settings().into_iter().filter(|setting| !defaults.contains(setting)).collect()
    }
}
