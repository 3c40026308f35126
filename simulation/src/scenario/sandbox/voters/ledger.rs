//! Writes and transactions with their times, to judge a point-in-time restore.

use crate::sandbox::engine::wall;
use crate::scenario::sandbox::{Stage, StoryError, must};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(20);

/// An application's client of two sets of numbers, the debits and the credits.
pub(crate) trait Books: Sized {
    /// Connects a client that follows failovers, and creates the sets if they are missing.
    async fn open(stage: &Stage) -> Result<Self, StoryError>;

    /// Inserts a number into the debits, or in one transaction into both sets. Returns whether that was acknowledged.
    async fn insert(&self, number: u64, is_transaction: bool) -> bool;

    /// The debits and the credits.
    async fn read(&self) -> Result<[BTreeSet<u64>; 2], StoryError>;
}

/// One write. Times are Unix milliseconds.
struct Write {
    number: u64,
    is_transaction: bool,
    began: u64,
    acknowledged: Option<u64>,
}

#[derive(Default)]
pub(super) struct Ledger {
    writes: Vec<Write>,
}

impl Ledger {
    /// Writes until the future is dropped. Every other write is a transaction.
    pub(super) async fn write(&mut self, books: &impl Books) -> Infallible {
        loop {
            let index = self.writes.len();
            let number = index as u64;
            let is_transaction = self.writes.last().is_some_and(|last| !last.is_transaction);
            self.writes.push(Write { number, is_transaction, began: wall().0, acknowledged: None });
            if books.insert(number, is_transaction).await {
                self.writes[index].acknowledged = Some(wall().0);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Checks a cluster that was restored to this time, and describes what it has.
    pub(super) async fn check(&self, books: &impl Books, target: u64) -> Result<String, StoryError> {
        let [debits, credits] = books.read().await?;
        self.judge(&debits, &credits, target)
    }

    fn judge(&self, debits: &BTreeSet<u64>, credits: &BTreeSet<u64>, target: u64) -> Result<String, StoryError> {
        let mut kept = 0;
        let mut undone = 0;
        for Write { number, is_transaction, began, acknowledged } in &self.writes {
            let is_there = debits.contains(number);
            let is_whole = credits.contains(number) == (is_there && *is_transaction);
            must(is_whole, format!("only a part of transaction {number} is there"))?;
            if acknowledged.is_some_and(|at| at < target) {
                must(is_there, format!("write {number} was acknowledged before the target, and is missing"))?;
                kept += 1;
            } else if *began > target {
                must(!is_there, format!("write {number} began {} ms after the target, and is there", began - target))?;
                undone += u32::from(acknowledged.is_some());
            }
        }
        let seen = format!("{kept} writes from before the target are there, and {undone} later ones are not");
        must(kept > 1 && undone > 1, format!("too little was written: {seen}"))?;
        Ok(seen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_that_spans_the_target_may_go_either_way() {
        let write = |number: u64| Write {
            number,
            is_transaction: number == 1,
            began: 10 * number,
            acknowledged: Some(10 * number + 8),
        };
        let ledger = Ledger { writes: (0..5).map(write).collect() };
        let set = |numbers: &[u64]| -> BTreeSet<u64> { numbers.iter().copied().collect() };
        let passes = |debits: &[u64], credits: &[u64]| ledger.judge(&set(debits), &set(credits), 25).is_ok();
        assert!(passes(&[0, 1], &[1]));
        assert!(passes(&[0, 1, 2], &[1]));
        assert!(!passes(&[1, 2], &[1]), "an acknowledged write is missing");
        assert!(!passes(&[0, 1, 2, 3], &[1]), "a later write is there");
        assert!(!passes(&[0, 1], &[]), "a transaction is incomplete");
    }
}
