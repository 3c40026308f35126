//! The settings `repair.exclude` and `repair.includeTimeWindowTables`.

use super::Reader;
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};
use crate::policy::json_settings::JsonSetting;
use protocol::request::parse_scope;
use serde_json::json;

const EXCLUDE: &str = "spec.repair.exclude";
const TIME_WINDOW: &str = "spec.repair.includeTimeWindowTables";

const MAX_NAMES: usize = 200;
/// Cassandra's own limits are 48 characters for a keyspace and 222 for a table.
const MAX_NAME_BYTES: usize = 271;

const EXCLUDE_DOC: &str = "Keyspaces and tables that scheduled repairs leave out, each as `KEYSPACE` or `KEYSPACE.TABLE`. \
    Names are case-sensitive. `RepairOverdue` ignores these tables, and deleted rows can reappear in them.";
const TIME_WINDOW_DOC: &str = "Whether scheduled repairs include tables with `TimeWindowCompactionStrategy`. Repair adds \
    SSTables to their old time windows, which are then compacted again. Set it if you delete or overwrite rows in such a table.";

pub(in crate::policy) const NAMES: JsonSetting = JsonSetting {
    path: EXCLUDE,
    doc: EXCLUDE_DOC,
    kind: || format!("list of at most {MAX_NAMES} names"),
    schema: || {
        let name =
            json!({ "type": "string", "maxLength": MAX_NAME_BYTES, "pattern": "^[A-Za-z0-9_]+([.][A-Za-z0-9_]+)?$" });
        json!({ "type": "array", "maxItems": MAX_NAMES, "items": name })
    },
    get: |policy| json!(policy.repair.exclude),
    read: Reader::excluded_names,
};

pub(in crate::policy) const TIME_WINDOW_TABLES: JsonSetting = JsonSetting {
    path: TIME_WINDOW,
    doc: TIME_WINDOW_DOC,
    kind: || "true or false".to_owned(),
    schema: || json!({ "type": "boolean", "default": false }),
    get: |policy| json!(policy.repair.include_time_window_tables),
    read: Reader::time_window_tables,
};

impl Reader {
    fn excluded_names(&mut self, node: &Node) {
        let Written::List(items) = &node.value else {
            let remedy = "write it like [logs, store.events]".into();
            return self.push(
                node.at,
                EXCLUDE,
                FaultKind::WrongType,
                node.value.describe(),
                "be a list".into(),
                remedy,
            );
        };
        if items.len() > MAX_NAMES {
            let (found, limit) = (format!("{} names", items.len()), format!("be at most {MAX_NAMES}"));
            return self.push(node.at, EXCLUDE, FaultKind::OutOfBounds, found, limit, "name whole keyspaces".into());
        }
        for (index, item) in items.iter().enumerate() {
            match name(&item.value) {
                Ok(name) => {
                    self.policy.repair.exclude.insert(name);
                }
                Err(remedy) => {
                    let (path, rule) = (format!("{EXCLUDE}[{index}]"), "be a keyspace or table".into());
                    self.push(item.at, &path, FaultKind::WrongType, item.value.describe(), rule, remedy.to_string());
                }
            }
        }
    }

    fn time_window_tables(&mut self, node: &Node) {
        self.policy.repair.include_time_window_tables = self.flag(node, TIME_WINDOW);
    }
}

/// Why an entry is no name. The message is the remedy.
#[derive(Debug, thiserror::Error)]
enum BadName {
    #[error("write its name in quotes")]
    NotText,
    #[error("write at most {MAX_NAME_BYTES} characters")]
    TooLong,
    #[error("{0}")]
    Malformed(String),
}

/// The keyspace or table.
fn name(value: &Written) -> Result<String, BadName> {
    let Written::Text(text) = value else { return Err(BadName::NotText) };
    if text.len() > MAX_NAME_BYTES {
        return Err(BadName::TooLong);
    }
    parse_scope(text).map_err(BadName::Malformed)
}
