//! Turns off pg_cron's jobs in a copy of another cluster. They could send mail, or write to the original's neighbors.

use super::refused;
use crate::backup::part::Move;
use crate::container::TaskError;
use crate::container::config::extensions::Extensions;
use crate::container::private::PrivateServer;
use crate::launch::Launch;
use crate::sql::{Connection, SqlError};

/// A user who turns this on in the settings has asked for the jobs.
const WANTED: &str = "cron.launch_active_jobs";
const IS_INSTALLED: &str = "SELECT FROM pg_extension WHERE extname = 'pg_cron'";
/// The extension's triggers need its library, which this cluster may not load.
const WITHOUT_TRIGGERS: &str = "SET session_replication_role = replica";

/// Returns the notes.
pub(super) async fn turn_off(launch: &Launch, server: &PrivateServer) -> Result<Vec<String>, TaskError> {
    let mut notes = Vec::new();
    if Extensions::read(launch)?.is_on(WANTED) {
        return Ok(notes);
    }
    let databases = server.client.rows(super::whole::DATABASES).await?;
    for database in databases.iter().filter(|database| super::whole::can_open(database)) {
        let name = database.text(0);
        notes.extend(turn_off_in(&server.connect(name).await?, name).await?);
    }
    Ok(notes)
}

async fn turn_off_in(connection: &Connection, database: &str) -> Result<Option<String>, SqlError> {
    if connection.rows(IS_INSTALLED).await?.is_empty() {
        return Ok(None);
    }
    connection.execute(WITHOUT_TRIGGERS).await?;
    let stopped = connection.rows("UPDATE cron.job SET active = false WHERE active RETURNING xmin").await?;
    let Some(first) = stopped.first() else { return Ok(None) };
    // The transaction's ID tells any number of these jobs from those that were off already.
    Ok(Some(format!(
        "pg_cron's jobs are off in this copy. To start them, run in {}: UPDATE cron.job SET active = true WHERE xmin = '{}'",
        database.escape_debug(),
        first.text(0)
    )))
}

/// Removes pg_cron from a database of the private server, because it can be created in only one database of a cluster.
pub(super) async fn leave_out(saved: &Connection, names: &Move) -> Result<Option<String>, TaskError> {
    if saved.rows(IS_INSTALLED).await?.is_empty() {
        return Ok(None);
    }
    if names.from == names.to {
        return Err(refused(format!(
            "the database {:?} has pg_cron, whose jobs only a full restore brings back: restore it under another name \
             with `--as`, or leave out `--only`",
            names.from
        )));
    }
    saved.execute(WITHOUT_TRIGGERS).await?;
    saved.execute("DROP EXTENSION pg_cron CASCADE").await?;
    Ok(Some("the copy lacks pg_cron, its jobs and what depends on it".to_owned()))
}
