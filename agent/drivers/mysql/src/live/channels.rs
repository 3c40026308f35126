//! The user's inbound replication channels. MySQL runs them only on the primary, and refuses a hand-over while one runs.

use super::LiveError;
use crate::access::Access;
use crate::backup::server::primary_endpoint;
use crate::sql::{Connection, Endpoint, SqlError, literal};

const CHANNELS: &str = "SELECT CHANNEL_NAME, r.SERVICE_STATE <> 'OFF', a.SERVICE_STATE <> 'OFF', c.AUTO_POSITION \
    FROM performance_schema.replication_connection_configuration c \
    JOIN performance_schema.replication_connection_status r USING (CHANNEL_NAME) \
    JOIN performance_schema.replication_applier_status a USING (CHANNEL_NAME) \
    WHERE CHANNEL_NAME NOT IN ('group_replication_applier', 'group_replication_recovery') ORDER BY 1";

/// A channel as one member has it.
pub(super) struct Channel {
    name: String,
    receives: bool,
    applies: bool,
    has_auto_position: bool,
}

impl Channel {
    /// Without GTID auto-positioning, another member would continue from an outdated position.
    fn can_move_to(&self, defined: &[Self]) -> bool {
        defined.iter().any(|other| other.name == self.name && other.has_auto_position)
    }
}

async fn read(connection: &mut Connection) -> Result<Vec<Channel>, SqlError> {
    let mut channels = Vec::new();
    for row in connection.rows(CHANNELS).await? {
        let name = row.text(0).to_owned();
        channels.push(Channel { name, receives: row.flag(1), applies: row.flag(2), has_auto_position: row.flag(3) });
    }
    Ok(channels)
}

async fn read_at(access: &Access, endpoint: &Endpoint) -> Result<Vec<Channel>, SqlError> {
    let mut connection = access.connect(endpoint).await?;
    let channels = read(&mut connection).await;
    connection.close().await;
    channels
}

pub(super) async fn running(connection: &mut Connection) -> Result<Vec<Channel>, SqlError> {
    let mut channels = read(connection).await?;
    channels.retain(|channel| channel.receives || channel.applies);
    Ok(channels)
}

/// Fails unless the successor can continue all these channels.
pub(super) async fn require_on(access: &Access, successor: &Endpoint, channels: &[Channel]) -> Result<(), LiveError> {
    if channels.is_empty() {
        return Ok(());
    }
    let defined = read_at(access, successor).await?;
    let Some(missing) = channels.iter().find(|channel| !channel.can_move_to(&defined)) else { return Ok(()) };
    Err(LiveError::Refused(format!(
        "it cannot continue the replication channel {:?}: define it there with SOURCE_AUTO_POSITION = 1, or stop it",
        missing.name
    )))
}

pub(super) async fn stop(connection: &mut Connection, channels: &[Channel]) -> Result<(), SqlError> {
    for channel in channels {
        connection.execute(&format!("STOP REPLICA FOR CHANNEL {}", literal(&channel.name))).await?;
    }
    Ok(())
}

/// Starts the threads that ran before a hand-over, on whichever member is the primary after it.
pub(super) async fn resume_on_primary(access: &Access, channels: &[Channel]) -> Result<(), SqlError> {
    if channels.is_empty() {
        return Ok(());
    }
    let endpoint = primary_endpoint(access).await?;
    let is_local = matches!(endpoint, Endpoint::Unix(_));
    let mut primary = access.connect(&endpoint).await?;
    let defined = read(&mut primary).await?;
    for channel in channels.iter().filter(|channel| is_local || channel.can_move_to(&defined)) {
        for (thread, ran) in [("IO_THREAD", channel.receives), ("SQL_THREAD", channel.applies)] {
            if ran {
                primary.execute(&format!("START REPLICA {thread} FOR CHANNEL {}", literal(&channel.name))).await?;
            }
        }
    }
    primary.close().await;
    Ok(())
}

/// A warning if this member has a channel that does not run on the primary.
pub(super) async fn check(access: &Access, connection: &mut Connection) -> Result<Option<String>, SqlError> {
    let own = read(connection).await?;
    if own.is_empty() {
        return Ok(None);
    }
    let on_primary = read_at(access, &primary_endpoint(access).await?).await?;
    let runs = |name: &str| on_primary.iter().any(|other| other.name == name && other.receives && other.applies);
    Ok(own.iter().find(|channel| !runs(&channel.name)).map(|Channel { name, .. }| {
        format!("the replication channel {name:?} does not run on the primary: start it there, or remove it")
    }))
}
