//! A member's part in a standby: its copy of the source, and the fence that keeps clients out of its live database.
//!
//! The agent downloads the log in batches. A task in the database's container applies each to a private server, while the agent
//! waits. For a promotion, that task proves the copy as a restore does, and the copy becomes the restore's staged data.

mod applier;
mod choose;
pub mod container;
mod fence;
mod follower;
mod outdated;
mod replica;
mod settings;
mod source;
mod trouble;

pub use async_trait::async_trait;
pub use fence::{FENCE, Fence, FenceInput, has_fence, is_fenced};
pub use follower::{Follower, Instruction, PromotionTask};
pub use replica::take_copy;
pub use settings::FollowArgs;

use crate::backup::log::{Point, Replay};
use crate::backup::staging::Staging;
use crate::backup::{Backup, Meter, Repository, Result};
use protocol::backup::Failure;
use protocol::launcher::Program;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::IpAddr;

/// The kind of staged data that is the copy.
const CURRENT: &str = "standby";
/// The kind that is about to replace it.
const NEXT: &str = "standby-next";

/// The kind of staged data that a task works on, by its flag `--next`.
pub fn kind(is_next: bool) -> &'static str {
    if is_next { NEXT } else { CURRENT }
}

/// Reads a driver's order.
pub fn parse<T: DeserializeOwned>(order: &Value) -> Result<T> {
    T::deserialize(order).map_err(|_| Failure::permanent("the description of the copy is damaged"))
}

/// The end of the clients' commits on a fenced primary.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Seal {
    /// A position in the log, which the archive will reach.
    pub position: u64,
    /// [`StandbyDriver::client_writes`] before that.
    pub writes: u64,
}

/// A database's part. An *order* tells its task in the container what to make of the downloaded files, as in a restore.
#[async_trait(?Send)]
pub trait StandbyDriver {
    /// The directory of this kind of staged data.
    fn staging(&self, kind: &'static str) -> Staging<'_>;

    /// A task in the database's container. `standby [--next]` calls [`container::serve`].
    fn program(&self, arguments: &[&str], address: IpAddr) -> Result<Program>;

    /// Whether the log is only replayed at a promotion. The copy then moves to each new backup.
    fn replays_late(&self) -> bool {
        false
    }

    /// Fails unless this cluster can follow from the backup.
    async fn check(&self, repository: &Repository, backup: &Backup, address: IpAddr) -> Result<()>;

    /// Downloads a backup, or the rest of it. Returns the order.
    async fn download(
        &self,
        repository: &Repository,
        backup: &Backup,
        staging: &Staging<'_>,
        meter: &Meter,
    ) -> Result<Value>;

    /// Durably adds a batch, in place of what an earlier attempt has added. Returns the new order, and the copy's last entry.
    async fn append(&self, order: &Value, replay: &mut Replay<'_>, staging: &Staging<'_>) -> Result<(Value, Point)>;

    /// Adds what a promotion needs to know about the live cluster.
    async fn final_order(&self, order: &Value, _address: IpAddr) -> Result<Value> {
        Ok(order.clone())
    }

    /// Runs on the primary before a hand-over. Fails permanently if that could lose commits.
    async fn prepare_fence(&self, address: IpAddr) -> Result<()>;

    /// Runs again and again while [`is_fenced`]. Fails unless no client can write to the local server.
    async fn keep_fence(&self, address: IpAddr) -> Result<()>;

    /// Takes that back, and fails until it has.
    async fn lift_fence(&self, _address: IpAddr) -> Result<()> {
        Ok(())
    }

    /// Whether the local server takes writes.
    async fn is_primary(&self, address: IpAddr) -> Result<bool>;

    /// Keeps a server that is about to stop from committing any more for its clients. Its log must stay readable. Unlike the
    /// fence, this ends with the server's process. The caller limits the time.
    async fn end_writes(&self, address: IpAddr) -> Result<()>;

    /// Commits on a majority, after all of the clients' commits.
    async fn seal(&self, address: IpAddr) -> Result<Seal>;

    /// Stands in for the seal on a site that hands over to no other. It commits nothing.
    async fn mark(&self, _address: IpAddr) -> Result<Seal> {
        Ok(Seal { position: 0, writes: 0 })
    }

    /// A counter of the running server that rises if an administrator passes the fence, even with a write that is not logged.
    async fn client_writes(&self, _address: IpAddr) -> Result<u64> {
        Ok(0)
    }

    /// Watches the local log after a seal's position. `None` if no client can pass the fence.
    fn watch_log(&self, _after: u64, _address: IpAddr) -> Option<Box<dyn LogWatch + '_>> {
        None
    }
}

/// Finds the writes past the fence in the log, which outlasts restarts and failovers.
#[async_trait(?Send)]
pub trait LogWatch {
    /// Whether a client has written since the last call. After an error, drop the watch.
    async fn has_write(&mut self) -> Result<bool>;
}

/// Fails unless the first two numbers of both versions are the same. Otherwise there would be no way back.
pub fn require_same_series(source: &str, own: &str) -> Result<()> {
    if source.split('.').take(2).eq(own.split('.').take(2)) {
        return Ok(());
    }
    Err(Failure::permanent(format!(
        "the source's backup is of version {source}, but this cluster runs {own}: give both the same major version"
    )))
}

async fn within<T>(seconds: u64, what: &str, work: impl Future<Output = Result<T>>) -> Result<T> {
    let result = tokio::time::timeout(std::time::Duration::from_secs(seconds), work).await;
    result.unwrap_or_else(|_| Err(Failure::transient(format!("{what} did not answer within {seconds} seconds"))))
}
