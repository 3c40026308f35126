//! Gathers the statistics that `pg_upgrade` does not carry over.
//!
//! A comment on the supervisor's role marks them as due. It is replicated, so whichever member is the primary does the work.

use super::SESSION_OPTIONS;
use crate::access::SUPERVISOR;
use crate::container::binaries::{Binaries, printed};
use crate::container::{TaskError, failed};
use crate::dialect;
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, literal};
use bootstrap::database::postgresql::PORT;
use driver_core::socket::SocketPath;
use tokio::time::Instant;

/// The major version follows, so that the mark of a failed upgrade means nothing.
const DUE: &str = "ANALYZE is due in version ";
/// First a rough pass over what the planner lacks, and then the counts that autovacuum goes by.
const PASSES: [&[&str]; 2] = [&["--analyze-in-stages", "--missing-stats-only"], &["--analyze-only"]];
/// An earlier `pg_upgrade` keeps no statistics, and the last stage is a full pass.
const PASSES_BEFORE_18: [&[&str]; 1] = [&["--analyze-in-stages"]];

/// Marks the old data. `pg_upgrade` copies the comment.
pub(super) async fn mark_due(session: &Connection, major: u32) -> Result<(), SqlError> {
    session.execute(&format!("COMMENT ON ROLE {SUPERVISOR} IS {}", literal(&format!("{DUE}{major}")))).await
}

/// Analyzes all databases of the local primary, if that is due. Safe to cancel.
pub(crate) async fn gather_if_due(launch: &Launch) -> Result<(), TaskError> {
    let query = format!(
        "SELECT shobj_description(oid, 'pg_authid') = {} || current_setting('server_version_num')::int / 10000 \
         FROM pg_roles WHERE rolname = current_user",
        literal(DUE)
    );
    if !launch.access.supervisor().await?.row(&query).await?.flag(0) {
        return Ok(());
    }
    tracing::info!("analyzing all databases after the major upgrade");
    let began = Instant::now();
    let binaries = Binaries::installed(launch).await?;
    let vacuumdb = binaries.path("vacuumdb");
    let path = launch.access.socket();
    let socket = SocketPath::inherited(&path).map_err(failed("open", &path))?;
    let passes = if binaries.major >= 18 { &PASSES[..] } else { &PASSES_BEFORE_18[..] };
    for &pass in passes {
        let mut command = binaries.command("vacuumdb");
        command.env("PGHOST", socket.directory()).env("PGPORT", PORT.to_string()).env("PGUSER", SUPERVISOR);
        command.env("PGOPTIONS", dialect::tool_options(binaries.major, SESSION_OPTIONS));
        command.args(["--all", "--quiet"]).args(pass);
        printed(&vacuumdb, &command.output().await.map_err(failed("run", &vacuumdb))?)?;
    }
    launch.access.supervisor().await?.execute(&format!("COMMENT ON ROLE {SUPERVISOR} IS NULL")).await?;
    tracing::info!(took = ?began.elapsed(), "analyzed all databases");
    Ok(())
}
