//! Notices that a member fails on the same transaction in every attempt to join.

/// After so many failures without progress, the user is offered a new clone.
const HOPELESS_AFTER: u32 = 3;
/// The errors that a new clone would not cure: a failing or full disk, a lack of memory, a shutdown, a client's lock, an
/// interruption, a read-only server, and a group that does not commit.
const PASSING: [u64; 15] = [3, 1021, 1026, 1030, 1114, 1598, 1037, 1041, 1053, 1205, 1213, 1317, 1290, 3100, 3101];

/// The last error of an applier thread.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ApplierError {
    pub(super) code: u64,
    /// When it happened, by the server's clock. The server shows an error until that thread runs again.
    pub(super) time: String,
}

/// The failures since the member last applied a transaction.
#[derive(Debug, Clone, Default)]
pub(super) struct Attempts {
    last: Option<ApplierError>,
    transactions: u64,
    count: u32,
}

impl Attempts {
    /// Takes in the current errors of a server with so many transactions. Returns the code of one that keeps returning.
    pub(super) fn record(&mut self, errors: &[ApplierError], transactions: u64) -> Option<u64> {
        let lasting = errors.iter().filter(|error| !PASSING.contains(&error.code));
        let latest = lasting.max_by_key(|error| &error.time);
        let code = latest.map(|error| error.code);
        if transactions != self.transactions || code != self.last.as_ref().map(|error| error.code) {
            *self = Self { transactions, ..Self::default() };
        }
        if latest != self.last.as_ref() {
            self.last = latest.cloned();
            self.count += 1;
        }
        if self.count >= HOPELESS_AFTER { code } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result after errors with these codes and times, at these numbers of transactions.
    fn after(failures: [(u64, &str, u64); 3]) -> Option<u64> {
        let mut attempts = Attempts::default();
        let mut result = None;
        for (code, time, transactions) in failures {
            result = attempts.record(&[ApplierError { code, time: time.to_owned() }], transactions);
        }
        result
    }

    #[test]
    fn third_failure_on_one_transaction_is_hopeless() {
        assert_eq!(after([(1418, "1", 7), (1418, "2", 7), (1418, "3", 7)]), Some(1418));
    }

    #[test]
    fn error_that_is_only_read_again_counts_once() {
        assert_eq!(after([(1418, "1", 7), (1418, "2", 7), (1418, "2", 7)]), None);
    }

    #[test]
    fn progress_or_a_passing_error_is_never_hopeless() {
        assert_eq!(after([(1418, "1", 7), (1418, "2", 8), (1418, "3", 8)]), None);
        assert_eq!(after([(1114, "1", 7), (1114, "2", 7), (1114, "3", 7)]), None);
    }
}
