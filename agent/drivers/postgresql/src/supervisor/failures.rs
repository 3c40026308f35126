//! Counts failures, for the back-off and to recognize a crash loop.

use std::time::Duration;

/// A server that has run for this long has started successfully.
const SETTLED: Duration = Duration::from_secs(10);
const CRASH_LOOP: u32 = 3;
const FIRST_DELAY: Duration = Duration::from_millis(200);
const LONGEST_DELAY: Duration = Duration::from_secs(30);

/// Whether an exit after this time counts as a failed start.
pub(super) fn is_crash(uptime: Duration) -> bool {
    uptime < SETTLED
}

#[derive(Debug, Default)]
pub(super) struct Failures {
    in_a_row: u32,
    crashes: u32,
}

impl Failures {
    /// Counts a failure, and returns how long to wait. The first is retried at once.
    pub(super) fn add(&mut self, is_crash: bool) -> Duration {
        let earlier = self.in_a_row;
        self.in_a_row = earlier.saturating_add(1);
        self.crashes += u32::from(is_crash);
        let Some(doublings) = earlier.checked_sub(1) else { return Duration::ZERO };
        FIRST_DELAY.saturating_mul(2u32.saturating_pow(doublings)).min(LONGEST_DELAY)
    }

    /// Forgets what a running server has overcome. One that neither leads nor follows may still be failing to copy.
    pub(super) fn note_uptime(&mut self, uptime: Duration, leads_or_follows: bool) {
        if is_crash(uptime) {
            return;
        }
        self.crashes = 0;
        if leads_or_follows {
            self.in_a_row = 0;
        }
    }

    pub(super) fn crashes(&self) -> u32 {
        self.crashes
    }

    pub(super) fn is_crash_loop(&self) -> bool {
        self.crashes >= CRASH_LOOP
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_up_to_a_limit() {
        let mut failures = Failures::default();
        let delays: Vec<u128> = (0..100).map(|_| failures.add(false).as_millis()).collect();
        assert_eq!(delays[..4], [0, 200, 400, 800]);
        assert_eq!(delays[99], 30_000);
        assert!(!failures.is_crash_loop());
    }

    #[test]
    fn only_crashes_in_a_row_are_a_loop() {
        let mut failures = Failures::default();
        failures.add(true);
        failures.add(true);
        failures.note_uptime(SETTLED, false);
        failures.add(true);
        failures.note_uptime(Duration::from_secs(1), true);
        failures.add(true);
        assert!(!failures.is_crash_loop());
        failures.add(true);
        assert!(failures.is_crash_loop());
    }
}
