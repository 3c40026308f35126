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
pub mod member;
pub mod mesh_view;
mod named_call;
mod policy_file;
mod policy_sharing;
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

/// The state file's writer.
pub mod keeper {
    pub use crate::machine::keeper::{
        Disk, Keeper, Memory, MemoryError, Written, begin_life, keep, open, write_newest,
    };
}

use crate::machine::Machine;
use settings::AgentSettings;
use tokio::runtime::Handle;

/// Why an agent ended.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The policy file.
    #[error("{0}")]
    Policy(String),
    /// The memory.
    #[error(transparent)]
    Memory(#[from] keeper::MemoryError),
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
    Api(#[from] api::ApiError),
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
/// # Errors
/// When it cannot start, or must not go on.
pub async fn run(machine: impl Machine, settings: AgentSettings) -> Result<(), AgentError> {
    run_with_driver_runtime(machine, settings, Handle::current()).await
}

/// Like [`run`], but calls the database driver on another runtime, where a slow volume cannot delay heartbeats.
pub(crate) async fn run_with_driver_runtime(
    machine: impl Machine,
    settings: AgentSettings,
    driver_runtime: Handle,
) -> Result<(), AgentError> {
    let mut agent = startup::start(machine, &settings, driver_runtime).await?;
    agent.run().await?;
    agent.shut_down().await;
    Ok(())
}
