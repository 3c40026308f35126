//! What the health endpoints answer.

use super::log_text;
use crate::http::Health;
use protocol::database::DatabasePhase;
use protocol::report::DatabaseReport;

/// The health of a running pilot. It is ready if its database serves and its launcher is connected.
pub(super) fn health(database: Option<&DatabaseReport>, launcher_connected: bool) -> Health {
    let launcher = if launcher_connected { Ok(()) } else { Err("the launcher is not connected".to_owned()) };
    Health {
        alive: Ok(()),
        started: true,
        ready: vec![("database".to_owned(), database_readiness(database)), ("launcher".to_owned(), launcher)],
    }
}

fn database_readiness(database: Option<&DatabaseReport>) -> Result<(), String> {
    let Some(database) = database else {
        return Err("the database has not been probed yet".to_owned());
    };
    if database.terminating {
        return Err("the database container is terminating".to_owned());
    }
    if database.phase == DatabasePhase::Serving || rejects_only_its_pilot(database) {
        return Ok(());
    }
    Err(format!("the database is not serving (phase: {})", log_text::word(&database.phase)))
}

/// A running member that rejects its pilot's probes may still serve clients. Every probe reads the disk usage, so its presence
/// shows that a probe has finished.
fn rejects_only_its_pilot(database: &DatabaseReport) -> bool {
    database.phase == DatabasePhase::Unknown
        && database.pid.is_some()
        && database.identity.is_some()
        && database.disk.is_some()
}
