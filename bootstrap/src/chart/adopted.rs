//! The schema of the value `adopted`, which `pilot adopt --values` writes.

use crate::database::Profile;
use serde_json::{Value, json};

const LABEL: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";

/// The property, for the databases whose adopted servers can move to the chart.
pub(super) fn property(profile: &Profile) -> Option<(String, Value)> {
    let text =
        |description: &str, pattern: &str| json!({ "description": description, "type": "string", "pattern": pattern });
    let schema = json!({
        "description": "The layout of an adopted server, from `pilot adopt --values`. Only `services` may change.",
        "type": "object",
        "additionalProperties": false,
        "required": ["selector", "serviceName", "domain", "claimTemplate", "mountPath", "directory"],
        "properties": {
            "selector": {
                "description": "The labels that select the pods and PVCs.",
                "type": "object",
                "minProperties": 1,
                "additionalProperties": { "type": "string" },
            },
            "serviceName": text("The headless Service that names the members.", LABEL),
            "domain": text("What follows the pod's name in a member's host.", "^[-a-z0-9.]+$"),
            "claimTemplate": text("The name of the volumeClaimTemplate.", LABEL),
            "mountPath": text("Where the PVC is mounted.", "^/[-A-Za-z0-9_./]+$"),
            "subPath": text("The part of the PVC that is mounted.", "^[^/]"),
            "directory": text("The data directory within the mount. Empty if it was adopted at the root.", "^[-A-Za-z0-9_./]*$"),
            "services": {
                "description": "Your own Services, for which a generated certificate is also valid.",
                "type": "array",
                "items": { "type": "string", "pattern": LABEL },
            },
        },
    });
    profile.security.has_users.then(|| ("adopted".to_owned(), schema))
}
