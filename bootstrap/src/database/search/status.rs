//! What a search cluster's CRD adds to the shared status.

use serde_json::{Value, json};

/// Adds `status.search` and the column `Health` to a version of the CRD.
pub(super) fn add_to(version: &mut Value) {
    let (text, count) = (json!({ "type": "string" }), json!({ "type": "integer", "minimum": 0 }));
    let known = json!({ "type": "integer", "minimum": 0, "nullable": true });
    let member = json!({
        "type": "object",
        "properties": {
            "name": text,
            "roles": { "type": "array", "items": text },
            "shards": known,
            "diskPercent": known,
        },
    });
    version["schema"]["openAPIV3Schema"]["properties"]["status"]["properties"]["search"] = json!({
        "type": "object",
        "description": "The cluster's health, as its servers report it.",
        "nullable": true,
        "properties": {
            "health": { "type": "string", "enum": ["green", "yellow", "red", "unknown"] },
            "unassignedShards": count,
            "relocatingShards": count,
            "members": { "type": "array", "items": member },
        },
    });
    if let Some(columns) = version["additionalPrinterColumns"].as_array_mut() {
        // A cluster with pools has no `spec.members`.
        columns[0]["jsonPath"] = json!(".status.members");
        columns[0]["description"] = json!("The number of members");
        let health = json!({
            "name": "Health",
            "type": "string",
            "jsonPath": ".status.search.health",
            "description": "The cluster's health",
        });
        columns.insert(2, health);
    }
}
