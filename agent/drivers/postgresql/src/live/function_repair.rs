//! Repairs the function for statement statistics that the supervisor of 0.4.0 creates, with which any role can crash the server.
//!
//! A supervisor keeps its release until the pod is recreated, so the pilot does it. A standby's pilot does too, because the
//! primary's is the last to be upgraded, and waits for as long as an unlogged table has rows.

use crate::Postgresql;
use crate::backup::primary::upstream;
use crate::container::statements;
use crate::sql::{Connection, SqlError};
use std::time::Duration;
use tokio::time::Instant;

/// The server logs each refused login.
const RETRY_AFTER: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct FunctionRepair {
    failed: Option<Instant>,
}

impl FunctionRepair {
    /// Repairs the function on the primary, if the server at `local` has it without its columns.
    pub(super) async fn pass(&mut self, driver: &Postgresql, local: &Connection) {
        if self.failed.is_some_and(|at| at.elapsed() < RETRY_AFTER) {
            return;
        }
        if let Err(error) = repair(driver, local).await {
            tracing::warn!(%error, "cannot declare the result columns of {}", statements::FUNCTION);
            self.failed = Some(Instant::now());
        }
    }
}

async fn repair(driver: &Postgresql, local: &Connection) -> Result<(), SqlError> {
    // A fenced site has no clients, and must write nothing.
    if driver.access.fence_marker().exists() || !statements::lacks_columns(local).await? {
        return Ok(());
    }
    match session_on_primary(driver, local).await? {
        Some(session) => statements::declare_columns(&session).await,
        None => Ok(()),
    }
}

/// A superuser's session. `None` without a primary, or without a Secret for that login.
async fn session_on_primary(driver: &Postgresql, local: &Connection) -> Result<Option<Connection>, SqlError> {
    if driver.live.opened_term().is_some() {
        return driver.access.supervisor().await.map(Some);
    }
    let Some(secret) = &driver.settings.superuser else { return Ok(None) };
    // A member that streams from no primary has its own conditions.
    let Ok(Some(address)) = upstream(local).await else { return Ok(None) };
    // A primary that is fenced, or has not opened its term, refuses this login like that of any client.
    let session = driver.access.member_as_superuser(address, secret).await?;
    // A standby cluster gets the repair from its source.
    let is_in_recovery = session.row("SELECT pg_is_in_recovery()").await?.flag(0);
    Ok((!is_in_recovery).then_some(session))
}
