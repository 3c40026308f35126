//! For how long the own database has answered nobody.

use protocol::database::DatabasePhase;
use protocol::time::Timestamp;
use std::time::Duration;

/// A database that has answered nobody for so long is taken to hang. A Java process pauses for seconds, seldom for longer.
const HANGS_AFTER: Duration = Duration::from_secs(60);
/// Likewise one that has not answered since it was started: it may read a long log first.
pub const STARTS_FOR_AT_MOST: Duration = Duration::from_secs(600);

/// Since when a database has been in a phase in which it answers nobody.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Mute(Option<(DatabasePhase, Timestamp)>);

impl Mute {
    /// The database is in this phase now.
    pub(crate) fn watch(&mut self, now: Timestamp, phase: DatabasePhase) {
        if self.0.is_none_or(|(was, _)| was != phase) {
            self.0 = hangs_after(phase).map(|_| (phase, now));
        }
    }

    /// So much of the time does not count.
    pub(crate) fn leave_out(&mut self, time: Duration) {
        self.0 = self.0.map(|(phase, since)| (phase, since.plus(time)));
    }

    /// Whether that is no pause any more after which it goes on.
    pub(crate) fn hangs(&self, now: Timestamp) -> bool {
        self.0.is_some_and(|(phase, since)| hangs_after(phase).is_some_and(|after| now.since(since) >= after))
    }
}

/// After how long in this phase a database is taken to hang; `None` where it answers, or does not run.
fn hangs_after(phase: DatabasePhase) -> Option<Duration> {
    match phase {
        DatabasePhase::Unresponsive => Some(HANGS_AFTER),
        DatabasePhase::Starting => Some(STARTS_FOR_AT_MOST),
        DatabasePhase::Unknown
        | DatabasePhase::Held
        | DatabasePhase::Joining
        | DatabasePhase::Serving
        | DatabasePhase::Leaving
        | DatabasePhase::Left
        | DatabasePhase::Draining
        | DatabasePhase::Restarting
        | DatabasePhase::CrashLooping
        | DatabasePhase::Stopped
        | DatabasePhase::JoinFailed => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::default().plus(Duration::from_secs(seconds))
    }

    #[test]
    fn a_database_hangs_that_has_been_in_one_mute_phase_for_long() {
        let mut mute = Mute::default();
        mute.watch(at(0), DatabasePhase::Unresponsive);
        mute.watch(at(59), DatabasePhase::Unresponsive);
        assert!(!mute.hangs(at(59)));
        assert!(mute.hangs(at(60)));
        mute.watch(at(61), DatabasePhase::Starting);
        assert!(!mute.hangs(at(660)), "it was started a moment ago");
        assert!(mute.hangs(at(661)));
        mute.leave_out(Duration::from_secs(10));
        assert!(!mute.hangs(at(661)), "this process was asleep for ten seconds");
        mute.watch(at(672), DatabasePhase::Serving);
        assert!(!mute.hangs(at(5000)));
    }
}
