//! What the local server says about its binary log.

use crate::sql::{Connection, SqlError};
use std::time::Duration;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;

const STATE: &str = "SELECT @@global.group_replication_group_name, @@global.gtid_executed, @@global.gtid_purged, \
    @@global.binlog_expire_logs_seconds, (SELECT MEMBER_ROLE FROM performance_schema.replication_group_members \
    WHERE MEMBER_ID = @@global.server_uuid AND MEMBER_STATE = 'ONLINE')";

/// The server's group and transactions.
pub(super) struct State {
    /// The group that the server is in, or was last in since its start.
    pub(super) group: Option<GroupName>,
    pub(super) executed: GtidSet,
    pub(super) purged: GtidSet,
    /// How long the user wants logs to be kept. Zero is no limit.
    pub(super) retention: Duration,
    pub(super) is_online: bool,
    pub(super) is_primary: bool,
}

impl State {
    pub(super) async fn read(connection: &mut Connection) -> Result<Self, SqlError> {
        let missing = || SqlError::Unexpected("the query for the GTIDs returned no row".to_owned());
        let row = connection.row(STATE).await?.ok_or_else(missing)?;
        let set = |column| row.text(column).parse::<GtidSet>().map_err(|error| SqlError::Unexpected(error.to_string()));
        Ok(Self {
            group: row.text(0).parse().ok(),
            executed: set(1)?,
            purged: set(2)?,
            retention: Duration::from_secs(row.number(3).unwrap_or_default()),
            is_online: row.get(4).is_some(),
            is_primary: row.text(4) == "PRIMARY",
        })
    }

    /// Whether this is an adopted server that has not become a group yet.
    pub(super) fn is_single(&self) -> bool {
        self.group.is_none() && GroupName::all_in(&self.executed).is_empty()
    }
}

/// The names of the binary logs, oldest first.
pub(super) async fn log_names(connection: &mut Connection) -> Result<Vec<String>, SqlError> {
    let rows = connection.rows("SHOW BINARY LOGS").await?;
    Ok(rows.iter().map(|row| row.text(0).to_owned()).collect())
}
