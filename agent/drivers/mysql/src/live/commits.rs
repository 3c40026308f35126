//! Checks whether clients can commit on the primary.
//!
//! The check logs nothing. A heartbeat with a GTID would reach the archive, break external replicas that lack its table, and make an
//! idle member errant after a regroup without it. So an idle primary runs an empty transaction that a majority must order.

use super::read::{self, Server};
use super::standing::Fitness;
use crate::Mysql;
use crate::sql::{Connection, SqlError, within};
use driver_core::health::crashes::CrashSigns;
use driver_core::health::{HealthDriver, timed_login};
use driver_core::{AdminError, BoxFuture};
use protocol::health::{CommitProbe, Demotion, HealthReports, LoginProbe, MemberHealth, VolumeCondition};
use protocol::id::DatabaseIdentity;
use protocol::tolerance::Tolerance;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use steps::database::mysql::marks::count_without_marks;

const CHECK_WITHIN: Duration = Duration::from_secs(5);
/// `wait_timeout` also limits the wait for the group, so abandoned checks do not pile up.
const SESSION: &str = "SET SESSION group_replication_consistency = 'BEFORE', SESSION wait_timeout = 10";
const EMPTY_TRANSACTION: [&str; 2] = ["START TRANSACTION READ WRITE", "COMMIT AND NO CHAIN NO RELEASE"];
/// A lock that is only requested blocks new writes too. The pilot's own is that of a switchover.
const GLOBAL_LOCK: &str = "SELECT t.PROCESSLIST_ID FROM performance_schema.metadata_locks l \
    JOIN performance_schema.threads t ON t.THREAD_ID = l.OWNER_THREAD_ID \
    WHERE l.OBJECT_TYPE = 'GLOBAL' AND l.LOCK_TYPE = 'SHARED' AND t.PROCESSLIST_USER <> 'pilotmesh_local'";
/// A new primary holds transactions until every member has finished the election. It lets an empty one pass.
const HELD: &str = "SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE PROCESSLIST_TIME >= 2 \
    AND PROCESSLIST_COMMAND IN ('Query', 'Execute') AND PROCESSLIST_STATE = 'Executing hook on transaction begin.'";
/// The server's own threads keep this state after their commit.
const COMMITTING: &str = "SELECT THREAD_ID FROM performance_schema.threads WHERE PROCESSLIST_TIME >= 2 \
    AND CONNECTION_TYPE IN ('TCP/IP', 'SSL/TLS', 'Socket') AND PROCESSLIST_COMMAND IN ('Query', 'Execute') \
    AND PROCESSLIST_STATE IN ('waiting for handler commit', 'Waiting for disk space')";

/// What one check leaves for the next.
pub(super) struct Check {
    connection: Connection,
    transactions: Option<u64>,
    /// The threads that were waiting for their commit.
    committing: BTreeSet<u64>,
}

impl Check {
    async fn open(mysql: &Mysql) -> Result<Self, SqlError> {
        let mut connection = mysql.access.local().await?;
        connection.execute(SESSION).await?;
        Ok(Self { connection, transactions: None, committing: BTreeSet::new() })
    }

    async fn run(&mut self, volume: VolumeCondition, is_fenced: bool) -> Result<CommitProbe, SqlError> {
        let server = Server::read_without_statistics(&mut self.connection).await?;
        if server.peer.view.is_secondary(server.peer.id) {
            return Ok(CommitProbe::Unknown);
        }
        if !server.is_writable {
            let why = "the primary is read-only, or still applies its backlog (if this lasts, run `SET GLOBAL read_only = OFF` on it)";
            return Ok(CommitProbe::Failed(why.to_owned()));
        }
        if !server.is_open && !is_fenced {
            return Ok(CommitProbe::Failed("the primary is in offline mode".to_owned()));
        }
        let transactions = count_without_marks(&read::executed(&mut self.connection).await?);
        if self.transactions.replace(transactions).is_some_and(|before| before < transactions) {
            self.committing.clear();
            return Ok(CommitProbe::Committed);
        }
        if let Some(why) = self.obstacle(volume).await? {
            return Ok(CommitProbe::Failed(why));
        }
        for statement in EMPTY_TRANSACTION {
            self.connection.execute(statement).await?;
        }
        Ok(CommitProbe::Committed)
    }

    /// What stops a write, but not an empty transaction.
    async fn obstacle(&mut self, volume: VolumeCondition) -> Result<Option<String>, SqlError> {
        if volume.is_unwritable() {
            return Ok(Some(format!("the primary's volume is {volume}")));
        }
        if let Some(session) = self.connection.value(GLOBAL_LOCK).await? {
            return Ok(Some(format!(
                "session {session} blocks all writes with the global read lock: wait for it, or run `KILL {session}`"
            )));
        }
        if self.connection.value(HELD).await?.is_some() {
            return Ok(Some("new transactions wait for the group, as in an unfinished election".to_owned()));
        }
        let committing = self.connection.rows(COMMITTING).await?.iter().filter_map(|row| row.number(0)).collect();
        let before = std::mem::replace(&mut self.committing, committing);
        if !before.is_disjoint(&self.committing) {
            return Ok(Some("commits wait for the primary's disk or for the other members".to_owned()));
        }
        Ok(None)
    }
}

impl Mysql {
    async fn check_commits(&self) -> Result<CommitProbe, SqlError> {
        let Some(process) = self.live.shared().process.clone() else { return Ok(CommitProbe::Unknown) };
        let kept = super::lock(&process.commit_check).take();
        if !process.facts().should_take_writes {
            return Ok(CommitProbe::Unknown);
        }
        let mut check = match kept {
            Some(check) => check,
            None => Check::open(self).await?,
        };
        let volume = self.live.shared().volume;
        let is_fenced = process.facts().is_fenced;
        let result = check.run(volume, is_fenced).await?;
        *super::lock(&process.commit_check) = Some(check);
        Ok(result)
    }
}

impl HealthDriver for Mysql {
    fn crash_signs(&self) -> &'static CrashSigns {
        &crate::crashes::SIGNS
    }

    fn top(&self) -> Option<&dyn driver_core::top::TopDriver> {
        Some(self)
    }

    fn vital_signs(&self) -> driver_core::health::signs::Sources {
        super::figures::SIGNS
    }

    fn own_threads(&self) -> Option<driver_core::health::threads::OwnThreads> {
        let process = self.live.shared().process.clone()?;
        process.facts().own_threads.clone()
    }

    fn tolerance(&self) -> Option<Tolerance> {
        let process = self.live.shared().process.clone()?;
        process.facts().tolerance.clone()
    }

    fn set_transaction_timeout(&self, timeout: std::time::Duration) {
        *super::lock(&self.live.transaction_timeout) = timeout;
    }

    fn set_routing_pending(&self, is_pending: bool) {
        self.live.routing.set_pending(is_pending);
    }

    fn old_data_directory(&self) -> Option<PathBuf> {
        Some(self.files.retired_dir())
    }

    fn probe_login(&self, address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(timed_login(super::login::probe(&self.access, address)))
    }

    fn demote_primary<'a>(&'a self, demotion: &'a Demotion) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let Some(own) = &demotion.successor else { return Ok(()) };
            let result = super::hand_over::take_over(self, own).await;
            self.live.changed.notify_one();
            result.map_err(|error| AdminError::Failed {
                call: "take over the primary role".to_owned(),
                source: error.into(),
            })
        })
    }

    fn follow_memory(&self, _address: IpAddr, limit: u64) -> BoxFuture<'_, Result<bool, AdminError>> {
        Box::pin(async move {
            let result = super::memory::follow(self, limit).await;
            result
                .map_err(|error| AdminError::Failed { call: "resize the buffer pool".to_owned(), source: error.into() })
        })
    }

    fn probe_commit(&self, _address: IpAddr) -> BoxFuture<'_, CommitProbe> {
        Box::pin(async move {
            match within(CHECK_WITHIN, self.check_commits()).await {
                Ok(result) => result,
                Err(SqlError::Denied(_)) => CommitProbe::Unknown,
                Err(error) => CommitProbe::Failed(error.to_string()),
            }
        })
    }

    fn set_health(&self, own: &MemberHealth, _peers: &HealthReports) {
        let mut shared = self.live.shared();
        shared.volume = own.volume;
        shared.fitness = Fitness::of(own);
    }

    fn set_recorded_identity(&self, identity: Option<&DatabaseIdentity>) {
        *super::lock(&self.live.recorded) = identity.cloned();
    }
}
