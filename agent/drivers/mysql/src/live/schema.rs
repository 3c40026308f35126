//! Finds the tables and events that do not work in a group.

use crate::sql::{Connection, SqlError};
use std::collections::BTreeMap;

/// A unique key without nullable columns serves as a primary key, and the server then also reports it as `PRI`.
const UNSUPPORTED: &str = "SELECT t.TABLE_SCHEMA, t.TABLE_NAME, t.ENGINE FROM information_schema.TABLES t \
    LEFT JOIN (SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS WHERE COLUMN_KEY = 'PRI') k \
    ON k.TABLE_SCHEMA = t.TABLE_SCHEMA AND k.TABLE_NAME = t.TABLE_NAME \
    WHERE t.TABLE_TYPE = 'BASE TABLE' AND (t.ENGINE <> 'InnoDB' OR k.TABLE_NAME IS NULL) \
    AND t.TABLE_SCHEMA NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') \
    AND t.TABLE_SCHEMA NOT LIKE 'pilotmesh-staged-%' ORDER BY 1, 2 LIMIT 5000";
/// An event runs only on the member on which it was last created or enabled.
const IDLE_EVENTS: &str = "SELECT CONCAT(EVENT_SCHEMA, '.', EVENT_NAME) FROM information_schema.EVENTS \
    WHERE STATUS IN ('REPLICA_SIDE_DISABLED', 'SLAVESIDE_DISABLED') ORDER BY 1 LIMIT 5000";
/// How many bytes of names a warning has, because the whole report must fit into 1 kB.
const LONGEST_LIST: usize = 200;

/// What the last inspection found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Findings {
    /// Each with its reason, as in `shop.log (no primary key)`.
    pub(super) tables: Vec<String>,
    pub(super) events: Vec<String>,
}

impl Findings {
    pub(super) async fn read(connection: &mut Connection) -> Result<Self, SqlError> {
        let tables = unsupported_tables(connection).await?;
        let events = connection.rows(IDLE_EVENTS).await?.iter().map(|row| row.text(0).to_owned()).collect();
        Ok(Self { tables, events })
    }

    /// Logs all names, of which a report has room for only a few.
    pub(super) fn log(&self) {
        if !self.tables.is_empty() {
            tracing::warn!(tables = ?self.tables, "Group Replication cannot take these tables");
        }
        if !self.events.is_empty() {
            tracing::info!(events = ?self.events, "these events came by replication, and do not run on this member");
        }
    }

    /// The checks of `pilot doctor`, each with its warning or `None`.
    pub(super) fn checks(&self) -> BTreeMap<String, Option<String>> {
        let tables = list(&self.tables)
            .map(|names| format!("Group Replication refuses writes to {names}: use InnoDB, and add a primary key"));
        let events = list(&self.events).map(|names| {
            format!("the primary does not run {names}, from another member: use `ALTER DEFINER = ... EVENT ... ENABLE`")
        });
        BTreeMap::from([("tables".to_owned(), tables), ("events".to_owned(), events)])
    }
}

async fn unsupported_tables(connection: &mut Connection) -> Result<Vec<String>, SqlError> {
    let rows = connection.rows(UNSUPPORTED).await?;
    Ok(rows.iter().map(|row| describe(row.text(0), row.text(1), row.text(2))).collect())
}

fn describe(database: &str, table: &str, engine: &str) -> String {
    let reason = if engine == "InnoDB" { "no primary key" } else { engine };
    format!("{database}.{table} ({reason})")
}

/// The first names, and how many are left out.
fn list(names: &[String]) -> Option<String> {
    let (first, others) = names.split_first()?;
    let mut text = first.clone();
    for (index, name) in others.iter().enumerate() {
        if text.len() + name.len() > LONGEST_LIST {
            return Some(format!("{text} and {} more (see the log of the primary's pilot)", others.len() - index));
        }
        text = format!("{text}, {name}");
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_table_is_named_with_its_reason() {
        let tables = vec![describe("shop", "log", "InnoDB"), describe("shop", "old", "MyISAM")];
        let checks = Findings { tables, events: Vec::new() }.checks();
        let warning = checks["tables"].as_deref().unwrap();
        assert!(warning.contains("shop.log (no primary key), shop.old (MyISAM):"), "{warning}");
        assert_eq!(checks["events"], None);
    }

    #[test]
    fn long_list_counts_the_names_that_it_leaves_out() {
        let names = vec!["x".repeat(90); 5];
        let text = list(&names).unwrap();
        assert_eq!(text.matches(&names[0]).count(), 2);
        assert!(text.contains(" and 3 more"), "{text}");
    }
}
