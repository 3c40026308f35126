//! A write-ahead log whose records all have one size.

use election::{History, Lsn, Position, Term, VoterId};

const RECORD_BYTES: u64 = 64;

/// One record. Its author distinguishes it from one that another primary wrote at the same position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) author: VoterId,
    pub(super) end: Position,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Wal {
    /// The last record of each earlier timeline, oldest first.
    forks: Vec<Record>,
    last: Record,
}

impl Wal {
    /// What `initdb` leaves.
    pub(super) fn new(author: VoterId) -> Self {
        let end = Position { timeline: Term(1), lsn: Lsn(RECORD_BYTES) };
        Self { forks: Vec::new(), last: Record { author, end } }
    }

    pub(super) fn last(&self) -> Record {
        self.last
    }

    pub(super) fn end(&self) -> Position {
        self.last.end
    }

    pub(super) fn append(&mut self) -> Record {
        self.last.end.lsn.0 += RECORD_BYTES;
        self.last
    }

    /// Writes the first record of a new timeline, and returns its history file.
    pub(super) fn promote(&mut self, author: VoterId, timeline: Term) -> History {
        self.forks.push(self.last);
        self.last.author = author;
        self.last.end.timeline = timeline;
        self.append();
        History { timeline, forks: self.forks.iter().map(|fork| fork.end).collect() }
    }

    pub(super) fn holds(&self, record: Record) -> bool {
        self.forks.iter().chain([&self.last]).any(|last| {
            last.author == record.author && last.end.timeline == record.end.timeline && last.end.lsn >= record.end.lsn
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_holds_its_ancestors_up_to_the_fork() {
        let mut old = Wal::new(VoterId(1));
        let shared = old.append();
        let mut new = old.clone();
        let history = new.promote(VoterId(2), Term(2));
        let diverged = old.append();
        assert!(new.holds(shared) && history.contains(shared.end));
        assert!(!new.holds(diverged) && !history.contains(diverged.end));
    }

    #[test]
    fn two_promotions_onto_one_timeline_write_different_records() {
        let mut one = Wal::new(VoterId(1));
        let mut other = one.clone();
        one.promote(VoterId(2), Term(2));
        other.promote(VoterId(3), Term(2));
        assert_eq!(one.end(), other.end());
        assert!(!one.holds(other.last()));
    }
}
