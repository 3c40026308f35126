//! End-to-end scenarios: what is done to a running cluster, and what must result.
//!
//! [`steps`] and [`rows`] work on any [`Target`] (the sandbox or a real Kubernetes cluster) and any [`Database`]. [`runner`]
//! runs a list of scenarios on one cluster. [`sandbox`] adds the scenarios that need the sandbox's audit log or fault injection.

pub mod evidence;
pub mod observer;
pub mod rows;
pub mod runner;
pub mod sandbox;
pub mod steps;

pub use observer::Snapshot;

use crate::database::Entry;
use crate::sandbox::engine::SandboxError;
use ::steps::pilot::state::StateDocument;
use protocol::database::DatabasePhase;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// A running cluster that scenarios can observe and act on.
pub trait Target {
    /// One observation of the cluster. It may hold more than the [`Snapshot`] that all targets have.
    type View: Clone + AsRef<Snapshot>;

    /// How long a step may take. It only ends a hung scenario: no result depends on speed.
    const TIMEOUT: Duration;

    /// The database that the cluster runs.
    fn database(&self) -> &'static Entry;

    /// The latest observation, and every later one.
    fn views(&self) -> watch::Receiver<Self::View>;

    /// The members' client addresses, updated as pods change.
    fn contacts(&self) -> watch::Receiver<Vec<SocketAddr>>;

    /// Requests a number of members, as `kubectl scale` does.
    ///
    /// # Errors
    /// If the API refuses.
    fn set_replicas(&self, replicas: usize) -> Result<(), ScenarioError>;

    /// Sends SIGKILL to a pod's agent.
    ///
    /// # Errors
    /// If the pod runs none.
    fn kill_pilot(&self, view: &Self::View, pod: &str) -> Result<(), ScenarioError>;

    /// Whether a change to this number of members is complete.
    fn has_size(view: &Self::View, members: usize) -> bool;

    /// The number of members that are terminating or not serving.
    fn unavailable(view: &Self::View) -> usize;

    /// Checks that every pod in both views still runs the same database process.
    ///
    /// # Errors
    /// If one was restarted.
    fn check_not_restarted(before: &Self::View, after: &Self::View) -> Result<(), ScenarioError>;
}

/// Why a scenario failed.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    /// The sandbox failed.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// An expected state was not reached.
    #[error("timed out after {} s waiting for {what}; last state: {seen}", waited.as_secs())]
    Late {
        /// The expected state.
        what: String,
        /// How long the scenario waited.
        waited: Duration,
        /// The last observed state.
        seen: String,
    },
    /// An assertion failed.
    #[error("{0}")]
    Wrong(String),
}

impl From<String> for ScenarioError {
    fn from(message: String) -> Self {
        Self::Wrong(message)
    }
}

impl From<ScenarioError> for String {
    fn from(error: ScenarioError) -> Self {
        error.to_string()
    }
}

/// Asserts a condition without panicking, so that the runner can print diagnostics and go on.
///
/// # Errors
/// With this message, if the condition is false.
pub fn must(holds: bool, message: impl Into<String>) -> Result<(), ScenarioError> {
    if holds { Ok(()) } else { Err(ScenarioError::Wrong(message.into())) }
}

/// Waits for the first observation that satisfies `holds`, starting with the latest one.
///
/// # Errors
/// If there is none in time. The error describes the last observation.
pub async fn wait_until<V: Clone + AsRef<Snapshot>>(
    mut views: watch::Receiver<V>,
    what: &str,
    within: Duration,
    mut holds: impl FnMut(&V) -> bool,
) -> Result<V, ScenarioError> {
    let begun = Instant::now();
    let mut is_last = false;
    loop {
        let view = views.borrow_and_update().clone();
        if holds(&view) {
            return Ok(view);
        }
        if is_last {
            let seen = view.as_ref().describe();
            return Err(ScenarioError::Late { what: what.to_owned(), waited: begun.elapsed(), seen });
        }
        let left = within.saturating_sub(begun.elapsed());
        is_last = left.is_zero() || !matches!(tokio::time::timeout(left, views.changed()).await, Ok(Ok(())));
    }
}

/// The phase of a pilot's own database, from its `/state`.
pub fn own_phase(state: &StateDocument) -> Option<DatabasePhase> {
    let me = &state.me.name;
    state.members.iter().find(|m| &m.name == me)?.database.as_ref().map(|d| d.phase)
}

impl AsRef<Snapshot> for Snapshot {
    fn as_ref(&self) -> &Snapshot {
        self
    }
}
