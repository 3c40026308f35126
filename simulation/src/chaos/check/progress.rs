//! Checks that enough operations succeeded for the other checks to mean something.

use super::{Status, Verdict};
use crate::chaos::history::{Call, Operation};
use std::collections::BTreeSet;
use std::time::Duration;

const CHECK: &str = "Enough operations succeed";
/// Successes are counted by interval, because a client that fails at once makes far more calls than one that times out.
const INTERVAL_SECONDS: u64 = 10;

/// Passes if each kind of update was acknowledged in at least half of the intervals in which the clients ran.
pub(super) fn check(operations: &[Operation], has_registers: bool, duration: Duration, paused: Duration) -> Verdict {
    let intervals = (duration.as_secs() / INTERVAL_SECONDS).max(1);
    let count = |is_of_kind: fn(&Call) -> bool| {
        let mut successful = BTreeSet::new();
        for operation in operations {
            let interval = operation.completed.as_secs() / INTERVAL_SECONDS;
            if operation.is_acknowledged() && is_of_kind(&operation.call) && interval < intervals {
                successful.insert(interval);
            }
        }
        successful.len() as u64
    };
    let mut kinds = vec![
        ("writes", count(|call| matches!(call, Call::Write { .. }))),
        ("deletes", count(|call| matches!(call, Call::Delete { .. }))),
    ];
    if has_registers {
        kinds.push(("compare-and-sets", count(|call| matches!(call, Call::CompareAndSet { .. }))));
    }
    let active = intervals.saturating_sub(paused.as_secs().div_ceil(INTERVAL_SECONDS)).max(1);
    let parts: Vec<String> = kinds.iter().map(|(name, count)| format!("{name} in {count}")).collect();
    let detail = format!("of {intervals} intervals of {INTERVAL_SECONDS} s, there were {}", parts.join(", "));
    if kinds.iter().all(|(_, count)| 2 * count >= active) {
        Verdict::new(CHECK, Status::Passed, detail)
    } else {
        Verdict::new(CHECK, Status::Violated, format!("{detail}; each kind must succeed in at least half"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::Reply;
    use crate::chaos::history::build::ok;

    const RUN: Duration = Duration::from_secs(100);

    fn rows_until(end: u64) -> Vec<Operation> {
        let calls = |key| [Call::Write { key }, Call::Delete { key }].map(|call| ok(key, key, call, Reply::Applied));
        (0..end).flat_map(calls).collect()
    }

    #[test]
    fn paused_clients_need_no_successes() {
        assert_eq!(check(&rows_until(30), false, RUN, RUN / 2).status, Status::Passed);
    }

    #[test]
    fn run_that_stalls_for_most_of_its_time_fails() {
        assert_eq!(check(&rows_until(50), false, RUN, Duration::ZERO).status, Status::Passed);
        assert_eq!(check(&rows_until(40), false, RUN, Duration::ZERO).status, Status::Violated);
        assert_eq!(check(&[], false, Duration::ZERO, Duration::ZERO).status, Status::Violated);
    }

    #[test]
    fn run_without_any_compare_and_set_fails_if_it_has_registers() {
        assert_eq!(check(&rows_until(100), true, RUN, Duration::ZERO).status, Status::Violated);
    }
}
