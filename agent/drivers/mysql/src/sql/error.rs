//! Why a statement has no result.

use driver_core::server_text::withhold;
use mysql_async::DriverError;
use std::time::Duration;

/// The codes of a wrong password, an authentication plugin that is not loaded, an expired password, a locked account,
/// and one that is blocked after failed logins.
const DENIED: [u16; 5] = [1045, 1524, 1862, 3118, 3955];
/// The codes of a missing privilege on a database, table or column or for an operation, and of an account's limits.
const RESTRICTED: [u16; 6] = [1044, 1142, 1143, 1227, 1203, 1226];

/// A failed connection or statement.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SqlError {
    /// There is no connection, or it was lost. A statement may have taken effect.
    #[error("cannot reach MySQL: {0}")]
    Unreachable(String),
    /// The deadline has passed. A statement may still take effect.
    #[error("MySQL did not answer in time")]
    TimedOut,
    /// The credentials or certificates are refused, or cannot be read.
    #[error("cannot log in to MySQL: {0}")]
    Denied(String),
    /// The server refused the statement.
    #[error("MySQL error {code}: {}", withhold(.message))]
    Server {
        /// The server's error number.
        code: u16,
        /// The server's text.
        message: String,
    },
    /// The answer does not have the expected form.
    #[error("unexpected answer from MySQL: {0}")]
    Unexpected(String),
}

impl SqlError {
    /// The server's error number, if it refused a statement.
    pub(crate) fn code(&self) -> Option<u16> {
        if let Self::Server { code, .. } = self { Some(*code) } else { None }
    }

    /// Whether the fault is in the account: its login, its privileges or its limits.
    pub(crate) fn concerns_account(&self) -> bool {
        matches!(self, Self::Denied(_)) || self.code().is_some_and(|code| RESTRICTED.contains(&code))
    }
}

impl From<mysql_async::Error> for SqlError {
    fn from(error: mysql_async::Error) -> Self {
        // The server hides that an account does not exist by requesting a random authentication plugin.
        if matches!(error, mysql_async::Error::Driver(DriverError::UnknownAuthPlugin { .. })) {
            return Self::Denied(format!(
                "the account does not exist, or does not use caching_sha2_password ({error})"
            ));
        }
        let mysql_async::Error::Server(refusal) = error else { return Self::Unreachable(error.to_string()) };
        if DENIED.contains(&refusal.code) {
            return Self::Denied(format!("{} (error {})", withhold(refusal.message), refusal.code));
        }
        Self::Server { code: refusal.code, message: refusal.message }
    }
}

/// Cancels `work` after `limit`.
///
/// # Errors
/// Those of `work`, or [`SqlError::TimedOut`].
pub(crate) async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, SqlError>>) -> Result<T, SqlError> {
    tokio::time::timeout(limit, work).await.unwrap_or(Err(SqlError::TimedOut))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_authentication_plugin_is_a_refused_login() {
        let error = DriverError::UnknownAuthPlugin { name: "sha256_password".to_owned() };
        assert!(matches!(SqlError::from(mysql_async::Error::Driver(error)), SqlError::Denied(_)));
    }
}
