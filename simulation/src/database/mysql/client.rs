//! Numbered rows in a table.

use super::pymysql::{Connection, PATIENT, code, quoted};
use crate::database::{Client, ClientError, Connecting};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::python::PythonError;
use crate::scenario::sandbox::voters::items;
use async_trait::async_trait;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

/// The table, in the database that the writer's settings name.
pub(super) const ROWS: &str = "numbered";

pub(super) fn connect<'a>(contacts: &'a [SocketAddr], settings: &'a WriterSettings, limit: Duration) -> Connecting<'a> {
    Box::pin(async move {
        let connection = Connection::to_primary(contacts, settings);
        let table = format!("{}.{ROWS}", quoted(&settings.keyspace));
        // `CREATE TABLE IF NOT EXISTS` is logged even if the table exists, and a switchover waits for DDL.
        if let Err(error) = connection.run(&format!("SELECT 1 FROM {table} LIMIT 0"), limit).await {
            if !error.has_code(code::NO_DATABASE) && !error.has_code(code::NO_TABLE) {
                return Err(error.into());
            }
            connection.run(&create_table(&settings.keyspace, ROWS), limit).await?;
        }
        let client: Box<dyn Client> = Box::new(Rows { connection, table, bytes: settings.row_bytes, limit });
        Ok(client)
    })
}

/// The statements that create a table of numbered rows and its database, unless they exist.
pub(super) fn create_table(database: &str, table: &str) -> String {
    let database = quoted(database);
    format!(
        "CREATE DATABASE IF NOT EXISTS {database}; \
         CREATE TABLE IF NOT EXISTS {database}.{table} (id BIGINT UNSIGNED PRIMARY KEY, payload LONGBLOB)"
    )
}

/// The numbers in a table, whose name is already quoted. A member of a group first applies all that the group has committed.
pub(super) async fn numbers(connection: &Connection, table: &str) -> Result<BTreeSet<u64>, PythonError> {
    let sql = format!(
        "SET group_replication_consistency = 'BEFORE'; SELECT id FROM {table}; SET group_replication_consistency = DEFAULT"
    );
    let rows = connection.run(&sql, PATIENT).await?;
    Ok(items(&rows).iter().filter_map(|row| row[0].as_u64()).collect())
}

struct Rows {
    connection: Connection,
    table: String,
    bytes: usize,
    limit: Duration,
}

#[async_trait]
impl Client for Rows {
    async fn write(&self, number: u64) -> Result<(), ClientError> {
        let sql = format!("INSERT INTO {} VALUES ({number}, REPEAT('x', {}))", self.table, self.bytes);
        self.connection.run(&sql, self.limit).await?;
        Ok(())
    }

    async fn read_all(&self) -> Result<BTreeSet<u64>, ClientError> {
        Ok(numbers(&self.connection, &self.table).await?)
    }
}
