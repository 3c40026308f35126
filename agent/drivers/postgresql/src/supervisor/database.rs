//! Brings back the pilots' database after a user has dropped or closed it. Without it, no term can open.

use crate::access::{Access, DATABASE};
use crate::sql::SqlError;
use std::time::Duration;

/// Dropping a database takes a checkpoint.
const REPAIR_WITHIN: Duration = Duration::from_secs(120);

/// Does nothing before the promotion has ended. The grants follow with the accounts.
pub(super) async fn repair(access: &Access) -> Result<(), SqlError> {
    let mut connection = access.supervisor_in("template1").await?;
    // An interrupted DROP DATABASE leaves this limit, and such a database can only be dropped.
    let query = format!(
        "SELECT pg_is_in_recovery(), oid IS NULL, datconnlimit = -2 \
         FROM (SELECT) AS one LEFT JOIN pg_database ON datname = '{DATABASE}'"
    );
    let state = connection.row(&query).await?;
    if state.flag(0) {
        return Ok(());
    }
    let is_missing = state.flag(1);
    let is_invalid = state.flag(2);
    connection.set_deadline(REPAIR_WITHIN);
    // No standby follows yet. If a failover loses this, the next primary repeats it.
    connection.execute("SET synchronous_commit = local").await?;
    if is_invalid {
        connection.execute(&format!("DROP DATABASE {DATABASE}")).await?;
    }
    if is_missing || is_invalid {
        tracing::warn!("creating the database {DATABASE} again, because the pilots need it");
        return connection.execute(&format!("CREATE DATABASE {DATABASE} TEMPLATE template0")).await;
    }
    tracing::warn!("allowing connections to the database {DATABASE}, because the pilots need it");
    connection.execute(&format!("ALTER DATABASE {DATABASE} ALLOW_CONNECTIONS true")).await
}
