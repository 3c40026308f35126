//! The writing client. A scenario that interrupts the cluster's history stops it, and starts another with keys of its own.

use super::{admin, contacts, eventually};
use crate::database::etcd::client::connect;
use crate::database::etcd::gateway::PATIENT;
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, rows, steps};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

/// Keys that a client has had acknowledged.
pub(super) struct Written {
    pub(super) directory: String,
    pub(super) numbers: BTreeSet<u64>,
}

impl Written {
    /// What the running client has written into this directory so far.
    pub(super) fn so_far(stage: &Stage, directory: String) -> Self {
        Self { directory, numbers: stage.writer.as_ref().map(RowWriter::numbers).unwrap_or_default() }
    }

    /// Checks that a linearizable read through these members finds every key.
    pub(super) async fn check_on(&self, stage: &Stage, members: &[SocketAddr]) -> Result<(), StoryError> {
        let settings = WriterSettings { keyspace: self.directory.clone(), ..admin(stage)? };
        let found = eventually(async || {
            let client = connect(members, &settings, PATIENT).await.map_err(failed)?;
            client.read_all().await.map_err(failed)
        })
        .await?;
        let (all, missing) = (self.numbers.len(), self.numbers.difference(&found).count());
        must(all > 0 && missing == 0, format!("{missing} of {all} acknowledged keys are missing"))
    }

    pub(super) async fn check(&self, stage: &Stage) -> Result<(), StoryError> {
        self.check_on(stage, &contacts(stage)).await
    }
}

/// Replaces the client with a new one, and returns the directory of its keys.
pub(super) async fn start(stage: &mut Stage) -> Result<String, StoryError> {
    stop(stage).await?;
    let directory = format!("rows-{:08x}", rand::random::<u32>());
    let settings = WriterSettings { keyspace: directory.clone(), ..admin(stage)? };
    stage.start_writing(settings);
    Ok(directory)
}

/// As [`start`], and waits for its first keys.
pub(super) async fn write(stage: &mut Stage) -> Result<(), StoryError> {
    start(stage).await?;
    steps::first_rows(stage).await
}

/// Stops the client, if there is one, and reads back its keys.
pub(super) async fn stop(stage: &mut Stage) -> Result<(), StoryError> {
    let checked = rows::all_rows(stage).await;
    stage.writer = None;
    stage.excused.clear();
    checked
}

/// The time on the client's clock, for `Stage::excuse_since`.
pub(super) fn clock(stage: &Stage) -> Duration {
    stage.writer.as_ref().map(RowWriter::elapsed).unwrap_or_default()
}
