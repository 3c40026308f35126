//! The checks that must not refuse what a server has already accepted: on an applier, in a replay, a partial restore or an import.
//!
//! A client can turn such a check off for its session, and the binary log records only some of them.
//!
//! | Variable | Error | What an applier uses |
//! | --- | --- | --- |
//! | `innodb_strict_mode` | 1118, 1031 | The global value |
//! | `log_bin_trust_function_creators` | 1418 | The global value |
//! | `sql_require_primary_key` | 3750 | The logged value |
//! | `restrict_fk_on_non_standard_key` | 6125 | It does not check. |
//! | `foreign_key_checks` | 1824, 1452 | The logged value |
//!
//! A member is strict only while it is the primary: see `live::strict_mode`.

use crate::sql::{Connection, SqlError};

/// The lines of an option file that relax the appliers. A member starts with them by default, and a private server always.
pub(crate) const OPTIONS: &[&str] = &[
    "innodb_strict_mode=OFF",
    // The check protects statement-based logs, which a group does not have.
    "loose_log_bin_trust_function_creators=ON",
];

/// The assignments that relax a session which creates tables from their definitions.
pub(crate) const SESSION: &str = "innodb_strict_mode = OFF, sql_require_primary_key = OFF, \
    restrict_fk_on_non_standard_key = OFF, foreign_key_checks = 0";

const UNSET_TRUST: &str = "SELECT 1 FROM performance_schema.variables_info \
    WHERE VARIABLE_NAME = 'log_bin_trust_function_creators' AND VARIABLE_SOURCE = 'COMPILED'";

/// Relaxes the appliers that have not used InnoDB yet.
pub(crate) const NOT_STRICT: &str = "SET GLOBAL innodb_strict_mode = OFF";

/// Gives the [`OPTIONS`] to a server that was the primary, or that an earlier release has started, before an applier starts.
pub(crate) async fn relax_appliers(connection: &mut Connection) -> Result<(), SqlError> {
    if connection.row(UNSET_TRUST).await?.is_some() {
        connection.execute("SET GLOBAL log_bin_trust_function_creators = ON").await?;
    }
    connection.execute(NOT_STRICT).await
}
