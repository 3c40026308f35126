//! Disconnects clients, so that they connect again through the Service and reach the new primary.

use super::local_account::LOCAL_USER;
use crate::access::{Access, REPLICATION_USER};
use crate::sql::{Connection, Row, SqlError, literal};
use driver_core::volume::{ORDINARY, Volume};
use std::io::Write;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// For how long a former primary disconnects the clients that try to write.
const WATCH_FOR: Duration = Duration::from_secs(600);
const CHECK_EVERY: Duration = Duration::from_millis(100);
const RETRY_EVERY: Duration = Duration::from_secs(1);
/// `ER_NO_SUCH_THREAD`: the client has disconnected by itself.
const NO_SUCH_THREAD: u16 = 1094;
/// A file in the configuration directory with the ID of a process that may have a primary's clients.
const PRIMARY: &str = "primary";

/// Sessions over the socket did not come through a Service.
pub(super) const IS_REMOTE: &str = "CONNECTION_TYPE IN ('TCP/IP', 'SSL/TLS')";
pub(super) const IS_CLIENT: &str =
    "(CONNECTION_TYPE IN ('TCP/IP', 'SSL/TLS', 'Socket') OR NAME = 'thread/sql/event_worker')";
/// Error 1290 is the refusal of a write on a read-only server.
const REFUSED_WRITES: &str =
    "SELECT SUM_ERROR_RAISED FROM performance_schema.events_errors_summary_global_by_error WHERE ERROR_NUMBER = 1290";
const HAS_TRIED_TO_WRITE: &str = "THREAD_ID IN (SELECT THREAD_ID FROM \
    performance_schema.events_errors_summary_by_thread_by_error WHERE ERROR_NUMBER = 1290 AND SUM_ERROR_RAISED > 0)";
/// The threads that an applier waits for: at a metadata lock, a row lock or a flush of tables.
const BLOCKERS: &str = "WITH appliers AS (SELECT THREAD_ID AS id, PROCESSLIST_STATE AS state \
    FROM performance_schema.threads WHERE NAME IN ('thread/sql/replica_sql', 'thread/sql/replica_worker')) \
    SELECT held.OWNER_THREAD_ID FROM performance_schema.metadata_locks wanted \
    JOIN appliers ON id = wanted.OWNER_THREAD_ID JOIN performance_schema.metadata_locks held \
    ON held.OBJECT_TYPE = wanted.OBJECT_TYPE AND held.OBJECT_SCHEMA <=> wanted.OBJECT_SCHEMA \
    AND held.OBJECT_NAME <=> wanted.OBJECT_NAME WHERE wanted.LOCK_STATUS = 'PENDING' AND held.LOCK_STATUS = 'GRANTED' \
    UNION SELECT BLOCKING_THREAD_ID FROM performance_schema.data_lock_waits JOIN appliers ON id = REQUESTING_THREAD_ID \
    UNION SELECT OWNER_THREAD_ID FROM performance_schema.metadata_locks JOIN appliers \
    ON state = 'Waiting for table flush' WHERE OBJECT_TYPE = 'TABLE' AND OBJECT_SCHEMA <> 'performance_schema'";

/// Closes the connections of all clients, including administrators, which `offline_mode` spares. Also ends running events.
pub(super) async fn disconnect(connection: &mut Connection) -> Result<(), SqlError> {
    disconnect_if(connection, IS_CLIENT).await
}

/// Disconnects the clients that hold a lock that an applier waits for, such as that of a new primary's backlog.
pub(super) async fn release_backlog(connection: &mut Connection) -> Result<(), SqlError> {
    disconnect_lock_holders(connection, BLOCKERS).await
}

/// Disconnects the clients of a new primary that have locked it or a table against writes, as a dump does.
pub(super) async fn release_read_locks(connection: &mut Connection) -> Result<(), SqlError> {
    let locks = "(LOCK_TYPE = 'SHARED_READ_ONLY' OR (OBJECT_TYPE = 'GLOBAL' AND LOCK_TYPE = 'SHARED'))";
    let holders = format!("SELECT OWNER_THREAD_ID FROM performance_schema.metadata_locks WHERE {locks}");
    disconnect_lock_holders(connection, &holders).await
}

async fn disconnect_lock_holders(connection: &mut Connection, holders: &str) -> Result<(), SqlError> {
    // Otherwise the server holds the pilot's statements too, until the backlog is applied.
    connection.execute("SET SESSION group_replication_consistency = 'EVENTUAL'").await?;
    disconnect_if(connection, &format!("{IS_CLIENT} AND THREAD_ID IN (SELECT * FROM ({holders}) holders)")).await
}

/// Notes that this process is the primary, for a pilot that starts after it has lost that role.
pub(super) fn note_primary(config: &Path, pid: u32) {
    let path = config.join(PRIMARY);
    let file = Volume::new(config).create(&path, ORDINARY);
    if let Err(error) = file.and_then(|mut file| write!(file, "{pid}")) {
        tracing::warn!(%error, "cannot write {}", path.display());
    }
}

/// Whether this process was the primary, and its clients have not been disconnected since.
pub(super) fn was_primary(config: &Path, pid: u32) -> bool {
    Volume::new(config).read(&config.join(PRIMARY), 16).is_ok_and(|noted| noted == pid.to_string().as_bytes())
}

/// Disconnects the clients of a server that is no longer the primary.
///
/// The Service leads here for a moment longer, and a pool would never close such a connection. So a client that connects later is
/// disconnected once a write of it is refused.
pub(super) async fn follow_demotion(access: Access) {
    follow(access, false).await;
}

/// The same for a secondary that the write Service has led to, and whose readers stay.
pub(super) async fn follow_refused_writes(access: Access) {
    follow(access, true).await;
}

async fn follow(access: Access, mut has_disconnected: bool) {
    let until = Instant::now() + WATCH_FOR;
    while Instant::now() < until {
        if let Err(error) = watch(&access, &mut has_disconnected, until).await {
            tracing::debug!(%error, "cannot disconnect the former primary's clients");
            sleep(RETRY_EVERY).await;
        }
    }
}

async fn watch(access: &Access, has_disconnected: &mut bool, until: Instant) -> Result<(), SqlError> {
    let mut connection = access.local().await?;
    if !*has_disconnected {
        disconnect_if(&mut connection, IS_REMOTE).await?;
        *has_disconnected = true;
        // If the note stays, the next pilot only disconnects them again.
        let _ = Volume::new(&access.config).remove_file(&access.config.join(PRIMARY));
        tracing::info!("the server is no longer the primary, and its clients were disconnected");
    }
    let mut handled = None;
    while Instant::now() < until {
        sleep(CHECK_EVERY).await;
        let refused = connection.value(REFUSED_WRITES).await?;
        if refused != handled {
            disconnect_if(&mut connection, &format!("{IS_REMOTE} AND {HAS_TRIED_TO_WRITE}")).await?;
            handled = refused;
        }
    }
    connection.close().await;
    Ok(())
}

/// Disconnects the clients that hold a lock on an object of this database.
pub(crate) async fn disconnect_holders(connection: &mut Connection, database: &str) -> Result<(), SqlError> {
    let holders = format!(
        "SELECT OWNER_THREAD_ID FROM performance_schema.metadata_locks WHERE OBJECT_SCHEMA = {} \
         AND LOCK_STATUS = 'GRANTED'",
        literal(database)
    );
    disconnect_if(connection, &format!("{IS_CLIENT} AND THREAD_ID IN ({holders})")).await
}

/// A session that belongs to no pilot and no member.
pub(super) struct Client {
    pub(super) id: u64,
    pub(super) user: String,
    pub(super) host: String,
    pub(super) database: String,
}

/// The clients whose row in `performance_schema.threads` meets the condition.
pub(super) async fn list(connection: &mut Connection, condition: &str) -> Result<Vec<Client>, SqlError> {
    let query = format!(
        "SELECT PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_HOST, PROCESSLIST_DB FROM performance_schema.threads \
         WHERE {condition} AND PROCESSLIST_USER NOT IN (SUBSTRING_INDEX(CURRENT_USER(), '@', 1), {}, {})",
        literal(REPLICATION_USER),
        literal(LOCAL_USER)
    );
    let client = |row: &Row| {
        let [user, host, database] = [1, 2, 3].map(|column| row.text(column).to_owned());
        Some(Client { id: row.number(0)?, user, host, database })
    };
    Ok(connection.rows(&query).await?.iter().filter_map(client).collect())
}

pub(super) async fn kill(connection: &mut Connection, client: &Client) -> Result<(), SqlError> {
    match connection.execute(&format!("KILL CONNECTION {}", client.id)).await {
        Err(error) if error.code() == Some(NO_SUCH_THREAD) => Ok(()),
        killed => killed,
    }
}

pub(super) async fn disconnect_if(connection: &mut Connection, condition: &str) -> Result<(), SqlError> {
    for client in list(connection, condition).await? {
        kill(connection, &client).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_pilot_knows_which_process_was_the_primary() {
        let config = tempfile::tempdir().unwrap();
        assert!(!was_primary(config.path(), 7));
        note_primary(config.path(), 700);
        note_primary(config.path(), 7);
        assert!(was_primary(config.path(), 7));
        assert!(!was_primary(config.path(), 700));
    }
}
