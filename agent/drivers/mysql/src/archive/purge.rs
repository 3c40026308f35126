//! Purges a member's binary logs. MySQL's own purge is off, because it would not wait for the archive.

use super::cursor::Logs;
use super::heartbeat;
use super::position::Positions;
use super::server::{self, State};
use crate::Mysql;
use crate::sql::{Connection, SqlError, literal};
use crate::volume::Files;
use driver_core::backup::disk_space;
use std::io;
use std::time::Duration;
use steps::database::mysql::group::Lineage;

/// The logs may take this fraction of the volume, as its denominator.
const SHARE: u64 = 5;
/// They are not purged for their size any sooner, so that a member that was just cloned or restarted can catch up.
const KEPT_AT_LEAST: Duration = Duration::from_secs(600);
/// Deleting large files can take long.
const PURGE_WITHIN: Duration = Duration::from_secs(120);

#[derive(Debug, thiserror::Error)]
enum PurgeError {
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The point up to which the archive needs nothing from a member.
#[derive(Debug, Clone, Copy)]
pub(super) struct Archived {
    pub(super) lineage: Lineage,
    pub(super) position: u64,
}

#[derive(Debug, Clone, Copy)]
struct LogFile {
    bytes: u64,
    /// The time since its last write.
    age: Duration,
}

/// Purges the logs that are archived, and either expired or beyond their share of the volume. It logs its failures.
pub(crate) async fn purge(mysql: &Mysql) {
    // The probe reports a server that does not answer.
    let Ok(mut connection) = mysql.access.local().await else { return };
    if let Err(error) = purge_with(mysql, &mut connection).await {
        tracing::warn!(%error, "cannot purge the binary logs, retrying");
    }
    connection.close().await;
}

async fn purge_with(mysql: &Mysql, connection: &mut Connection) -> Result<(), PurgeError> {
    let state = State::read(connection).await?;
    // A member outside the group may have the only record of some transactions.
    if !state.is_online && !state.is_single() {
        return Ok(());
    }
    let mut archived = None;
    if let Some(group) = state.group
        && mysql.backups.is_some()
    {
        let lineage = group.lineage();
        let Some(position) = heartbeat::read(connection, lineage).await? else { return Ok(()) };
        archived = Some(Archived { lineage, position });
    }
    let names = server::log_names(connection).await?;
    let retention = state.retention;
    let Some(oldest) = mysql.on_volume(move |files| oldest_to_keep(files, &names, retention, archived)).await? else {
        return Ok(());
    };
    connection.set_deadline(PURGE_WITHIN);
    connection.execute(&format!("PURGE BINARY LOGS TO {}", literal(&oldest))).await?;
    tracing::info!(oldest, "purged the binary logs before this one");
    Ok(())
}

/// `None` if all logs stay.
fn oldest_to_keep(
    files: &Files,
    names: &[String],
    retention: Duration,
    archived: Option<Archived>,
) -> io::Result<Option<String>> {
    let logs = Logs { volume: files.volume(), directory: &files.data_dir, names };
    let mut sizes = Vec::new();
    for name in names {
        let metadata = logs.volume.metadata(&logs.directory.join(name))?;
        sizes.push(LogFile { bytes: metadata.len(), age: metadata.modified()?.elapsed().unwrap_or_default() });
    }
    let (_, capacity) = disk_space(&files.root).map_err(|failure| io::Error::other(failure.message))?;
    let mut count = count_unwanted(&sizes, retention, capacity / SHARE);
    if let Some(archived) = archived {
        count = count_archived(logs, count, archived).map_err(|failure| io::Error::other(failure.message))?;
    }
    if count == 0 {
        return Ok(None);
    }
    Ok(names.get(count).cloned())
}

/// How many of the oldest logs are expired or beyond the limit. The newest is in use.
fn count_unwanted(logs: &[LogFile], retention: Duration, limit: u64) -> usize {
    let Some((_, closed)) = logs.split_last() else { return 0 };
    let mut bytes: u64 = logs.iter().map(|log| log.bytes).sum();
    for (index, log) in closed.iter().enumerate() {
        let is_expired = !retention.is_zero() && log.age >= retention;
        let is_surplus = bytes > limit && log.age >= KEPT_AT_LEAST;
        if !is_expired && !is_surplus {
            return index;
        }
        bytes -= log.bytes;
    }
    closed.len()
}

/// How many of the oldest logs are archived, up to `most`.
///
/// The archived position itself must come after them, because its entry holds any transactions without a position at their end.
pub(super) fn count_archived(logs: Logs<'_>, most: usize, archived: Archived) -> driver_core::backup::Result<usize> {
    for (index, name) in logs.names.iter().enumerate().take(most + 1).skip(1).rev() {
        if let Some(before) = logs.open(name)?.reader.previous
            && Positions::new(archived.lineage, &before).highest() < archived.position
        {
            return Ok(index);
        }
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    /// Logs of 100 bytes, with these ages in minutes.
    fn logs(ages: &[u64]) -> Vec<LogFile> {
        ages.iter().map(|minutes| LogFile { bytes: 100, age: Duration::from_secs(minutes * 60) }).collect()
    }

    #[test]
    fn expired_logs_go_except_the_one_in_use() {
        assert_eq!(count_unwanted(&logs(&[90, 60, 59, 0]), HOUR, 1000), 2);
        assert_eq!(count_unwanted(&logs(&[90, 80]), HOUR, 1000), 1);
        assert_eq!(count_unwanted(&logs(&[90, 80]), Duration::ZERO, 1000), 0);
    }

    #[test]
    fn logs_beyond_their_share_go_unless_they_are_recent() {
        assert_eq!(count_unwanted(&logs(&[50, 40, 30, 0]), HOUR, 200), 2);
        assert_eq!(count_unwanted(&logs(&[50, 9, 5, 0]), HOUR, 200), 1);
    }
}
