//! Where the replay of a log archive stops: at a time, or just before one entry.

use serde::{Deserialize, Serialize};

/// An entry of a log, before which a restore can stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The entry's time, in Unix milliseconds. It tells the entry from one at the same position of another history.
    pub time: u64,
    /// The entry's position.
    pub position: u64,
    /// If the entry holds several transactions, the number of those that are still replayed.
    pub kept: u64,
}

/// The end of a replay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogTarget {
    /// The last commit at or before this time, in Unix milliseconds.
    Time(u64),
    /// The last commit before this entry.
    Before(Mark),
}

impl LogTarget {
    /// The time around which the replay stops.
    pub fn time(self) -> u64 {
        match self {
            Self::Time(time) | Self::Before(Mark { time, .. }) => time,
        }
    }
}
