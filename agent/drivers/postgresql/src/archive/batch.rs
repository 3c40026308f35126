//! Divides WAL into entries.
//!
//! An entry ends after a commit, after a segment switch, and after a record that crosses a multiple of [`STRIDE`]. That depends
//! on the WAL alone, so all members find the same entries. One that ends without a commit has the time of the entry before.

use super::entry::Header;
use super::error::WalError;
use super::records::{Kind, Records};
use super::wal::Wal;
use driver_core::backup::log::{Entry, Point};

/// It is part of the stored form.
pub(super) const STRIDE: u64 = 1 << 20;
/// The WAL of an entry beyond this many bytes is its rest, which is stored in pieces.
pub(super) const LARGEST_CONTENT: u64 = 2 * STRIDE;

/// Consecutive entries.
pub(super) struct Batch {
    pub(super) entries: Vec<Entry>,
    /// The LSN at which the rest of an entry starts, by the entry's position.
    pub(super) rests: Vec<(u64, u64)>,
    /// Whether the entries hold nothing but heartbeats.
    pub(super) is_idle: bool,
}

/// Where an entry ends.
struct Boundary {
    point: Point,
    /// The end of its bytes.
    end: u64,
    is_commit: bool,
    creates_tablespace: bool,
}

impl Batch {
    /// The entries after `tail` that end by `committed`, up to the one that brings them to `bytes` bytes.
    pub(super) fn read(wal: &Wal<'_>, tail: Point, committed: u64, bytes: u64) -> Result<Self, WalError> {
        let mut boundaries = Vec::new();
        let mut records = Records::new(wal, tail.position, committed);
        let mut last = tail;
        let mut at = tail.position;
        let mut total = 0;
        let mut heartbeat = None;
        let mut is_idle = true;
        let mut creates_tablespace = false;
        while total < bytes
            && let Some(record) = records.read()?
        {
            let mut time = None;
            match record.kind {
                Kind::Commit { time: committed_at } => {
                    time = Some(committed_at);
                    is_idle &= heartbeat == Some(record.transaction);
                }
                Kind::Heartbeat => heartbeat = Some(record.transaction),
                Kind::Snapshot => {}
                Kind::Tablespace => {
                    creates_tablespace = true;
                    is_idle = false;
                }
                Kind::Switch | Kind::Other => is_idle = false,
            }
            if time.is_some() || record.kind == Kind::Switch || at / STRIDE != record.next / STRIDE {
                total += record.end - last.position;
                last = wal.point(record.next, time.unwrap_or(last.time));
                boundaries.push(Boundary {
                    point: last,
                    end: record.end,
                    is_commit: time.is_some(),
                    creates_tablespace,
                });
                creates_tablespace = false;
            }
            at = record.next;
        }

        let mut batch = Self { entries: Vec::new(), rests: Vec::new(), is_idle: is_idle && total < bytes };
        let mut bytes = Bytes::new(wal, last.position);
        let mut start = tail.position;
        for Boundary { point, end, is_commit, creates_tablespace } in boundaries {
            let forks = wal.timelines.forks_in(start, point.position);
            let mut content = Header { ends_with_commit: is_commit, creates_tablespace, start, forks }.encode();
            let rest_start = end.min(start + LARGEST_CONTENT);
            bytes.append(start, rest_start, &mut content)?;
            if rest_start < end {
                batch.rests.push((point.position, rest_start));
            }
            batch.entries.push(Entry::with_rest(point, content, end - rest_start));
            start = point.position;
        }
        Ok(batch)
    }
}

/// Copies rising ranges of WAL. It reads ahead, because most entries are small.
pub(super) struct Bytes<'a> {
    wal: &'a Wal<'a>,
    limit: u64,
    buffer: Vec<u8>,
    buffer_start: u64,
}

impl<'a> Bytes<'a> {
    /// No range may end after `limit`.
    pub(super) fn new(wal: &'a Wal<'a>, limit: u64) -> Self {
        Self { wal, limit, buffer: Vec::new(), buffer_start: 0 }
    }

    pub(super) fn append(&mut self, mut start: u64, end: u64, output: &mut Vec<u8>) -> Result<(), WalError> {
        output.reserve_exact((end - start) as usize);
        while start < end {
            if start >= self.buffer_start + self.buffer.len() as u64 {
                // The stride divides every segment size.
                let buffer_end = (start + 1).next_multiple_of(STRIDE).min(self.limit);
                self.buffer_start = start;
                self.buffer.resize((buffer_end - start) as usize, 0);
                self.wal.read(start, &mut self.buffer)?;
            }
            let buffered = &self.buffer[(start - self.buffer_start) as usize..];
            let taken = buffered.len().min((end - start) as usize);
            output.extend_from_slice(&buffered[..taken]);
            start += taken as u64;
        }
        Ok(())
    }
}
