//! Lets a coordinator skip the pause between reconcile passes for a short burst.
//!
//! An operation on a search cluster takes about ten passes that each wait for the one before, and the pauses would take longer than
//! the server does. The budget keeps a long drain, whose reports change all the time, from flooding the API server.

use protocol::time::Timestamp;
use std::time::Duration;

/// How many passes can run in a row without a pause.
const CAPACITY: u32 = 50;
/// One more can after this. It equals the pause after an idle pass, so bursts do not raise the sustained rate.
const REFILL_EVERY: Duration = Duration::from_millis(500);

/// A token bucket that every pass draws from.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Burst {
    full_at: Timestamp,
}

impl Burst {
    /// Takes a token, if there is one.
    pub(crate) fn take(&mut self, now: Timestamp) -> bool {
        let full_at = self.full_at.max(now).plus(REFILL_EVERY);
        let has_token = full_at.since(now) <= REFILL_EVERY * CAPACITY;
        if has_token {
            self.full_at = full_at;
        }
        has_token
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_limited_and_refills_slowly() {
        let mut burst = Burst::default();
        let mut taken_at = |millis| (0..100).filter(|_| burst.take(Timestamp::from_millis(millis))).count();
        assert_eq!([5_000, 5_499, 5_500, 7_000, 600_000].map(&mut taken_at), [50, 0, 1, 3, 50]);
    }
}
