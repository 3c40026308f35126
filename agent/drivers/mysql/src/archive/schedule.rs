//! Finds out which archived transactions a replay may run at the same time.
//!
//! A member logs with each transaction the last one that it depends on. Those numbers count within one of its files, but the
//! archive has another order, and does not say where a file or a member changes. So they are trusted only between transactions
//! that prove to be of one file: without a gap between them in bytes and in numbers.

use std::ops::Range;

/// A transaction runs beside at most so many earlier ones.
const WINDOW: usize = 32;

/// Where a member has logged a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Logged {
    /// When, in Unix milliseconds.
    pub(super) committed: u64,
    /// Its place in the member's file.
    pub(super) bytes: Range<u64>,
    /// Its number in that file, from 1.
    pub(super) sequence: u64,
    /// The number of the last transaction that it depends on, or 0 if that is unknown.
    pub(super) parent: u64,
}

impl Logged {
    fn follows(&self, before: &Self) -> bool {
        self.bytes.start == before.bytes.end && self.sequence.checked_sub(1) == Some(before.sequence)
    }

    /// Both must be of one file.
    fn is_independent_of(&self, other: &Self) -> bool {
        let (first, second) = if self.sequence < other.sequence { (self, other) } else { (other, self) };
        second.parent != 0 && second.parent < first.sequence
    }
}

/// For each transaction, the number of those directly before it that need not have ended when it starts.
///
/// One that is `None` runs alone.
pub(super) fn overlaps(transactions: &[Option<Logged>]) -> Vec<u64> {
    let stretches = stretches(transactions);
    let are_independent = |one: usize, other: usize| match (&transactions[one], &transactions[other]) {
        (Some(first), Some(second)) => stretches[one] == stretches[other] && first.is_independent_of(second),
        (None, _) | (_, None) => false,
    };
    let overlap = |index: usize| {
        let earlier = (0..index).rev().take(WINDOW);
        earlier.take_while(|other| are_independent(index, *other)).count() as u64
    };
    (0..transactions.len()).map(overlap).collect()
}

/// A number for each transaction, which it shares with the others of an unbroken stretch of one file.
fn stretches(transactions: &[Option<Logged>]) -> Vec<usize> {
    let known = transactions.iter().enumerate().filter_map(|(index, logged)| Some((index, logged.as_ref()?)));
    let mut as_logged: Vec<(usize, &Logged)> = known.collect();
    as_logged.sort_by_key(|(_, logged)| (logged.committed, logged.sequence));
    let mut numbers = vec![0; transactions.len()];
    for (number, stretch) in as_logged.chunk_by(|(_, before), (_, next)| next.follows(before)).enumerate() {
        for (index, _) in stretch {
            numbers[*index] = number;
        }
    }
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Transactions of 100 bytes as `(sequence, parent)`, in a file whose first one is at this offset and time.
    fn file(start: u64, clocks: &[(u64, u64)]) -> Vec<Option<Logged>> {
        let logged = |&(sequence, parent): &(u64, u64)| {
            let offset = start + sequence * 100;
            Some(Logged { committed: start + sequence, bytes: offset..offset + 100, sequence, parent })
        };
        clocks.iter().map(logged).collect()
    }

    #[test]
    fn transaction_overlaps_only_those_after_its_parent() {
        assert_eq!(overlaps(&file(0, &[(5, 4), (6, 4), (7, 4), (8, 6), (9, 8), (10, 0)])), [0, 1, 2, 1, 0, 0]);
    }

    #[test]
    fn reordered_transaction_still_waits_for_its_parent() {
        assert_eq!(overlaps(&file(0, &[(6, 4), (5, 4), (7, 5), (9, 6), (8, 6)])), [0, 1, 0, 1, 2]);
    }

    #[test]
    fn numbers_of_another_file_or_member_prove_nothing() {
        let both = [file(0, &[(5, 4), (6, 4)]), file(7, &[(7, 4), (8, 4)]), file(50, &[(2, 1), (3, 1)])].concat();
        assert_eq!(overlaps(&both), [0, 1, 0, 1, 0, 1]);
        assert_eq!(overlaps(&file(0, &[(5, 4), (7, 4)])), [0, 0]);
    }

    /// The later one could own the GTID while it waits for the earlier one to commit.
    #[test]
    fn duplicate_never_overlaps_its_original() {
        assert_eq!(overlaps(&file(0, &[(5, 4), (6, 4), (5, 4), (6, 4)])), [0, 0, 1, 0]);
    }

    #[test]
    fn transaction_without_a_clock_runs_alone() {
        let mut transactions = file(0, &[(5, 4), (6, 4), (7, 4)]);
        transactions.insert(1, None);
        assert_eq!(overlaps(&transactions), [0, 0, 0, 1]);
    }
}
