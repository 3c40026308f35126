//! The part of a driver that checks whether clients can commit.

pub mod crashes;
pub mod scan_pace;
pub mod signs;
pub mod sizes;
pub mod threads;
pub mod waits;

use crate::health::crashes::CrashSigns;
use crate::{AdminError, BoxFuture};
use policies::health::FailoverMode;
use protocol::health::{CommitProbe, Demotion, HealthReports, LoginProbe, MemberHealth};
use protocol::id::{ClusterId, DatabaseIdentity};
use protocol::record::rack_restart::Placement;
use protocol::tolerance::Tolerance;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

/// A login that takes longer has failed.
pub const LOGIN_WITHIN: Duration = Duration::from_secs(4);

/// The result of a login, or a failure if it takes too long.
pub async fn timed_login(login: impl Future<Output = LoginProbe>) -> LoginProbe {
    tokio::time::timeout(LOGIN_WITHIN, login).await.unwrap_or_else(|_| slow_login())
}

/// The result of a login that has taken too long.
pub fn slow_login() -> LoginProbe {
    let seconds = LOGIN_WITHIN.as_secs();
    LoginProbe::Failed(format!("a login takes over {seconds} s. Look for a lock on the catalog, or a lack of CPU"))
}

/// The result of a connection that the server has refused or closed.
pub fn broken_login(error: impl std::fmt::Display) -> LoginProbe {
    LoginProbe::Failed(format!(
        "a new connection fails ({error:.120}). Check the server's limits on connections and open files"
    ))
}

/// The result on a server that has no connection left, with the setting that limits them.
pub fn server_is_full(setting: &str) -> LoginProbe {
    LoginProbe::Failed(format!(
        "all connections are in use. End blocked or idle sessions, shrink the pools, or raise `{setting}`"
    ))
}

/// Checks for commits, and learns which members have a sick volume.
pub trait HealthDriver: Send + Sync {
    /// Checks whether a write has become durable on a majority since the last call.
    ///
    /// It uses the progress of the users' own writes if there are any. Otherwise a member that accepts writes makes the server's
    /// cheapest no-op, never among the users' tables or keys.
    ///
    /// The pilot calls this every three seconds while the server runs, beside [`Driver::probe`](crate::Driver::probe). It cancels a
    /// call after six seconds, which counts as a failure. Cancelled calls must not pile up in the server.
    fn probe_commit(&self, address: IpAddr) -> BoxFuture<'_, CommitProbe>;

    /// Opens a new connection to the clients' port, as a client would, within [`LOGIN_WITHIN`].
    fn probe_login(&self, _address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(async { LoginProbe::Unknown })
    }

    /// Does this member's part to take the role from a primary whose pilot is down. Safe to repeat.
    ///
    /// A database whose members all take writes needs no such move.
    fn demote_primary<'a>(&'a self, _demotion: &'a Demotion) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async { Ok(()) })
    }

    /// Sizes the running server's cache for this memory limit, in bytes. Safe to repeat.
    ///
    /// Returns false if that takes a restart, or if the user has chosen the size.
    fn follow_memory(&self, _address: IpAddr, _limit: u64) -> BoxFuture<'_, Result<bool, AdminError>> {
        Box::pin(async { Ok(false) })
    }

    /// The server's sessions and statements.
    fn top(&self) -> Option<&dyn crate::top::TopDriver> {
        None
    }

    /// How the driver's figures give the member's vital signs.
    fn vital_signs(&self) -> crate::health::signs::Sources {
        &[]
    }

    /// The server's threads that work for no client, if it can tell them from the others. Must not block.
    fn own_threads(&self) -> Option<threads::OwnThreads> {
        None
    }

    /// The server's crashes, if a supervisor hides them from the launcher. Must not block.
    fn server_crashes(&self) -> Option<u32> {
        None
    }

    /// How the server's log tells why it has exited.
    fn crash_signs(&self) -> &'static CrashSigns {
        &CrashSigns::NONE
    }

    /// Whether the last probe found data of which only this member has a copy. Must not block.
    fn has_only_copy(&self) -> bool {
        false
    }

    /// Whether the pilot keeps the server from writing, to copy its files for a backup. Must not block.
    fn is_locked_for_backup(&self) -> bool {
        false
    }

    /// What the server has last said about its voters and its durability settings. Must not block.
    ///
    /// A setting that the cluster's values give the server is left out, and so is one that cannot differ from them.
    fn tolerance(&self) -> Option<Tolerance> {
        None
    }

    /// The member's rack or zone as of the last probe, and whether the data can spare it. Must not block.
    fn placement(&self) -> Option<Placement> {
        None
    }

    /// The directory into which [`Driver::move_aside`](crate::Driver::move_aside) moves data. All in it may be deleted.
    fn old_data_directory(&self) -> Option<PathBuf> {
        None
    }

    /// Receives this member's health and that of its reachable peers, whenever one changes. Must not block.
    ///
    /// A driver uses it to keep a sick member from being elected, and from slowing the others.
    fn set_health(&self, _own: &MemberHealth, _peers: &HealthReports) {}

    /// Receives the policy's `health.failover`, before the first health report and whenever it changes. Must not block.
    fn set_failover_mode(&self, _mode: FailoverMode) {}

    /// Receives the policy's `health.backupPause` in the same way.
    fn set_backup_pause(&self, _pause: Duration) {}

    /// Receives the policy's `restart.transactionTimeout` in the same way.
    fn set_transaction_timeout(&self, _timeout: Duration) {}

    /// Learns whether this primary hands over to a member that the write Service does not lead to yet. Must not block.
    fn set_routing_pending(&self, _is_pending: bool) {}

    /// Receives the host ID that the cluster state records for this pod, after every event. Must not block.
    ///
    /// A driver uses it to keep clients from committing on a member that is not recorded.
    fn set_recorded_identity(&self, _identity: Option<&DatabaseIdentity>) {}

    /// Receives the cluster's ID in the same way, if the user has approved this volume as a restored copy that may vote.
    fn set_accepted_copy(&self, _cluster: Option<&ClusterId>) {}
}
