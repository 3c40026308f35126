//! The queries that several parts of the driver make.

use super::rows::Keyspace;
use super::wire::{Connection, CqlError};
use scylla_cql::deserialize::row::DeserializeRow;
use scylla_cql::frame::types::Consistency;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

const KEYSPACES: &str = "SELECT keyspace_name, replication FROM system_schema.keyspaces";
const TABLE_FLAGS: &str = "SELECT keyspace_name, flags FROM system_schema.tables";
const DATA_CENTER: &str = "SELECT data_center FROM system.local WHERE key = 'local'";

/// The data centre of the node at the other end.
pub(super) async fn data_center(connection: &mut Connection) -> Result<String, CqlError> {
    let rows = rows::<(String,)>(connection, DATA_CENTER).await?;
    rows.into_iter().next().map(|(center,)| center).ok_or(CqlError::Unexpected("no row in system.local"))
}

/// All keyspaces, as the node at the other end has them.
pub(super) async fn keyspaces(connection: &mut Connection) -> Result<Vec<Keyspace>, CqlError> {
    let rows = rows::<(String, BTreeMap<String, String>)>(connection, KEYSPACES).await?;
    Ok(rows.into_iter().map(|(name, replication)| Keyspace { name, replication }).collect())
}

/// The keyspaces that have a counter table.
pub(super) async fn keyspaces_with_counters(connection: &mut Connection) -> Result<BTreeSet<String>, CqlError> {
    let mut tables = rows::<(String, Vec<String>)>(connection, TABLE_FLAGS).await?;
    tables.retain(|(_, flags)| flags.iter().any(|flag| flag == "counter"));
    Ok(tables.into_iter().map(|(keyspace, _)| keyspace).collect())
}

/// Whether a node of another datacenter owns tokens. Any role may read this.
pub(super) async fn has_other_datacenters(connection: &mut Connection) -> Result<bool, CqlError> {
    let own = data_center(connection).await?;
    let peers = rows::<(Option<String>,)>(connection, "SELECT data_center FROM system.peers_v2").await?;
    Ok(peers.into_iter().any(|(datacenter,)| datacenter.is_some_and(|datacenter| datacenter != own)))
}

/// Whether this role may read what a pilot has to.
pub(super) async fn may_look(connection: &mut Connection) -> Result<(), CqlError> {
    rows::<(IpAddr,)>(connection, "SELECT address FROM system_views.gossip_info LIMIT 1").await.map(drop)
}

/// The rows of a statement without values.
pub(super) async fn rows<R>(connection: &mut Connection, statement: &str) -> Result<Vec<R>, CqlError>
where
    R: for<'f, 'm> DeserializeRow<'f, 'm>,
{
    rows_at(connection, Consistency::One, statement).await
}

/// The rows of a statement without values, at this consistency level.
pub(super) async fn rows_at<R>(
    connection: &mut Connection,
    consistency: Consistency,
    statement: &str,
) -> Result<Vec<R>, CqlError>
where
    R: for<'f, 'm> DeserializeRow<'f, 'm>,
{
    let answer = connection.rows_at(consistency, statement).await?;
    let mut rows = Vec::new();
    for row in answer.rows_iter::<R>()? {
        rows.push(row?);
    }
    Ok(rows)
}
