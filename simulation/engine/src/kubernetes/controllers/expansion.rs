//! What the CSI resizer and the kubelet write into a claim that they cannot expand.

use serde_json::{Value, json};

use super::super::api::ModelApi;
use super::super::json::{annotation, list, name, namespace, set, text};
use super::super::limits::{EXPANSION, LARGEST_SIZE, NEVER, OFFLINE};
use super::super::resource::KindId;
use super::super::validation::quantity;

const OUT_OF_RANGE: &str = "rpc error: code = OutOfRange desc = the size exceeds the limit of this volume type";
const AWAITS_POD: &str = "Waiting for user to (re-)start a pod to finish file system resize of volume on node.";

/// The status of this claim, if it does not get the size that it requests now.
pub(super) fn unfinished(api: &ModelApi, claim: &Value) -> Option<Value> {
    let requested = text(claim, &["spec", "resources", "requests", "storage"]);
    let largest = quantity(annotation(claim, LARGEST_SIZE));
    let (state, condition, message) = match annotation(claim, EXPANSION) {
        _ if largest.is_some() && quantity(requested) > largest => {
            ("ControllerResizeInfeasible", "ControllerResizeError", OUT_OF_RANGE)
        }
        OFFLINE if is_mounted(api, claim) => ("NodeResizePending", "FileSystemResizePending", AWAITS_POD),
        NEVER => ("ControllerResizeInProgress", "Resizing", ""),
        _ => return None,
    };
    let mut status = claim["status"].clone();
    set(&mut status, &["allocatedResources", "storage"], requested);
    set(&mut status, &["allocatedResourceStatuses", "storage"], state);
    set(&mut status, &["conditions"], json!([{"type": condition, "status": "True", "message": message}]));
    Some(status)
}

fn is_mounted(api: &ModelApi, claim: &Value) -> bool {
    let is_of_claim = |volume: &Value| text(volume, &["persistentVolumeClaim", "claimName"]) == name(claim);
    api.store().list(KindId::PODS, Some(namespace(claim))).any(|pod| {
        text(pod, &["status", "phase"]) == "Running" && list(pod, &["spec", "volumes"]).iter().any(is_of_claim)
    })
}
