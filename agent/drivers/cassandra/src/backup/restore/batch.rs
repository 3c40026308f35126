//! Hands a batch of downloaded SSTables to Cassandra.

use super::folders::Attempt;
use super::jmx;
use super::jmx::Call;
use super::plan::{Placement, RestorePlan};
use super::share::Sstable;
use crate::backup::schema;
use crate::backup::task::Task;
use driver_core::backup::Result;
use protocol::cause::bad_data;
use std::path::PathBuf;

/// The end of a compressed data file may hold no row, and is then not streamed.
const UNSTREAMED_BYTES: u64 = 64;

/// How many of these sizes fit the limit. The first always does.
pub(super) fn fitting(sizes: impl Iterator<Item = u64>, limit: u64) -> usize {
    let mut sum = 0;
    let fits = |size: &u64| {
        sum += size;
        sum <= limit
    };
    sizes.take_while(fits).count().max(1)
}

pub(super) fn downloads(task: &Task<'_>) -> PathBuf {
    task.workspace.0.join("downloads")
}

/// Hands the downloaded SSTables of a saved member to Cassandra.
pub(super) async fn load_batch(task: &Task<'_>, plan: &RestorePlan, host: &str, batch: &[Sstable<'_>]) -> Result<()> {
    // Members use the same file names.
    let downloads = downloads(task).join(host);
    let mut attempt = Attempt::new(task.workspace);
    let mut calls = Vec::new();
    for sstables in batch.chunk_by(|one, other| one.table == other.table) {
        let keyspace = plan.keyspace_of(sstables[0].table)?;
        let table = schema::split(sstables[0].table).1;
        let files = || sstables.iter().flat_map(|sstable| &sstable.files);
        let paths: Vec<PathBuf> = files().map(|file| downloads.join(&file.path)).collect();
        calls.push(if keyspace.placement == Placement::Streamed {
            let data = files().filter(|file| file.path.ends_with("-Data.db"));
            let least_bytes = data.map(|file| file.size.saturating_sub(UNSTREAMED_BYTES) * keyspace.replicas).sum();
            Call::Stream { folder: attempt.link(&keyspace.staging, table, &paths)?, least_bytes }
        } else {
            let folder = attempt.link_for_import(&keyspace.staging, table, &paths)?;
            Call::Import { keyspace: &keyspace.staging, table, folder, verify: true }
        });
    }
    match jmx::run(task, &calls).await {
        Ok(()) => attempt.finish(),
        // Only a rejection is permanent.
        Err(error) if error.permanent => Err(bad_data(error)),
        Err(error) => Err(error),
    }
}
