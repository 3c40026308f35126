//! The supervisor's session with its server, which reconnects after a failure.

use crate::access::Access;
use crate::sql::{Connection, Row, SqlError};
use std::time::Duration;

const DEADLINE: Duration = Duration::from_secs(5);

pub(super) struct Session<'a> {
    access: &'a Access,
    deadline: Duration,
    connection: Option<Connection>,
}

impl<'a> Session<'a> {
    pub(super) fn new(access: &'a Access) -> Self {
        Self::with_deadline(access, DEADLINE)
    }

    pub(super) fn with_deadline(access: &'a Access, deadline: Duration) -> Self {
        Self { access, deadline, connection: None }
    }

    /// The open connection. If a statement on it fails, call [`Self::close`].
    pub(super) async fn connection(&mut self) -> Result<&Connection, SqlError> {
        let mut connection = match self.connection.take() {
            Some(connection) if !connection.is_closed() => connection,
            Some(_) | None => self.access.supervisor().await?,
        };
        connection.set_deadline(self.deadline);
        Ok(self.connection.insert(connection))
    }

    pub(super) fn close(&mut self) {
        self.connection = None;
    }

    pub(super) async fn rows(&mut self, sql: &str) -> Result<Vec<Row>, SqlError> {
        let result = self.connection().await?.rows(sql).await;
        if result.is_err() {
            self.close();
        }
        result
    }

    pub(super) async fn row(&mut self, sql: &str) -> Result<Row, SqlError> {
        let first = self.rows(sql).await?.into_iter().next();
        first.ok_or_else(|| SqlError::Unexpected("a query returned no row".to_owned()))
    }
}

/// Whether a server that is starting, or is being promoted, may answer later.
pub(super) fn is_temporary(error: &SqlError) -> bool {
    matches!(error, SqlError::Unreachable(_) | SqlError::NotAccepting(_) | SqlError::TimedOut)
}
