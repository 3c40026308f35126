//! Checks whether writes reach a majority. It uses the regular probe, so only an idle leader makes a request.

use crate::Etcd;
use crate::gateway::Gateway;
use crate::http::{ApiError, within};
use crate::probe::Probe;
use driver_core::BoxFuture;
use driver_core::health::crashes::CrashSigns;
use driver_core::health::{HealthDriver, broken_login, timed_login};
use protocol::health::{CommitProbe, CommitState, HealthReports, LoginProbe, MemberHealth};
use serde_json::json;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use steps::database::etcd::observe::Read;

const NO_OP_WITHIN: Duration = Duration::from_secs(5);

/// What the last probe has seen of the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogState {
    applied: u64,
    is_leader: bool,
    /// Whether the member has caught up. Until then, the entries that it applies are old.
    is_current: bool,
    /// Why etcd refuses writes, although its log still advances.
    alarm: Option<&'static str>,
}

impl LogState {
    pub(crate) fn of(probe: &Probe) -> Self {
        let seen = &probe.seen;
        let alarm = if probe.is_corrupt {
            Some("etcd refuses writes because of its CORRUPT alarm")
        } else if seen.storage.is_full {
            Some("etcd refuses writes because of its NOSPACE alarm: delete keys or raise `quota-backend-bytes`")
        } else {
            None
        };
        Self { applied: seen.applied, is_leader: seen.is_leader, is_current: seen.read == Read::Succeeded, alarm }
    }

    /// The result, given the applied index at the last check. `None` if only a no-op can tell.
    fn verdict(self, before: Option<u64>) -> Option<CommitProbe> {
        if let Some(alarm) = self.alarm {
            return Some(CommitProbe::Failed(alarm.to_owned()));
        }
        if self.is_current && before.is_some_and(|before| self.applied > before) {
            return Some(CommitProbe::Committed);
        }
        if self.is_leader { None } else { Some(CommitProbe::Unknown) }
    }
}

/// What one check leaves for the next.
#[derive(Default)]
pub(crate) struct Commits {
    gateway: Option<Gateway>,
    applied: Option<u64>,
}

impl HealthDriver for Etcd {
    fn crash_signs(&self) -> &'static CrashSigns {
        &crate::crashes::SIGNS
    }

    fn top(&self) -> Option<&dyn driver_core::top::TopDriver> {
        Some(self)
    }

    fn vital_signs(&self) -> driver_core::health::signs::Sources {
        crate::metrics::SIGNS
    }

    fn old_data_directory(&self) -> Option<PathBuf> {
        Some(driver_core::volume::old_data::directory(&self.files.root))
    }

    fn probe_login(&self, address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(timed_login(async move {
            let mut gateway = self.gateway(address);
            let token = self.shared().token.clone();
            gateway.borrow_token(token);
            match gateway.command("maintenance/status", json!({})).await {
                Ok(()) => LoginProbe::Accepted,
                Err(ApiError::Unreachable(error)) => broken_login(error),
                Err(_) => LoginProbe::Unknown,
            }
        }))
    }

    fn probe_commit(&self, address: IpAddr) -> BoxFuture<'_, CommitProbe> {
        Box::pin(async move {
            let mut commits = self.commits.lock().await;
            let log = self.shared().log;
            let is_superseded = self.shared().is_superseded;
            let (Some(log), false) = (log, is_superseded) else {
                *commits = Commits::default();
                return CommitProbe::Unknown;
            };
            if let Some(verdict) = log.verdict(commits.applied.replace(log.applied)) {
                return verdict;
            }
            let mut gateway = commits.gateway.take().unwrap_or_else(|| self.gateway(address));
            // A login hashes the password, which would add to a busy server's load and count as a slow commit.
            let token = self.shared().token.clone();
            gateway.borrow_token(token);
            // Listing the alarms goes through the log, but changes neither a key nor the revision.
            match within(NO_OP_WITHIN, gateway.command("maintenance/alarm", json!({ "action": "GET" }))).await {
                Ok(()) => {
                    commits.gateway = Some(gateway);
                    commits.applied = Some(log.applied + 1);
                    CommitProbe::Committed
                }
                Err(ApiError::Denied(_) | ApiError::Unreachable(_)) => CommitProbe::Unknown,
                Err(error) => CommitProbe::Failed(format!("the leader cannot commit a log entry: {error}")),
            }
        })
    }

    fn set_health(&self, own: &MemberHealth, peers: &HealthReports) {
        let others_commit = peers.values().any(|peer| peer.commits == CommitState::Ok);
        self.shared().is_superseded = own.volume.is_unwritable() && others_commit;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLLOWER: LogState = LogState { applied: 7, is_leader: false, is_current: true, alarm: None };

    #[test]
    fn only_an_idle_leader_needs_a_no_op() {
        let leader = LogState { is_leader: true, ..FOLLOWER };
        assert_eq!(leader.verdict(Some(7)), None);
        assert_eq!(leader.verdict(Some(6)), Some(CommitProbe::Committed));
        assert_eq!(FOLLOWER.verdict(Some(7)), Some(CommitProbe::Unknown));
    }

    #[test]
    fn progress_under_an_alarm_or_in_a_replay_is_no_commit() {
        let full = LogState { alarm: Some("full"), ..FOLLOWER };
        assert_eq!(full.verdict(Some(6)), Some(CommitProbe::Failed("full".to_owned())));
        let replaying = LogState { is_current: false, ..FOLLOWER };
        assert_eq!(replaying.verdict(Some(6)), Some(CommitProbe::Unknown));
    }
}
