//! Reads the local primary's WAL for the archiver.

use super::entry::Header;
use super::feed::{Feed, Next};
use super::wal::{Wal, system_identifier};
use crate::Postgresql;
use driver_core::backup::Result;
use driver_core::backup::log::{Entry, LogSource, Point};
use election::{Lsn, Position, Term};
use futures_util::future::LocalBoxFuture;
use protocol::backup::Failure;
use std::time::Instant;

/// The committed WAL of the local member.
pub(crate) struct Source<'a> {
    postgresql: &'a Postgresql,
    feed: Feed,
    /// The history that was last returned.
    history: String,
}

impl<'a> Source<'a> {
    /// It reads nothing yet.
    pub(crate) fn new(postgresql: &'a Postgresql) -> Self {
        Self { postgresql, feed: Feed::default(), history: String::new() }
    }

    fn present_history(&self) -> Result<String> {
        let files = &self.postgresql.files;
        let lineage = self.postgresql.live.lineage().ok_or_else(|| cannot_read("the member is in no cluster yet"))?;
        Ok(super::history(lineage, system_identifier(files.volume(), &files.data_dir)?))
    }

    /// The end of the WAL that no failover can undo.
    fn committed(&self) -> Result<Position> {
        let live = &self.postgresql.live;
        let term = live.opened_term().ok_or_else(|| cannot_read("the member is not the primary"))?;
        let observation = live.observation().ok_or_else(|| cannot_read("the database container does not answer"))?;
        let acknowledged = observation.acknowledged.filter(|position| position.timeline == term);
        acknowledged.ok_or_else(|| cannot_read("no majority has acknowledged a commit of the primary"))
    }

    fn wal(&self, timeline: Term) -> Result<Wal<'a>> {
        let files = &self.postgresql.files;
        Ok(Wal::open(files.volume(), &files.data_dir.join("pg_wal"), timeline)?)
    }

    fn read_entries(&mut self, tail: Point, bytes: usize) -> Result<Vec<Entry>> {
        let committed = self.committed()?;
        let wal = self.wal(committed.timeline)?;
        let next = self.feed.read(&wal, tail, committed.lsn, bytes, Instant::now())?;
        // A restore or an upgrade may have exchanged the data directory.
        if self.present_history()? != self.history {
            return Err(cannot_read("the data directory has been replaced"));
        }
        match next {
            Next::Awaited => Ok(Vec::new()),
            // Any other first entry makes the archive resume from the next backup.
            Next::Gap => Ok(vec![Entry::new(Point::new(tail.position.saturating_add(1), 0, 0), Vec::new())]),
            Next::Entries(mut entries) => {
                self.postgresql.live.note_archived(Lsn(tail.position));
                entries.insert(0, Entry::new(tail, Vec::new()));
                Ok(entries)
            }
        }
    }
}

fn cannot_read(cause: &str) -> Failure {
    Failure::transient(format!("cannot read the WAL: {cause}"))
}

impl LogSource for Source<'_> {
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>> {
        Box::pin(async move {
            self.history = self.present_history()?;
            Ok(self.history.clone())
        })
    }

    /// `from` must be the position of an entry.
    fn read(&mut self, from: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        Box::pin(async move {
            let tail = self.wal(self.committed()?.timeline)?.point(from, 0);
            self.read_entries(tail, bytes)
        })
    }

    fn read_from(&mut self, tail: Point, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        Box::pin(async move { self.read_entries(tail, bytes) })
    }

    fn read_rest(&mut self, position: u64, offset: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(async move {
            let wal = self.wal(self.committed()?.timeline)?;
            Ok(self.feed.read_rest(&wal, position, offset, bytes)?)
        })
    }

    /// The WAL is physical, so no setting of a session matters. But a tablespace is replayed into the live server's own path.
    fn can_replay(&self, entry: &Entry) -> bool {
        !Header::decode(entry).is_ok_and(|(header, _)| header.creates_tablespace)
    }

    fn known_until(&self) -> Option<u64> {
        self.feed.known_until
    }

    fn release(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            if let Ok(committed) = self.committed() {
                self.postgresql.live.note_archived(committed.lsn);
            }
        })
    }
}
