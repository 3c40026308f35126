//! Decides what the archiver gets for the entry at which the archive ends.

use super::batch::{Batch, Bytes};
use super::error::WalError;
use super::wal::Wal;
use crate::sql::lsn_text;
use driver_core::backup::log::{Entry, Point};
use election::Lsn;
use std::time::{Duration, Instant};

/// Heartbeats alone are archived once they span this many milliseconds, which keeps the objects of an idle cluster few.
const IDLE_SPAN: u64 = 8_000;
/// WAL that stays invalid for this long is given up, so that a new backup makes later times restorable.
const INVALID_FOR: Duration = Duration::from_secs(120);

/// What follows the archive's last entry in a member's WAL.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// These entries, which may be none.
    Entries(Vec<Entry>),
    /// The member has yet to commit that entry.
    Awaited,
    /// The member has other WAL in that place, or has lost what follows.
    Gap,
}

/// What is kept from one read to the next.
#[derive(Default)]
pub(super) struct Feed {
    /// As [`Batch::rests`], of the last read.
    rests: Vec<(u64, u64)>,
    /// The position after which the WAL is invalid, and when that was first found.
    invalid: Option<(u64, Instant)>,
    /// The time of the last commit that was read.
    pub(super) known_until: Option<u64>,
}

impl Feed {
    /// The entries after `tail` that end by `committed`.
    pub(super) fn read(
        &mut self,
        wal: &Wal<'_>,
        tail: Point,
        committed: Lsn,
        bytes: usize,
        now: Instant,
    ) -> Result<Next, WalError> {
        let current = u64::from(wal.timelines.current());
        if tail.term > current || (tail.term == current && tail.position > committed.0) {
            return Ok(Next::Awaited);
        }
        if !wal.timelines.contains(tail.term as u32, tail.position) {
            tracing::warn!(
                timeline = tail.term,
                lsn = lsn_text(Lsn(tail.position)),
                "the WAL has diverged from the archive"
            );
            return Ok(Next::Gap);
        }
        let batch = match Batch::read(wal, tail, committed.0, bytes as u64) {
            Ok(batch) => batch,
            Err(error) if self.is_lost(&error, tail, now) => {
                tracing::warn!(%error, "the WAL that the archive needs next is lost");
                return Ok(Next::Gap);
            }
            Err(error) => return Err(error),
        };
        let until = batch.entries.last().map_or(tail.time, |entry| entry.point.time);
        self.known_until = Some(until);
        self.invalid = None;
        self.rests = batch.rests;
        if batch.is_idle && until.abs_diff(tail.time) < IDLE_SPAN {
            return Ok(Next::Entries(Vec::new()));
        }
        Ok(Next::Entries(batch.entries))
    }

    /// Bytes of the rest of an entry that the last read has returned.
    pub(super) fn read_rest(
        &self,
        wal: &Wal<'_>,
        position: u64,
        offset: u64,
        bytes: usize,
    ) -> Result<Vec<u8>, WalError> {
        let Some((_, rest)) = self.rests.iter().find(|(entry, _)| *entry == position) else {
            return Err(WalError::Invalid { at: position, problem: "no large record ends there" });
        };
        let start = rest + offset;
        let end = start + bytes as u64;
        let mut content = Vec::new();
        Bytes::new(wal, end).append(start, end, &mut content)?;
        Ok(content)
    }

    fn is_lost(&mut self, error: &WalError, tail: Point, now: Instant) -> bool {
        if !matches!(error, WalError::Invalid { .. }) {
            return matches!(error, WalError::Missing(_));
        }
        self.invalid.take_if(|(position, _)| *position != tail.position);
        let (_, since) = *self.invalid.get_or_insert((tail.position, now));
        now.duration_since(since) >= INVALID_FOR
    }
}
