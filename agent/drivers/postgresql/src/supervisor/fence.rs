//! Keeps all clients out of a member of a standby or a demoted site.

use crate::access::SUPERVISOR;
use crate::launch::Launch;
use crate::sql::{SqlError, literal};
use driver_core::internal::standby::{self, FENCE};

pub(super) fn is_set(launch: &Launch) -> bool {
    standby::is_fenced(launch.files.volume(), &launch.files.staging_dir(FENCE))
}

/// A query for this expression of each client's session. A logical replication session can write too.
pub(crate) fn clients(expression: &str, pilot: &str) -> String {
    format!(
        "SELECT {expression} FROM pg_stat_activity WHERE backend_type IN ('client backend', 'walsender') \
         AND usename NOT IN ('{SUPERVISOR}', {})",
        literal(pilot)
    )
}

pub(super) async fn disconnect(launch: &Launch, session: &mut super::session::Session<'_>) -> Result<(), SqlError> {
    session.rows(&clients("pg_terminate_backend(pid)", &launch.access.pilot()?.username)).await.map(drop)
}
