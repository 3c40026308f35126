//! The writing client. A scenario that interrupts the cluster's history stops it, and starts another with rows of its own.

use super::{WITHIN, admin, contacts, eventually};
use crate::sandbox::client::RowWriter;
use crate::scenario::sandbox::{Stage, StoryError, failed, must, rows, steps};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

const READ_WITHIN: Duration = Duration::from_secs(30);

/// Rows that a client has had acknowledged.
pub(crate) struct Written {
    pub(crate) directory: String,
    pub(crate) numbers: BTreeSet<u64>,
}

impl Written {
    /// What the running client has written into this directory so far.
    pub(crate) fn so_far(stage: &Stage, directory: String) -> Self {
        Self { directory, numbers: stage.writer.as_ref().map(RowWriter::numbers).unwrap_or_default() }
    }

    /// Checks that a linearizable read through these members finds every row.
    pub(crate) async fn check_on(&self, stage: &Stage, members: &[SocketAddr]) -> Result<(), StoryError> {
        self.check_through(stage, || members.to_vec()).await
    }

    /// Looks the members up for each attempt, because some pods may not exist yet.
    pub(crate) async fn check(&self, stage: &Stage) -> Result<(), StoryError> {
        self.check_through(stage, || contacts(stage)).await
    }

    async fn check_through(&self, stage: &Stage, members: impl Fn() -> Vec<SocketAddr>) -> Result<(), StoryError> {
        let settings = admin(stage)?.named(&self.directory);
        let connect = stage.sandbox.database().entry().connect;
        let found = eventually(async || {
            let client = connect(&members(), &settings, READ_WITHIN).await.map_err(failed)?;
            client.read_all().await.map_err(failed)
        })
        .await?;
        let (all, missing) = (self.numbers.len(), self.numbers.difference(&found).count());
        must(all > 0 && missing == 0, format!("{missing} of {all} acknowledged rows are missing"))
    }
}

/// Replaces the client with a new one, and returns the directory of its rows.
pub(crate) async fn start(stage: &mut Stage) -> Result<String, StoryError> {
    stop(stage).await?;
    let directory = format!("rows-{:08x}", rand::random::<u32>());
    let settings = admin(stage)?.named(&directory);
    stage.start_writing(settings);
    Ok(directory)
}

/// As [`start`], and waits for its first rows.
pub(crate) async fn write(stage: &mut Stage) -> Result<(), StoryError> {
    start(stage).await?;
    steps::first_rows(stage).await
}

/// Lets a new client write its first rows, and stops it.
pub(crate) async fn write_some(stage: &mut Stage) -> Result<Written, StoryError> {
    let directory = start(stage).await?;
    steps::first_rows(stage).await?;
    let written = Written::so_far(stage, directory);
    stop(stage).await?;
    Ok(written)
}

/// Stops the client, if there is one, and reads back its rows.
pub(crate) async fn stop(stage: &mut Stage) -> Result<(), StoryError> {
    let checked = rows::all_rows(stage).await;
    stage.writer = None;
    stage.excused.clear();
    checked
}

/// The time on the client's clock, for `Stage::excuse_since`.
pub(crate) fn clock(stage: &Stage) -> Duration {
    stage.writer.as_ref().map(RowWriter::elapsed).unwrap_or_default()
}

/// Runs a scenario in which writes may pause, because an election takes seconds or the cluster is down.
pub(crate) async fn with_pause(
    stage: &mut Stage,
    scenario: impl AsyncFnOnce(&mut Stage) -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    let from = clock(stage);
    scenario(stage).await?;
    stage.excuse_since(from, WITHIN).await
}
