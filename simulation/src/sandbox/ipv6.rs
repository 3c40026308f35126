//! The short tour of `sandbox ipv6`, whose pods have only IPv6 addresses. `.ci/ipv6` prepares its network.

use super::chapters::{self, Chapter};
use super::client::RowWriter;
use super::routing::Routing;
use super::running::Running;
use crate::scenario::rows;
use crate::scenario::sandbox::{PATIENCE, Stage, StoryError, failed, must, steps};
use std::time::{Duration, Instant};

pub(super) const CHAPTERS: &[Chapter] = &[
    Chapter { title: "create a cluster on IPv6 addresses", run: |running| Box::pin(form(&mut running.stage)) },
    Chapter { title: "write numbered rows", run: |running| Box::pin(write(running)) },
    Chapter { title: "kill -9 the primary, or the first member", run: |running| Box::pin(kill(&mut running.stage)) },
    Chapter { title: "recreate a pod at a new address", run: |running| Box::pin(recreate(&mut running.stage)) },
    Chapter { title: "read back every acknowledged row", run: |running| Box::pin(read_back(&mut running.stage)) },
    chapters::RESTORE,
];

async fn form(stage: &mut Stage) -> Result<(), StoryError> {
    let members = stage.sandbox.options().replicas as usize;
    steps::form(stage, members).await?;
    for pod in stage.sandbox.pods() {
        stage.evidence.fact(&format!("address of {}", pod.name), pod.address.to_string(), pod.address.is_ipv6());
    }
    Ok(())
}

async fn write(running: &mut Running) -> Result<(), StoryError> {
    let stage = &mut running.stage;
    let options = stage.sandbox.options();
    let mut settings = stage.sandbox.database().writer_settings(&options.layout).map_err(failed)?;
    settings.replication = settings.replication.min(options.replicas);
    settings.rows_per_second = 10;
    stage.start_writing(settings);
    running.rows.send_replace(stage.writer.as_ref().map(RowWriter::count));
    steps::first_rows(stage).await
}

async fn kill(stage: &mut Stage) -> Result<(), StoryError> {
    let victim = Routing::of(&stage.sandbox).primary().unwrap_or_else(|| stage.pod_name(0));
    steps::kill_database(stage, &victim).await?;
    await_writes(stage).await
}

async fn recreate(stage: &mut Stage) -> Result<(), StoryError> {
    let before = stage.seen();
    let old = stage.pod(&stage.pod_name(1))?;
    let begun = Instant::now();
    stage.sandbox.delete_pod(&old.name, None)?;
    let after = stage
        .until("the new pod to serve", PATIENCE, |seen| {
            seen.is_settled(before.pods.len()) && seen.pods.iter().all(|pod| pod.address != old.address)
        })
        .await?;
    must(after.identity(&old.name) == before.identity(&old.name), format!("{} has another host ID", old.name))?;
    let moved = format!("from {} to {}", old.address, stage.pod(&old.name)?.address);
    stage.evidence.step(&format!("recreate {}", old.name), begun.elapsed(), None, moved);
    await_writes(stage).await
}

/// Pauses are not judged, because two members take no writes while one is down.
async fn await_writes(stage: &mut Stage) -> Result<(), StoryError> {
    stage.excuse_since(Duration::ZERO, PATIENCE).await
}

async fn read_back(stage: &mut Stage) -> Result<(), StoryError> {
    let writer = stage.writer.as_mut().ok_or_else(|| failed("nothing was written"))?;
    writer.stop().await;
    must(rows::read_back(writer, "read back", &mut stage.evidence).await?, "acknowledged rows are missing")
}
