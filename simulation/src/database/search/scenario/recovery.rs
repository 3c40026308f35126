//! Lost and foreign volumes.

use super::{HELD_FOR, PINNED, await_clean, await_condition, condition, delete, last_pod, pin};
use crate::sandbox::client::RowWriter;
use crate::sandbox::engine::get;
use crate::scenario::sandbox::replacement::{approve, lose_volume};
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, must};
use crate::scenario::steps as shared;
use policies::database::search::conditions::{FOREIGN_VOLUME, SHARDS_UNAVAILABLE};
use std::time::Instant;

/// A member loses its volume. Every shard has another copy, so it is replaced without approval.
///
/// # Errors
/// If it is not, or another server restarts.
pub async fn lost_volume_with_replicas(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (before, begun) = (stage.seen(), Instant::now());
    lose(stage, &last_pod(&before)).await?;
    await_replacement(stage, &before).await?;
    await_clean(stage).await?;
    stage.evidence.step("volume lost, with replicas", begun.elapsed(), None, "replaced without approval; green again");
    Ok(())
}

/// A member loses its volume, and with it an index without replicas. The pilots name that index and wait for approval.
///
/// # Errors
/// If the member starts without approval, or a pilot reports the cluster as green.
pub async fn lost_volume_without_replicas(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (before, begun) = (stage.seen(), Instant::now());
    let pod = last_pod(&before);
    pin(stage, &pod).await?;
    lose(stage, &pod).await?;
    let message = await_condition(stage, SHARDS_UNAVAILABLE, PINNED).await?;
    let awaited = |seen: &Snapshot| Some(seen.record.as_ref()?.awaited().next()?.1.operation.to_string());
    let operation = awaited(&stage.until("a request for approval", PATIENCE, |seen| awaited(seen).is_some()).await?);
    stage.watch_for(HELD_FOR, |seen| must(seen.database_pid(&pod).is_none(), "it started without approval")).await?;
    for other in before.pods.iter().filter(|other| other.name != pod) {
        let metrics = get(other.address, "/metrics").await.unwrap_or_default();
        must(
            metrics.contains("search_cluster_health{status=\"red\"} 1"),
            format!("{} does not report red", other.name),
        )?;
    }
    approve(stage, &pod, &operation.unwrap_or_default())?;
    await_replacement(stage, &before).await?;
    must(condition(&stage.seen(), SHARDS_UNAVAILABLE).is_some(), "the lost index is no longer reported")?;
    delete(stage, PINNED).await?;
    await_clean(stage).await?;
    stage.evidence.step("volume lost, without replicas", begun.elapsed(), None, message);
    Ok(())
}

/// Writes may pause while the other nodes notice that one was killed.
async fn lose(stage: &mut Stage, pod: &str) -> Result<(), StoryError> {
    let at = stage.writer.as_ref().map(RowWriter::elapsed).unwrap_or_default();
    lose_volume(stage, pod).await?;
    stage.excuse_since(at, PATIENCE).await
}

async fn await_replacement(stage: &Stage, before: &Snapshot) -> Result<(), StoryError> {
    let pod = last_pod(before);
    let lost = before.identity(&pod).unwrap_or_default();
    let is_replaced = |seen: &Snapshot| seen.is_settled(before.pods.len()) && shared::is_retired(seen, &lost);
    stage.until("the replacement", PATIENCE, is_replaced).await?.must_run(&before.pids_but(&pod), "by the replacement")
}

/// A volume that records another cluster's UUID is not started, and a condition names both UUIDs.
///
/// # Errors
/// If its server starts.
pub async fn foreign_volume(stage: &mut Stage) -> Result<(), StoryError> {
    const FOREIGN: &str = "another-cluster-uuid";
    await_clean(stage).await?;
    let before = stage.seen();
    let pod = last_pod(&before);
    let options = stage.sandbox.options();
    let volume = options.layout.volume(&format!("data-{pod}")).join(options.database.entry().name);
    let note = volume.join("search-cluster-uuid");
    let own = std::fs::read_to_string(&note).map_err(|error| error.to_string())?;
    std::fs::write(&note, FOREIGN).map_err(|error| error.to_string())?;
    stage.sandbox.delete_pod(&pod, None)?;
    let message = await_condition(stage, FOREIGN_VOLUME, FOREIGN).await?;
    must(message.contains(own.trim()), format!("the condition lacks the cluster's own UUID: {message}"))?;
    stage.watch_for(HELD_FOR, |seen| must(seen.database_pid(&pod).is_none(), "it started on foreign data")).await?;
    std::fs::write(&note, own).map_err(|error| error.to_string())?;
    let is_back = |seen: &Snapshot| seen.is_settled(before.pods.len()) && condition(seen, FOREIGN_VOLUME).is_none();
    stage.until("the member to return", PATIENCE, is_back).await?;
    stage.evidence.fact("volume of another cluster", message, true);
    Ok(())
}
