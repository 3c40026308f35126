//! Numbered rows as the documents of a collection.

use super::pymongo::{Connection, PATIENT, PymongoError};
use crate::database::{Client, ClientError, Connecting};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

/// The collection, in the database that the writer's settings name.
pub(super) const ROWS: &str = "rows";

pub(super) fn connect<'a>(contacts: &'a [SocketAddr], settings: &'a WriterSettings, limit: Duration) -> Connecting<'a> {
    Box::pin(async move {
        let connection = Connection::to_primary(contacts, settings);
        // This logs in and finds the primary, before the client replaces an older one.
        connection.command("admin", "ping", json!({ "ping": 1 }), limit).await?;
        let database = settings.keyspace.clone();
        let payload = "x".repeat(settings.row_bytes);
        let client: Box<dyn Client> = Box::new(Documents { connection, database, payload, limit });
        Ok(client)
    })
}

/// The numeric IDs of a collection's documents, from a primary that a majority confirms.
pub(super) async fn numbers(
    connection: &Connection,
    database: &str,
    collection: &str,
) -> Result<BTreeSet<u64>, PymongoError> {
    let body = json!({ "distinct": collection, "key": "_id", "readConcern": { "level": "linearizable" } });
    let reply = connection.command(database, "distinct", body, PATIENT).await?;
    Ok(reply["values"].as_array().into_iter().flatten().filter_map(Value::as_u64).collect())
}

struct Documents {
    connection: Connection,
    database: String,
    payload: String,
    limit: Duration,
}

#[async_trait]
impl Client for Documents {
    async fn write(&self, number: u64) -> Result<(), ClientError> {
        let document = json!({ "_id": number, "payload": self.payload });
        Ok(self.connection.insert(&self.database, ROWS, vec![document], self.limit).await?)
    }

    async fn read_all(&self) -> Result<BTreeSet<u64>, ClientError> {
        Ok(numbers(&self.connection, &self.database, ROWS).await?)
    }
}
