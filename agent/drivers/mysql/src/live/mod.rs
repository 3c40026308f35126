//! The running server: its probe, its membership of the group, and the work that the pilot does beside both.
//!
//! A probe only reads, and opens or closes the server to clients. Whatever can take long runs in a task of its own.

mod accounts;
mod admin;
pub(crate) mod application;
mod attempts;
mod certificate;
pub(crate) mod channels;
mod chores;
pub(crate) mod clients;
mod commits;
mod consensus;
mod damage;
mod delay;
mod drain;
mod durability;
pub(crate) mod events;
pub(crate) mod fence;
mod figures;
mod hand_over;
mod held_logins;
mod links;
pub(crate) mod local_account;
mod locked_users;
mod login;
mod majority_timeout;
mod marks;
mod membership;
mod memory;
mod notes;
pub(crate) mod other_engines;
mod own_load;
mod password;
pub(crate) mod peers;
mod probe;
mod process;
pub(crate) mod read;
mod repair;
pub(crate) mod replication;
mod root;
mod schema;
pub(crate) mod shutdown;
mod standing;
pub(crate) mod strict_mode;
mod turn;
pub(crate) mod users;
mod waits;
mod write_gate;

use crate::Mysql;
use crate::sql::SqlError;
use driver_core::{Figure, member};
use process::Process;
use protocol::admin::AdminReport;
use protocol::health::VolumeCondition;
use protocol::id::DatabaseIdentity;
use protocol::regroup::Peer as Pod;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use steps::database::mysql::regroup::StartRefused;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// What the driver knows about the running server.
#[derive(Default)]
pub(crate) struct Live {
    watched: tokio::sync::Mutex<Option<probe::Watched>>,
    shared: Mutex<Shared>,
    /// The member that the cluster state records for this pod.
    recorded: Mutex<Option<DatabaseIdentity>>,
    /// The policy's `restart.transactionTimeout`.
    transaction_timeout: Mutex<std::time::Duration>,
    routing: driver_core::routing::Routing,
    /// Wakes the probe.
    changed: Notify,
    /// Held while the status of the events is recorded.
    event_record: tokio::sync::Mutex<()>,
    /// Held during a hand-over, so that nothing restarts the channels that it has stopped.
    handing_over: tokio::sync::Mutex<()>,
}

/// What probes and admin calls share.
#[derive(Default)]
struct Shared {
    report: AdminReport,
    figures: Vec<Figure>,
    early_probe: Option<Instant>,
    /// The other pods, as gossip shows them.
    pods: Vec<Pod>,
    process: Option<Arc<Process>>,
    volume: VolumeCondition,
    /// What follows from the volume alone.
    fitness: standing::Fitness,
    next_primary: Option<held_logins::NextPrimary>,
}

/// Why a probe or a step has failed.
#[derive(Debug, thiserror::Error)]
enum LiveError {
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error("cannot use the notes on the volume: {0}")]
    Volume(#[from] io::Error),
    #[error(transparent)]
    Start(#[from] StartRefused),
    /// The message names the problem and its remedy.
    #[error("{0}")]
    Refused(String),
}

/// A background task that ends when this is dropped.
struct Task(JoinHandle<()>);

impl Task {
    fn spawn(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(tokio::spawn(work))
    }

    fn is_running(&self) -> bool {
        !self.0.is_finished()
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Live {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        lock(&self.shared)
    }

    fn is_recorded(&self, identity: &DatabaseIdentity) -> bool {
        lock(&self.recorded).as_ref() == Some(identity)
    }
}

impl Mysql {
    /// Completes when a probe is likely to find something new.
    pub(crate) async fn next_probe(&self) {
        let early = self.live.shared().early_probe;
        member::next_probe(early, &self.live.changed).await;
    }

    /// Forgets the process, and ends its tasks. The next container may give its process the same ID.
    pub(crate) fn process_has_ended(&self) {
        if let Ok(mut watched) = self.live.watched.try_lock() {
            *watched = None;
        }
        let mut shared = self.live.shared();
        let pods = std::mem::take(&mut shared.pods);
        *shared = Shared { pods, volume: shared.volume, fitness: shared.fitness, ..Shared::default() };
    }

    pub(crate) fn last_figures(&self) -> Vec<Figure> {
        self.live.shared().figures.clone()
    }
}
