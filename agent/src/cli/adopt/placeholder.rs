//! A PVC that never binds, under the name of one whose volume has moved.
//!
//! If the old manifests are applied again, their pod stays pending. It would otherwise serve clients from a new, empty volume.

use super::object::CLAIM;
use serde_json::{Value, json};

const NO_VOLUME: &str = "moved-by-pilot-adopt";

pub(super) fn new(name: &str) -> Value {
    // It must outlast the upgrade that takes the PVC out of a chart, because a rollback may follow.
    let metadata = json!({ "name": name, "annotations": { "helm.sh/resource-policy": "keep" } });
    let spec = json!({
        "accessModes": ["ReadWriteOnce"],
        "resources": { "requests": { "storage": "1Mi" } },
        "storageClassName": "",
        "volumeName": NO_VOLUME,
    });
    json!({ "apiVersion": "v1", "kind": CLAIM, "metadata": metadata, "spec": spec })
}

pub(super) fn is_one(claim: &Value) -> bool {
    claim["spec"]["volumeName"] == NO_VOLUME
}
