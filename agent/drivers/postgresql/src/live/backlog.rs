//! The age of the oldest WAL that a standby has not replayed.
//!
//! The primary's `replay_lag` comes from the standby's replies, so it is missing just when the standby receives nothing.

use election::Lsn;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

const MOST_MARKS: usize = 128;

/// Positions of the primary that the standby has yet to reach, each with the time at which it was first seen.
#[derive(Default)]
pub(super) struct Backlog {
    marks: VecDeque<(Lsn, Instant)>,
    age: Duration,
}

impl Backlog {
    /// `progress` is the replayed position and the bytes after it, if the member follows a primary.
    pub(super) fn observe(&mut self, now: Instant, progress: Option<(Lsn, u64)>) {
        let Some((replayed, behind @ 1..)) = progress else {
            *self = Self::default();
            return;
        };
        self.marks.retain(|(position, _)| *position > replayed);
        if self.marks.len() == MOST_MARKS {
            self.drop_densest_mark();
        }
        self.marks.push_back((Lsn(replayed.0.saturating_add(behind)), now));
        self.age = self.marks.front().map_or(Duration::ZERO, |(_, seen)| now - *seen);
    }

    /// A lower bound, as of the last observation.
    pub(super) fn age(&self) -> Duration {
        self.age
    }

    fn drop_densest_mark(&mut self) {
        let gap = |index: &usize| self.marks[index + 1].1 - self.marks[index - 1].1;
        if let Some(index) = (1..self.marks.len() - 1).min_by_key(gap) {
            self.marks.remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The age after 1,000 seconds in each of which the primary writes one byte.
    fn age(replayed: impl Fn(u64) -> u64) -> u64 {
        let start = Instant::now();
        let mut backlog = Backlog::default();
        for second in 1..=1000 {
            let progress = (Lsn(replayed(second)), second - replayed(second));
            backlog.observe(start + Duration::from_secs(second), Some(progress));
        }
        assert!(backlog.marks.len() <= MOST_MARKS);
        backlog.age().as_secs()
    }

    #[test]
    fn age_grows_only_while_the_standby_falls_behind() {
        assert_eq!(age(|second| second - 1), 0);
        assert_eq!(age(|_| 0), 999);
        assert!((490..500).contains(&age(|second| second / 2)));
        assert_eq!(age(|second| if second < 1000 { 0 } else { second }), 0);
    }
}
