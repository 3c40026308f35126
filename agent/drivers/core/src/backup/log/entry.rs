//! The entries of a log, and their places in it.

use serde::{Deserialize, Serialize};

/// The place of an entry in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// Rises with every entry of one history, by any amount.
    pub position: u64,
    /// Tells the entry from one that another primary wrote at the same position. Zero if there can be none.
    pub term: u64,
    /// When the primary wrote it, by its own clock. It need not rise.
    pub time: u64,
}

impl Point {
    /// The place with this position, term and time.
    pub fn new(position: u64, term: u64, time: u64) -> Self {
        Self { position, term, time }
    }

    pub(super) fn is_same_entry(self, other: Self) -> bool {
        self.position == other.position && self.term == other.term
    }
}

/// The smallest part of a log, such as one change or one transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its place.
    pub point: Point,
    /// The entry in the database's own format, at most 24 MiB.
    pub content: Vec<u8>,
    /// The number of bytes that follow `content`. They pass through [`LogSource::read_rest`] and [`Replay::read_rest`].
    pub rest: u64,
    /// Where those bytes are stored, once they are.
    pub(super) upload: Option<Upload>,
}

impl Entry {
    /// An entry at this place.
    pub fn new(point: Point, content: Vec<u8>) -> Self {
        Self::with_rest(point, content, 0)
    }

    /// An entry of any size, which starts with `content` and has `rest` more bytes.
    pub fn with_rest(point: Point, content: Vec<u8>, rest: u64) -> Self {
        Self { point, content, rest, upload: None }
    }
}

/// One writer's copy of an entry's pieces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Upload {
    pub(super) number: u64,
    pub(super) key_id: Option<String>,
}
