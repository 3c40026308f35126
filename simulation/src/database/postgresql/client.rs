//! Numbered rows in a table.

use super::sql::{Connection, PATIENT, SqlError, Target, first, identifier};
use crate::database::{Client, ClientError, Connecting};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

/// The table, in the schema that the writer's settings name.
pub(super) const ROWS: &str = "numbered";
/// Makes a transaction wait for the standbys. A deposed primary still answers a plain read, but not one with this.
pub(super) const FENCE: &str = "SELECT pg_logical_emit_message(true, 'sandbox', '')";

pub(super) fn connect<'a>(contacts: &'a [SocketAddr], settings: &'a WriterSettings, limit: Duration) -> Connecting<'a> {
    Box::pin(async move {
        let connection = Target::primary(contacts, settings).client();
        let table = format!("{}.{ROWS}", identifier(&settings.keyspace));
        connection.run(&create_table(&settings.keyspace, ROWS), limit).await?;
        let client: Box<dyn Client> = Box::new(Table { connection, name: table, bytes: settings.row_bytes, limit });
        Ok(client)
    })
}

/// The statements that create a table of numbered rows and its schema, unless they exist.
pub(super) fn create_table(schema: &str, table: &str) -> String {
    let schema = identifier(schema);
    format!(
        "CREATE SCHEMA IF NOT EXISTS {schema}; \
         CREATE TABLE IF NOT EXISTS {schema}.{table} (id bigint PRIMARY KEY, payload text)"
    )
}

/// The numbers in a table of the current primary. The table's name is already quoted.
pub(super) async fn numbers(connection: &Connection, table: &str) -> Result<BTreeSet<u64>, SqlError> {
    let rows = connection.run(&format!("{FENCE}; SELECT string_agg(id::text, ' ') FROM {table}"), PATIENT).await?;
    Ok(first(&rows).split(' ').filter_map(|number| number.parse().ok()).collect())
}

struct Table {
    connection: Connection,
    name: String,
    bytes: usize,
    limit: Duration,
}

#[async_trait]
impl Client for Table {
    async fn write(&self, number: u64) -> Result<(), ClientError> {
        let Self { connection, name, bytes, limit } = self;
        connection.run(&format!("INSERT INTO {name} VALUES ({number}, repeat('x', {bytes}))"), *limit).await?;
        Ok(())
    }

    async fn read_all(&self) -> Result<BTreeSet<u64>, ClientError> {
        Ok(numbers(&self.connection, &self.name).await?)
    }
}
