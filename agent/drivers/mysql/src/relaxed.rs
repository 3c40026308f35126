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
//! Strict mode cannot be off for the appliers alone. `init_replica` does not reach their workers, and a worker takes the global
//! value not when it starts, but when it first uses InnoDB.

use crate::overrides;
use crate::sql::{Connection, SqlError};

/// The lines of an option file that relax the appliers. A member has them by default, and a private server always.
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
/// `variables_info` cannot tell who has set this one, because it also counts a session's own value.
const UNSAVED_STRICT_MODE: &str = "SELECT 1 FROM DUAL WHERE @@GLOBAL.innodb_strict_mode AND NOT EXISTS (\
    SELECT 1 FROM performance_schema.persisted_variables WHERE VARIABLE_NAME = 'innodb_strict_mode')";

/// Gives the [`OPTIONS`] to a server that an earlier release has started, unless the user has chosen other values.
///
/// Call it only outside the group. A primary that stopped being strict would accept what its running secondaries refuse.
pub(crate) async fn relax_appliers(settings: &[String], connection: &mut Connection) -> Result<(), SqlError> {
    if connection.row(UNSET_TRUST).await?.is_some() {
        connection.execute("SET GLOBAL log_bin_trust_function_creators = ON").await?;
    }
    let is_chosen = overrides::value(settings, "innodb_strict_mode").is_some();
    if !is_chosen && connection.row(UNSAVED_STRICT_MODE).await?.is_some() {
        connection.execute("SET GLOBAL innodb_strict_mode = OFF").await?;
    }
    Ok(())
}
