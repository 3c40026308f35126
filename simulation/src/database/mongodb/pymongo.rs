//! MongoDB's own Python driver as the test client, so that no check relies on the pilots' wire client.

use super::distribution::CLIENT;
use crate::sandbox::client::WriterSettings;
pub(super) use crate::sandbox::python::PythonError as PymongoError;
use crate::sandbox::python::{Script, Session};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;

/// The limit of a command that must succeed.
pub(super) const PATIENT: Duration = Duration::from_secs(30);

static SCRIPT: Script = Script::new(CLIENT, include_str!("../../../assets/mongodb/client.py"));

/// A client that connects with its first command. Commands and replies are relaxed Extended JSON.
pub(super) struct Connection(Session);

impl Connection {
    /// Sends commands to the primary among these members. Their names in the replica set need not resolve.
    pub(super) fn to_primary(members: &[SocketAddr], settings: &WriterSettings) -> Self {
        Self::new("primary", members, settings)
    }

    /// Sends commands to this member, whatever its state.
    pub(super) fn to_member(member: SocketAddr, settings: &WriterSettings) -> Self {
        Self::new("member", &[member], settings)
    }

    /// Finds the primary as applications do, through the hosts that these members list.
    pub(super) fn discovering(members: &[SocketAddr], settings: &WriterSettings) -> Self {
        Self::new("discover", members, settings)
    }

    fn new(route: &str, members: &[SocketAddr], settings: &WriterSettings) -> Self {
        Self(Session::new(&SCRIPT, route, members, settings))
    }

    /// Sends the command `name`, which is a field of `body`, at most once. A write error in the reply is an error.
    pub(super) async fn command(
        &self,
        database: &str,
        name: &str,
        body: Value,
        limit: Duration,
    ) -> Result<Value, PymongoError> {
        self.0.request(json!({ "command": { "database": database, "name": name, "body": body } }), limit).await
    }

    /// Sends an administrative command that has no arguments.
    pub(super) async fn admin(&self, name: &str) -> Result<Value, PymongoError> {
        self.command("admin", name, json!({ name: 1 }), PATIENT).await
    }

    /// Returns once a majority has the documents.
    pub(super) async fn insert(
        &self,
        database: &str,
        collection: &str,
        documents: Vec<Value>,
        limit: Duration,
    ) -> Result<(), PymongoError> {
        let body = json!({ "insert": collection, "documents": documents, "writeConcern": { "w": "majority" } });
        self.command(database, "insert", body, limit).await.map(drop)
    }

    /// Inserts the document into each of these collections in one transaction, and returns once a majority has that.
    pub(super) async fn insert_atomically(
        &self,
        database: &str,
        collections: &[&str],
        document: &Value,
        limit: Duration,
    ) -> Result<(), PymongoError> {
        let mut commands = Vec::new();
        for collection in collections {
            let body = json!({ "insert": collection, "documents": [document] });
            commands.push(json!({ "database": database, "name": "insert", "body": body }));
        }
        self.0.request(json!({ "transaction": commands }), limit).await.map(drop)
    }

    /// The first document that matches, or null. The read is linearizable.
    pub(super) async fn find_one(
        &self,
        database: &str,
        collection: &str,
        filter: Value,
        limit: Duration,
    ) -> Result<Value, PymongoError> {
        let body =
            json!({ "find": collection, "filter": filter, "limit": 1, "readConcern": { "level": "linearizable" } });
        let reply = self.command(database, "find", body, limit).await?;
        Ok(reply["cursor"]["firstBatch"][0].clone())
    }
}
