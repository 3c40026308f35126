//! The task that applies the batches, in the database's container.

use crate::backup::drill::{released, while_space_lasts};
use crate::backup::staging::Staging;
use crate::backup::{Result, io_failure};
use crate::headroom::memory_shortage;
use crate::task_failure::print_refusal;
use protocol::backup::Failure;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::time::Duration;

/// The agent locks this entry for as long as it wants the task.
pub(super) const AWAITED: &str = "awaited";
/// The entry with the [`Request`].
pub(super) const REQUEST: &str = "request";
/// The entry with the ID of the last request that is done.
pub(super) const DONE: &str = "done";
pub(super) const POLL_EVERY: Duration = Duration::from_millis(50);
/// The private server logs a few lines for each batch.
const LONGEST_LOG: u64 = 1 << 20;

#[derive(Serialize, Deserialize)]
pub(super) struct Request<O> {
    pub(super) id: u64,
    /// Whether the copy is to be promoted.
    pub(super) is_final: bool,
    pub(super) order: O,
}

/// Applies each batch. Returns the order of a promotion, or `None` once the agent has no more use for the task.
///
/// The caller holds the staging directory's turn. A permanent failure says that the copy cannot go on.
pub async fn serve<O: DeserializeOwned>(
    staging: &Staging<'_>,
    mut apply: impl AsyncFnMut(O) -> Result<()>,
) -> Result<Option<O>> {
    let directory = staging.directory();
    let failed = &io_failure("use", &directory);
    let awaited = File::open(staging.path(AWAITED)).map_err(failed)?;
    let batches = async {
        let mut done = None;
        loop {
            let request: Request<O> = staging.load(REQUEST).map_err(failed)?;
            if request.is_final {
                return Ok(Some(request.order));
            }
            if done.replace(request.id) != Some(request.id) {
                shorten_log(staging);
                apply(request.order).await?;
                staging.save(DONE, &request.id).map_err(failed)?;
            }
            tokio::time::sleep(2 * POLL_EVERY).await;
        }
    };
    tokio::select! {
        result = while_space_lasts(&directory, async { Ok(batches.await) }) => result.map_err(Failure::transient)?,
        shortage = memory_shortage() => Err(Failure::transient(shortage)),
        () = released(&awaited) => Ok(None),
    }
}

fn shorten_log(staging: &Staging<'_>) {
    if let Ok(log) = staging.volume.open_writable(&staging.directory().with_extension("log"))
        && log.metadata().is_ok_and(|file| file.len() > LONGEST_LOG)
        && let Err(error) = log.set_len(0)
    {
        tracing::warn!(%error, "cannot empty the temporary instance's log");
    }
}

/// Prints a permanent failure as a refusal, and returns any other.
pub fn conclude(result: Result<()>) -> std::result::Result<(), String> {
    match result {
        Err(error) if error.permanent => print_refusal(&error),
        Err(error) => return Err(error.message),
        Ok(()) => {}
    }
    Ok(())
}
