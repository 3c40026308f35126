//! Reads the local member's binary log for the archiver.

use super::cursor::{Cursor, Logs, Opened};
use super::heartbeat;
use super::position::{self, BEGINNING, Positions, Reach};
use super::server::{self, State};
use super::unreplayable;
use crate::Mysql;
use crate::sql::{Connection, SqlError};
use driver_core::backup::Result;
use driver_core::backup::log::{Entry, LogSource, Point};
use futures_util::future::LocalBoxFuture;
use protocol::backup::Failure;
use std::time::{Duration, Instant};
use steps::database::mysql::group::Lineage;

/// With the pause between the archiver's passes, a heartbeat follows about every ten seconds.
const HEARTBEAT_AFTER: Duration = Duration::from_secs(8);
/// While nothing is archived, a heartbeat only lets the members purge.
const RELEASE_AFTER: Duration = Duration::from_secs(60);
/// The history of an adopted server that is no group yet. No backup has a base in it.
const SINGLE: &str = "single";

/// The committed transactions in the local member's binary log.
pub(crate) struct Source<'a> {
    mysql: &'a Mysql,
    /// Taken during a call, so that one that fails or is cancelled drops it.
    connection: Option<Connection>,
    /// It goes with the connection, because a server that restarts may cut or replace its files.
    cursor: Option<Box<Cursor>>,
    /// The lineage of the history that was last returned.
    lineage: Option<Lineage>,
    last_heartbeat: Option<Instant>,
    is_heartbeat_failing: bool,
    /// The settled position before the last heartbeat that this connection has committed.
    before_heartbeat: Option<u64>,
}

impl<'a> Source<'a> {
    /// It connects at the first call.
    pub(crate) fn new(mysql: &'a Mysql) -> Self {
        Self {
            mysql,
            connection: None,
            cursor: None,
            lineage: None,
            last_heartbeat: None,
            is_heartbeat_failing: false,
            before_heartbeat: None,
        }
    }

    async fn take_connection(&mut self) -> Result<Connection> {
        if let Some(connection) = self.connection.take()
            && !connection.is_broken()
        {
            return Ok(connection);
        }
        self.cursor = None;
        self.before_heartbeat = None;
        self.mysql.access.local().await.map_err(failure)
    }

    async fn read_history(&mut self) -> Result<String> {
        let mut connection = self.take_connection().await?;
        let state = State::read(&mut connection).await.map_err(failure)?;
        self.connection = Some(connection);
        self.lineage = state.group.map(|group| group.lineage());
        match state.group {
            Some(group) if position::fits(group) => Ok(group.lineage().to_string()),
            Some(group) => Err(Failure::permanent(format!(
                "the group's generation {} is too high for the log archive: restore a backup into a new cluster",
                group.generation()
            ))),
            None if state.is_single() => Ok(SINGLE.to_owned()),
            None => Err(not_in_group()),
        }
    }

    async fn read_entries(&mut self, tail: Point, bytes: usize) -> Result<Vec<Entry>> {
        let lineage = self.lineage.ok_or_else(not_in_group)?;
        let mut connection = self.take_connection().await?;
        let state = State::read(&mut connection).await.map_err(failure)?;
        let names = server::log_names(&mut connection).await.map_err(failure)?;
        self.connection = Some(connection);
        let executed = Positions::new(lineage, &state.executed);
        let settled = executed.settled();
        let primary_of = if state.is_primary { state.group } else { None };
        match executed.reach(tail.position, primary_of) {
            Reach::Reached => {}
            Reach::Awaited => return Ok(Vec::new()),
            Reach::Lost => {
                self.cursor = None;
                // Without a commit, the next backup's base would be among the entries from before the loss.
                if settled < tail.position {
                    self.beat(lineage, BEGINNING).await;
                }
                return Ok(gap_until(tail.position + 1));
            }
        }
        if settled == tail.position && self.before_heartbeat == Some(settled) && self.is_due(HEARTBEAT_AFTER) {
            return Err(Failure::transient(format!(
                "the group's GTIDs have a hole after {}: check `gtid_executed`, and commit an empty transaction for each \
                 missing one",
                position::gtid(lineage, settled)
            )));
        }

        let mysql = self.mysql;
        let logs = Logs { volume: mysql.files.volume(), directory: &mysql.files.data_dir, names: &names };
        self.cursor.take_if(|cursor| !cursor.advance(lineage, tail.position));
        let mut cursor = match self.cursor.take() {
            Some(cursor) => cursor,
            None => match Cursor::open(logs, lineage, &state.purged, tail)? {
                Opened::At(cursor) => cursor,
                Opened::Later(position) => return Ok(gap_until(position)),
            },
        };
        let mut entries = vec![Entry::new(tail, Vec::new())];
        entries.extend(cursor.entries(logs, &executed, bytes)?);
        self.cursor = Some(cursor);
        if state.is_primary && self.is_due(HEARTBEAT_AFTER) {
            self.before_heartbeat = None;
            self.beat(lineage, tail.position).await;
            if !self.is_heartbeat_failing {
                self.before_heartbeat = Some(settled);
            }
        }
        Ok(entries)
    }

    async fn release_all(&mut self) -> Result<()> {
        let mut connection = self.take_connection().await?;
        let state = State::read(&mut connection).await.map_err(failure)?;
        self.connection = Some(connection);
        if let Some(lineage) = self.lineage
            && state.is_primary
        {
            self.beat(lineage, Positions::new(lineage, &state.executed).settled()).await;
        }
        Ok(())
    }

    fn is_due(&self, pause: Duration) -> bool {
        self.last_heartbeat.is_none_or(|last| last.elapsed() >= pause)
    }

    /// A failure only delays the purge, so archiving goes on.
    async fn beat(&mut self, lineage: Lineage, position: u64) {
        let Some(mut connection) = self.connection.take() else { return };
        self.last_heartbeat = Some(Instant::now());
        let result = heartbeat::write(&mut connection, lineage, position).await;
        self.connection = Some(connection);
        if let Err(error) = &result
            && !self.is_heartbeat_failing
        {
            tracing::warn!(%error, "cannot update mysql.pilot_heartbeat, retrying. Until then no newer binary log is purged");
        }
        self.is_heartbeat_failing = result.is_err();
    }
}

/// Entries that do not start with the archive's last, so that it goes on from the next backup.
fn gap_until(position: u64) -> Vec<Entry> {
    vec![Entry::new(Point::new(position, 0, 0), Vec::new())]
}

fn failure(error: SqlError) -> Failure {
    Failure::transient(format!("cannot read the binary log: {error}"))
}

fn not_in_group() -> Failure {
    Failure::transient("cannot read the binary log: the member is in no group")
}

impl LogSource for Source<'_> {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        Box::pin(self.read_history())
    }

    fn read(&mut self, from: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        self.read_from(Point::new(from, 0, 0), bytes)
    }

    fn read_from(&mut self, tail: Point, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        Box::pin(self.read_entries(tail, bytes))
    }

    fn read_rest(&mut self, position: u64, offset: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(async move { self.cursor.as_ref().ok_or_else(not_in_group)?.read_rest(position, offset, bytes) })
    }

    fn can_replay(&self, entry: &Entry) -> bool {
        !unreplayable::is_in(&entry.content)
    }

    fn release(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            if self.is_due(RELEASE_AFTER)
                && let Err(error) = self.release_all().await
            {
                tracing::debug!(%error, "cannot release the binary log for purging");
            }
        })
    }
}
