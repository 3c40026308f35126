//! Starts and stops Group Replication on the local server.

use super::attempts::ApplierError;
use super::read::{self, Server};
use crate::access::Access;
use crate::sql::{Connection, Row, SqlError, literal};
use driver_core::credentials::Credentials;
use std::time::Duration;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::view::State;
use tokio::time::sleep;

/// The limit for a start or a stop. Without a majority, either waits for a view for a minute or more.
const CHANGE_WITHIN: Duration = Duration::from_secs(300);
const CHECK_APPLIER_EVERY: Duration = Duration::from_millis(25);
/// `ER_REPLICA_CHANNEL_DOES_NOT_EXIST`: the server has never been in a group.
const NO_CHANNEL: u16 = 3074;
/// `ER_REPLICA_AM_INIT_REPOSITORY`: a relay log lacks its first events, or its index is damaged.
const CANNOT_OPEN_RELAY_LOG: u16 = 1872;
/// `ER_REPLICA_RELAY_LOG_READ_FAILURE`.
const CANNOT_READ_RELAY_LOG: u64 = 13121;

const START_APPLIER: &str = "START REPLICA SQL_THREAD FOR CHANNEL 'group_replication_applier'";
const STOP_APPLIER: &str = "STOP REPLICA SQL_THREAD FOR CHANNEL 'group_replication_applier'";
const APPLIER_THREADS: &str = "SELECT s.SERVICE_STATE, t.PROCESSLIST_STATE, s.LAST_ERROR_NUMBER FROM (\
    SELECT CHANNEL_NAME, THREAD_ID, SERVICE_STATE, LAST_ERROR_NUMBER \
    FROM performance_schema.replication_applier_status_by_coordinator UNION ALL \
    SELECT CHANNEL_NAME, THREAD_ID, SERVICE_STATE, LAST_ERROR_NUMBER \
    FROM performance_schema.replication_applier_status_by_worker) s \
    LEFT JOIN performance_schema.threads t USING (THREAD_ID) WHERE s.CHANNEL_NAME = 'group_replication_applier'";
const LAST_ERRORS: &str = "SELECT LAST_ERROR_NUMBER, LAST_ERROR_TIMESTAMP \
    FROM performance_schema.replication_applier_status_by_worker \
    WHERE CHANNEL_NAME IN ('group_replication_applier', 'group_replication_recovery') AND LAST_ERROR_NUMBER > 0";
const READ_ALL: &str = "Replica has read all relay log";
const WORKER_IS_IDLE: &str = "Waiting for an event from Coordinator";

/// A connection for the statements of this module.
pub(crate) async fn connect(access: &Access) -> Result<Connection, SqlError> {
    let mut connection = access.local().await?;
    connection.set_deadline(CHANGE_WITHIN);
    Ok(connection)
}

/// Disconnects the clients and leaves the group. The server is read-only afterwards. Safe to repeat.
pub(crate) async fn stop(connection: &mut Connection) -> Result<(), SqlError> {
    connection.execute("SET GLOBAL offline_mode = ON").await?;
    // An administrator's open transaction or table lock would block the stop.
    super::clients::disconnect(connection).await?;
    connection.execute("STOP GROUP_REPLICATION").await?;
    // A bootstrap by hand would reuse the group's name, and so its GTIDs. Under another name, its writes are found to be errant.
    connection.execute("SET GLOBAL group_replication_group_name = UUID()").await?;
    connection.execute("SET GLOBAL super_read_only = ON").await
}

/// How the relay log ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RelayLog {
    Whole,
    /// The server does not flush it, so a power cut or a disk error can leave an end that cannot be read.
    Torn,
}

/// Applies the transactions that the server received before replication stopped, as far as they can be read.
///
/// After a crash, this member's relay log may be the only copy of an acknowledged transaction that is within reach. What a torn one
/// lacks is in the binary log of the primary, which flushed it before the acknowledgment.
pub(super) async fn apply_backlog(connection: &mut Connection) -> Result<RelayLog, SqlError> {
    loop {
        let before = read::executed(connection).await?;
        let end = run_applier(connection).await?;
        // At a read error, the workers abandon the whole transactions in their queues.
        if end == RelayLog::Whole || read::executed(connection).await? == before {
            return Ok(end);
        }
    }
}

async fn run_applier(connection: &mut Connection) -> Result<RelayLog, SqlError> {
    match connection.execute(START_APPLIER).await {
        Err(error) if error.code() == Some(NO_CHANNEL) => return Ok(RelayLog::Whole),
        Err(error) if error.code() == Some(CANNOT_OPEN_RELAY_LOG) => return Ok(RelayLog::Torn),
        started => started?,
    }
    let end = wait_for_applier(connection).await;
    let stopped = connection.execute(STOP_APPLIER).await;
    let end = end?;
    stopped.map(|()| end)
}

/// Deletes the group's relay logs. Replication does not start on a torn one.
pub(super) async fn discard_relay_logs(access: &Access) -> Result<(), SqlError> {
    let mut admin = super::local_account::connect(&access.config).await?;
    admin.set_deadline(CHANGE_WITHIN);
    for channel in ["group_replication_applier", "group_replication_recovery"] {
        match admin.execute(&format!("RESET REPLICA ALL FOR CHANNEL '{channel}'")).await {
            Err(error) if error.code() == Some(NO_CHANNEL) => {}
            reset => reset?,
        }
    }
    admin.close().await;
    Ok(())
}

/// The errors that have ended the last backlog and the last recovery. The server keeps them until it restarts.
pub(super) async fn last_errors(connection: &mut Connection) -> Result<Vec<ApplierError>, SqlError> {
    let rows = connection.rows(LAST_ERRORS).await?;
    Ok(rows
        .iter()
        .filter_map(|row| Some(ApplierError { code: row.number(0)?, time: row.text(1).to_owned() }))
        .collect())
}

/// `RECEIVED_TRANSACTION_SET` is incomplete after a crash, so the threads' states must show the end.
async fn wait_for_applier(connection: &mut Connection) -> Result<RelayLog, SqlError> {
    let mut idle_at = None;
    loop {
        let rows = connection.rows(APPLIER_THREADS).await?;
        let threads: Vec<Thread<'_>> = rows.iter().map(Thread::of).collect();
        match Applier::of(&threads) {
            Applier::Busy => idle_at = None,
            Applier::Failed(CANNOT_READ_RELAY_LOG) => return Ok(RelayLog::Torn),
            Applier::Failed(code) => {
                let why = format!("the backlog cannot be applied (error {code}): see the server's log");
                return Err(SqlError::Unexpected(why));
            }
            Applier::Idle => {
                // A worker that was just given a transaction still looks idle.
                let executed = Some(read::executed(connection).await?);
                if idle_at == executed {
                    return Ok(RelayLog::Whole);
                }
                idle_at = executed;
            }
        }
        sleep(CHECK_APPLIER_EVERY).await;
    }
}

/// The applier's coordinator, or one of its workers.
struct Thread<'a> {
    is_running: bool,
    state: &'a str,
    error: u64,
}

impl<'a> Thread<'a> {
    fn of(row: &'a Row) -> Self {
        Self { is_running: row.text(0) == "ON", state: row.text(1), error: row.number(2).unwrap_or(0) }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Applier {
    Busy,
    Idle,
    Failed(u64),
}

impl Applier {
    fn of(threads: &[Thread<'_>]) -> Self {
        if !threads.iter().any(|thread| thread.is_running) {
            return Self::Failed(threads.iter().map(|thread| thread.error).max().unwrap_or(0));
        }
        let has_read_all = |thread: &Thread<'_>| thread.state.starts_with(READ_ALL);
        let all_wait = threads.iter().all(|thread| has_read_all(thread) || thread.state == WORKER_IS_IDLE);
        if all_wait && threads.iter().any(has_read_all) { Self::Idle } else { Self::Busy }
    }
}

/// Sets the account with which the server connects to its peers.
///
/// Credentials in `START GROUP_REPLICATION` cannot be changed while it runs, so a new password would lock restarted members out.
pub(super) async fn use_account(connection: &mut Connection, account: &Credentials) -> Result<(), SqlError> {
    let statement = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_USER = {}, SOURCE_PASSWORD = {} FOR CHANNEL 'group_replication_recovery'",
        literal(&account.username),
        literal(&account.password)
    );
    connection.execute(&statement).await
}

/// Joins `group` through these hosts. The member may still be `RECOVERING` afterwards.
pub(super) async fn join(
    connection: &mut Connection,
    account: &Credentials,
    group: GroupName,
    seeds: &[String],
) -> Result<(), SqlError> {
    configure(connection, account, group, seeds).await?;
    start(connection).await
}

/// Creates `group` with this server as its only member. The caller ensures that this happens once for each name.
pub(super) async fn bootstrap(
    connection: &mut Connection,
    account: &Credentials,
    group: GroupName,
) -> Result<(), SqlError> {
    configure(connection, account, group, &[]).await?;
    connection.execute("SET GLOBAL group_replication_bootstrap_group = ON").await?;
    let started = start(connection).await;
    let cleared = connection.execute("SET GLOBAL group_replication_bootstrap_group = OFF").await;
    started.and(cleared)?;
    if Server::read(connection).await?.state() == State::Error {
        return Err(SqlError::Unexpected("the new group failed at once: see the server's log".to_owned()));
    }
    Ok(())
}

/// Also clears the bootstrap flag, which a pilot that died during a bootstrap has left on.
async fn configure(
    connection: &mut Connection,
    account: &Credentials,
    group: GroupName,
    seeds: &[String],
) -> Result<(), SqlError> {
    use_account(connection, account).await?;
    let statement = format!(
        "SET GLOBAL group_replication_bootstrap_group = OFF, GLOBAL group_replication_group_name = {}, \
         GLOBAL group_replication_group_seeds = {}",
        literal(&group.to_string()),
        literal(&seeds.join(","))
    );
    connection.execute(&statement).await
}

async fn start(connection: &mut Connection) -> Result<(), SqlError> {
    let began = connection.value("SELECT NOW(6)").await?.unwrap_or_default();
    let (code, message) = match connection.execute("START GROUP_REPLICATION").await {
        Err(SqlError::Server { code, message }) => (code, message),
        other => return other,
    };
    let cause = connection.value(&first_error_since(&began)).await.ok().flatten();
    Err(SqlError::Server { code, message: cause.unwrap_or(message) })
}

/// The server's reply to a failed start only refers to its log.
fn first_error_since(time: &str) -> String {
    format!(
        "SELECT DATA FROM performance_schema.error_log WHERE PRIO = 'Error' AND DATA LIKE 'Plugin group_replication%' \
         AND LOGGED >= {} ORDER BY LOGGED LIMIT 1",
        literal(time)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applier(states: &[&str]) -> Applier {
        let threads: Vec<_> = states.iter().map(|&state| Thread { is_running: true, state, error: 0 }).collect();
        Applier::of(&threads)
    }

    #[test]
    fn backlog_is_applied_only_when_every_thread_waits() {
        let read_all = "Replica has read all relay log; waiting for more updates";
        assert_eq!(applier(&[read_all, WORKER_IS_IDLE, WORKER_IS_IDLE]), Applier::Idle);
        assert_eq!(applier(&[read_all]), Applier::Idle);
        assert_eq!(applier(&[read_all, WORKER_IS_IDLE, "Waiting for table metadata lock"]), Applier::Busy);
        assert_eq!(applier(&["Reading event from the relay log", WORKER_IS_IDLE]), Applier::Busy);
        assert_eq!(applier(&[WORKER_IS_IDLE]), Applier::Busy);
    }

    #[test]
    fn stopped_applier_has_failed() {
        let stopped = |error| Thread { is_running: false, state: "", error };
        assert_eq!(Applier::of(&[stopped(0), stopped(1062)]), Applier::Failed(1062));
        assert_eq!(Applier::of(&[]), Applier::Failed(0));
    }
}
