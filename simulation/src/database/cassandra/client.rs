//! The numbered rows in the database.

use super::tunnels::through;
use crate::database::{Client, ClientError, Connecting};
use crate::sandbox::client::WriterSettings;
use async_trait::async_trait;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::host_filter::AllowListHostFilter;
use scylla::statement::Consistency;
use scylla::statement::prepared::PreparedStatement;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// Rows are spread over so many partitions.
const PARTITIONS: u64 = 64;

/// A stopped process keeps its connections open: they are given up after so long without an answer.
const KEEPALIVE: Duration = Duration::from_secs(2);

pub(super) fn connect<'a>(contacts: &'a [SocketAddr], settings: &'a WriterSettings, limit: Duration) -> Connecting<'a> {
    Box::pin(async move {
        let client: Box<dyn Client> = Box::new(CqlRows::connect(contacts, settings, limit).await?);
        Ok(client)
    })
}

/// Connects to a table that exists, at LOCAL_QUORUM. The contacts are nodes of one datacenter.
pub(super) fn connect_locally<'a>(
    contacts: &'a [SocketAddr],
    settings: &'a WriterSettings,
    limit: Duration,
) -> Connecting<'a> {
    Box::pin(async move {
        let session = local_session(contacts, settings.role.as_ref(), limit).await?;
        let insert = session.prepare(insert_statement(settings)).await?;
        let client: Box<dyn Client> = Box::new(CqlRows::with_insert(session, insert, settings).await?);
        Ok(client)
    })
}

/// A session at LOCAL_QUORUM that connects to no other nodes than these, so that their datacenter is the local one.
pub(super) async fn local_session(
    contacts: &[SocketAddr],
    role: Option<&(String, String)>,
    request_timeout: Duration,
) -> Result<Session, ClientError> {
    let profile = ExecutionProfile::builder()
        .consistency(Consistency::LocalQuorum)
        .request_timeout(Some(request_timeout))
        .build();
    let mut builder = SessionBuilder::new()
        .known_nodes_addr(contacts)
        .host_filter(Arc::new(AllowListHostFilter::new(contacts)?))
        .fetch_schema_metadata(false)
        .disallow_shard_aware_port(true)
        .default_execution_profile_handle(profile.into_handle());
    if let Some((name, password)) = role {
        builder = builder.user(name, password);
    }
    Ok(builder.build().await?)
}

fn insert_statement(settings: &WriterSettings) -> String {
    format!("INSERT INTO {}.rows (part, number, payload) VALUES (?, ?, ?)", settings.keyspace)
}

/// A table of Cassandra's.
struct CqlRows {
    session: Session,
    insert: PreparedStatement,
    select: PreparedStatement,
    payload: String,
}

impl CqlRows {
    /// Connects, and makes keyspace and table where they are not there.
    async fn connect(
        contacts: &[SocketAddr],
        settings: &WriterSettings,
        request_timeout: Duration,
    ) -> Result<Self, String> {
        let profile =
            ExecutionProfile::builder().consistency(Consistency::Quorum).request_timeout(Some(request_timeout)).build();
        let mut builder = SessionBuilder::new();
        if let Some((name, password)) = &settings.role {
            builder = builder.user(name, password);
        }
        let builder = match &settings.tls {
            Some(tls) => through(builder, contacts, tls).await?,
            None => builder.known_nodes_addr(contacts),
        };
        let session = builder
            .default_execution_profile_handle(profile.into_handle())
            .disallow_shard_aware_port(true)
            .connection_timeout(KEEPALIVE)
            .keepalive_interval(KEEPALIVE)
            .keepalive_timeout(KEEPALIVE)
            .build()
            .await
            .map_err(said)?;
        let insert = insert_statement(settings);
        let insert = match session.prepare(insert.as_str()).await {
            Ok(statement) => statement,
            // Not there yet. Asked for in this order, so that a reconnecting writer changes no schema.
            Err(_) => {
                make(&session, settings).await?;
                session.prepare(insert).await.map_err(said)?
            }
        };
        Self::with_insert(session, insert, settings).await
    }

    async fn with_insert(
        session: Session,
        mut insert: PreparedStatement,
        settings: &WriterSettings,
    ) -> Result<Self, String> {
        let keyspace = &settings.keyspace;
        insert.set_is_idempotent(true);
        let mut select =
            session.prepare(format!("SELECT number FROM {keyspace}.rows WHERE part = ?")).await.map_err(said)?;
        select.set_is_idempotent(true);
        Ok(Self { session, insert, select, payload: "x".repeat(settings.row_bytes) })
    }
}

#[async_trait]
impl Client for CqlRows {
    /// Writes one row; returns when a quorum has it.
    async fn write(&self, number: u64) -> Result<(), ClientError> {
        let (part, signed) = place(number)?;
        self.session.execute_unpaged(&self.insert, (part, signed, self.payload.as_str())).await?;
        Ok(())
    }

    /// The numbers of all rows, as a quorum has them.
    async fn read_all(&self) -> Result<BTreeSet<u64>, ClientError> {
        let mut all = BTreeSet::new();
        for part in 0..PARTITIONS {
            let part = i32::try_from(part).map_err(said)?;
            let rows = self
                .session
                .execute_unpaged(&self.select, (part,))
                .await
                .map_err(said)?
                .into_rows_result()
                .map_err(said)?;
            for row in rows.rows::<(i64,)>().map_err(said)? {
                let (number,) = row.map_err(said)?;
                all.insert(u64::try_from(number).map_err(said)?);
            }
        }
        Ok(all)
    }
}

async fn make(session: &Session, settings: &WriterSettings) -> Result<(), String> {
    let keyspace = &settings.keyspace;
    for statement in [
        format!(
            "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = \
             {{'class': 'NetworkTopologyStrategy', 'replication_factor': {}}}",
            settings.replication
        ),
        create_table(keyspace),
    ] {
        session.query_unpaged(statement, &[]).await.map_err(said)?;
    }
    Ok(())
}

/// The statement that creates the table of numbered rows.
pub(super) fn create_table(keyspace: &str) -> String {
    format!(
        "CREATE TABLE IF NOT EXISTS {keyspace}.rows (part int, number bigint, payload text, \
         PRIMARY KEY (part, number))"
    )
}

fn place(number: u64) -> Result<(i32, i64), String> {
    Ok((i32::try_from(number % PARTITIONS).map_err(said)?, i64::try_from(number).map_err(said)?))
}

fn said(error: impl Display) -> String {
    error.to_string()
}
