//! Checks whether the clients' writes can reach a quorum. The pilot's role cannot write, so it follows the server's counters.

use crate::Cassandra;
use crate::cql::rows;
use crate::figures::SYSTEM;
use crate::wire::{Connection, CqlError, access};
use driver_core::BoxFuture;
use driver_core::health::crashes::CrashSigns;
use driver_core::health::{HealthDriver, broken_login, timed_login};
use policies::health::FailoverMode;
use protocol::database::{DatabasePhase, DatabaseState, RingStatus};
use protocol::health::{CommitProbe, HealthReports, LoginProbe, MemberHealth, VolumeCondition};
use protocol::record::rack_restart::Placement;
use protocol::tolerance::Tolerance;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Below the pilot's own limit, because a slow login or counter does not show that writes fail.
const READ_WITHIN: Duration = Duration::from_secs(5);
/// The least time between two logins. The server hashes the password even for one that was given up.
const LOGIN_EVERY: Duration = Duration::from_secs(30);

/// A write counts here once it is in the commit log.
const WRITES: &str = "SELECT keyspace_name, count FROM system_views.local_write_latency";
const RUNNING: &str = "SELECT active_tasks FROM system_views.thread_pools WHERE name = 'MutationStage'";

/// What the regular probe, the commit check and the pilots' health reports tell each other.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// `None` unless the member serves.
    pub(crate) replicas: Option<Replicas>,
    /// Whether the last probe found several replicas of all user data in this datacenter.
    pub(crate) is_replicated: bool,
    /// Whether this member is about to give `system_auth` more replicas.
    pub(crate) replicates_roles: bool,
    /// `None` if the last probe got no answer.
    pub(crate) placement: Option<Placement>,
    /// From the last probe that got an answer.
    pub(crate) tolerance: Option<Tolerance>,
    pub(crate) volume: VolumeCondition,
    pub(crate) failover: FailoverMode,
    /// Whether the last check found that the server finishes no write.
    pub(crate) is_stuck: bool,
    /// The number of members whose pilots report their volume, and of the unwritable ones among them.
    reported_volumes: usize,
    unwritable_volumes: usize,
    last_login: Option<Instant>,
}

/// The members of this datacenter that own data.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Replicas {
    all: usize,
    down: usize,
    factor: usize,
}

impl Replicas {
    pub(crate) fn of(state: &DatabaseState) -> Option<Self> {
        if state.phase != DatabasePhase::Serving {
            return None;
        }
        let mut replicas = Self { all: 0, down: 0, factor: usize::try_from(state.replication.unwrap_or(1)).ok()? };
        for member in state.ring.as_ref()?.iter() {
            if matches!(member.status, RingStatus::Normal | RingStatus::Leaving | RingStatus::Shutdown) {
                replicas.all += 1;
                replicas.down += usize::from(member.up == Some(false));
            }
        }
        Some(replicas)
    }

    /// Whether too few are left for a quorum in any token range. A member with an unwritable volume may also be down.
    fn lack_quorum(self, reported_volumes: usize, unwritable_volumes: usize) -> bool {
        let down_without_report = self.down.min(self.all.saturating_sub(reported_volumes));
        let writable = self.all.saturating_sub(self.down.max(down_without_report + unwritable_volumes));
        writable <= self.factor.min(self.all) / 2
    }
}

/// The connection, and the counters at the last check.
pub(crate) struct Commits {
    pub(crate) connection: Connection,
    last: Counters,
}

/// The local replica's writes.
#[derive(Debug, Clone, Copy, Default)]
struct Counters {
    finished: i64,
    finished_for_users: i64,
    is_writing: bool,
}

impl Counters {
    async fn read(connection: &mut Connection) -> Result<Self, CqlError> {
        let mut counters = Self::default();
        for (keyspace, count) in rows::<(String, Option<i64>)>(connection, WRITES).await? {
            counters.finished += count.unwrap_or(0);
            if !SYSTEM.contains(&keyspace.as_str()) {
                counters.finished_for_users += count.unwrap_or(0);
            }
        }
        let pools = rows::<(Option<i32>,)>(connection, RUNNING).await?;
        counters.is_writing = pools.iter().any(|(active,)| active.unwrap_or(0) > 0);
        Ok(counters)
    }

    fn since(self, before: Self) -> CommitProbe {
        if self.finished_for_users > before.finished_for_users {
            CommitProbe::Committed
        } else if self.is_writing && before.is_writing && self.finished == before.finished {
            CommitProbe::Failed("writes wait for this member's commit log or memtables".to_owned())
        } else {
            CommitProbe::Unknown
        }
    }
}

impl HealthDriver for Cassandra {
    fn crash_signs(&self) -> &'static CrashSigns {
        &crate::crashes::SIGNS
    }

    fn top(&self) -> Option<&dyn driver_core::top::TopDriver> {
        Some(self)
    }

    fn vital_signs(&self) -> driver_core::health::signs::Sources {
        crate::figures::SIGNS
    }

    fn tolerance(&self) -> Option<Tolerance> {
        self.known_health().tolerance.clone()
    }

    fn old_data_directory(&self) -> Option<PathBuf> {
        Some(driver_core::volume::old_data::directory(&self.settings.volume))
    }

    fn probe_login(&self, address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(timed_login(async move {
            let server = SocketAddr::new(address, self.settings.ports.native);
            // It ends where the server asks for the password, whose hash is costly.
            match Connection::open_as(server, access(&self.settings, true), None).await {
                Ok(_) | Err(CqlError::NoRole) => LoginProbe::Accepted,
                Err(error) if error.is_no_silence() => LoginProbe::Unknown,
                Err(error) => broken_login(error.to_string()),
            }
        }))
    }

    fn probe_commit(&self, address: IpAddr) -> BoxFuture<'_, CommitProbe> {
        Box::pin(async move {
            let replicas = self.known_health().replicas;
            let Some(replicas) = replicas else {
                self.known_health().is_stuck = false;
                return CommitProbe::Unknown;
            };
            let checked = timeout(READ_WITHIN, self.check_local_writes(address)).await;
            let local = checked.unwrap_or(Ok(CommitProbe::Unknown)).unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot check for commits");
                CommitProbe::Unknown
            });
            let mut health = self.known_health();
            health.is_stuck = matches!(local, CommitProbe::Failed(_));
            if replicas.lack_quorum(health.reported_volumes, health.unwritable_volumes) {
                return CommitProbe::Failed("too few members are up and writable for a quorum".to_owned());
            }
            local
        })
    }

    fn placement(&self) -> Option<Placement> {
        self.known_health().placement.clone()
    }

    fn has_only_copy(&self) -> bool {
        !self.known_health().is_replicated
    }

    fn set_failover_mode(&self, mode: FailoverMode) {
        self.known_health().failover = mode;
    }

    fn set_health(&self, own: &MemberHealth, peers: &HealthReports) {
        let mut health = self.known_health();
        health.volume = own.volume;
        health.reported_volumes = peers.len() + 1;
        health.unwritable_volumes = peers.values().chain([own]).filter(|member| member.volume.is_unwritable()).count();
    }
}

impl Cassandra {
    pub(crate) fn known_health(&self) -> MutexGuard<'_, Health> {
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn check_local_writes(&self, address: IpAddr) -> Result<CommitProbe, CqlError> {
        let mut kept = self.commits.lock().await;
        let server = SocketAddr::new(address, self.settings.ports.native);
        // Taken, so that a cancelled check closes its connection.
        let (mut connection, before) = match kept.take() {
            Some(Commits { connection, last }) => (connection, Some(last)),
            None => {
                let last_login = self.known_health().last_login;
                if last_login.is_some_and(|at| at.elapsed() < LOGIN_EVERY) {
                    return Ok(CommitProbe::Unknown);
                }
                self.known_health().last_login = Some(Instant::now());
                (Connection::open(server, access(&self.settings, true)).await?, None)
            }
        };
        let last = Counters::read(&mut connection).await?;
        *kept = Some(Commits { connection, last });
        Ok(before.map_or(CommitProbe::Unknown, |before| last.since(before)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_survives_one_sick_member_of_three() {
        let three = |down| Replicas { all: 3, down, factor: 3 };
        assert!(!three(1).lack_quorum(3, 1));
        assert!(three(1).lack_quorum(2, 1), "one pod is gone, and another hangs");
        assert!(three(2).lack_quorum(3, 0));
        assert!(three(0).lack_quorum(3, 2));
        assert!(!Replicas { all: 1, down: 0, factor: 3 }.lack_quorum(3, 0));
    }

    #[test]
    fn write_is_stuck_only_if_it_spans_two_checks() {
        let idle = Counters::default();
        let writing = Counters { is_writing: true, ..idle };
        assert_eq!(writing.since(idle), CommitProbe::Unknown);
        assert!(matches!(writing.since(writing), CommitProbe::Failed(_)));
        assert_eq!(Counters { finished: 1, finished_for_users: 1, ..writing }.since(writing), CommitProbe::Committed);
    }
}
