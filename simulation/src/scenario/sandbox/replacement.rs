//! The story of a member whose volume is lost.

use super::{PATIENCE, Stage, StoryError, audit, must};
use crate::kubernetes::{PatchKind, Request};
use crate::sandbox::client::RowWriter;
use crate::sandbox::manifests::NAMESPACE;
use crate::sandbox::process_tree;
use policies::assess::approval::APPROVE;
use policies::plan::record::DATA_LOST;
use protocol::database::DatabasePhase;
use serde_json::json;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// So long nothing may be started on the empty volume before it is approved.
const HELD_FOR: Duration = Duration::from_secs(10);

/// The volume and the claim of a member are lost; what the record says is done, and a new member takes its part over.
///
/// # Errors
/// When anything starts before it is approved, or another member is touched, or the lost one does not stay out.
pub async fn lost_volume(stage: &mut Stage) -> Result<(), StoryError> {
    let pod: &str = &stage.pod_name(2);
    let before = stage.until("three members", PATIENCE, |s| s.is_settled(3)).await?;
    let lost = before.identity(pod).ok_or_else(|| StoryError::Wrong(format!("{pod} has no identity")))?;
    let pids = before.pids_but(pod);
    let since = audit::next(stage);
    let at = stage.writer.as_ref().map(RowWriter::elapsed).unwrap_or_default();
    let volume = lose_volume(stage, pod).await?;
    let begun = Instant::now();
    let told = |s: &super::Snapshot| {
        let record = s.record.as_ref()?;
        record.awaited().next().map(|(condition, approval)| (condition.message.clone(), approval.operation.to_string()))
    };
    let seen = stage.until("the loss told in the record", PATIENCE, |s| told(s).is_some()).await?;
    let (message, operation) = told(&seen).unwrap_or_default();
    let after = begun.elapsed();
    stage.say(message);
    stage
        .watch_for(HELD_FOR, |s| {
            let held = s.phase(pod).is_none_or(|p| matches!(p, DatabasePhase::Held | DatabasePhase::Unknown));
            must(held, format!("{pod} is {:?} on an empty volume, and nobody has approved it", s.phase(pod)))
        })
        .await?;
    let approved = Instant::now();
    approve(stage, pod, &operation)?;
    let seen = stage
        .until("three members again, one of them new", PATIENCE, |s| {
            s.is_settled(3) && s.identity(pod).is_some_and(|new| new != lost)
        })
        .await?;
    let took = approved.elapsed();
    seen.must_run(&pids, "while another member was replaced")?;
    let record = seen.record.as_ref().ok_or_else(|| StoryError::Wrong("the record is gone".to_owned()))?;
    let retired = record.retired.iter().find(|(identity, _)| identity.as_str() == lost);
    must(
        retired.is_some_and(|(_, retirement)| retirement.operation.as_str() == operation),
        format!("{lost} is not retired by {operation}: {:?}", record.retired),
    )?;
    must(record.condition(DATA_LOST).is_none(), "the loss is told still")?;
    let writes = audit::record_writes(stage, since)?;
    must(audit::retirements(&writes, &lost) == 1, format!("{lost} was not retired once"))?;
    let database = stage.sandbox.database();
    must(
        !database.stored_tables(&volume.join(database.entry().name)).is_empty(),
        format!("{pod} holds no row of the client"),
    )?;
    stage.excuse_since(at, PATIENCE).await?;
    stage.evidence.step(
        "a member's volume and claim lost, its replacement approved",
        took,
        None,
        format!(
            "the others repaired by their pilots before; told {:.1} s after its pod was back, nothing started before the approval; another host id, the lost one \
             retired and in no ring, no other database restarted",
            after.as_secs_f64()
        ),
    );
    Ok(())
}

/// Kills a pod, deletes its PVC and its data, and lets the StatefulSet recreate both. Returns the folder of the volume.
pub(crate) async fn lose_volume(stage: &Stage, pod: &str) -> Result<PathBuf, StoryError> {
    let volume = stage.sandbox.options().layout.volume(&format!("data-{pod}"));
    let view = stage.pod(pod)?;
    let database = stage.seen().database_pid(pod);
    stage.sandbox.hold_pods(&[pod.to_owned()]);
    process_tree::kill(view.processes.values().copied().chain(database));
    stage.sandbox.ask(Request::delete("admin", &claim_path(pod), json!(null)))?;
    stage.sandbox.delete_pod(pod, Some(0))?;
    stage
        .until("the pod's processes gone", PATIENCE, |s| {
            s.pods.iter().all(|p| p.name != pod || (p.uid != view.uid && p.processes.is_empty()))
        })
        .await?;
    // A mount point is emptied, and stays.
    if let Err(error) = std::fs::remove_dir_all(&volume)
        && error.kind() != std::io::ErrorKind::ResourceBusy
    {
        return Err(StoryError::Wrong(format!("{} stays: {error}", volume.display())));
    }
    stage.sandbox.hold_pods(&[]);
    Ok(volume)
}

/// Approves an operation by annotating the pod's PVC.
pub(crate) fn approve(stage: &Stage, pod: &str, operation: &str) -> Result<(), StoryError> {
    let body = json!({ "metadata": { "annotations": { APPROVE: operation } } });
    stage.sandbox.ask(Request::patch("admin", &claim_path(pod), PatchKind::Merge, body))?;
    Ok(())
}

fn claim_path(pod: &str) -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims/data-{pod}")
}
