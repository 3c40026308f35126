//! A snapshot of the source, and its place in the binary log.

use super::sides;
use crate::backup::server::require_row;
use crate::sql::{Connection, Row, SqlError, literal};
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Failure, Outcome};
use serde::{Deserialize, Serialize};
use std::time::Duration;

pub(super) const BEGIN: &str = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY";
const SYNTAX_ERROR: u16 = 1064;
const ATTEMPTS_WITHOUT_LOCK: u32 = 200;
/// A flush that waits for one of these would block its table, even after giving up.
const LONG_STATEMENT: &str =
    "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO IS NOT NULL AND TIME > 1 AND USER <> 'system user'";

/// The binary log's file, offset and two filters.
pub(super) async fn log_status(source: &mut Connection) -> Result<Row, SqlError> {
    match require_row(source, "SHOW MASTER STATUS").await {
        Err(error) if error.code() == Some(SYNTAX_ERROR) => require_row(source, "SHOW BINARY LOG STATUS").await,
        row => row,
    }
}

/// A place in the source's binary log.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) file: String,
    pub(super) offset: u64,
}

impl Position {
    pub(super) async fn current(source: &mut Connection) -> Result<Self, SqlError> {
        let row = log_status(source).await?;
        Ok(Self { file: row.text(0).to_owned(), offset: row.number(1).unwrap_or_default() })
    }

    /// A file's number may grow by a digit.
    pub(super) fn has_reached(&self, other: &Self) -> bool {
        (self.file.len(), &self.file, self.offset) >= (other.file.len(), &other.file, other.offset)
    }

    pub(super) fn clauses(&self) -> String {
        format!("SOURCE_LOG_FILE = {}, SOURCE_LOG_POS = {}", literal(&self.file), self.offset)
    }
}

/// Begins a transaction that sees exactly the commits before the returned position.
pub(super) async fn begin(call: &Call, reader: &mut Connection) -> Outcome<Position> {
    for _ in 0..ATTEMPTS_WITHOUT_LOCK {
        let before = Position::current(reader).await?;
        // A transaction owns its GTID from before it is logged until it is visible.
        if reader.value("SELECT @@GLOBAL.gtid_owned").await?.unwrap_or_default().is_empty() {
            reader.execute(BEGIN).await?;
            if Position::current(reader).await? == before {
                return Ok(before);
            }
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    reader.execute("ROLLBACK").await?;
    let mut locker = sides::source(call).await?;
    if let Some(session) = locker.value(LONG_STATEMENT).await? {
        return Err(Failure::Transient(format!(
            "a snapshot must wait for the long statement of the source's session {session}"
        )));
    }
    // The server ends the session if this process hangs with the lock.
    locker.execute("SET SESSION lock_wait_timeout = 1, wait_timeout = 2").await?;
    locker.execute("FLUSH TABLES WITH READ LOCK").await?;
    reader.execute(BEGIN).await?;
    let position = Position::current(&mut locker).await?;
    locker.execute("UNLOCK TABLES").await?;
    Ok(position)
}
