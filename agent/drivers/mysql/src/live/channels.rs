//! The user's inbound replication channels. MySQL runs them only on the primary, and refuses a hand-over while one runs.

use super::LiveError;
use crate::access::Access;
use crate::backup::server::primary_endpoint;
use crate::sql::{Connection, Endpoint, SqlError, literal};
use driver_core::volume::{ORDINARY, Volume, if_found};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// A file in the configuration directory with the channels that a hand-over has yet to restart. It outlives the pilot.
const STOPPED: &str = "stopped-channels";
/// The channel of an import, which the import itself starts on each new primary.
pub(crate) const IMPORT: &str = "pilotmesh_import";
const CHANNELS: &str = "SELECT CHANNEL_NAME, r.SERVICE_STATE <> 'OFF', a.SERVICE_STATE <> 'OFF', c.AUTO_POSITION \
    FROM performance_schema.replication_connection_configuration c \
    JOIN performance_schema.replication_connection_status r USING (CHANNEL_NAME) \
    JOIN performance_schema.replication_applier_status a USING (CHANNEL_NAME) \
    WHERE CHANNEL_NAME NOT IN ('group_replication_applier', 'group_replication_recovery') ORDER BY 1";

/// A channel as one member has it.
#[derive(Serialize, Deserialize)]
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

/// Whether an import's channel is defined here.
pub(super) async fn has_import(connection: &mut Connection) -> Result<bool, SqlError> {
    Ok(read(connection).await?.iter().any(|channel| channel.name == IMPORT))
}

async fn read_at(access: &Access, endpoint: &Endpoint) -> Result<Vec<Channel>, SqlError> {
    let mut connection = access.connect(endpoint).await?;
    let channels = read(&mut connection).await;
    connection.close().await;
    channels
}

fn read_stopped(config: &Path) -> io::Result<Vec<Channel>> {
    let Some(json) = if_found(Volume::new(config).read(&config.join(STOPPED), 1 << 20))? else { return Ok(Vec::new()) };
    Ok(serde_json::from_slice(&json)?)
}

/// Whether a hand-over has stopped the import's channel, and has not ended.
pub(crate) fn is_handing_over(config: &Path) -> bool {
    read_stopped(config).is_ok_and(|stopped| stopped.iter().any(|channel| channel.name == IMPORT))
}

fn note_stopped(config: &Path, channels: &[Channel]) -> io::Result<()> {
    Volume::new(config).replace(&config.join(STOPPED), &serde_json::to_vec(channels)?, ORDINARY)
}

/// The channels that run, or that an earlier hand-over has left stopped.
pub(super) async fn active(config: &Path, connection: &mut Connection) -> Result<Vec<Channel>, LiveError> {
    let stopped = read_stopped(config)?;
    let mut channels = read(connection).await?;
    for channel in &mut channels {
        if let Some(earlier) = stopped.iter().find(|earlier| earlier.name == channel.name) {
            channel.receives |= earlier.receives;
            channel.applies |= earlier.applies;
        }
    }
    channels.retain(|channel| channel.receives || channel.applies);
    Ok(channels)
}

/// Fails unless the successor can continue all these channels.
pub(super) async fn require_on(access: &Access, successor: &Endpoint, channels: &[Channel]) -> Result<(), LiveError> {
    if channels.is_empty() {
        return Ok(());
    }
    let defined = read_at(access, successor).await?;
    let Some(missing) = channels.iter().find(|channel| channel.name != IMPORT && !channel.can_move_to(&defined)) else {
        return Ok(());
    };
    Err(LiveError::Refused(format!(
        "it cannot continue the replication channel {:?}: define it there with SOURCE_AUTO_POSITION = 1, or stop it",
        missing.name
    )))
}

pub(super) async fn stop(config: &Path, connection: &mut Connection, channels: &[Channel]) -> Result<(), LiveError> {
    if !channels.is_empty() {
        note_stopped(config, channels)?;
    }
    for channel in channels {
        connection.execute(&format!("STOP REPLICA FOR CHANNEL {}", literal(&channel.name))).await?;
    }
    Ok(())
}

/// Starts the threads that ran before a hand-over, on whichever member is the primary after it.
///
/// A channel that fails stays noted for the next call.
pub(super) async fn resume_on_primary(access: &Access) -> Result<(), LiveError> {
    let channels = read_stopped(&access.config)?;
    if channels.is_empty() {
        return Ok(());
    }
    let endpoint = primary_endpoint(access).await?;
    let is_local = matches!(endpoint, Endpoint::Unix(_));
    let mut primary = access.connect(&endpoint).await?;
    let defined = read(&mut primary).await?;
    let mut failed = Vec::new();
    let mut result = Ok(());
    for channel in channels.into_iter().filter(|channel| channel.name != IMPORT) {
        let is_own = is_local && defined.iter().any(|other| other.name == channel.name);
        if (is_own || channel.can_move_to(&defined))
            && let Err(error) = start(&mut primary, &channel).await
        {
            failed.push(channel);
            result = Err(error.into());
        }
    }
    note_stopped(&access.config, &failed)?;
    primary.close().await;
    result
}

async fn start(primary: &mut Connection, channel: &Channel) -> Result<(), SqlError> {
    for (thread, ran) in [("IO_THREAD", channel.receives), ("SQL_THREAD", channel.applies)] {
        if ran {
            primary.execute(&format!("START REPLICA {thread} FOR CHANNEL {}", literal(&channel.name))).await?;
        }
    }
    Ok(())
}

/// A warning if this member has a channel that does not run on the primary.
pub(super) async fn check(access: &Access, connection: &mut Connection) -> Result<Option<String>, SqlError> {
    let mut own = read(connection).await?;
    own.retain(|channel| channel.name != IMPORT);
    if own.is_empty() {
        return Ok(None);
    }
    let on_primary = read_at(access, &primary_endpoint(access).await?).await?;
    let runs = |name: &str| on_primary.iter().any(|other| other.name == name && other.receives && other.applies);
    Ok(own.iter().find(|channel| !runs(&channel.name)).map(|Channel { name, .. }| {
        format!("the replication channel {name:?} does not run on the primary: start it there, or remove it")
    }))
}
