//! The durability settings, which an administrator can weaken while the server runs.

use crate::sql::{Connection, SqlError};
use protocol::tolerance::{Tolerance, WeakSetting};

/// Whether each of [`SETTINGS`] is weak. The values can set only the last, and only they can turn it off.
const ARE_WEAK: &str = "SELECT \
    (SELECT VARIABLE_VALUE = 'OFF' FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Innodb_redo_log_enabled'), \
    @@GLOBAL.innodb_flush_log_at_trx_commit <> 1, \
    @@GLOBAL.sync_binlog <> 1, \
    IF(@@GLOBAL.innodb_doublewrite = 'DETECT_ONLY', (SELECT VARIABLE_SOURCE = 'DYNAMIC' \
        FROM performance_schema.variables_info WHERE VARIABLE_NAME = 'innodb_doublewrite'), 0)";

/// Each name with its remedy. All of them work under `super_read_only`.
const SETTINGS: [(&str, &str); 4] = [
    (
        "Innodb_redo_log_enabled",
        "run `ALTER INSTANCE ENABLE INNODB REDO_LOG` on it while it still runs. \
         Until then backups fail, and a crash ruins its data",
    ),
    ("innodb_flush_log_at_trx_commit", "run `SET GLOBAL innodb_flush_log_at_trx_commit = 1` on it"),
    ("sync_binlog", "run `SET GLOBAL sync_binlog = 1` on it"),
    ("innodb_doublewrite", "run `SET GLOBAL innodb_doublewrite = ON` on it"),
];

pub(super) async fn read(connection: &mut Connection) -> Result<Tolerance, SqlError> {
    let row = connection.row(ARE_WEAK).await?;
    let mut weak_settings = Vec::new();
    for (column, (name, remedy)) in SETTINGS.into_iter().enumerate() {
        if row.as_ref().is_some_and(|row| row.flag(column)) {
            weak_settings.push(WeakSetting::new(name, remedy));
        }
    }
    Ok(Tolerance::with_settings(weak_settings))
}
