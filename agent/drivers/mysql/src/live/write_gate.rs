//! Makes statements that write wait before they do anything, while reads and commits go on.
//!
//! A request for the global read lock has that effect while it waits itself. A second session keeps it waiting, because the
//! granted lock would also flush the tables and block commits. That happens for a moment if the pilot dies.

use super::local_account;
use crate::sql::{Connection, SqlError};
use std::path::Path;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

/// A write lock on any table conflicts with the global read lock. Applications do not use this one.
const OBSTRUCT: &str = "LOCK TABLES mysql.help_keyword WRITE";
const REQUEST: &str = "FLUSH TABLES WITH READ LOCK";
const WAITING: &str = "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'Waiting for global read lock' AND PROCESSLIST_ID";
/// The request ends by itself if the pilot hangs.
const ONE_SECOND: &str = "SET SESSION lock_wait_timeout = 1";
/// Before that, so that the gate never opens unnoticed.
const RENEW_AFTER: Duration = Duration::from_millis(500);
/// A `KILL QUERY` that arrives before the request has no effect.
const WITHDRAW_EVERY: Duration = Duration::from_millis(5);
/// `ER_QUERY_INTERRUPTED`, `ER_LOCK_WAIT_TIMEOUT` and `ER_LOCK_DEADLOCK`.
const WITHDRAWN: [u16; 3] = [1317, 1205, 1213];
/// The gate usually closes again at once. Now and then it stays open, so that a transaction of many statements can finish.
const BRIEF_OPENINGS: u32 = 16;
const OPEN_FOR: Duration = Duration::from_millis(150);

struct Sessions {
    request: Connection,
    obstacle: Connection,
}

/// A closed gate.
pub(super) struct WriteGate {
    /// It owns the obstacle too, so that outlasts the request even if the gate is dropped.
    waiting: JoinHandle<Result<Sessions, SqlError>>,
    session: u32,
    closed_at: Instant,
    openings: u32,
}

impl Sessions {
    async fn wait(mut self) -> Result<Self, SqlError> {
        match self.request.execute(REQUEST).await {
            Err(error) if error.code().is_some_and(|code| WITHDRAWN.contains(&code)) => Ok(self),
            Err(error) => Err(error),
            Ok(()) => Err(SqlError::Unreachable("the session that holds writes back has ended".to_owned())),
        }
    }

    /// Returns once the request waits. Before that, a session that seems idle could still commit as it is closed.
    async fn close_gate(self, other: &mut Connection, openings: u32) -> Result<WriteGate, SqlError> {
        let session = self.request.id();
        let gate = WriteGate { waiting: tokio::spawn(self.wait()), session, closed_at: Instant::now(), openings };
        while !gate.needs_renewal() && other.row(&format!("{WAITING} = {session}")).await?.is_none() {}
        Ok(gate)
    }
}

impl WriteGate {
    /// If the pilot hangs, the server removes the obstacle a few seconds after `limit`.
    pub(super) async fn close(config: &Path, other: &mut Connection, limit: Duration) -> Result<Self, SqlError> {
        let mut request = local_account::connect(config).await?;
        request.execute(ONE_SECOND).await?;
        let mut obstacle = local_account::connect(config).await?;
        obstacle.execute(ONE_SECOND).await?;
        obstacle.execute(&format!("SET SESSION wait_timeout = {}", limit.as_secs() + 3)).await?;
        obstacle.execute(OBSTRUCT).await?;
        Sessions { request, obstacle }.close_gate(other, 0).await
    }

    /// Lets the statements that wait now go on, if there are any.
    pub(super) async fn let_through(self, other: &mut Connection) -> Result<Self, SqlError> {
        let waiters = format!("{WAITING} <> {} LIMIT 1", self.session);
        if !self.needs_renewal() && other.row(&waiters).await?.is_none() {
            return Ok(self);
        }
        let openings = self.openings + 1;
        let sessions = self.open(other).await?;
        if openings.is_multiple_of(BRIEF_OPENINGS) {
            sleep(OPEN_FOR).await;
        }
        sessions.close_gate(other, openings).await
    }

    pub(super) fn needs_renewal(&self) -> bool {
        self.closed_at.elapsed() > RENEW_AFTER
    }

    pub(super) async fn remove(self, other: &mut Connection) -> Result<(), SqlError> {
        let Sessions { request, obstacle } = self.open(other).await?;
        request.close().await;
        obstacle.close().await;
        Ok(())
    }

    async fn open(mut self, other: &mut Connection) -> Result<Sessions, SqlError> {
        loop {
            other.execute(&format!("KILL QUERY {}", self.session)).await?;
            if let Ok(ended) = timeout(WITHDRAW_EVERY, &mut self.waiting).await {
                return ended.map_err(|error| SqlError::Unreachable(error.to_string()))?;
            }
        }
    }
}
