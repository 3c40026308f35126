//! Takes several pods down at once, and destroys their data.

use super::WITHIN;
use crate::kubernetes::Request;
use crate::sandbox::manifests::{CLAIM, NAMESPACE};
use crate::sandbox::process::runs;
use crate::sandbox::process_tree;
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
    process_tree::kill(pids.iter().copied());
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

/// The launcher's child in this pod.
pub(crate) fn server_process(seen: &Snapshot, pod: &str) -> Result<u32, StoryError> {
    seen.database_pid(pod).ok_or_else(|| failed(format!("{pod} runs no server")))
}

/// Sends SIGKILL to the servers of all pods in this snapshot at once, and waits until their pilots have noticed.
pub(crate) async fn kill_servers(stage: &mut Stage, before: &Snapshot) -> Result<(), StoryError> {
    for pod in &before.pods {
        process_tree::kill([server_process(before, &pod.name)?]);
        stage.killed += 1;
    }
    let have_ended =
        |seen: &Snapshot| before.pods.iter().all(|pod| seen.database_pid(&pod.name) != before.database_pid(&pod.name));
    stage.until("the servers' exits", WITHIN, have_ended).await.map(drop)
}
