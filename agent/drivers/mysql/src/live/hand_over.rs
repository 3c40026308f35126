//! Moves the primary role beside the clients' sessions.
//!
//! From the call until the election, MySQL refuses every new transaction, and waits without a limit for running statements.

use super::held_logins::Hold;
use super::login::IS_FULL;
use super::read::Server;
use super::{LiveError, channels, clients, drain, events, lock, strict_mode};
use crate::Mysql;
use crate::access::TOO_MANY_CONNECTIONS;
use crate::relaxed::NOT_STRICT;
use crate::sql::{Connection, Endpoint, SqlError, literal, within};
use protocol::primary::Successor;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The pilot cancels a hand-over after 30 seconds, which must leave time to undo it.
const ELECT_WITHIN: Duration = Duration::from_secs(15);
const COSTLY_WITHIN: Duration = Duration::from_secs(3);
const RESUME_WITHIN: Duration = Duration::from_secs(3);
const CONNECT_WITHIN: Duration = Duration::from_secs(5);
const CONNECT_EVERY: Duration = Duration::from_millis(20);
const RECORD_WITHIN: Duration = Duration::from_secs(1);
/// For how long running statements may delay the election.
const STATEMENTS_WITHIN: Duration = Duration::from_millis(500);
/// InnoDB refreshes its list of transactions only if that was not read for 100 ms.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// `ALTER TABLE`, `CREATE INDEX` and `OPTIMIZE TABLE` hold one of these locks while they work.
const SCHEMA_CHANGE: &str = "SELECT t.PROCESSLIST_ID, l.OBJECT_SCHEMA, l.OBJECT_NAME \
    FROM performance_schema.metadata_locks l JOIN performance_schema.threads t ON t.THREAD_ID = l.OWNER_THREAD_ID \
    WHERE l.OBJECT_TYPE = 'TABLE' AND l.LOCK_TYPE IN ('SHARED_UPGRADABLE', 'SHARED_NO_WRITE') AND l.LOCK_STATUS = 'GRANTED'";
const LARGE_WRITE: &str = "SELECT trx_mysql_thread_id, trx_rows_modified FROM information_schema.INNODB_TRX \
    WHERE trx_rows_modified > 100000 AND trx_query IS NOT NULL";

/// Returns once the successor takes writes.
pub(super) async fn run(mysql: &Mysql, successor: &Successor) -> Result<(), LiveError> {
    let _turn = mysql.live.handing_over.lock().await;
    let id = successor.identity.as_str();
    let mut local = mysql.access.local().await?;
    let view = Server::read_without_statistics(&mut local).await?.peer.view;
    if view.primary().is_some_and(|primary| primary.id.to_string() == id) {
        return Ok(());
    }
    if !view.successors().any(|member| member.id.to_string() == id) {
        let why = "it is not ONLINE, or runs a newer version than another member: choose another one";
        return Err(LiveError::Refused(why.to_owned()));
    }
    let endpoint = Endpoint::member(successor.address);
    let channels = channels::active(&mysql.access.config, &mut local).await?;
    let is_sick = mysql.live.shared().volume.is_sick();
    if !is_sick {
        if !successor.is_urgent {
            channels::require_on(&mysql.access, &endpoint, &channels).await?;
            await_costly_statements(&mut local).await?;
        }
        if let Err(error) = within(RECORD_WITHIN, events::record(mysql)).await {
            tracing::warn!(%error, "cannot record which events are enabled");
        }
    }
    let hold = if is_sick { None } else { move_clients(mysql, &mut local, successor).await };
    let stopped = tokio::select! {
        stopped = channels::stop(&mysql.access.config, &mut local, &channels) => stopped,
        never = unblock_channels(mysql) => match never {},
    };
    let result = match stopped {
        Ok(()) => elect(mysql, &mysql.access.socket(), id, &endpoint).await,
        Err(error) => Err(error),
    };
    if let Some(hold) = hold
        && let Err(error) = hold.end(result.is_ok()).await
    {
        tracing::warn!(%error, "cannot restore `init_connect` on the successor, which does no harm");
    }
    // The election may have failed, and left it the primary.
    let process = mysql.live.shared().process.clone();
    if let Some(process) = process {
        strict_mode::forget(&process);
    }
    local.close().await;
    resume_channels(mysql).await;
    result
}

/// Has new sessions wait on the successor, and closes those of the primary between their transactions.
async fn move_clients<'a>(mysql: &'a Mysql, local: &mut Connection, successor: &'a Successor) -> Option<Hold<'a>> {
    let hold = Hold::begin(mysql, successor).await;
    let hold = hold.inspect_err(|error| tracing::warn!(%error, "cannot hold the logins on the successor")).ok()?;
    let limit = *lock(&mysql.live.transaction_timeout);
    if let Err(error) = drain::finish_transactions(&mysql.access.config, local, limit).await {
        tracing::warn!(%error, "cannot wait for the clients' transactions");
    }
    Some(hold)
}

/// [`run`] from the side of the successor, for a primary whose pilot is down. No Service leads there, so it waits for no statement.
pub(super) async fn take_over(mysql: &Mysql, own: &Successor) -> Result<(), LiveError> {
    let _turn = mysql.live.handing_over.lock().await;
    let id = own.identity.as_str();
    let mut local = mysql.access.local().await?;
    let view = Server::read_without_statistics(&mut local).await?.peer.view;
    local.close().await;
    let Some(primary) = view.primary().filter(|primary| primary.id.to_string() != id) else { return Ok(()) };
    let primary = Endpoint::Host(primary.host.clone());
    let mut former = connect_beside_pool(mysql, &primary).await?;
    let channels = channels::active(&mysql.access.config, &mut former).await?;
    channels::stop(&mysql.access.config, &mut former, &channels).await?;
    // The election needs more connections, and a pool would take each that becomes free.
    let is_full = former.row(IS_FULL).await?.is_some_and(|row| row.flag(0));
    if is_full {
        former.execute("SET GLOBAL offline_mode = ON").await?;
        sleep(CHECK_EVERY).await;
    }
    former.close().await;
    let result = elect(mysql, &primary, id, &mysql.access.socket()).await;
    resume_channels(mysql).await;
    let mut former = connect_beside_pool(mysql, &primary).await?;
    if is_full {
        former.execute("SET GLOBAL offline_mode = OFF").await?;
    }
    result?;
    clients::disconnect(&mut former).await?;
    former.close().await;
    Ok(())
}

/// A full server has one connection to spare, which each refused client holds for a moment.
async fn connect_beside_pool(mysql: &Mysql, server: &Endpoint) -> Result<Connection, SqlError> {
    let deadline = Instant::now() + CONNECT_WITHIN;
    loop {
        match mysql.access.connect(server).await {
            Err(error) if error.code() == Some(TOO_MANY_CONNECTIONS) && Instant::now() < deadline => {
                sleep(CONNECT_EVERY).await
            }
            result => return result,
        }
    }
}

/// A channel stops only after its transaction, which may wait for a client's lock. The hand-over would disconnect that client anyway.
async fn unblock_channels(mysql: &Mysql) -> Infallible {
    loop {
        sleep(STATEMENTS_WITHIN).await;
        if let Err(error) = disconnect_blockers(mysql).await {
            tracing::debug!(%error, "cannot disconnect the clients that block a replication channel");
        }
    }
}

async fn disconnect_blockers(mysql: &Mysql) -> Result<(), SqlError> {
    let mut local = mysql.access.local().await?;
    let result = clients::release_backlog(&mut local).await;
    local.close().await;
    result
}

/// The server refuses a start until every member has finished the election. A chore goes on trying, unless the pod stops.
async fn resume_channels(mysql: &Mysql) {
    let deadline = Instant::now() + RESUME_WITHIN;
    while let Err(error) = channels::resume_on_primary(&mysql.access).await {
        if Instant::now() >= deadline {
            tracing::warn!(%error, "cannot resume the inbound replication channels yet: see `pilot doctor`");
            return;
        }
        sleep(CHECK_EVERY).await;
    }
}

async fn await_costly_statements(connection: &mut Connection) -> Result<(), LiveError> {
    let deadline = Instant::now() + COSTLY_WITHIN;
    while let Some((session, work)) = costly_statement(connection).await? {
        if Instant::now() >= deadline {
            let why = format!("session {session} {work}: wait for it, or run `KILL {session}` on the primary");
            return Err(LiveError::Refused(why));
        }
        sleep(CHECK_EVERY).await;
    }
    Ok(())
}

/// A session that a hand-over should not end, and what it does.
///
/// A schema change may have run for hours. A large write takes long to roll back, and the new primary would wait for that.
async fn costly_statement(connection: &mut Connection) -> Result<Option<(String, String)>, SqlError> {
    if let Some(row) = connection.row(SCHEMA_CHANGE).await? {
        let work = format!("is altering {}.{}", row.text(1).escape_debug(), row.text(2).escape_debug());
        return Ok(Some((row.text(0).to_owned(), work)));
    }
    let Some(row) = connection.row(LARGE_WRITE).await? else { return Ok(None) };
    Ok(Some((row.text(0).to_owned(), format!("has changed {} rows and is still running", row.text(1)))))
}

async fn elect(mysql: &Mysql, primary: &Endpoint, id: &str, successor: &Endpoint) -> Result<(), LiveError> {
    let mut caller = mysql.access.connect(primary).await?;
    // Its appliers get the successor's first writes before a probe has seen the new role.
    caller.execute(NOT_STRICT).await?;
    caller.set_deadline(2 * ELECT_WITHIN);
    let statement = format!("SELECT group_replication_set_as_primary({}, 0)", literal(id));
    let call = async {
        match caller.execute(&statement).await {
            Err(SqlError::Unreachable(_)) => {}
            result => return result,
        }
        // The call may not have arrived. If it has, the election goes on without its caller, and the server refuses a second one.
        caller = mysql.access.connect(primary).await?;
        caller.set_deadline(2 * ELECT_WITHIN);
        if let Err(error) = caller.execute(&statement).await {
            tracing::debug!(%error, "the repeated call for an election has failed");
        }
        std::future::pending().await
    };
    let elected = tokio::select! {
        result = call => Ok(result?),
        result = timeout(ELECT_WITHIN, clear_the_way(mysql, primary, successor)) => result,
    };
    let session = caller.id();
    caller.close().await;
    if elected.is_ok() {
        return Ok(());
    }
    let mut former = mysql.access.connect(primary).await?;
    if !Server::read_without_statistics(&mut former).await?.is_primary() {
        return Err(LiveError::Refused("it takes no writes yet: check its backlog with `pilot status`".to_owned()));
    }
    former.execute(&format!("KILL QUERY {session}")).await?;
    Err(LiveError::Refused("the election did not finish, and was cancelled: see the server's log".to_owned()))
}

/// Ends the sessions that delay the election, until the successor takes writes. The call itself also waits for the slowest member.
async fn clear_the_way(mysql: &Mysql, primary: &Endpoint, successor: &Endpoint) {
    loop {
        sleep(STATEMENTS_WITHIN).await;
        match advance(mysql, primary, successor).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => tracing::debug!(%error, "cannot follow the election"),
        }
    }
}

/// Returns whether the successor takes writes. It holds them until the former primary is read-only.
async fn advance(mysql: &Mysql, primary: &Endpoint, successor: &Endpoint) -> Result<bool, SqlError> {
    let mut former = mysql.access.connect(primary).await?;
    let is_read_only = Server::read_without_statistics(&mut former).await?.is_protected;
    if !is_read_only {
        clients::disconnect(&mut former).await?;
    }
    former.close().await;
    let mut remote = mysql.access.connect(successor).await?;
    let server = Server::read_without_statistics(&mut remote).await?;
    remote.close().await;
    Ok(is_read_only && server.is_primary() && server.is_writable)
}
