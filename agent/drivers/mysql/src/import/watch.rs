//! Ends the read of a table once it holds up the source's applications.

use super::sides;
use crate::backup::catalog::Name;
use crate::sql::{Connection, SqlError, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome};
use std::pin::Pin;
use std::time::{Duration, Instant};
use tokio::time::timeout;

const EVERY: Duration = Duration::from_millis(200);
/// Most tables are read in less time.
const TOLERATED: Duration = Duration::from_millis(700);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// All later statements on a table queue behind one of these.
const WAITS: &str = "SELECT DISTINCT STATE FROM information_schema.PROCESSLIST \
    WHERE STATE IN ('Waiting for table flush', 'Waiting for table metadata lock')";

/// A transaction keeps the lock of each table that it has read, unless it returns to a savepoint.
pub(super) const UNLOCKED: &str = "SAVEPOINT unlocked";
pub(super) const UNLOCK: &str = "ROLLBACK TO SAVEPOINT unlocked";

/// Whether DDL has come between the snapshot and the read: the table, a column or a partition is gone, new or still locked.
pub(super) fn is_from_ddl(error: &SqlError) -> bool {
    matches!(error.code(), Some(1054 | 1146 | 1205 | 1412 | 1735))
}

/// Watches one session of the source.
pub(super) struct Watch {
    reader: u32,
    /// A fenced source needs none.
    session: Option<Connection>,
}

impl Watch {
    pub(super) async fn over(call: &Call, reader: &mut Connection) -> Outcome<Self> {
        let mut watch = Self { reader: reader.id(), session: None };
        if call.import.approval.is_none() {
            watch.session.insert(sides::source(call).await?).set_deadline(ANSWER_WITHIN);
            replace_earlier(call, reader).await?;
        }
        Ok(watch)
    }

    /// Runs `work`, which reads this table. After a failure, the reader and its snapshot are gone.
    pub(super) async fn giving_way<T>(
        &mut self,
        call: &Call,
        table: &Name,
        mut work: Pin<Box<dyn Future<Output = T> + '_>>,
    ) -> Outcome<T> {
        let Some(session) = &mut self.session else { return Ok(work.await) };
        let mut free_at = Instant::now();
        let why = loop {
            if let Ok(result) = timeout(EVERY, &mut work).await {
                return Ok(result);
            }
            match awaited(session, self.reader).await {
                Ok(None) => free_at = Instant::now(),
                Ok(Some(_)) if free_at.elapsed() < TOLERATED => {}
                Ok(Some(awaited)) => {
                    break format!(
                        "the read of {table} gave way to a client of the source that waited for {awaited}, and starts \
                         again: if that repeats, pause the job until the import is ready"
                    );
                }
                Err(error) => {
                    *session = sides::source(call).await?;
                    break format!(
                        "cannot see whether the read of {table} holds up the source ({error}), so it starts again"
                    );
                }
            }
        };
        // Its query would outlive the client. It may have ended by itself.
        let _ = session.execute(&format!("KILL {}", self.reader)).await;
        Err(Failure::Transient(why))
    }
}

/// If a member is cut off, its reader keeps a table's lock with no watch. The source or the next reader ends it.
async fn replace_earlier(call: &Call, reader: &mut Connection) -> Result<(), SqlError> {
    let lock = literal(&format!("pilotmesh reader {}", call.import.cluster));
    if let Some(earlier) = reader.row(&format!("SELECT IS_USED_LOCK({lock})")).await?.and_then(|row| row.number(0)) {
        // It may have ended by itself.
        let _ = reader.execute(&format!("KILL {earlier}")).await;
    }
    reader.execute(&format!("DO GET_LOCK({lock}, 5)")).await?;
    reader.execute("SET SESSION net_write_timeout = 120").await
}

/// What a client waits for, unless the reader is proven not to be the cause.
async fn awaited(source: &mut Connection, reader: u32) -> Result<Option<&'static str>, SqlError> {
    let waits = source.rows(&format!("{WAITS} AND ID <> {reader}")).await?;
    if waits.is_empty() {
        return Ok(None);
    }
    if waits.iter().any(|wait| wait.text(0).ends_with("flush")) {
        return Ok(Some("FLUSH TABLES"));
    }
    // The result is NULL if the reader's own lock does not show, as without `performance_schema` or its instrument.
    let is_wanted = format!(
        "SELECT MAX(other.LOCK_STATUS = 'PENDING') FROM performance_schema.metadata_locks held \
         JOIN performance_schema.metadata_locks other USING (OBJECT_TYPE, OBJECT_SCHEMA, OBJECT_NAME) \
         JOIN performance_schema.threads own ON own.THREAD_ID = held.OWNER_THREAD_ID \
         WHERE own.PROCESSLIST_ID = {reader} AND OBJECT_TYPE = 'TABLE' AND held.LOCK_STATUS = 'GRANTED' \
         AND NOT EXISTS (SELECT 1 FROM performance_schema.threads \
         WHERE INSTRUMENTED = 'NO' AND PROCESSLIST_STATE = 'Waiting for table metadata lock')"
    );
    let is_cleared = source.value(&is_wanted).await?.as_deref() == Some("0");
    Ok((!is_cleared).then_some("a table's lock"))
}
