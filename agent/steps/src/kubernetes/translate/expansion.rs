//! What the CSI resizer and the kubelet write into a PVC about its expansion.

use super::bytes;
use policies::world::{Expansion, ExpansionStage};
use serde_json::Value;

/// The longest message of a storage driver that is passed on, in characters.
const LONGEST_MESSAGE: usize = 300;

/// Reads the status of this PVC.
pub fn expansion(claim: &Value) -> Expansion {
    let status = &claim["status"];
    let condition = |kind: &str| {
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        conditions.find(|condition| condition["type"] == kind && condition["status"] == "True")
    };
    let requested = bytes(&claim["spec"]["resources"]["requests"]["storage"]);
    let is_about_request = bytes(&status["allocatedResources"]["storage"]).is_none_or(|tried| Some(tried) == requested);
    // Before Kubernetes 1.31, the final states end in `Failed`.
    let stage = match status["allocatedResourceStatuses"]["storage"].as_str().unwrap_or_default() {
        "ControllerResizeInfeasible" | "ControllerResizeFailed" if is_about_request => ExpansionStage::Infeasible,
        // The driver has yet to try the new size, so its error is about the old one.
        "ControllerResizeInfeasible" | "ControllerResizeFailed" => return Expansion::default(),
        "NodeResizeInfeasible" | "NodeResizeFailed" => ExpansionStage::Infeasible,
        "NodeResizePending" => ExpansionStage::AwaitsNode,
        "" if condition("FileSystemResizePending").is_some() => ExpansionStage::AwaitsNode,
        _ => ExpansionStage::Pending,
    };
    let failure = condition("NodeResizeError").or_else(|| condition("ControllerResizeError"));
    let message = failure.and_then(|condition| condition["message"].as_str());
    Expansion { stage, error: message.map(|text| text.chars().take(LONGEST_MESSAGE).collect()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(status: Value) -> Expansion {
        let mut claim = json!({ "spec": { "resources": { "requests": { "storage": "2Gi" } } } });
        claim["status"] = status;
        expansion(&claim)
    }

    fn refusal_of(size: &str) -> Expansion {
        read(json!({
            "allocatedResources": { "storage": size },
            "allocatedResourceStatuses": { "storage": "ControllerResizeInfeasible" },
            "conditions": [{ "type": "ControllerResizeError", "status": "True", "message": "OutOfRange" }],
        }))
    }

    #[test]
    fn final_error_counts_only_for_the_size_that_is_requested() {
        let refused = Expansion { stage: ExpansionStage::Infeasible, error: Some("OutOfRange".to_owned()) };
        assert_eq!(refusal_of("2048Mi"), refused);
        assert_eq!(refusal_of("3Gi"), Expansion::default());
    }

    #[test]
    fn wait_for_the_node_is_read_from_the_state_or_the_condition() {
        let by_state = json!({ "allocatedResourceStatuses": { "storage": "NodeResizePending" } });
        let by_condition = json!({ "conditions": [{ "type": "FileSystemResizePending", "status": "True" }] });
        for status in [by_state, by_condition] {
            assert_eq!(read(status).stage, ExpansionStage::AwaitsNode);
        }
        assert_eq!(read(json!({})), Expansion::default());
    }
}
