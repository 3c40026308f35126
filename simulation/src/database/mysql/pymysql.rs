//! PyMySQL as the test client, so that no check relies on the pilots' client library.

use super::distribution::CLIENT;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::python::{PythonError, Script, Session};
use crate::scenario::sandbox::{StoryError, failed};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;

/// The limit of a statement that must succeed.
pub(super) const PATIENT: Duration = Duration::from_secs(30);

static SCRIPT: Script = Script::new(CLIENT, include_str!("../../../assets/mysql/client.py"));

/// Error codes of the server and the client.
pub(super) mod code {
    pub(crate) const DATABASE_DENIED: i64 = 1044;
    pub(crate) const LOGIN_DENIED: i64 = 1045;
    pub(crate) const NO_DATABASE: i64 = 1049;
    pub(crate) const TABLE_DENIED: i64 = 1142;
    pub(crate) const NO_TABLE: i64 = 1146;
    pub(crate) const READ_ONLY: i64 = 1290;
    pub(crate) const CANNOT_CONNECT: i64 = 2003;
    pub(crate) const LOST: i64 = 2013;
    pub(crate) const OFFLINE_MODE: i64 = 3032;
    pub(crate) const TLS_REQUIRED: i64 = 3159;
}

/// A pool that connects on demand. Calls that follow each other with the same limit use the same session, until one fails.
pub(super) struct Connection(Session);

impl Connection {
    /// Uses the member that is writable, and searches for it again after an error.
    pub(super) fn to_primary(members: &[SocketAddr], settings: &WriterSettings) -> Self {
        Self(Session::new(&SCRIPT, "primary", members, settings))
    }

    /// Uses this member, whatever its state.
    pub(super) fn to_member(member: SocketAddr, settings: &WriterSettings) -> Self {
        Self(Session::new(&SCRIPT, "member", &[member], settings))
    }

    /// Sends statements that are separated by semicolons, at most once. Returns the last result as an array of rows.
    pub(super) async fn run(&self, sql: &str, limit: Duration) -> Result<Value, PythonError> {
        self.0.request(json!({ "sql": sql }), limit).await
    }

    /// As [`Self::run`], for statements that must succeed.
    pub(super) async fn rows(&self, sql: &str) -> Result<Value, StoryError> {
        self.run(sql, PATIENT).await.map_err(|error| failed(format!("{sql:.200}: {error}")))
    }

    /// As [`Self::rows`], without the result.
    pub(super) async fn execute(&self, sql: &str) -> Result<(), StoryError> {
        self.rows(sql).await.map(drop)
    }

    /// The first column of the first row, or null.
    pub(super) async fn value(&self, sql: &str) -> Result<Value, StoryError> {
        Ok(self.rows(sql).await?[0][0].clone())
    }

    /// As [`Self::value`], for a string.
    pub(super) async fn text(&self, sql: &str) -> Result<String, StoryError> {
        let value = self.value(sql).await?;
        value.as_str().map(str::to_owned).ok_or_else(|| failed(format!("{sql}: {value} is no text")))
    }
}

/// A name as an SQL identifier.
pub(super) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}
