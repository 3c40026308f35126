//! Keeps all clients out of a member of a standby or a demoted site.

use super::seal;
use super::server::Server;
use super::session::Session;
use crate::access::SUPERVISOR;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::literal;
use driver_core::standby;
use driver_core::standby::FENCE;
use std::fs;

/// A logical replication session can write too.
const IS_SESSION: &str = "backend_type IN ('client backend', 'walsender')";
/// A background worker whose transaction may have begun before the server became read-only. Apply workers
/// [must not be terminated](super::subscriptions).
const IS_BUSY_WORKER: &str =
    "xact_start IS NOT NULL AND usesysid IS NOT NULL AND backend_type NOT LIKE 'logical replication%'";

pub(super) fn is_set(launch: &Launch) -> bool {
    standby::is_fenced(launch.files.volume(), &launch.files.staging_dir(FENCE))
}

/// The session of a dropped role has no name, and neither has a login in progress.
pub(super) fn is_not_ours(pilot: &str) -> String {
    format!("(usename NOT IN ('{SUPERVISOR}', {})) IS NOT FALSE", literal(pilot))
}

/// A query for this expression of each session of a client that has logged in.
pub(crate) fn clients(expression: &str, pilot: &str) -> String {
    let is_not_ours = is_not_ours(pilot);
    format!("SELECT {expression} FROM pg_stat_activity WHERE {IS_SESSION} AND usesysid IS NOT NULL AND {is_not_ours}")
}

/// Ends the clients' sessions. The server must have been given the fence's configuration.
pub(super) async fn disconnect(server: &Server, session: &mut Session<'_>) -> Result<(), TaskError> {
    let access = &server.launch.access;
    let pilot = access.pilot()?.username;
    session.rows(&clients("pg_terminate_backend(pid)", &pilot)).await?;
    let marker = access.fence_marker();
    if !marker.exists() {
        end_earlier_processes(server, &pilot).await?;
        fs::write(&marker, "").map_err(failed("write", &marker))?;
    }
    Ok(())
}

/// A login in progress has the old `pg_hba.conf`. The pilots' own logins end too, so this runs only once.
pub(super) async fn end_earlier_processes(server: &Server, pilot: &str) -> Result<(), TaskError> {
    let postmaster = server.running()?;
    // The postmaster reloads before it accepts this connection.
    Session::new(&server.launch.access).connection().await?;
    let can_write = format!("({IS_SESSION} OR {IS_BUSY_WORKER}) AND {}", is_not_ours(pilot));
    let end = format!("SELECT pid, CASE WHEN {can_write} THEN pg_terminate_backend(pid) END FROM pg_stat_activity");
    seal::end_sessions(server, &postmaster, &end).await
}
