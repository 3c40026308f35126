//! Ends a long read of a serving source once the import holds up its applications.

use super::catalog::{REPLICATES, names};
use super::sides::Database;
use crate::launch::Launch;
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Failure, Outcome, schema_changed};
use std::pin::Pin;
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(2);
/// All later statements on a table queue behind one that waits for its lock.
const AWAITED_TABLES: &str = "SELECT relation::regclass FROM pg_locks l, pg_stat_activity a \
    WHERE waitstart < now() - interval '3 s' AND locktype = 'relation' AND datname = current_database() \
    AND application_name = current_setting('application_name') AND a.pid = ANY (pg_blocking_pids(l.pid))";

/// Runs `work`. Boxed, so that the program has this function only once.
pub(super) async fn giving_way(
    launch: &Launch,
    call: &Call,
    work: Pin<Box<dyn Future<Output = Outcome> + '_>>,
) -> Outcome {
    if call.import.approval.is_some() {
        return work.await;
    }
    let (database, failure) = tokio::select! {
        result = work => return result,
        found = await_harm(launch, call) => found,
    };
    // This ends the earlier sessions, whose queries would outlive their clients.
    database.source_for_changes().await?;
    Err(failure)
}

async fn await_harm<'a>(launch: &'a Launch, call: &'a Call) -> (Database<'a>, Failure) {
    loop {
        tokio::time::sleep(EVERY).await;
        for database in Database::all(launch, call) {
            // The work itself reports a source that is down.
            if let Ok(Some(failure)) = harm(&database).await {
                return (database, failure);
            }
        }
    }
}

async fn harm(database: &Database<'_>) -> Outcome<Option<Failure>> {
    let Database { call, name, feed, .. } = database;
    let source = database.source().await?;
    let keyless = format!(
        "SELECT 1 FROM pg_publication p, pg_publication_rel, pg_class c \
         WHERE pubname = '{feed}' AND prpubid = p.oid AND prrelid = c.oid AND NOT ({REPLICATES})"
    );
    if !names(&source, &keyless).await?.is_empty() {
        return Ok(Some(schema_changed(name)));
    }
    let table = names(&source, AWAITED_TABLES).await?.pop();
    Ok(table.map(|table| call.gave_way(&format!("a lock on {table} in {name:?}"))))
}
