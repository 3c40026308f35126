//! Terms, and positions in the write-ahead log.

use serde::{Deserialize, Serialize};

/// The number of an election, and of the timeline onto which its winner promotes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Term(pub u32);

/// A byte offset in the WAL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lsn(pub u64);

/// The end of a WAL record. Ordered by timeline, then LSN.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// The record's timeline.
    pub timeline: Term,
    /// The first byte after the record.
    pub lsn: Lsn,
}

/// The content of a timeline's history file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct History {
    /// The timeline that the file describes.
    pub timeline: Term,
    /// Where each of its ancestors was left.
    pub forks: Vec<Position>,
}

impl History {
    /// Whether a WAL that ends at `position` is a prefix of this timeline.
    pub fn contains(&self, position: Position) -> bool {
        position.timeline == self.timeline
            || self.forks.iter().any(|fork| fork.timeline == position.timeline && position.lsn <= fork.lsn)
    }
}
