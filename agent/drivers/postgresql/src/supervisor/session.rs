//! The supervisor's session with its server, which reconnects after a failure.

use super::reserve;
use super::server::Server;
use crate::access::Access;
use crate::sql::{Connection, Row, SqlError};
use std::time::Duration;

pub(super) const DEADLINE: Duration = Duration::from_secs(5);
/// The role that `initdb` has created can be neither dropped nor demoted.
const BECOME_FIRST_SUPERUSER: &str = "SELECT set_config('role', pg_get_userbyid(10), false)";
/// The pilot reads the counters of statements without their texts, and would take this role's polls for a user's traffic.
const UNCOUNTED: &str = "SET pg_stat_statements.track = 'none'";
/// The codes of a login to a database that is missing, and to one that is closed or partly dropped.
const NO_DATABASE: [&str; 2] = ["3D000", "55000"];

pub(super) struct Session<'a> {
    access: &'a Access,
    deadline: Duration,
    is_lasting: bool,
    keeps_slot: bool,
    /// The server, if the session may take a connection from a client.
    reclaims_from: Option<&'a Server>,
    /// The last query on the connection has failed.
    is_suspect: bool,
    connection: Option<Connection>,
}

impl<'a> Session<'a> {
    pub(super) fn new(access: &'a Access) -> Self {
        Self::with_deadline(access, DEADLINE)
    }

    pub(super) fn with_deadline(access: &'a Access, deadline: Duration) -> Self {
        Self {
            access,
            deadline,
            is_lasting: false,
            keeps_slot: false,
            reclaims_from: None,
            is_suspect: false,
            connection: None,
        }
    }

    /// A session that keeps its rights if the supervisor's role is dropped or demoted.
    pub(super) fn lasting(access: &'a Access, deadline: Duration) -> Self {
        Self { is_lasting: true, ..Self::with_deadline(access, deadline) }
    }

    /// A lasting session that gives up its connection only for a new one, because a pool of superusers would take the slot.
    /// It must only read: a query that has timed out may still run later.
    pub(super) fn observing(access: &'a Access) -> Self {
        Self { keeps_slot: true, ..Self::lasting(access, DEADLINE) }
    }

    /// Marks a session without which the member would count as down. See [`reserve`].
    pub(super) fn essential(self, server: &'a Server) -> Self {
        Self { reclaims_from: Some(server), ..self }
    }

    /// The open connection. If a statement on it fails, call [`Self::close`].
    pub(super) async fn connection(&mut self) -> Result<&Connection, SqlError> {
        let mut connection = match self.connection.take() {
            Some(connection) if !connection.is_closed() && self.is_suspect => self.open().await.unwrap_or(connection),
            Some(connection) if !connection.is_closed() => connection,
            Some(_) | None => self.open_in_full_server().await?,
        };
        connection.set_deadline(self.deadline);
        Ok(self.connection.insert(connection))
    }

    async fn open_in_full_server(&self) -> Result<Connection, SqlError> {
        if let Some(server) = self.reclaims_from {
            for _ in 0..reserve::ATTEMPTS {
                match self.open().await {
                    Err(error) if error.is_server_full() && reserve::reclaim(server).await => {}
                    result => return result,
                }
            }
        }
        self.open().await
    }

    async fn open(&self) -> Result<Connection, SqlError> {
        let connection = self.access.supervisor().await?;
        if self.is_lasting {
            connection.execute(&format!("{UNCOUNTED}; {BECOME_FIRST_SUPERUSER}")).await?;
        }
        Ok(connection)
    }

    pub(super) fn close(&mut self) {
        self.connection = None;
    }

    pub(super) async fn rows(&mut self, sql: &str) -> Result<Vec<Row>, SqlError> {
        let result = self.connection().await?.rows(sql).await;
        self.note(result)
    }

    /// See [`Connection::poll_rows`].
    pub(super) async fn poll_rows(&mut self, sql: &str) -> Result<Vec<Row>, SqlError> {
        let result = self.connection().await?.poll_rows(sql).await;
        self.note(result)
    }

    fn note(&mut self, result: Result<Vec<Row>, SqlError>) -> Result<Vec<Row>, SqlError> {
        self.is_suspect = result.is_err() && self.keeps_slot;
        if result.is_err() && !self.keeps_slot {
            self.close();
        }
        result
    }

    pub(super) async fn row(&mut self, sql: &str) -> Result<Row, SqlError> {
        let first = self.rows(sql).await?.into_iter().next();
        first.ok_or_else(|| SqlError::Unexpected("a query returned no row".to_owned()))
    }
}

/// Whether a server that is starting, or is being promoted, may answer later. A primary repairs the supervisor's role.
pub(super) fn is_temporary(error: &SqlError) -> bool {
    matches!(error, SqlError::Unreachable(_) | SqlError::NotAccepting(_) | SqlError::TimedOut)
        || lacks_connections(error)
        || lacks_database(error)
        || error.is_refused_login()
}

/// Clients that log in as a superuser can take the reserved connections too.
pub(super) fn lacks_connections(error: &SqlError) -> bool {
    error.is_server_full()
}

/// Whether a user has dropped or closed the pilots' database. The next promotion repairs that.
pub(super) fn lacks_database(error: &SqlError) -> bool {
    error.code().is_some_and(|code| NO_DATABASE.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_server_and_missing_database_or_role_may_answer_later() {
        let failure = |code: &str| SqlError::Failed { code: code.to_owned(), message: String::new() };
        assert!(["53300", "3D000", "55000", "42501"].into_iter().all(|code| is_temporary(&failure(code))));
        assert!(is_temporary(&SqlError::Denied(String::new())));
        assert!(!is_temporary(&failure("XX001")));
    }
}
