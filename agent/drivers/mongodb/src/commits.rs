//! Checks whether writes reach a majority.

use crate::wire::{Client, WireError, code, integer, within};
use crate::{Mongo, endpoint, probe};
use bson::{Document, Timestamp, doc};
use driver_core::health::crashes::CrashSigns;
use driver_core::health::{HealthDriver, broken_login, timed_login};
use driver_core::{AdminError, BoxFuture};
use protocol::health::{CommitProbe, Demotion, HealthReports, LoginProbe, MemberHealth};
use protocol::tolerance::Tolerance;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use steps::database::mongodb::member::State;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The limit for a login and the member's status.
const STATUS_WITHIN: Duration = Duration::from_secs(2);
const MAJORITY_MILLIS: i32 = 2500;
/// The least time between two no-ops in an idle set. They replace the server's own, which come every ten seconds, so the
/// oplog and its archive hardly grow faster.
const IDLE_NO_OP_EVERY: Duration = Duration::from_secs(8);

/// What one check leaves for the next.
#[derive(Default)]
pub(crate) struct Commits {
    pub(crate) client: Option<Client>,
    was_primary: bool,
    /// The commit point at the last check.
    committed: Option<Timestamp>,
    /// Whether it had advanced then.
    had_advanced: bool,
    /// The time and position of the pilot's last committed no-op.
    last_no_op: Option<(Instant, Timestamp)>,
    /// A no-op without an answer. No time limit ends one that waits for the disk, so it is awaited instead of repeated.
    no_op: Option<JoinHandle<(Client, Result<Document, WireError>)>>,
}

impl HealthDriver for Mongo {
    fn crash_signs(&self) -> &'static CrashSigns {
        &crate::crashes::SIGNS
    }

    fn top(&self) -> Option<&dyn driver_core::top::TopDriver> {
        Some(self)
    }

    fn vital_signs(&self) -> driver_core::health::signs::Sources {
        crate::details::SIGNS
    }

    fn own_threads(&self) -> Option<driver_core::health::threads::OwnThreads> {
        self.shared().own_threads.clone()
    }

    fn tolerance(&self) -> Option<Tolerance> {
        self.shared().tolerance.clone()
    }

    fn is_locked_for_backup(&self) -> bool {
        self.shared().is_copying
    }

    fn old_data_directory(&self) -> Option<PathBuf> {
        Some(driver_core::volume::old_data::directory(&self.files.root))
    }

    fn probe_login(&self, address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(timed_login(async move {
            let greeting = async { self.access.open(&endpoint(address)).await?.admin(doc! { "hello": 1 }).await };
            match greeting.await {
                Ok(_) => LoginProbe::Accepted,
                Err(WireError::Unreachable(error)) => broken_login(error),
                Err(_) => LoginProbe::Unknown,
            }
        }))
    }

    fn demote_primary<'a>(&'a self, demotion: &'a Demotion) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let Some(own) = &demotion.successor else { return Ok(()) };
            let result = self.take_over(own).await;
            self.called.notify_one();
            result.map_err(|error| AdminError::Failed {
                call: "take over the primary role".to_owned(),
                source: error.into(),
            })
        })
    }

    fn follow_memory(&self, address: IpAddr, limit: u64) -> BoxFuture<'_, Result<bool, AdminError>> {
        Box::pin(async move {
            let result = crate::cache::follow(self, address, limit).await;
            result.map_err(|error| AdminError::Failed { call: "resize the cache".to_owned(), source: error.into() })
        })
    }

    fn probe_commit(&self, address: IpAddr) -> BoxFuture<'_, CommitProbe> {
        Box::pin(async move {
            let mut commits = self.commits.lock().await;
            if self.shared().steering.is_superseded {
                commits.was_primary = false;
                return CommitProbe::Unknown;
            }
            match commits.check(self, address).await {
                Ok(probe) => probe,
                // The lock may have begun during the check.
                Err(WireError::Server { .. }) if writes_wait_for_backup(self) => CommitProbe::Unknown,
                Err(error) if commits.was_primary && affects_clients(&error) => {
                    CommitProbe::Failed(format!("a majority write failed: {error}"))
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot check for commits");
                    CommitProbe::Unknown
                }
            }
        })
    }

    fn set_health(&self, own: &MemberHealth, peers: &HealthReports) {
        self.note_health(own, peers);
    }

    fn set_backup_pause(&self, pause: std::time::Duration) {
        self.shared().backup_pause = pause;
    }
}

/// Whether a backup pauses the writes on purpose. A lock that is left after its copy has no such excuse.
fn writes_wait_for_backup(mongo: &Mongo) -> bool {
    let shared = mongo.shared();
    shared.is_copying || shared.steering.awaits_backup
}

/// A refused login or a change of role says nothing about the clients' writes.
fn affects_clients(error: &WireError) -> bool {
    let is_excused = error.has_code(code::UNAUTHORIZED) || error.has_code(code::NOT_WRITABLE_PRIMARY);
    matches!(error, WireError::TimedOut | WireError::Server { .. }) && !is_excused
}

impl Commits {
    async fn check(&mut self, mongo: &Mongo, address: IpAddr) -> Result<CommitProbe, WireError> {
        let (mut client, status) = match within(STATUS_WITHIN, self.read_status(mongo, address)).await {
            Ok(answer) => answer,
            Err(error) => {
                self.was_primary &= error == WireError::TimedOut;
                return Err(error);
            }
        };
        self.was_primary = integer(&status, "myState").map(State::of) == Some(State::Primary);
        let committed = position(&status, "lastCommittedOpTime");
        let has_advanced = self.committed.is_some() && committed > self.committed;
        self.committed = committed;
        let had_advanced = std::mem::replace(&mut self.had_advanced, has_advanced);
        self.no_op.take_if(|no_op| no_op.is_finished());
        let is_locked = self.was_primary && within(STATUS_WITHIN, probe::is_locked(&mut client)).await?;
        if is_locked && !mongo.is_locked_for_backup() {
            self.client = Some(client);
            let why = "the primary is locked: wait for the program that has locked it, or run `db.fsyncUnlock()` on it";
            return Ok(CommitProbe::Failed(why.to_owned()));
        }
        if has_advanced || !self.was_primary {
            self.client = Some(client);
            // An idle set's no-ops are so rare that a secondary's report would change with each.
            let is_committing = has_advanced && (self.was_primary || had_advanced);
            return Ok(if is_committing { CommitProbe::Committed } else { CommitProbe::Unknown });
        }
        // A no-op would wait for the lock, and the check would time out.
        if is_locked || writes_wait_for_backup(mongo) {
            self.client = Some(client);
            return Ok(CommitProbe::Unknown);
        }
        let newest = position(&status, "appliedOpTime");
        if self.last_no_op.is_some_and(|(at, written)| newest == Some(written) && at.elapsed() < IDLE_NO_OP_EVERY) {
            self.client = Some(client);
            return Ok(CommitProbe::Unknown);
        }
        self.commit_no_op(client).await?;
        Ok(CommitProbe::Committed)
    }

    async fn read_status(&mut self, mongo: &Mongo, address: IpAddr) -> Result<(Client, Document), WireError> {
        let mut client = match self.client.take() {
            Some(client) => client,
            None => mongo.connect(address).await?,
        };
        let status = client.admin(doc! { "replSetGetStatus": 1 }).await?;
        Ok((client, status))
    }

    async fn commit_no_op(&mut self, client: Client) -> Result<(), WireError> {
        let ended = self.no_op.get_or_insert_with(|| tokio::spawn(write_no_op(client))).await;
        self.no_op = None;
        let (client, reply) = ended.map_err(|error| WireError::Unreachable(error.to_string()))?;
        self.client = client.is_usable().then_some(client);
        self.last_no_op = Some((Instant::now(), reply?.get_timestamp("operationTime")?));
        Ok(())
    }
}

async fn write_no_op(mut client: Client) -> (Client, Result<Document, WireError>) {
    let command = doc! {
        "appendOplogNote": 1,
        "data": { "msg": "pilotmesh commit check" },
        "writeConcern": { "w": "majority", "wtimeout": MAJORITY_MILLIS },
    };
    let reply = client.admin(command).await;
    (client, reply)
}

/// One of the positions in a reply to `replSetGetStatus`. The server gives an unknown one as zero.
fn position(status: &Document, name: &str) -> Option<Timestamp> {
    let op_time = status.get_document("optimes").ok()?.get_document(name).ok()?;
    op_time.get_timestamp("ts").ok().filter(|timestamp| timestamp.time > 0)
}
