//! What the supervisor keeps doing while the server has one role.

use super::server::Server;
use super::session::{DEADLINE, Session};
use super::slots::{self, Alarms, Member, Synchronized};
use super::{accounts, fence, heartbeat, observe, resignation, upstream, waiting_commits};
use crate::sql::SqlError;
use election::Term;
use election::command::{Role, Status};
use policies::database::postgresql::SETTINGS_REJECTED;
use policies::database::postgresql::wraparound::TRANSACTION_IDS_EXHAUSTED;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::timeout;

const EVERY: Duration = Duration::from_secs(1);

/// Work that ends only by being dropped.
pub(super) type Duties = Pin<Box<dyn Future<Output = Infallible> + Send>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Duty {
    /// The server is stopped, sealed or changing its role.
    Wait,
    Follow(Term),
    Lead(Term),
}

impl Duty {
    pub(super) fn of(status: &Status) -> Self {
        if matches!(status.role, Role::Primary { .. }) {
            Self::Lead(status.term)
        } else if status.role == Role::Following {
            Self::Follow(status.term)
        } else {
            Self::Wait
        }
    }

    pub(super) fn begin(self, server: &Arc<Server>) -> Duties {
        let server = Arc::clone(server);
        match self {
            Self::Wait => Box::pin(wait(server)),
            Self::Follow(_) => Box::pin(follow(server)),
            Self::Lead(term) => Box::pin(lead(server, term)),
        }
    }
}

async fn wait(server: Arc<Server>) -> Infallible {
    tokio::select! {
        never = keep_settings(&server) => never,
        never = observe::waiting(&server) => never,
    }
}

async fn follow(server: Arc<Server>) -> Infallible {
    tokio::select! {
        never = keep_settings(&server) => never,
        never = keep_slots(&server) => never,
        never = observe::standby(&server) => never,
        never = observe::size(&server) => never,
        never = upstream::watch_replay(&server) => never,
        never = accounts::watch_logins(&server) => never,
    }
}

async fn lead(server: Arc<Server>, term: Term) -> Infallible {
    tokio::select! {
        never = keep_settings(&server) => never,
        never = keep_slots(&server) => never,
        never = accounts::keep(&server) => never,
        never = observe::primary(&server, term) => never,
        never = observe::size(&server) => never,
        never = heartbeat::beat(&server, term) => never,
        never = resignation::watch(&server, term) => never,
        never = heartbeat::guard_clients(&server) => never,
        never = waiting_commits::guard(&server) => never,
    }
}

/// Applies the user's changed settings and Secrets, and a changed address of the primary.
async fn keep_settings(server: &Server) -> Infallible {
    let mut peers = server.peers.subscribe();
    let mut session = Session::lasting(&server.launch.access, DEADLINE);
    loop {
        let is_fenced = fence::is_set(&server.launch);
        let is_stopping = super::last_commits::is_requested(&server.launch.access);
        let configured = server.configure(|_| {}).await;
        if is_stopping
            && configured.is_ok()
            && let Err(error) = super::last_commits::disconnect(server).await
        {
            tracing::debug!(%error, "cannot disconnect the clients before the stop");
        }
        let problem = match &configured {
            Ok(()) => server.settings_problem().await,
            Err(error) => Some(error.to_string()),
        };
        server.observe(|seen| {
            let problem = problem.or_else(|| seen.checks.get(accounts::CHECK).cloned().flatten());
            seen.conditions.remove(SETTINGS_REJECTED);
            seen.conditions.extend(problem.map(|problem| (SETTINGS_REJECTED.to_owned(), problem)));
        });
        if !is_fenced {
            session.close();
        } else if configured.is_ok()
            && let Err(error) = fence::disconnect(server, &mut session).await
        {
            tracing::debug!(%error, "cannot disconnect the clients");
        }
        let _ = timeout(EVERY, peers.changed()).await;
    }
}

async fn keep_slots(server: &Server) -> Infallible {
    let mut peers = server.peers.subscribe();
    let mut session = Session::lasting(&server.launch.access, DEADLINE);
    let mut alarms = Alarms::of(&server.launch.name);
    let mut synchronized = Synchronized::default();
    loop {
        // Before the pilot has named the peers, their slots would look like leftovers.
        let knows_peers = peers.borrow_and_update().is_some();
        if knows_peers {
            match slot_conditions(server, &mut session, &mut alarms).await {
                Ok(conditions) => server.observe(|seen| {
                    seen.conditions.retain(|kind, _| kind == SETTINGS_REJECTED || kind == TRANSACTION_IDS_EXHAUSTED);
                    seen.conditions.extend(conditions);
                }),
                Err(error) => {
                    tracing::debug!(%error, "cannot keep the replication slots");
                    session.close();
                }
            }
        }
        if let Some(voters) = server.voters() {
            let setting = synchronized.setting(server.me, &voters, &server.seen().senders);
            if let Err(error) = server.configure(|intent| intent.synchronized_standby_slots = Some(setting)).await {
                tracing::warn!(%error, "cannot set synchronized_standby_slots");
            }
        }
        let _ = timeout(EVERY, peers.changed()).await;
    }
}

async fn slot_conditions(
    server: &Server,
    session: &mut Session<'_>,
    alarms: &mut Alarms,
) -> Result<BTreeMap<String, String>, SqlError> {
    let peers = server.standbys(server.voters().as_ref());
    let retention = server.retention();
    let is_admitted = server.seen().admitted;
    let fork = server.followed.borrow().as_ref().and_then(|(_, history)| history.forks.last().map(|fork| fork.lsn));
    let member = Member { me: server.me, peers: &peers, retention: retention.as_ref(), is_admitted, fork };
    let survey = slots::upkeep(session.connection().await?, &member).await?;
    server.observe(|seen| seen.failover_slots = Some(survey.failover_slots()));
    Ok(alarms.conditions(&survey, Instant::now()))
}
