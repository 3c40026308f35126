//! Stops a primary's writes before the launcher stops it.
//!
//! On SIGTERM the server leaves its group while it is still writable. A session or an event that commits then can
//! wait for the group forever, and the shutdown waits for it.

use super::clients;
use crate::access::Access;
use crate::sql::{SqlError, within};
use std::time::Duration;

/// The launcher stops the server after a failure too, so a hung server must not delay it.
const DRAIN_WITHIN: Duration = Duration::from_secs(2);

/// Nothing that this sets outlasts the process.
pub(crate) async fn drain(access: &Access) -> Result<(), SqlError> {
    within(DRAIN_WITHIN, async {
        let mut local = access.local().await?;
        if local.value("SELECT @@super_read_only").await?.as_deref() == Some("0") {
            local.execute("SET GLOBAL event_scheduler = OFF").await?;
            // Their locks would hold up the next statement.
            clients::disconnect(&mut local).await?;
            local.execute("SET GLOBAL super_read_only = ON").await?;
        }
        local.close().await;
        Ok(())
    })
    .await
}
