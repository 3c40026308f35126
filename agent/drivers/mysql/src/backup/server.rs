//! What backups and restores query a server for.

use super::description::{FIXED_SETTINGS, Server};
use crate::access::{Access, SOCKET};
use crate::sql::{Connection, Endpoint, Row, SqlError, literal};
use std::time::Duration;
use steps::database::mysql::gtid::GtidSet;

/// The limit for a statement on a live server. The catalog of 100,000 tables takes a while.
const ANSWER_WITHIN: Duration = Duration::from_secs(300);
/// How many seconds replication may take to bring a transaction to a member.
const REPLICATED_WITHIN: u32 = 120;

const FACTS: &str = "SELECT @@version, @@innodb_redo_log_encrypt \
                     OR EXISTS (SELECT 1 FROM information_schema.INNODB_TABLESPACES WHERE ENCRYPTION = 'Y'), \
                     EXISTS (SELECT 1 FROM performance_schema.keyring_component_status) \
                     OR EXISTS (SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_TYPE = 'KEYRING')";
const PRIMARY: &str = "SELECT MEMBER_HOST, MEMBER_PORT FROM performance_schema.replication_group_members \
                       WHERE MEMBER_ROLE = 'PRIMARY' AND MEMBER_STATE = 'ONLINE' AND MEMBER_ID <> @@server_uuid";

/// Connects to this member as the pilot.
pub(super) async fn local(access: &Access) -> Result<Connection, SqlError> {
    let mut client = access.local().await?;
    client.set_deadline(ANSWER_WITHIN);
    Ok(client)
}

/// Where the member that takes writes listens. An adopted single server is in no group.
pub(crate) async fn primary_endpoint(access: &Access) -> Result<Endpoint, SqlError> {
    let mut client = access.local().await?;
    let is_writable = !require_row(&mut client, "SELECT @@super_read_only").await?.flag(0);
    let other = client.row(PRIMARY).await?;
    client.close().await;
    match other {
        Some(row) => Ok(Endpoint::Host(format!("{}:{}", row.text(0), row.text(1)))),
        None if is_writable => Ok(Endpoint::Unix(access.config.join(SOCKET))),
        None => Err(SqlError::Unreachable("this member is in no group that has a primary".to_owned())),
    }
}

/// Connects to the primary as the pilot.
pub(super) async fn primary(access: &Access) -> Result<Connection, SqlError> {
    let mut client = access.connect(&primary_endpoint(access).await?).await?;
    client.set_deadline(ANSWER_WITHIN);
    Ok(client)
}

/// The row of a query that always has one.
pub(crate) async fn require_row(client: &mut Connection, query: &str) -> Result<Row, SqlError> {
    client.row(query).await?.ok_or_else(|| SqlError::Unexpected("a result has no row".to_owned()))
}

pub(super) async fn facts(client: &mut Connection) -> Result<Server, SqlError> {
    let row = require_row(client, FACTS).await?;
    let mut server = Server {
        version: row.text(0).split('-').next().unwrap_or_default().to_owned(),
        is_encrypted: row.flag(1),
        has_keyring: row.flag(2),
        ..Server::default()
    };
    for name in FIXED_SETTINGS {
        let value = require_row(client, &format!("SELECT @@GLOBAL.{name}")).await?;
        server.settings.insert(name.to_owned(), value.text(0).to_owned());
    }
    Ok(server)
}

/// `gtid_executed`.
pub(crate) async fn executed(client: &mut Connection) -> Result<GtidSet, SqlError> {
    let row = require_row(client, "SELECT @@GLOBAL.gtid_executed").await?;
    row.text(0).parse::<GtidSet>().map_err(|error| SqlError::Unexpected(error.to_string()))
}

/// Whether the server has these transactions, or gets them within two minutes.
pub(super) async fn reaches(client: &mut Connection, wanted: &GtidSet) -> Result<bool, SqlError> {
    let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET({}, {REPLICATED_WITHIN})", literal(&wanted.to_string()));
    Ok(require_row(client, &wait).await?.number(0) == Some(0))
}

/// The name of the group that the member is `ONLINE` in. Empty if there is none.
pub(super) async fn group_name(client: &mut Connection) -> Result<String, SqlError> {
    let query = "SELECT @@group_replication_group_name FROM performance_schema.replication_group_members \
                 WHERE MEMBER_ID = @@server_uuid AND MEMBER_STATE = 'ONLINE'";
    Ok(client.value(query).await?.unwrap_or_default())
}

/// The server's clock, in Unix milliseconds.
pub(super) async fn clock(client: &mut Connection) -> Result<u64, SqlError> {
    let query = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01 00:00:00', UTC_TIMESTAMP(3)) DIV 1000";
    require_row(client, query).await?.number(0).ok_or_else(|| SqlError::Unexpected("the time is no number".to_owned()))
}

/// The names of the variables that were set with `SET PERSIST`.
pub(super) async fn persisted(client: &mut Connection) -> Result<Vec<String>, SqlError> {
    let rows = client.rows("SELECT VARIABLE_NAME FROM performance_schema.persisted_variables").await?;
    Ok(rows.iter().map(|row| row.text(0).to_owned()).collect())
}
