//! How clients get from one primary to the next without a refused login.
//!
//! The primary announces its switchover. The successor holds new logins, so the coordinator can put it into the write Service
//! at once, and lets its readers finish. Then the primary drains and stops. The logins go on when the new term is open.
//!
//! The winner of a failover holds logins in the same way, from its promotion on.

use super::drain::{self, Then};
use super::fence;
use super::held_logins::{self, Hold};
use super::server::Server;
use super::session::Session;
use crate::container::{TaskError, failed};
use crate::volume::Files;
use protocol::primary::REROUTED_WITHIN;
use std::sync::Arc;
use std::time::Duration;
use steps::database::postgresql::observation::Succession;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

/// A successor of an older release, or without leases, never answers.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);
/// The same while the write Service still leads to this primary, so that no client notices the wait.
const ANSWERED_AT_LEISURE: Duration = Duration::from_secs(5);
/// A successor that no election has reached by then serves reads again.
const ELECTED_WITHIN: Duration = Duration::from_secs(60);

/// The logins that this member holds.
#[derive(Default)]
pub(super) struct Held {
    hold: Option<Hold>,
    /// It prepares for an election, or gives up after one.
    task: Option<AbortHandle>,
}

impl Held {
    fn set_task(&mut self, task: Option<AbortHandle>) {
        if let Some(earlier) = std::mem::replace(&mut self.task, task) {
            earlier.abort();
        }
    }
}

/// On the primary: returns once new connections go to the successor, or cannot. The result says whether it has waited.
pub(super) async fn await_successor(server: &Server) -> bool {
    let mut successor = server.successor.subscribe();
    if successor.borrow().is_none() {
        return false;
    }
    report(server, Succession::Announced);
    let answered = successor.wait_for(|stage| stage.is_some_and(Succession::holds_logins));
    let limit = if server.routing.is_pending() { ANSWERED_AT_LEISURE } else { ANSWERED_WITHIN };
    if timeout(limit, answered).await.is_err() {
        tracing::warn!("the successor does not hold logins, so new connections fail during this switchover");
        return true;
    }
    let limit = REROUTED_WITHIN + *server.transaction_timeout.borrow() + ANSWERED_WITHIN;
    let ready = async {
        let _ = timeout(limit, successor.wait_for(|stage| *stage != Some(Succession::Holding))).await;
    };
    tokio::join!(ready, server.routing.settled());
    true
}

/// On the standby that the primary has announced.
pub(super) fn prepare(server: &Arc<Server>) {
    let seen = server.seen();
    if !seen.keeps_clients || !seen.admitted || seen.succession.holds_logins() {
        return;
    }
    let task = tokio::spawn(await_election(Arc::clone(server)));
    server.held().set_task(Some(task.abort_handle()));
}

async fn await_election(server: Arc<Server>) {
    // It is opened first, because the logins that wait may take every connection.
    let mut session = Session::new(&server.launch.access);
    let held = async {
        session.connection().await?;
        hold(&server).await
    };
    if let Err(error) = held.await {
        tracing::warn!(%error, "cannot hold logins for the switchover");
        return;
    }
    // A pooler opens one connection at a time, so all its readers would wait for one that the read Service leads here.
    sleep(REROUTED_WITHIN).await;
    let limit = *server.transaction_timeout.borrow();
    drain::finish_transactions(&server, &mut session, limit, Then::Promote).await;
    session.close();
    server.held().hold.iter_mut().for_each(Hold::forget_earlier);
    report(&server, Succession::Ready);
    sleep(ELECTED_WITHIN).await;
    withdraw(server).await;
}

async fn hold(server: &Server) -> Result<(), TaskError> {
    let list = |files: &Files| held_logins::door_files(&files.data_dir).map_err(failed("list", &files.data_dir));
    let doors = server.on_volume(list).await?;
    // A database may have been created since the hold began.
    let outdated = server.held().hold.take_if(|hold| hold.files != doors);
    outdated.into_iter().for_each(Hold::dismiss);
    if server.held().hold.is_none() {
        let postmaster = server.running()?;
        let pilot = server.launch.access.pilot()?.username;
        let hold = server.on_volume(move |files| {
            Hold::begin(postmaster, doors, pilot).map_err(failed("take a lease in", &files.data_dir))
        });
        let hold = hold.await?;
        server.held().hold = Some(hold);
        tracing::info!("holding new logins until this member is the primary");
    }
    report(server, Succession::Holding);
    Ok(())
}

/// Before a promotion: ends the sessions that the standby has kept. No client gets another before the term is open.
pub(super) async fn exclude_clients(server: &Server) -> Result<(), TaskError> {
    server.held().set_task(None);
    if !server.keeps_clients().await {
        return Ok(());
    }
    let access = &server.launch.access;
    let pilot = access.pilot()?.username;
    if let Err(error) = hold(server).await {
        tracing::warn!(%error, "cannot hold logins, so they are refused until the term is open");
        server.configure(|intent| intent.keeps_clients = false).await?;
        return fence::end_earlier_processes(server, &pilot).await;
    }
    server.held().hold.iter_mut().for_each(Hold::end_earlier);
    Session::new(access).essential(server).rows(&fence::clients("pg_terminate_backend(pid)", &pilot)).await?;
    Ok(())
}

/// On the primary of an open term.
pub(super) fn admit(server: &Server) {
    drop(take(server));
}

/// On a member that follows another primary.
pub(super) fn give_up(server: &Arc<Server>) {
    let mut held = server.held();
    let task = held.hold.as_ref().map(|_| tokio::spawn(withdraw(Arc::clone(server))).abort_handle());
    held.set_task(task);
}

/// The write Service must first stop leading here, and the coordinator moves its label only once a term is open.
async fn withdraw(server: Arc<Server>) {
    report(&server, Succession::None);
    // The server holds the sender, so this cannot fail.
    let _ = server.observation.subscribe().wait_for(|seen| seen.admitted).await;
    sleep(2 * REROUTED_WITHIN).await;
    tracing::info!("ending the held logins, because this member has not become the primary");
    dismiss(&server);
}

/// Fails the logins that wait now, and goes on holding later ones.
pub(super) fn refuse_waiting(server: &Server) {
    server.held().hold.iter().for_each(Hold::refuse_waiting);
}

/// Also before a stop, which would wait for the held logins.
pub(super) fn dismiss(server: &Server) {
    if let Some(hold) = take(server) {
        hold.dismiss();
    }
}

fn take(server: &Server) -> Option<Hold> {
    report(server, Succession::None);
    let mut held = server.held();
    held.set_task(None);
    held.hold.take()
}

fn report(server: &Server, stage: Succession) {
    server.observe(|seen| seen.succession = stage);
}
