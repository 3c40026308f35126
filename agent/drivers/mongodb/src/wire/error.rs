//! How a command fails.

use driver_core::server_text::withhold;

/// The server's error codes that callers tell apart.
pub mod code {
    /// The user lacks a privilege, or the client is not logged in.
    pub const UNAUTHORIZED: i32 = 13;
    /// The user or the password is wrong.
    pub const AUTHENTICATION_FAILED: i32 = 18;
    /// The collection does not exist.
    pub const NAMESPACE_NOT_FOUND: i32 = 26;
    /// The member's configuration does not list it.
    pub const INVALID_REPLICA_SET_CONFIG: i32 = 93;
    /// The member has no configuration yet.
    pub const NOT_YET_INITIALIZED: i32 = 94;
    /// Among others: the member has not won its election.
    pub const COMMAND_FAILED: i32 = 125;
    /// The member is not the primary.
    pub const NOT_WRITABLE_PRIMARY: i32 = 10107;
    /// A role of that name exists.
    pub const ROLE_EXISTS: i32 = 51002;
    /// A user of that name exists.
    pub const USER_EXISTS: i32 = 51003;
}

/// Why a command did not succeed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// There is no connection. A command that was sent may have taken effect.
    #[error("cannot reach MongoDB: {0}")]
    Unreachable(String),
    /// The time limit has passed. The command may have taken effect.
    #[error("MongoDB did not answer in time")]
    TimedOut,
    /// The login failed.
    #[error("cannot log in to MongoDB: {0}")]
    Denied(String),
    /// The server refused the command, one of its writes, or its write concern.
    #[error("MongoDB answered: {} (code {code})", withhold(.message))]
    Server {
        /// See [`code`].
        code: i32,
        /// The server's text.
        message: String,
    },
    /// A message is not what the protocol says.
    #[error("unexpected message from or to MongoDB: {0}")]
    Unreadable(String),
    /// The command was not sent, for this reason.
    #[error("{0}")]
    Unsafe(String),
}

impl WireError {
    /// Whether the server answered with this code.
    pub fn has_code(&self, wanted: i32) -> bool {
        matches!(self, Self::Server { code, .. } if *code == wanted)
    }
}

impl From<bson::error::Error> for WireError {
    fn from(error: bson::error::Error) -> Self {
        Self::Unreadable(error.to_string())
    }
}

impl From<std::io::Error> for WireError {
    fn from(error: std::io::Error) -> Self {
        Self::Unreachable(error.to_string())
    }
}
