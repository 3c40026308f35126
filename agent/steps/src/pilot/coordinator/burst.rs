//! Lets a coordinator skip the pause between reconcile passes for a short burst.
//!
//! An operation takes about ten passes that each wait for the one before, and the pauses would take longer than
//! the server does. The budget keeps a long drain, whose reports change all the time, from flooding the API server.

use protocol::time::Timestamp;
use std::time::Duration;

/// How many passes can run in a row without a pause: those of two operations, with the reports that follow each step.
const CAPACITY: u32 = 70;
/// One more can after this. It equals the pause after an idle pass, so bursts do not raise the sustained rate.
const REFILL_EVERY: Duration = Duration::from_millis(500);
/// A second bucket counts the requests of all passes, paused or not, and limits them to about 1,400 in any minute.
const REQUEST_CAPACITY: u32 = 500;
const REQUEST_EVERY: Duration = Duration::from_millis(67);

/// Two token buckets that every pass draws from.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Burst {
    full_at: Timestamp,
    requests_full_at: Timestamp,
}

impl Burst {
    /// Whether a pass may skip its pause.
    pub(crate) fn has_token(self, now: Timestamp) -> bool {
        self.full_at.since(now) + REFILL_EVERY <= REFILL_EVERY * CAPACITY
    }

    /// Whether any pass may start.
    pub(crate) fn allows_pass(self, now: Timestamp) -> bool {
        self.requests_full_at.since(now) < REQUEST_EVERY * REQUEST_CAPACITY
    }

    /// Counts a pass. One that finds the bucket empty keeps it empty, so that bursts do not add to a high regular rate.
    pub(crate) fn count(&mut self, now: Timestamp, requests: u32) {
        self.full_at = self.full_at.max(now).plus(REFILL_EVERY).min(now.plus(REFILL_EVERY * CAPACITY));
        self.requests_full_at = self.requests_full_at.max(now).plus(REQUEST_EVERY * requests);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(burst: &mut Burst, millis: u64) -> usize {
        let now = Timestamp::from_millis(millis);
        std::iter::from_fn(|| burst.has_token(now).then(|| burst.count(now, 6))).take(100).count()
    }

    #[test]
    fn a_burst_is_limited_and_refills_slowly() {
        let mut burst = Burst::default();
        assert_eq!([5_000, 5_499, 5_500, 7_000, 600_000].map(|millis| drain(&mut burst, millis)), [70, 0, 1, 3, 70]);
    }

    #[test]
    fn a_burst_and_regular_passes_share_one_limit() {
        let mut burst = Burst::default();
        let mut passes = drain(&mut burst, 5_000);
        for now in (5_250..=65_000).step_by(250).map(Timestamp::from_millis) {
            if burst.allows_pass(now) {
                burst.count(now, 6);
                passes += 1;
            }
        }
        assert_eq!(passes * 6, 1_398);
    }

    #[test]
    fn regular_passes_keep_the_bucket_empty() {
        let mut burst = Burst::default();
        drain(&mut burst, 5_000);
        burst.count(Timestamp::from_millis(5_250), 6);
        assert_eq!([5_500, 5_750].map(|millis| drain(&mut burst, millis)), [0, 1]);
    }
}
