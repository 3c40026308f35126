//! The values that fit the chart to a deployment tool and a platform. No cluster resource has them.

use serde_json::{Value, json};

pub(super) fn properties() -> [(&'static str, Value); 4] {
    let wait = json!({
        "description": "How long a hook waits until the database serves with these values, such as 4m. Helm's --timeout must be longer.",
        "type": "string",
        "pattern": "^([0-9]{1,5}[hms]){1,3}$",
    });
    let helper_labels = json!({
        "description": "Labels for the pods of the pooler and the Jobs.",
        "type": "object",
        "additionalProperties": { "type": "string" },
    });
    let resize_in_place = json!({
        "description": "Whether the pilots may change the CPU and memory of running pods. Granting that takes more than the role `admin`.",
        "type": "boolean",
    });
    [("resizeInPlace", resize_in_place), ("wait", wait), ("helperLabels", helper_labels), ("egress", egress())]
}

fn egress() -> Value {
    json!({
        "description": "Creates NetworkPolicies for outgoing traffic, which deny all that they do not list.",
        "type": "object",
        "additionalProperties": false,
        "required": ["apiServer"],
        "properties": {
            "apiServer": {
                "description": "The address ranges of the Kubernetes API server's endpoints.",
                "type": "array",
                "minItems": 1,
                "items": { "type": "string", "pattern": "^[0-9a-fA-F.:]+/[0-9]{1,3}$" },
            },
            "rules": {
                "description": "Further egress rules of the members, for example to the backup store.",
                "type": "array",
                "items": {
                    "type": "object",
                    "additionalProperties": false,
                    "properties": { "to": { "type": "array" }, "ports": { "type": "array" } },
                },
            },
        },
    })
}
