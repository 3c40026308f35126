//! The loss of a majority's data.

use super::faults::{self, Loss};
use super::keys::{self, Written};
use super::{admin, await_clean, await_no_condition, revision};
use crate::database::etcd::ENTRY;
use crate::database::etcd::gateway::{Gateway, RANGE, below, number};
use crate::sandbox::client::RowWriter;
use crate::scenario::sandbox::voters::recovery::approve_recovery;
use crate::scenario::sandbox::{Stage, StoryError, must, steps};
use policies::plan::record::DATA_LOST;
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;

const PROBE_EVERY: Duration = Duration::from_millis(200);

/// Two of three members lose their data while the third is down. The founder is one of the two.
pub(super) async fn two_of_three(stage: &mut Stage, loss: Loss) -> Result<(), StoryError> {
    let wiped = [0, 2].map(|ordinal| stage.pod_name(ordinal));
    let survivor = stage.pod_name(1);
    recover(stage, loss, &wiped, &survivor, None).await
}

/// Three of five members lose their data. Of the two survivors, the first has missed the last writes.
pub(super) async fn three_of_five(stage: &mut Stage) -> Result<(), StoryError> {
    let wiped = [0, 2, 4].map(|ordinal| stage.pod_name(ordinal));
    let (behind, best) = (stage.pod_name(1), stage.pod_name(3));
    recover(stage, Loss::Volume, &wiped, &best, Some(behind)).await
}

async fn recover(
    stage: &mut Stage,
    loss: Loss,
    wiped: &[String],
    best: &str,
    behind: Option<String>,
) -> Result<(), StoryError> {
    let before = await_clean(stage).await?;
    let old_revision = revision(stage).await?;
    keys::stop(stage).await?;
    faults::take_down(stage, behind.as_slice()).await?;
    let written = write_through(stage, best).await?;

    for pod in wiped.iter().filter(|_| loss == Loss::Claim) {
        faults::delete_claim(stage, pod)?;
    }
    let all: Vec<String> = before.pods.iter().map(|pod| pod.name.clone()).collect();
    faults::take_down(stage, &all).await?;
    for pod in wiped {
        faults::destroy(stage, pod, loss)?;
    }
    // From here on, a client tries to write.
    keys::start(stage).await?;
    let (operation, begun) = tokio::select! {
        approved = approve_recovery(stage, &before, wiped, best) => approved?,
        error = watch_for_missing_keys(stage, &written) => return Err(error),
    };

    await_no_condition(stage, DATA_LOST).await?;
    await_clean(stage).await?;
    written.check(stage).await?;
    // Every write since the first look has added one revision, so only a bump leads beyond all of them.
    let writes = written.numbers.len() as u64 + stage.writer.as_ref().map_or(0, RowWriter::tried);
    let new_revision = revision(stage).await?;
    let revisions = format!("the revision went from {old_revision} to {new_revision}");
    must(new_revision > old_revision + 10 * writes, format!("{revisions}, with {writes} writes: it was not bumped"))?;
    steps::first_rows(stage).await?;
    let step = format!("{} of {} members wiped ({loss:?})", wiped.len(), all.len());
    let seen = format!("{operation} approved; all {} keys kept; {revisions}", written.numbers.len());
    stage.evidence.step(&step, begun.elapsed(), None, seen);
    Ok(())
}

/// Writes keys, and makes sure that this member has them all.
async fn write_through(stage: &mut Stage, pod: &str) -> Result<Written, StoryError> {
    let written = keys::write_some(stage).await?;
    written.check_on(stage, &[SocketAddr::new(stage.pod(pod)?.address, ENTRY.client_port)]).await?;
    Ok(written)
}

/// Returns only if a member serves a keyspace without the written keys.
async fn watch_for_missing_keys(stage: &Stage, written: &Written) -> StoryError {
    let settings = match admin(stage) {
        Ok(settings) => settings,
        Err(error) => return error,
    };
    let mut range = below(&written.directory);
    range["count_only"] = json!(true);
    loop {
        tokio::time::sleep(PROBE_EVERY).await;
        for pod in stage.sandbox.pods() {
            let member = SocketAddr::new(pod.address, ENTRY.client_port);
            let Ok(answer) = Gateway::new(&[member], &settings).ask_once(RANGE, &range, PROBE_EVERY).await else {
                continue;
            };
            let (found, all) = (number(&answer["count"]), written.numbers.len() as u64);
            if found < all {
                return StoryError::Wrong(format!("{} served {found} of {all} acknowledged keys", pod.name));
            }
        }
    }
}
