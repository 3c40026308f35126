//! Takes several pods down at once, and destroys their data.

use super::WITHIN;
use crate::kubernetes::Request;
use crate::sandbox::manifests::{CLAIM, NAMESPACE};
use crate::sandbox::process::{Signal, runs, signal};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed};
use serde_json::Value;

/// What a member loses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Loss {
    /// The database's files. The pilot keeps its own.
    Data,
    /// Everything on the volume.
    Volume,
    /// The volume and its PVC.
    Claim,
}

/// Kills and deletes those of these pods that run. Their successors start after [`release`], and any other pod starts now.
pub(crate) async fn take_down(stage: &Stage, pods: &[String]) -> Result<(), StoryError> {
    let before = stage.seen();
    stage.sandbox.hold_pods(pods);
    let mut old = stage.sandbox.pods();
    old.retain(|pod| pods.contains(&pod.name) && !pod.processes.is_empty());
    let mut pids: Vec<u32> = old.iter().flat_map(|pod| pod.processes.values().copied()).collect();
    pids.extend(pods.iter().filter_map(|pod| before.database_pid(pod)));
    for pid in &pids {
        signal(*pid, Signal::Kill);
    }
    for pod in &old {
        stage.sandbox.delete_pod(&pod.name, Some(0))?;
    }
    let are_gone = |seen: &Snapshot| {
        let is_listed = seen.pods.iter().any(|pod| old.iter().any(|old| old.uid == pod.uid));
        !is_listed && !pids.iter().copied().any(runs)
    };
    stage.until("the pods' processes to end", WITHIN, are_gone).await.map(drop)
}

/// Destroys the data of a pod that is down.
pub(crate) fn destroy(stage: &Stage, pod: &str, loss: Loss) -> Result<(), StoryError> {
    let claim = format!("{CLAIM}-{pod}");
    let directory = match loss {
        Loss::Data => stage.sandbox.data_directory(pod),
        Loss::Volume | Loss::Claim => stage.sandbox.options().layout.volume(&claim),
    };
    std::fs::remove_dir_all(directory).map_err(failed)
}

/// Deletes a pod's PVC. The StatefulSet creates another when the pod is deleted next.
pub(crate) fn delete_claim(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims/{CLAIM}-{pod}");
    stage.sandbox.ask(Request::delete("admin", &path, Value::Null))?;
    Ok(())
}

pub(crate) fn release(stage: &Stage) {
    stage.sandbox.hold_pods(&[]);
}
