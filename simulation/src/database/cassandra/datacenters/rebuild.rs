//! The steps of a rebuild, as the user of a joined datacenter takes them.

use super::piloted::Piloted;
use super::wait::{Deadline, PATIENCE, retry};
use super::{Outcome, ensure};
use crate::scenario::Snapshot;
use protocol::maintenance::RunState;
use protocol::rebuild::RebuildRecord;
use std::fs;

/// A member that has received this much of a keyspace is in the middle of its streams.
const STREAMED_BYTES: u64 = 1_000_000;

impl Piloted {
    pub(super) fn rebuild_state(&self) -> RebuildRecord {
        self.record().map(|record| record.jobs.rebuild).unwrap_or_default()
    }

    /// Requests the rebuild. It is refused until the pilots have seen the last `ALTER KEYSPACE`.
    pub(super) async fn start_rebuild(&self, source: &str) -> Outcome {
        let command = format!("job start rebuild --from {source}");
        retry("the start of the rebuild", async || self.pilot(&command).await.map(drop)).await
    }

    /// The size of a keyspace's files on a pod's volume.
    pub(super) fn stored_bytes(&self, pod: &str, keyspace: &str) -> u64 {
        let directory = self.sandbox().data_directory(pod).join("data").join(keyspace);
        let tables = fs::read_dir(directory).into_iter().flatten().flatten();
        let files = tables.flat_map(|table| fs::read_dir(table.path()).into_iter().flatten().flatten());
        files.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
    }

    /// Waits until a member receives this keyspace, which no client writes to. Returns its pod.
    pub(super) async fn await_streaming(&self, keyspace: &str) -> Outcome<String> {
        let receiver = |seen: &Snapshot| {
            let pod = seen.pods.iter().find(|pod| self.stored_bytes(&pod.name, keyspace) > STREAMED_BYTES)?;
            Some(pod.name.clone())
        };
        let pod = self.find(&format!("streams of {keyspace}"), PATIENCE, receiver).await?;
        ensure(self.rebuild_state().finished.is_none(), "the rebuild finished before it could be interrupted")?;
        Ok(pod)
    }

    /// Whether the first rebuild has finished. Fails if a pod is ready before that.
    pub(super) async fn is_rebuilt(&self) -> Outcome<bool> {
        // In this order, a rebuild that finishes in between is no failure.
        let ready = self.ready_pods().await;
        let is_finished = self.rebuild_state().finished.is_some();
        ensure(is_finished || ready.is_empty(), format!("{ready:?} are ready before the end of the rebuild"))?;
        Ok(is_finished)
    }

    /// Waits for the end of the first rebuild, and for the pods to become ready.
    pub(super) async fn await_rebuilt(&self) -> Outcome {
        let deadline = Deadline::new("the end of the rebuild", PATIENCE);
        while !self.is_rebuilt().await? {
            deadline.pause().await?;
        }
        self.await_ready().await
    }

    /// Waits for the repair that follows a rebuild without a request.
    pub(super) async fn await_repair_after_rebuild(&self) -> Outcome {
        let is_repaired = |_: &Snapshot| {
            self.record().is_some_and(|record| {
                let has_finished = record.jobs.repair.as_ref().is_some_and(|run| run.state == RunState::Finished);
                has_finished && !record.jobs.rebuild.repair_due
            })
        };
        self.until("the repair after the rebuild", PATIENCE, is_repaired).await
    }
}
