//! Answers the kubelet's probes while the agent cannot.
//!
//! The pod stays ready only while the very process runs that the agent last found ready. A server that is deposed or fenced
//! meanwhile loses its role label through the other pilots, and then its readiness.

use super::LabelledPod;
use crate::http::{self, Board, Handle, Health};
use crate::launch_client::{LauncherClient, LauncherEvent};
use crate::machine::Host;
use crate::pulse::Server;
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::timeout;

const LAUNCHER_WITHIN: Duration = Duration::from_secs(5);

/// It stops when this is dropped.
pub(super) struct StandIn {
    _endpoints: Handle,
    check: Option<JoinHandle<()>>,
}

impl StandIn {
    pub(super) fn start(
        listener: &TcpListener,
        launcher: &Path,
        pod: Option<&LabelledPod>,
        server: Option<Server>,
    ) -> io::Result<Self> {
        let board = Board::new();
        let endpoints = http::serve_probes(listener.try_clone()?, board.clone())?;
        let check = server.map(|server| {
            board.set_health(health(Ok(())));
            tokio::spawn(check(launcher.to_owned(), pod.cloned(), server, board))
        });
        Ok(Self { _endpoints: endpoints, check })
    }

    /// Whether it keeps the pod ready.
    pub(super) fn is_ready(&self) -> bool {
        self.check.as_ref().is_some_and(|check| !check.is_finished())
    }
}

impl Drop for StandIn {
    fn drop(&mut self) {
        if let Some(check) = &self.check {
            check.abort();
        }
    }
}

fn health(database: Result<(), String>) -> Health {
    Health { alive: Ok(()), started: true, ready: vec![("database".to_owned(), database)] }
}

/// Returns once it has made the pod unready.
async fn check(launcher: PathBuf, pod: Option<LabelledPod>, server: Server, board: Board) {
    let loses_label = async {
        match pod {
            Some(pod) => pod.loses_label().await,
            None => std::future::pending().await,
        }
    };
    let reason = tokio::select! {
        () = server_stops(launcher, server) => "the database has stopped while the pilot was down",
        () = loses_label => "the pilot is down, and the pod has no role",
    };
    board.set_health(health(Err(reason.to_owned())));
}

/// Returns once the server has stopped or is about to. A terminating launcher would take this connection for an agent's, and wait.
async fn server_stops(launcher: PathBuf, server: Server) {
    let (_client, mut events) = LauncherClient::connect(Host, launcher);
    let mut event = timeout(LAUNCHER_WITHIN, events.recv()).await.ok().flatten();
    while let Some(LauncherEvent::Connected(status) | LauncherEvent::Changed(status)) = &event
        && Server::of(status) == Some(server)
    {
        event = events.recv().await;
    }
}
