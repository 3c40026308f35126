//! Derives from the driver's checks whether commits are stalled.

use protocol::health::{CommitProbe, CommitState};
use protocol::time::Timestamp;
use std::time::Duration;

/// The time from the start of one check for commits to the start of the next.
pub const COMMIT_PROBE_INTERVAL: Duration = Duration::from_secs(3);
/// A check that takes longer has failed.
pub const COMMIT_PROBE_TIMEOUT: Duration = Duration::from_secs(6);
/// A check may count a commit that is one interval old, so a stall is reported within 12 s of the last commit.
const STALLED_AFTER: Duration = Duration::from_secs(9);
/// After this long, a check should have seen another commit.
const OVERDUE_AFTER: Duration = Duration::from_millis(4_500);

/// The recent checks for commits.
#[derive(Debug, Clone, Default)]
pub struct CommitMonitor {
    last_commit: Option<Timestamp>,
    /// Since when commits have been missing, and the last error. Any other result clears it.
    failing: Option<(Timestamp, String)>,
    /// The last check that did not fail.
    last_without_failure: Option<Timestamp>,
}

impl CommitMonitor {
    /// Takes the result of a check that ended at `at`.
    pub fn record(&mut self, at: Timestamp, result: CommitProbe) {
        match result {
            CommitProbe::Failed(error) => {
                let since = *self.last_without_failure.get_or_insert(at);
                self.failing = Some((since, error));
                return;
            }
            CommitProbe::Committed => self.last_commit = Some(at),
            CommitProbe::Unknown => {}
        }
        self.failing = None;
        self.last_without_failure = Some(at);
    }

    /// Forgets failures, because the server has stopped or the pilot was suspended.
    pub fn interrupt(&mut self) {
        self.failing = None;
        self.last_without_failure = None;
    }

    /// The time since a check last saw a commit.
    pub fn age(&self, now: Timestamp) -> Option<Duration> {
        self.last_commit.map(|at| now.since(at))
    }

    /// Why commits are stalled, if they are.
    pub fn stall(&self, now: Timestamp) -> Option<&str> {
        let (since, error) = self.failing.as_ref()?;
        (now.since(*since) >= STALLED_AFTER).then_some(error)
    }

    /// Whether clients can commit.
    pub fn state(&self, now: Timestamp) -> CommitState {
        if self.stall(now).is_some() {
            CommitState::Stalled
        } else if self.age(now).is_some_and(|age| age < STALLED_AFTER) {
            CommitState::Ok
        } else {
            CommitState::Unknown
        }
    }

    /// Whether the last check has failed or is late. On a sick volume, there is no need to wait for a stall.
    pub fn is_overdue(&self, now: Timestamp) -> bool {
        self.last_without_failure.is_some_and(|at| now.since(at) >= OVERDUE_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_millis(seconds * 1_000)
    }

    fn failed() -> CommitProbe {
        CommitProbe::Failed("read-only".to_owned())
    }

    #[test]
    fn failures_are_a_stall_nine_seconds_after_the_last_commit() {
        let mut commits = CommitMonitor::default();
        commits.record(at(0), CommitProbe::Committed);
        commits.record(at(3), failed());
        commits.record(at(6), failed());
        assert_eq!(commits.state(at(8)), CommitState::Ok);
        assert_eq!(commits.stall(at(9)), Some("read-only"));
        commits.record(at(12), CommitProbe::Committed);
        assert_eq!(commits.state(at(12)), CommitState::Ok);
    }

    #[test]
    fn time_as_an_idle_secondary_does_not_count_towards_a_stall() {
        let mut commits = CommitMonitor::default();
        commits.record(at(0), CommitProbe::Committed);
        commits.record(at(100), CommitProbe::Unknown);
        assert!(!commits.is_overdue(at(102)));
        commits.record(at(103), failed());
        assert_eq!(commits.state(at(104)), CommitState::Unknown);
        assert_eq!(commits.state(at(109)), CommitState::Stalled);
        assert_eq!(commits.age(at(109)), Some(Duration::from_secs(109)));
    }

    #[test]
    fn timeout_of_a_suspended_pilot_is_no_stall() {
        let mut commits = CommitMonitor::default();
        commits.record(at(0), CommitProbe::Committed);
        commits.interrupt();
        commits.record(at(60), failed());
        assert_eq!(commits.state(at(61)), CommitState::Unknown);
        assert!(!commits.is_overdue(at(61)));
    }
}
