//! Takes the clients off a primary whose commits are about to have only one copy.

use crate::container::TaskError;
use crate::sql::literal;
use crate::supervisor::server::Server;
use crate::supervisor::session::Session;
use crate::supervisor::waiting::Pace;
use crate::supervisor::{refused, seal};
use std::time::Duration;

const GONE_WITHIN: Duration = Duration::from_secs(30);

/// Returns once no client is connected or can connect. The observation must already say that clients are held.
///
/// Consumers of logical slots stay, because `pg_upgrade` needs them to have read all WAL.
pub(super) async fn clients(server: &Server) -> Result<(), TaskError> {
    server.configure(|_| {}).await?;
    let access = &server.launch.access;
    let pilot = literal(&access.pilot()?.username);
    let is_client = format!("backend_type = 'client backend' AND usename NOT IN (current_user, {pilot}) IS NOT FALSE");
    let end = format!("SELECT pid, CASE WHEN {is_client} THEN pg_terminate_backend(pid) END FROM pg_stat_activity");
    let remaining = format!("SELECT pid FROM pg_stat_activity WHERE {is_client}");
    let postmaster = server.running()?;
    let mut session = Session::new(access);
    // The postmaster reloads before it accepts this connection.
    session.connection().await?;
    let pace = Pace::new();
    loop {
        seal::end_sessions(server, &postmaster, &end).await?;
        if session.rows(&remaining).await?.is_empty() {
            return Ok(());
        }
        if pace.elapsed() > GONE_WITHIN {
            return Err(refused("a client's session does not end"));
        }
        pace.pause().await;
    }
}
