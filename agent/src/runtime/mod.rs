//! Connects the state machine to its adapters: events in, effects out, one loop.

mod access;
pub mod api;
mod applied;
mod archive;
mod audience;
mod backups;
mod closing;
mod consolidation;
mod crashes;
mod cuts;
mod deletion;
mod discovery;
mod driver_mesh;
mod event_loop;
mod executor;
mod hand_over;
mod health;
mod jobs;
mod last_commits;
pub(crate) mod late_target;
mod log_text;
mod member;
mod mesh_view;
mod policy_file;
mod policy_sharing;
mod preload;
mod protection;
mod restore_pin;
mod rights;
mod rule_news;
mod seeds;
pub mod settings;
mod standby;
mod startup;
pub(crate) mod top;
mod versions;
mod vitals;
mod volume;
mod watches;
mod whereabouts;

use crate::machine::Machine;
use crate::machine::keeper::MemoryError;
use crate::machine::kube_client::ApiError;
use driver_core::Driver;
use settings::AgentSettings;
use std::sync::Arc;
use tokio::runtime::Handle;

/// Why an agent ended.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The policy file.
    #[error("{0}")]
    Policy(String),
    /// The memory.
    #[error(transparent)]
    Memory(#[from] MemoryError),
    /// The keys.
    #[error("{0}")]
    Keys(String),
    /// Gossip.
    #[error("{0}")]
    Gossip(String),
    /// Streams.
    #[error("{0}")]
    Streams(String),
    /// The API.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The endpoints.
    #[error("{0}")]
    Http(String),
    /// Signals.
    #[error("cannot install signal handlers: {0}")]
    Signals(std::io::Error),
    /// A task that the pilot cannot do without.
    #[error("{0} stopped unexpectedly, which is a bug: the pilot exits so that Kubernetes restarts it")]
    TaskEnded(&'static str),
    /// Gossip had to begin a new life, so this pilot begins one too.
    #[error("gossip restarted with a new generation: the pilot exits so that it restarts with a single generation")]
    NewLife,
}

/// Runs an agent on a machine until it is told to end.
///
/// It calls the database driver on `driver_runtime`, where a slow volume cannot delay heartbeats.
///
/// # Errors
/// When it cannot start, or must not go on.
pub async fn run(
    machine: impl Machine,
    settings: AgentSettings,
    driver: Arc<dyn Driver>,
    driver_runtime: Handle,
) -> Result<(), AgentError> {
    let mut agent = startup::start(machine, &settings, &driver, driver_runtime).await?;
    agent.run().await?;
    agent.shut_down().await;
    Ok(())
}
