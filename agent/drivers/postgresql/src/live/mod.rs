//! The pilot's side of a running member: its vote, its reports and its admin calls.
//!
//! One task runs the [`Voter`], between the supervisor and the other pods. A probe only reads what that task knows, so it never
//! waits for the server.

mod admin;
mod backlog;
mod checks;
mod claim;
mod departure;
mod durability;
mod figures;
mod function_repair;
mod gate;
mod health;
mod init_forks;
mod link_client;
mod locked_users;
mod login;
mod own_load;
mod probe;
mod recall;
mod recovery;
mod statistics;
mod subscriptions;
mod unlogged;
pub(crate) mod users;
pub(crate) mod versions;
mod voting;
pub(crate) mod waits;

pub(crate) use claim::ClaimError;

use crate::Postgresql;
use crate::sql::{Connection, SqlError};
use driver_core::BoxFuture;
use driver_core::mesh::{Mesh, MeshDriver};
use election::{Lsn, Term};
use protocol::admin::AdminReport;
use protocol::id::Uid;
use protocol::time::Timestamp;
use statistics::Statistics;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use steps::database::postgresql::Lineage;
use steps::database::postgresql::observation::Observation;
use steps::database::postgresql::voter::{Input, Output, Voter};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// What the driver knows about the running member.
#[derive(Default)]
pub(crate) struct Live {
    shared: Mutex<Shared>,
    /// The UID of this pod's PVC, once it is known.
    claim: watch::Sender<Option<Uid>>,
    /// Wakes the probe.
    changed: Notify,
    /// The trial login that has not ended yet.
    login: tokio::sync::Mutex<Option<JoinHandle<Result<Connection, SqlError>>>>,
    init_forks: init_forks::InitForks,
}

/// What the tasks, probes and admin calls share.
#[derive(Default)]
struct Shared {
    /// Only the voting task gives it inputs.
    voter: Option<Voter>,
    /// When the voter last had an input.
    stepped: Option<Instant>,
    /// Reaches the voting task.
    inputs: Option<mpsc::UnboundedSender<Input>>,
    /// Why this member cannot vote, with the remedy.
    abstention: Option<String>,
    /// The word with which `pilot approve` has accepted this volume as a copy.
    approved_word: Option<String>,
    /// The report of the last probe.
    report: AdminReport,
    backlog: backlog::Backlog,
    /// Whether this member's volume is sick.
    is_sick: bool,
    transaction_timeout: Option<std::time::Duration>,
    is_routing_pending: bool,
    /// The heartbeat that the last check for commits has found.
    probed_commit: Option<Timestamp>,
    /// When a trial login has last found the rules and the databases in order, and in which term of this primary.
    examined: Option<(Instant, Option<Term>)>,
    statistics: Statistics,
    statistics_connection: Weak<Connection>,
    /// The checks that look into the users' databases. Empty unless this member is the primary.
    table_checks: BTreeMap<String, Option<String>>,
    /// The unlogged tables that have rows on the present primary, once they are known.
    unlogged: Option<Vec<String>>,
    staged: Option<recovery::Staged>,
}

impl Live {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The lasting session that reads the statistics, for when the server admits no other.
    pub(crate) fn statistics_connection(&self) -> Option<Arc<Connection>> {
        self.shared().statistics_connection.upgrade()
    }

    fn known_claim(&self) -> Option<Uid> {
        self.claim.borrow().clone()
    }

    fn set_voter(&self, voter: Option<Voter>, abstention: Option<String>) {
        let mut shared = self.shared();
        if let Some(why) = &abstention
            && shared.abstention != abstention
        {
            tracing::warn!("this member cannot vote: {why}");
        }
        shared.voter = voter;
        shared.stepped = None;
        shared.abstention = abstention;
    }

    fn handle(&self, now: Timestamp, input: Input) -> Vec<Output> {
        let mut shared = self.shared();
        shared.stepped = Some(Instant::now());
        shared.voter.as_mut().map(|voter| voter.handle(now, input)).unwrap_or_default()
    }

    /// Reads the voter, if there is one.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&Voter) -> Option<T>) -> Option<T> {
        self.shared().voter.as_ref().and_then(read)
    }

    /// Queues an input for the voter. Without a voter, it is lost.
    pub(crate) fn give(&self, input: Input) {
        if let Some(inputs) = &self.shared().inputs {
            // This fails only while the pilot exits.
            let _ = inputs.send(input);
        }
    }

    /// The supervisor's newest observation.
    pub(crate) fn observation(&self) -> Option<Observation> {
        self.read(|voter| voter.observation().cloned())
    }

    /// The term, if this member is its primary and has opened it.
    pub(crate) fn opened_term(&self) -> Option<Term> {
        self.read(Voter::opened_term)
    }

    pub(crate) fn lineage(&self) -> Option<Lineage> {
        self.read(Voter::lineage)
    }

    /// Lets all members release the WAL before this position.
    pub(crate) fn note_archived(&self, lsn: Lsn) {
        self.give(Input::Archived(lsn));
    }
}

impl MeshDriver for Postgresql {
    fn run(&self, mesh: Mesh) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (pod, surroundings) = (mesh.pod.clone(), mesh.surroundings.clone());
            tokio::select! {
                () = voting::run(self, mesh) => {}
                () = claim::learn(self, &pod, surroundings) => {}
                () = recall::run(self) => {}
                () = statistics::collect(self) => {}
                () = statistics::measure_databases(self) => {}
                () = unlogged::watch(self) => {}
                () = versions::watch(self) => {}
                () = recovery::delete_unused(self) => {}
                () = departure::serve(self) => {}
            }
        })
    }
}
