//! Ends a long read of a serving source once the import holds up its applications.

use super::sides;
use crate::sql::Connection;
use driver_core::internal::import::Outcome;
use driver_core::internal::import::container::Call;
use std::pin::Pin;
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(2);

/// Runs `work`, which reads in the source's session `reader`. Boxed, so that the program has this function only once.
pub(super) async fn giving_way(call: &Call, reader: u32, work: Pin<Box<dyn Future<Output = Outcome> + '_>>) -> Outcome {
    if call.import.approval.is_some() {
        return work.await;
    }
    let source = &mut sides::source(call).await?;
    let awaited = tokio::select! {
        result = work => return result,
        awaited = await_waiter(source, reader) => awaited?,
    };
    // Its query would outlive the client. It may have ended by itself.
    let _ = source.execute(&format!("KILL {reader}")).await;
    Err(call.gave_way(&awaited))
}

/// All later statements on a table queue behind one that waits for its lock or its flush.
async fn await_waiter(source: &mut Connection, reader: u32) -> Outcome<String> {
    let query = format!(
        "SELECT CONCAT('a lock on ', OBJECT_SCHEMA, '.', OBJECT_NAME) FROM performance_schema.metadata_locks held \
         JOIN performance_schema.metadata_locks wanted USING (OBJECT_TYPE, OBJECT_SCHEMA, OBJECT_NAME) \
         JOIN performance_schema.threads own ON own.THREAD_ID = held.OWNER_THREAD_ID \
         JOIN performance_schema.threads waiter ON waiter.THREAD_ID = wanted.OWNER_THREAD_ID \
         WHERE own.PROCESSLIST_ID = {reader} AND OBJECT_TYPE = 'TABLE' AND held.LOCK_STATUS = 'GRANTED' \
         AND wanted.LOCK_STATUS = 'PENDING' AND waiter.PROCESSLIST_TIME > 3 \
         UNION ALL SELECT 'FLUSH TABLES' FROM information_schema.PROCESSLIST own, information_schema.PROCESSLIST waiter \
         WHERE own.ID = {reader} AND own.INFO IS NOT NULL AND waiter.STATE = 'Waiting for table flush' \
         AND waiter.TIME BETWEEN 4 AND own.TIME LIMIT 1"
    );
    loop {
        tokio::time::sleep(EVERY).await;
        if let Some(awaited) = source.value(&query).await? {
            return Ok(awaited);
        }
    }
}
