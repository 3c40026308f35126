//! The part of a drill that runs in the database's container.

use super::{AWAITED, NOTE, QUERIES, Query, while_space_lasts};
use crate::backup::staging::Staging;
use crate::backup::{Result, io_failure};
use crate::headroom::memory_shortage;
use crate::headroom::spare_memory;
use protocol::backup::Failure;
use protocol::cause::no_room;
use std::fs::{File, TryLockError};
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_millis(200);

/// Fails unless the container can allocate this many more bytes.
pub fn require_memory(needed: u64) -> Result<()> {
    match spare_memory() {
        Some(spare) if spare < needed => Err(no_room(format!(
            "a drill needs {} MiB of memory in the database's container, but the running server leaves {} MiB: raise the \
             memory limit",
            needed >> 20,
            spare >> 20
        ))),
        Some(_) | None => Ok(()),
    }
}

/// Runs `check` while the agent waits for it and there is room, prints its notes, and removes the copy.
///
/// Dropping the future of `check` must stop its server.
pub async fn supervise<E: Into<Failure>>(
    staging: &Staging<'_>,
    check: impl AsyncFnOnce(Vec<Query>) -> std::result::Result<Vec<String>, E>,
) -> Result<()> {
    let directory = staging.directory();
    let _turn = staging.take_turn().await.map_err(io_failure("lock", &directory))?;
    let awaited = File::open(staging.path(AWAITED)).map_err(io_failure("read", &directory))?;
    let texts: Vec<String> = staging.load(QUERIES).map_err(io_failure("read the queries in", &directory))?;
    let checked = async { check(Query::all(&texts)).await.map_err(Into::into) };
    let notes = tokio::select! {
        notes = while_space_lasts(&directory, checked) => notes,
        shortage = memory_shortage() => Err(no_room(shortage)),
        () = released(&awaited) => Err(Failure::transient("the drill was cancelled")),
    };
    if let Err(error) = staging.remove() {
        tracing::warn!(%error, "cannot remove the drill's copy yet: the pilot tries again");
    }
    for note in notes? {
        println!("{NOTE}{}", note.replace('\n', " "));
    }
    Ok(())
}

pub(crate) async fn released(lock: &File) {
    while matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)) {
        tokio::time::sleep(POLL_EVERY).await;
    }
}
