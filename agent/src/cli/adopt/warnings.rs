//! What the user should know before approving a plan, besides the injection's notes.

use super::journal::Journal;
use super::object::{DEPLOYMENT, Key, Objects, VOLUME, container, template, text};
use crate::cli::cluster::objects::items;
use serde_json::Value;

const HELM: &str = "meta.helm.sh/";
/// A part of the labels or annotations with which a tool marks its objects, and the tool.
const MANAGERS: [(&str, &str); 3] = [(HELM, "Helm"), ("argocd.argoproj.io/", "Argo CD"), ("fluxcd.io/", "Flux")];

/// Accompanies remedies, of which many edit the pod template.
pub(super) fn before_editing(workload: &Value) -> String {
    let mut warning =
        "Before any edit that restarts the server, take a backup, and check that its data directory is on a PVC."
            .to_owned();
    if workload["kind"] == DEPLOYMENT && workload["spec"]["strategy"]["type"] != "Recreate" {
        warning.push_str(" Also set the Deployment's strategy to Recreate, or two servers run on one volume.");
    }
    warning
}

pub(super) fn of(journal: &Journal, set: &Value, seen: &Objects) -> Vec<String> {
    let mut warnings = Vec::new();
    let workload = Key::of(&journal.original);
    let metadata = journal.original["metadata"].to_string();
    for (_, tool) in MANAGERS.iter().filter(|(mark, _)| metadata.contains(mark)) {
        warnings.push(format!(
            "warning: {tool} manages {workload}, and would restore it: let it apply nothing until it has the new manifests"
        ));
    }
    if metadata.contains(HELM) {
        let flags = "--take-ownership, and with Helm 4 --force-conflicts";
        warnings.push(format!("the first `helm upgrade` with the new manifests needs {flags}"));
    }
    let Some(single) = &journal.single else { return warnings };
    let image = text(&container(set, &journal.container)["image"]);
    if !image.contains('@') && image.rsplit_once(':').is_some_and(|(_, tag)| !tag.contains('.')) {
        warnings.push(format!(
            "warning: the tag of {image} moves, so another node may pull a newer build that converts the data or sorts text \
             differently: first append the @sha256 part of the running pod's `imageID` to the image. {}",
            before_editing(&journal.original)
        ));
    }
    for volume in items(&template(set)["spec"]["volumes"]) {
        if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
            warnings
                .push(format!("warning: all members would share PVC {claim}: remove that volume before you scale out"));
        }
    }
    let Some(volume) = seen.get(VOLUME, text(&single.original_claim["spec"]["volumeName"])) else { return warnings };
    let key = Key::of(volume);
    if volume["metadata"]["annotations"]["pv.kubernetes.io/provisioned-by"].is_null() {
        warnings.push(format!(
            "warning: {key} was created by hand, so each further member may need one too. If its manifest has a `claimRef` \
             or a reclaim policy, write {} and Retain there",
            single.claim
        ));
    }
    if !volume["spec"]["hostPath"].is_null() && volume["spec"]["nodeAffinity"].is_null() {
        warnings.push(format!(
            "warning: {key} is a hostPath without node affinity, so a pod on another node finds no data: if you have several \
             nodes, first give it a `nodeAffinity` for the server's node"
        ));
    }
    warnings
}
