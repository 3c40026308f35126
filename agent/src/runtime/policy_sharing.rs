//! Passes the last accepted policy to new members while the policy file is invalid.
//!
//! The defaults are no substitute: their retention, for example, could delete backups that the user wants to keep. So a pilot that
//! rejects the file puts the policy in effect on its pod. The label names the cluster and the rejected file, so that a leftover from
//! an earlier mistake is not used.

use super::policy_file::Rejection;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::json;
use sha2::{Digest, Sha256};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const REJECTED_LABEL: &str = "pilotmesh.io/rejected-policy";
const ACCEPTED_ANNOTATION: &str = "pilotmesh.io/accepted-policy";
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_secs(10);

fn label(cluster: &str, rejected: &str) -> String {
    let digest = Sha256::digest(format!("{cluster}\n{rejected}"));
    hex::encode(&digest[..16])
}

/// The policy in effect on a peer that has rejected the same file.
pub(super) async fn from_peers(pods: &kube::Api<Pod>, cluster: &str, rejected: &str) -> Option<String> {
    let selection = ListParams::default().labels(&format!("{REJECTED_LABEL}={}", label(cluster, rejected))).limit(1);
    let listed = timeout(CALL_TIMEOUT, pods.list(&selection)).await;
    let Ok(Ok(peers)) = listed else {
        tracing::warn!(?listed, "cannot ask the other members for their policy");
        return None;
    };
    peers.items.into_iter().find_map(|pod| pod.metadata.annotations?.remove(ACCEPTED_ANNOTATION))
}

/// Keeps the policy in effect on this pod for as long as the file is rejected.
pub(super) async fn offer(
    pods: kube::Api<Pod>,
    pod: String,
    cluster: String,
    mut rejections: watch::Receiver<Option<Rejection>>,
) {
    if rejections.wait_for(Option::is_some).await.is_err() {
        return;
    }
    let options = PatchParams::default();
    loop {
        let rejection = rejections.borrow_and_update().clone();
        let rejected = rejection.as_ref().map(|rejection| label(&cluster, &rejection.rejected));
        let accepted = rejection.map(|rejection| rejection.accepted);
        let metadata =
            json!({ "labels": { REJECTED_LABEL: rejected }, "annotations": { ACCEPTED_ANNOTATION: accepted } });
        let patch = Patch::Merge(json!({ "metadata": metadata }));
        let result = timeout(CALL_TIMEOUT, pods.patch(&pod, &options, &patch)).await;
        let has_failed = !matches!(result, Ok(Ok(_)));
        if has_failed {
            tracing::warn!(?result, "cannot update the pod's annotation {ACCEPTED_ANNOTATION}");
        }
        tokio::select! {
            changed = rejections.changed() => if changed.is_err() { return },
            () = sleep(RETRY), if has_failed => {}
        }
    }
}
