//! Names the sessions that keep a switch from getting its locks.

use crate::container::TaskError;
use crate::sql::{Connection, Row, SqlError};
use std::convert::Infallible;
use std::time::Duration;

const LOCK_NOT_AVAILABLE: &str = "55P03";
/// Well below the switch's `lock_timeout`.
const EVERY: Duration = Duration::from_millis(400);

/// Runs work on the session `live`. The server's error does not say who has a lock, so `watcher` looks during the wait.
pub(super) async fn watch<T>(
    watcher: &Connection,
    live: &Connection,
    work: impl Future<Output = Result<T, TaskError>>,
) -> Result<T, TaskError> {
    let pid: u32 = live.row("SELECT pg_backend_pid()").await?.number(0).unwrap_or_default();
    let query = format!(
        "SELECT coalesce(relation::regclass::text, 'an object'), array_to_string((pg_blocking_pids(pid))[1:5], ', ') \
         FROM pg_locks WHERE pid = {pid} AND NOT granted"
    );
    let mut last_wait = None;
    let result = tokio::select! {
        result = work => result,
        never = record(watcher, &query, &mut last_wait) => match never {},
    };
    if let Err(TaskError::Sql(error)) = &result
        && error.code() == Some(LOCK_NOT_AVAILABLE)
        && let Some(wait) = last_wait
    {
        let table = wait.text(0).replace(char::is_control, " ");
        let holders = wait.text(1).to_owned();
        return Err(SqlError::Blocked { table, holders }.into());
    }
    result
}

async fn record(watcher: &Connection, query: &str, last_wait: &mut Option<Row>) -> Infallible {
    loop {
        tokio::time::sleep(EVERY).await;
        // The work reports its own errors.
        if let Ok(wait) = watcher.row(query).await
            && !wait.text(1).is_empty()
        {
            *last_wait = Some(wait);
        }
    }
}
