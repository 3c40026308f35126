//! Finds the tables with rows that a clone leaves out, and so a new member and a backup: those of other engines than InnoDB.

use crate::Mysql;
use crate::sql::{Connection, SqlError};

/// These engines count their rows, so the pilot needs no right to read them. By default, the count is cached for a day.
const UNCACHED: &str = "SET SESSION information_schema_stats_expiry = 0";
const TABLES: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_ROWS FROM information_schema.TABLES \
    WHERE TABLE_TYPE = 'BASE TABLE' AND ENGINE NOT IN ('InnoDB', 'FEDERATED', 'BLACKHOLE') \
    AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') ORDER BY 1, 2";

/// Their names. A table that cannot be opened has no count, and may have rows.
pub(crate) async fn having_rows(mut connection: Connection) -> Result<Vec<String>, SqlError> {
    connection.execute(UNCACHED).await?;
    let tables = connection.rows(TABLES).await?;
    connection.close().await;
    let filled = tables.iter().filter(|table| table.number(2) != Some(0));
    Ok(filled.map(|table| format!("{}.{}", table.text(0), table.text(1))).collect())
}

/// Looks for them now, and updates the report.
pub(super) async fn refresh(mysql: &Mysql) -> Result<Vec<String>, SqlError> {
    let process = mysql.live.shared().process.clone();
    let tables = having_rows(mysql.access.local().await?).await?;
    if let Some(process) = process {
        let previous = process.facts().unreplicated.replace(tables.clone());
        if previous.as_ref() != Some(&tables) {
            mysql.live.changed.notify_one();
        }
    }
    Ok(tables)
}
