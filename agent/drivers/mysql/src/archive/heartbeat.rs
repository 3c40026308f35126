//! The row in which the primary's pilot records how far the log is archived.
//!
//! The group replicates it, so that every member knows what it may purge. Each update is also a transaction, which moves the
//! latest restorable time on while no client writes.

use super::position::{BEGINNING, Positions};
use super::server::State;
use crate::Mysql;
use crate::sql::{Connection, SqlError, literal};
use steps::database::mysql::group::Lineage;

const CREATE: &str = "CREATE TABLE IF NOT EXISTS mysql.pilot_heartbeat (id TINYINT UNSIGNED NOT NULL PRIMARY KEY, \
    history VARCHAR(64) CHARACTER SET ascii NOT NULL, position BIGINT UNSIGNED NOT NULL, written DATETIME(6) NOT NULL) \
    ENGINE=InnoDB";
const NO_SUCH_TABLE: u16 = 1146;

/// Records that no restore needs the log up to this position from a member.
pub(super) async fn write(connection: &mut Connection, lineage: Lineage, position: u64) -> Result<(), SqlError> {
    let values =
        format!("history = {}, position = {position}, written = UTC_TIMESTAMP(6)", literal(&lineage.to_string()));
    let update = format!("INSERT INTO mysql.pilot_heartbeat SET id = 1, {values} ON DUPLICATE KEY UPDATE {values}");
    // Otherwise a client's `FLUSH TABLES WITH READ LOCK` would collect one waiting session for each attempt.
    connection.execute("SET SESSION lock_wait_timeout = 2, innodb_lock_wait_timeout = 2, sql_log_bin = 1").await?;
    // The log has this session's zone, and an applier keeps it for later transactions that name none. It would compute their
    // indexes on expressions in the wrong zone.
    connection.execute("SET SESSION time_zone = DEFAULT").await?;
    match connection.execute(&update).await {
        Err(error) if error.code() == Some(NO_SUCH_TABLE) => {
            connection.execute(CREATE).await?;
            connection.execute(&update).await
        }
        result => result,
    }
}

/// The position that was last recorded, unless that was before a restore or another change of the lineage.
pub(super) async fn read(connection: &mut Connection, lineage: Lineage) -> Result<Option<u64>, SqlError> {
    let history = literal(&lineage.to_string());
    match connection.row(&format!("SELECT position FROM mysql.pilot_heartbeat WHERE history = {history}")).await {
        Ok(row) => Ok(row.and_then(|row| row.number(0))),
        Err(error) if error.code() == Some(NO_SUCH_TABLE) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Commits a heartbeat that releases no more of the log, and returns a position that covers it.
pub(crate) async fn seal(mysql: &Mysql) -> Result<u64, SqlError> {
    let mut local = mysql.access.local().await?;
    let group = State::read(&mut local).await?.group;
    let lineage = group.ok_or_else(|| SqlError::Unexpected("the member is in no group".to_owned()))?.lineage();
    let released = read(&mut local, lineage).await?.unwrap_or(BEGINNING);
    write(&mut local, lineage, released).await?;
    let executed = State::read(&mut local).await?.executed;
    local.close().await;
    Ok(Positions::new(lineage, &executed).highest())
}
