//! Reads `backup.drillQueries`.

use super::Reader;
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};
use crate::policy::protection::{MAX_QUERIES, MAX_QUERY_BYTES, QUERIES};

impl Reader {
    pub(in crate::policy) fn drill_queries(&mut self, node: &Node) {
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
                self.policy.protection.drill_queries.push(query.trim().to_owned());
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
