//! Where the revision and the Raft index go on after a restore or a recovery.
//!
//! Both must pass every value that a client has seen, also of a cluster that is lost. No cluster takes a write per microsecond,
//! so the clock is ahead of them, and each new start from it is ahead of all earlier ones.

use std::time::{SystemTime, UNIX_EPOCH};

/// How far the clock must be ahead of a counter to cover the writes that this member does not know.
const LEAST_LEAD: u64 = 1_000_000;
/// The step if it is not, because it or an earlier one was wrong.
const FIXED_STEP: u64 = 1_000_000_000;

/// The new value of a counter whose highest known value is `known`.
pub(crate) fn after(known: u64, now: SystemTime) -> u64 {
    let micros = now.duration_since(UNIX_EPOCH).map_or(0, |time| u64::try_from(time.as_micros()).unwrap_or(0));
    if micros >= known.saturating_add(LEAST_LEAD) { micros } else { known.saturating_add(FIXED_STEP) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn at(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(1_800_000_000 + seconds)
    }

    #[test]
    fn restore_of_an_old_backup_passes_all_earlier_restores() {
        let recovered = after(1000, at(0));
        let restored = after(recovered + 500_000, at(10));
        assert!(restored > recovered + 500_000);
        assert!(after(1000, at(20)) > restored + 500_000);
    }

    #[test]
    fn counter_rises_although_the_clock_is_behind() {
        let known = after(0, at(60));
        assert_eq!(after(known, at(0)), known + FIXED_STEP);
    }
}
