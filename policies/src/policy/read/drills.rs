//! The setting `backup.drillQueries`.

use super::Reader;
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};
use crate::policy::json_settings::JsonSetting;
use serde_json::json;

const QUERIES: &str = "spec.backup.drillQueries";
const MAX_QUERIES: usize = 16;
const MAX_QUERY_BYTES: usize = 1000;

const QUERIES_DOC: &str = "Read-only queries that a drill runs on the restored copy, unless its request has its own. A query \
    fails the drill if it returns an error, no row or false.";

pub(in crate::policy) const DRILL_QUERIES: JsonSetting = JsonSetting {
    path: QUERIES,
    doc: QUERIES_DOC,
    kind: || format!("list of at most {MAX_QUERIES} queries of up to {MAX_QUERY_BYTES} bytes"),
    schema: || {
        let query = json!({ "type": "string", "minLength": 1, "maxLength": MAX_QUERY_BYTES });
        json!({ "type": "array", "maxItems": MAX_QUERIES, "items": query })
    },
    get: |policy| json!(policy.backup.drill_queries),
    read: Reader::drill_queries,
};

impl Reader {
    fn drill_queries(&mut self, node: &Node) {
        let Written::List(items) = &node.value else {
            let remedy = "write each query on a line that starts with a dash".into();
            return self.push(
                node.at,
                QUERIES,
                FaultKind::WrongType,
                describe(&node.value),
                "be a list".into(),
                remedy,
            );
        };
        if items.len() > MAX_QUERIES {
            let found = format!("{} queries", items.len());
            let rule = format!("be at most {MAX_QUERIES}");
            return self.push(node.at, QUERIES, FaultKind::OutOfBounds, found, rule, "combine some".into());
        }
        for (index, item) in items.iter().enumerate() {
            if let Written::Text(query) = &item.value
                && (1..=MAX_QUERY_BYTES).contains(&query.trim().len())
            {
                self.policy.backup.drill_queries.push(query.trim().to_owned());
            } else {
                let path = format!("{QUERIES}[{index}]");
                let rule = format!("be text of 1 to {MAX_QUERY_BYTES} bytes");
                let remedy = "write one query, in quotes".into();
                self.push(item.at, &path, FaultKind::WrongType, describe(&item.value), rule, remedy);
            }
        }
    }
}

/// The error of an invalid policy is published, so it quotes no query.
fn describe(value: &Written) -> String {
    if let Written::Text(text) = value {
        return format!("text of {} bytes", text.trim().len());
    }
    value.describe()
}
