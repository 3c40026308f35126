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

/// How many forks a primary sends. With eight peers, they take about 20 kB of a message.
const FORKS_SENT: usize = 64;

/// The content of a timeline's history file, or its end.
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

/// A history with only its last forks, so that no message grows with the number of promotions.
///
/// It [contains](History::contains) no position that the whole does not. A standby that has missed more promotions therefore
/// counts as diverged, and is rewound or cloned.
pub fn recent_history(whole: &History) -> History {
    let older = whole.forks.len().saturating_sub(FORKS_SENT);
    History { timeline: whole.timeline, forks: whole.forks[older..].to_vec() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_history_is_bounded_and_contains_nothing_new() {
        let at =
            |timeline: u32, beyond: u64| Position { timeline: Term(timeline), lsn: Lsn(u64::from(timeline) + beyond) };
        let whole = History { timeline: Term(5_000), forks: (1..5_000).map(|timeline| at(timeline, 0)).collect() };
        let recent = recent_history(&whole);
        assert_eq!(recent.forks.len(), FORKS_SENT);
        assert!(recent.contains(at(5_000, 7)) && recent.contains(at(4_999, 0)) && recent.contains(at(4_936, 0)));
        assert!(!recent.contains(at(4_935, 0)));
        assert!((1..5_000).all(|timeline| !recent.contains(at(timeline, 1))));
    }
}
