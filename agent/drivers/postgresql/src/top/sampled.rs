//! Samples the running statements. `pg_stat_statements` leaves out planning, commits, utility statements and those that fail.

use super::rows;
use crate::live::waits::class;
use crate::sql::{Connection, Row};
use driver_core::top::samples::{Running, Samples};
use driver_core::top::{LONGEST_STATEMENT, Session, Table, TopResult};

/// A client is at work if its session has changed state within so many seconds.
const RECENT_SECONDS: f64 = 1.0;

/// Whether sampling is worth its time.
pub(super) fn are_at_work(sessions: &[Session]) -> bool {
    let is_recent = |session: &Session| session.seconds.is_some_and(|seconds| seconds < RECENT_SECONDS);
    sessions.iter().any(|session| !session.protected && (session.state == "active" || is_recent(session)))
}

pub(super) async fn read(connection: &Connection, own_roles: &str) -> TopResult<Table> {
    let query = format!(
        "SELECT datname, wait_event_type, wait_event, \
         CASE WHEN octet_length(query) > {LONGEST_STATEMENT} THEN left(query, {LONGEST_STATEMENT}) ELSE query END \
         FROM pg_stat_activity WHERE backend_type = 'client backend' AND state = 'active' \
         AND usename NOT IN {own_roles} AND application_name NOT LIKE 'pilotmesh%'"
    );
    let running = |row: &Row| Running {
        database: row.text(0).to_owned(),
        wait: class(row.text(1), row.text(2)).as_str().to_owned(),
        statement: row.text(3).to_owned(),
    };
    let mut samples = Samples::begin();
    while samples.is_due().await {
        samples.add(rows(connection, &query).await?.iter().map(running));
    }
    Ok(samples.into_table("Statements by sampled sessions, with their planning and commit"))
}
