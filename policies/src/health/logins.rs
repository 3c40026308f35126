//! Derives from the driver's new connections whether new clients can use a member.

use super::Peer;
use crate::policy::health::{FailoverMode, HealthPolicy};
use protocol::health::{LoginProbe, MemberHealth};
use protocol::time::Timestamp;
use std::time::Duration;

/// Failures are reported once they span this time, so a single one is not.
const FAILING_AFTER: Duration = Duration::from_secs(3);
/// A server that has greeted no connection for this long hangs.
const HUNG_AFTER: Duration = Duration::from_secs(10);
const UNANSWERED: &str = "the server answers no new connection. If this lasts, delete its pod";

/// The results since logins last worked.
#[derive(Debug, Clone, Default)]
pub struct LoginMonitor {
    failing_since: Option<Timestamp>,
    unanswered_since: Option<Timestamp>,
    last: Timestamp,
    error: String,
    was_accepted: bool,
}

impl LoginMonitor {
    /// Takes the result of a login that ended at `at`.
    pub fn record(&mut self, at: Timestamp, result: LoginProbe) {
        let was_accepted = std::mem::replace(&mut self.was_accepted, matches!(result, LoginProbe::Accepted));
        match result {
            // A full server has a free connection now and then.
            LoginProbe::Accepted if self.error().is_some() && self.unanswered_since.is_none() && !was_accepted => {
                return;
            }
            LoginProbe::Accepted | LoginProbe::Unknown => {
                *self = Self::default();
                return;
            }
            LoginProbe::Failed(error) => {
                self.unanswered_since = None;
                self.error = error;
            }
            LoginProbe::Unanswered => {
                self.unanswered_since.get_or_insert(at);
                self.error = UNANSWERED.to_owned();
            }
        }
        self.failing_since.get_or_insert(at);
        self.last = at;
    }

    /// Why logins keep failing, if they do.
    pub fn error(&self) -> Option<&str> {
        (self.last.since(self.failing_since?) >= FAILING_AFTER).then_some(&self.error)
    }

    /// Whether the part of the server that accepts connections hangs.
    pub fn is_hung(&self) -> bool {
        self.unanswered_since.is_some_and(|since| self.last.since(since) >= HUNG_AFTER)
    }
}

/// Whether the others would do better than a server that [hangs](LoginMonitor::is_hung). `peers` are all other members.
///
/// A flood of connections can look the same, and would follow the primary role. So this happens once in a cooldown.
pub fn may_restart_for_logins(own: &MemberHealth, peers: &[Peer<'_>], policy: &HealthPolicy) -> bool {
    let mut reports = peers.iter().filter_map(|peer| peer.health).chain([own]);
    let is_cooling_down = reports.any(|health| health.killed_for_logins);
    if policy.failover == FailoverMode::Manual || own.volume.is_sick() || is_cooling_down {
        return false;
    }
    let takes_clients = |health: &MemberHealth| health.login_error.is_none() && !health.volume.is_sick();
    let voters = peers.iter().filter(|peer| peer.is_voter);
    let mut better = voters.clone().filter(|peer| peer.is_serving && peer.health.is_some_and(takes_clients));
    better.clone().count() * 2 > voters.count() + 1 && better.any(|peer| peer.is_caught_up)
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::id::PilotName;

    fn after(results: &[(u64, LoginProbe)]) -> LoginMonitor {
        let mut logins = LoginMonitor::default();
        for (second, result) in results {
            logins.record(Timestamp::from_millis(second * 1_000), result.clone());
        }
        logins
    }

    #[test]
    fn full_server_is_reported_and_never_counts_as_hung() {
        let full = || LoginProbe::Failed("full".to_owned());
        assert_eq!(after(&[(0, full()), (1, LoginProbe::Accepted), (9, full())]).error(), None);
        let logins = after(&[(0, full()), (60, full())]);
        assert_eq!(logins.error(), Some("full"));
        assert!(!logins.is_hung());
        let recovery = [(0, full()), (5, full()), (6, LoginProbe::Accepted), (11, LoginProbe::Accepted)];
        assert_eq!(after(&recovery[..3]).error(), Some("full"));
        assert_eq!(after(&recovery).error(), None);
        assert!(!after(&[(0, LoginProbe::Unanswered), (5, full()), (10, LoginProbe::Unanswered)]).is_hung());
        assert!(after(&[(0, LoginProbe::Unanswered), (10, LoginProbe::Unanswered)]).is_hung());
    }

    #[test]
    fn restart_needs_a_majority_that_takes_clients_and_no_recent_restart() {
        let name = PilotName::parse("orders-1").unwrap();
        let good = MemberHealth::default();
        let failing = MemberHealth { login_error: Some("full".to_owned()), ..good.clone() };
        let restarted = MemberHealth { killed_for_logins: true, ..good.clone() };
        let peer = |health| Peer {
            name: &name,
            health,
            is_serving: true,
            is_voter: true,
            is_caught_up: true,
            is_last_resort: false,
        };
        let policy = HealthPolicy::default();
        assert!(may_restart_for_logins(&failing, &[peer(Some(&good)), peer(Some(&good))], &policy));
        for other in [None, Some(&failing), Some(&restarted)] {
            assert!(!may_restart_for_logins(&failing, &[peer(Some(&good)), peer(other)], &policy));
        }
        assert!(!may_restart_for_logins(&failing, &[], &policy));
    }
}
