//! Lets the clients' transactions finish before a server stops or changes its role.

use super::closing_sessions;
use super::fence::is_not_ours;
use super::server::Server;
use super::session::Session;
use crate::container::config::door_files;
use crate::container::{TaskError, refused};
use crate::pooler::{ACTIVE, PAUSED, request_pause};
use crate::sql::Row;
use std::time::{Duration, Instant};
use tokio::sync::watch;

const LIST_EVERY: Duration = Duration::from_millis(10);
/// Even with a limit of zero, poolers get the time to pause.
const POOLERS_WITHIN: Duration = Duration::from_millis(500);

/// What follows the drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Then {
    /// The server stops, so it answers new logins with "try again" (SQLSTATE 57P03).
    Stop,
    /// It is promoted, and holds new logins already.
    Promote,
}

/// A client's session.
struct Client(Row);

impl Client {
    fn query(pilot: &str, limit: Duration) -> String {
        format!(
            "SELECT pid, xact_start < clock_timestamp() - interval '{} ms', \
             client_addr IN (SELECT client_addr FROM pg_stat_activity WHERE application_name = '{ACTIVE}'), \
             usename, datname, application_name, client_addr, date_trunc('second', clock_timestamp() - xact_start), \
             pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity WHERE wait_event_type = 'Lock') \
             FROM pg_stat_activity WHERE backend_type = 'client backend' AND usesysid IS NOT NULL \
             AND application_name <> '{PAUSED}' AND {}",
            limit.as_millis(),
            is_not_ours(pilot)
        )
    }

    fn pid(&self) -> Option<u32> {
        self.0.number(0)
    }

    /// Its transaction is older than the limit, so the others need not wait for it.
    fn is_overdue(&self) -> bool {
        self.0.flag(1)
    }

    /// It belongs to a pooler that has not paused yet. That closes its sessions by itself, without an error for any client.
    fn is_pooled(&self) -> bool {
        self.0.flag(2)
    }

    /// Others would spend their time on its locks, and be rolled back with it.
    fn holds_others_up(&self) -> bool {
        self.is_overdue() && self.0.flag(8)
    }

    fn name_transaction(&self) {
        let Self(row) = self;
        if row.text(7).is_empty() {
            return;
        }
        tracing::warn!(
            pid = self.pid(),
            user = row.text(3),
            database = row.text(4),
            application = row.text(5),
            client = row.text(6),
            age = row.text(7),
            "ending a transaction that has not finished within the policy's `restart.transactionTimeout`"
        );
    }
}

/// Closes each session as soon as it is between transactions. It names the transactions that remain, and the caller ends them.
///
/// The poolers do not use this server while `session` stays open.
pub(super) async fn finish_transactions(server: &Server, session: &mut Session<'_>, limit: Duration, then: Then) {
    let began = Instant::now();
    match drain(server, session, limit, then).await {
        Ok(()) => tracing::info!(took = ?began.elapsed(), "the clients' transactions have had their time"),
        Err(error) => tracing::warn!(%error, "cannot wait for the clients' transactions"),
    }
}

async fn drain(server: &Server, session: &mut Session<'_>, limit: Duration, then: Then) -> Result<(), TaskError> {
    let access = &server.launch.access;
    let query = Client::query(&access.pilot()?.username, limit);
    let postmaster = server.running()?;
    session.rows(&request_pause()).await?;
    let (backends, listed) = watch::channel(Vec::new());
    let _keeper = closing_sessions::begin(door_files(access), listed).map_err(refused)?;
    let began = Instant::now();
    loop {
        let clients: Vec<Client> = session.rows(&query).await?.into_iter().map(Client).collect();
        let has_pooler = clients.iter().any(Client::is_pooled);
        // A pooler would pass a refused login on to its clients. One more list has the logins that were accepted before.
        let has_just_closed = then == Then::Stop && !has_pooler && postmaster.refuse_logins();
        backends.send_replace(clients.iter().filter(|client| !client.is_pooled()).filter_map(Client::pid).collect());
        let is_late = began.elapsed() > if has_pooler { limit.max(POOLERS_WITHIN) } else { limit };
        if is_late || (clients.iter().all(Client::is_overdue) && !has_just_closed) {
            clients.iter().for_each(Client::name_transaction);
            return Ok(());
        }
        for client in clients.iter().filter(|client| client.holds_others_up()) {
            client.name_transaction();
            session.rows(&format!("SELECT pg_terminate_backend({})", client.pid().unwrap_or_default())).await?;
        }
        tokio::time::sleep(LIST_EVERY).await;
    }
}
