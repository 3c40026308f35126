//! Tells the agent how far a load into the live cluster has come.

use crate::backup::handover::PROGRESS;
use crate::sql::Connection;
use driver_core::backup::staging::Staging;
use std::convert::Infallible;
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(1);

/// Runs a load of `total` bytes. `query` gives the bytes that the live cluster has so far.
pub(super) async fn watch<T>(
    staging: &Staging<'_>,
    session: Connection,
    query: &str,
    total: u64,
    load: impl Future<Output = T>,
) -> T {
    tokio::select! {
        result = load => result,
        never = report(staging, &session, query, total) => match never {},
    }
}

async fn report(staging: &Staging<'_>, session: &Connection, query: &str, total: u64) -> Infallible {
    loop {
        tokio::time::sleep(EVERY).await;
        // The load reports its own errors.
        let Ok(row) = session.row(query).await else { continue };
        let done = row.number::<u64>(0).unwrap_or_default().min(total);
        if let Err(error) = staging.save(PROGRESS, &(done, total)) {
            tracing::warn!(%error, "cannot report the progress of the load");
        }
    }
}
