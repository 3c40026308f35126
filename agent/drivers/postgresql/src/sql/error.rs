//! Why a connection or a statement failed.

use driver_core::server_text::withhold;
use std::error::Error;
use std::time::Duration;

const CANNOT_CONNECT_NOW: &str = "57P03";
/// The class of the errors of a login.
const INVALID_AUTHORIZATION: &str = "28";
const TOO_MANY_CONNECTIONS: &str = "53300";
const INSUFFICIENT_PRIVILEGE: &str = "42501";
/// The codes with which a server ends a session when it stops.
const SHUTDOWN: [&str; 2] = ["57P01", "57P02"];

/// No message holds a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SqlError {
    #[error("cannot reach PostgreSQL: {0}")]
    Unreachable(String),
    /// The server is starting, stopping or not yet consistent.
    #[error("PostgreSQL does not accept connections: {0}")]
    NotAccepting(String),
    #[error("cannot log in to PostgreSQL: {0}")]
    Denied(String),
    /// The statement may still be running, so the connection is of no more use.
    #[error("PostgreSQL did not answer in time")]
    TimedOut,
    #[error("{} (SQLSTATE {code})", withhold(.message))]
    Failed { code: String, message: String },
    /// A statement has given up its wait for a lock.
    #[error("{table} is locked by PID {holders}: end that transaction, which `pg_stat_activity` shows")]
    Blocked { table: String, holders: String },
    #[error("unexpected answer from PostgreSQL: {0}")]
    Unexpected(String),
}

impl SqlError {
    /// The SQLSTATE of a failed statement.
    pub(crate) fn code(&self) -> Option<&str> {
        if let Self::Failed { code, .. } = self { Some(code) } else { None }
    }

    /// Whether the server's text for a failed statement has these words.
    pub(crate) fn says(&self, words: &str) -> bool {
        matches!(self, Self::Failed { message, .. } if message.contains(words))
    }

    /// Whether the server has no connection left for this role.
    pub(crate) fn is_server_full(&self) -> bool {
        self.code() == Some(TOO_MANY_CONNECTIONS)
    }

    /// Whether a login has failed because its role is missing, locked, expired or has lost its rights.
    pub(crate) fn is_refused_login(&self) -> bool {
        matches!(self, Self::Denied(_)) || self.code() == Some(INSUFFICIENT_PRIVILEGE)
    }
}

impl From<tokio_postgres::Error> for SqlError {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(reported) = error.as_db_error() else {
            let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
            return Self::Unreachable(format!("{error}{cause}"));
        };
        let message = reported.message().to_owned();
        let shown = || format!("{} (SQLSTATE {})", withhold(&message), reported.code().code());
        match reported.code().code() {
            CANNOT_CONNECT_NOW => Self::NotAccepting(shown()),
            code if code.starts_with(INVALID_AUTHORIZATION) => Self::Denied(shown()),
            code if SHUTDOWN.contains(&code) => Self::Unreachable(shown()),
            code => Self::Failed { code: code.to_owned(), message },
        }
    }
}

/// Gives several calls one deadline.
pub(crate) async fn within<T>(
    deadline: Duration,
    work: impl Future<Output = Result<T, SqlError>>,
) -> Result<T, SqlError> {
    tokio::time::timeout(deadline, work).await.unwrap_or(Err(SqlError::TimedOut))
}
