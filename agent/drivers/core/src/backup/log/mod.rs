//! The log archive: a database's log of changes, stored beside its backups so that a restore can go on to any later time.
//!
//! ```text
//! HOME/log/bases/BACKUP.json                  where in the log a backup ends
//! HOME/log/thinned/BACKUP.json                the same, once the log after that backup is no longer kept
//! HOME/log/segments/HISTORY/FOLDER/SEGMENT    consecutive entries
//! HOME/log/pieces/HISTORY/PIECE               a part of an entry that is too large for a segment
//! HOME/log/barriers/HISTORY/BARRIER           an entry that cannot be replayed
//! ```
//!
//! A segment starts with the last entry of the one before, which proves that nothing lies between them. Its name states all
//! that it holds, and only committed entries are archived. So two writers of one name write the same entries, writers of
//! different names merely overlap, and no lock or fence is needed.
//!
//! All times are in Unix milliseconds.

mod archiver;
pub(crate) mod barrier;
mod base;
pub(crate) mod before;
mod choose;
mod clock;
pub(crate) mod cursor;
pub(crate) mod end;
mod entry;
pub(crate) mod fallback;
mod finish;
mod inventory;
mod pieces;
mod prune;
mod recheck;
mod replay;
mod route;
pub(crate) mod scan;
mod segment;
mod span;
mod stretch;
mod tasks;
#[cfg(test)]
mod tests;
pub(crate) mod thinned;
mod walk;
mod writer;

pub use archiver::Archiver;
pub(crate) use archiver::{HURRY, TIMELINE_CHANGED};
pub use base::Base;
pub(crate) use clock::DISORDER;
pub use entry::{Entry, Point};
pub use finish::archive_last_commits;
pub use replay::Replay;
pub use tasks::Tasks;

use super::Result;
use futures_util::future::LocalBoxFuture;
use protocol::backup::Failure;
use std::time::UNIX_EPOCH;

/// Reads a member's log. Any call may be cancelled.
pub trait LogSource {
    /// The database's ID for its log, as a plain name. It is the same on all members and after a failover, and changes when the
    /// log starts over.
    fn history(&mut self) -> LocalBoxFuture<'_, Result<String>>;

    /// Consecutive entries that no failover can undo, starting with the first at or after the position `from`.
    ///
    /// Unless the log ends before, the entries after the first have at least `bytes` bytes.
    fn read(&mut self, from: u64, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>>;

    /// Like [`Self::read`] from the position of `tail`. No restore needs the member's log up to that entry any more.
    ///
    /// A source that has all that follows `tail` may return it without its content.
    fn read_from(&mut self, tail: Point, bytes: usize) -> LocalBoxFuture<'_, Result<Vec<Entry>>> {
        self.read(tail.position, bytes)
    }

    /// Exactly `bytes` bytes at `offset` in the [`Entry::rest`] of an entry that the last read has returned.
    fn read_rest(&mut self, position: u64, _offset: u64, _bytes: usize) -> LocalBoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(async move { Err(Failure::permanent(format!("the log entry at position {position} has no rest"))) })
    }

    /// Whether a server can replay this entry of the last read. If not, the times from it to the next backup are a gap.
    fn can_replay(&self, _entry: &Entry) -> bool {
        true
    }

    /// The time up to which the last read has seen all commits, for a source that learns of them with a delay.
    fn known_until(&self) -> Option<u64> {
        None
    }

    /// Reports that the archive takes none of the member's present log, because it waits for a backup and none is running.
    fn release(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

/// The wall clock.
pub(crate) fn now() -> u64 {
    u64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}
