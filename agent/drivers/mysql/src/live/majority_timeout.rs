//! Lets a server that a launcher before 0.4.0 has configured outlast a short network cut, without a restart.

use crate::overrides;
use crate::sql::{Connection, SqlError};

const VARIABLE: &str = "group_replication_unreachable_majority_timeout";
const OLD_DEFAULT: u32 = 5;
const DEFAULT: u32 = 20;

/// Replaces the old default, unless the user has chosen that value.
pub(super) async fn raise(settings: &[String], connection: &mut Connection) -> Result<(), SqlError> {
    if overrides::value(settings, VARIABLE).is_some() {
        return Ok(());
    }
    let is_outdated = format!(
        "SELECT 1 FROM performance_schema.variables_info WHERE VARIABLE_NAME = '{VARIABLE}' \
         AND VARIABLE_SOURCE NOT IN ('DYNAMIC', 'PERSISTED') AND @@{VARIABLE} = {OLD_DEFAULT}"
    );
    if connection.value(&is_outdated).await?.is_some() {
        connection.execute(&format!("SET GLOBAL {VARIABLE} = {DEFAULT}")).await?;
    }
    Ok(())
}
