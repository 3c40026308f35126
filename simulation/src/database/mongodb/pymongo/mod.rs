//! MongoDB's own Python driver as the test client, so that no check relies on the pilots' wire client.

mod process;

use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::FetchError;
use process::Process;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::OnceCell;

/// The limit of a command that must succeed.
pub(super) const PATIENT: Duration = Duration::from_secs(30);
/// How long after a command's limit pymongo must have answered.
const GRACE: Duration = Duration::from_secs(5);

/// Numbers connections and requests.
static NEXT: AtomicU64 = AtomicU64::new(0);

#[derive(Debug, thiserror::Error)]
pub(super) enum PymongoError {
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("cannot start Python: {0}")]
    Start(std::io::Error),
    #[error("pymongo's process exited")]
    Exited,
    #[error("pymongo did not answer in time")]
    Timeout,
    /// The code is the server's, if it refused the whole command.
    #[error("{message}")]
    Failed { code: Option<i64>, message: String },
}

impl PymongoError {
    pub(super) fn has_code(&self, wanted: i64) -> bool {
        matches!(self, Self::Failed { code: Some(code), .. } if *code == wanted)
    }
}

/// A client that connects with its first command. Commands and replies are relaxed Extended JSON.
pub(super) struct Connection {
    number: u64,
    target: Value,
    process: OnceCell<Arc<Process>>,
}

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
        let authority = settings.tls.as_ref().map(|tls| &tls.secret.authority);
        let target = json!({ "route": route, "hosts": members, "role": settings.role, "authority": authority });
        Self { number: NEXT.fetch_add(1, Ordering::Relaxed), target, process: OnceCell::new() }
    }

    /// Sends the command `name`, which is a field of `body`, at most once. A write error in the reply is an error.
    pub(super) async fn command(
        &self,
        database: &str,
        name: &str,
        body: Value,
        limit: Duration,
    ) -> Result<Value, PymongoError> {
        self.request(json!({ "command": { "database": database, "name": name, "body": body } }), limit).await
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
        self.request(json!({ "transaction": commands }), limit).await.map(drop)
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

    async fn request(&self, mut request: Value, limit: Duration) -> Result<Value, PymongoError> {
        let process = self.process.get_or_try_init(Process::shared).await?;
        let id = NEXT.fetch_add(1, Ordering::Relaxed);
        request["id"] = json!(id);
        request["connection"] = json!(self.number);
        request["target"] = self.target.clone();
        request["seconds"] = json!(limit.as_secs_f64());
        let answered = tokio::time::timeout(limit + GRACE, process.ask(id, request)).await;
        let mut answer = answered.map_err(|_| PymongoError::Timeout)??;
        if let Some(message) = answer["error"].as_str() {
            return Err(PymongoError::Failed { code: answer["code"].as_i64(), message: message.to_owned() });
        }
        Ok(answer["reply"].take())
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if let Some(process) = self.process.get() {
            process.send(json!({ "connection": self.number, "close": true }));
        }
    }
}
