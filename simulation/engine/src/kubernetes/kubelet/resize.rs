//! What a kubelet writes of the CPU and memory in effect, and of a resize that it cannot do.

use serde_json::{Value, json};

use super::super::json::{annotation, list, set};
use super::super::limits::{NO_ROOM, RESIZE, STATIC_CPU};

const PENDING: &str = "PodResizePending";

/// Adds that to `changed`, which is the stored pod with the next status of its containers.
pub(crate) fn report(stored: &Value, changed: &mut Value) {
    let refusal = match annotation(stored, RESIZE) {
        "" => return,
        STATIC_CPU => Some(r#"Resize is infeasible for Guaranteed Pods alongside CPU Manager policy "static""#),
        NO_ROOM => Some("Node didn't have enough capacity: cpu"),
        _ => None,
    };
    let mut is_refused = false;
    for status in changed["status"]["containerStatuses"].as_array_mut().into_iter().flatten() {
        let resources_in = |path: &[&str]| {
            let container = list(stored, path).iter().find(|container| container["name"] == status["name"])?;
            container.get("resources").cloned()
        };
        let wanted = resources_in(&["spec", "containers"]).unwrap_or_else(|| json!({}));
        let kept = resources_in(&["status", "containerStatuses"]).filter(|_| refusal.is_some());
        is_refused |= kept.as_ref().is_some_and(|kept| *kept != wanted);
        set(status, &["resources"], kept.unwrap_or(wanted));
    }
    let mut conditions = list(changed, &["status", "conditions"]).to_vec();
    conditions.retain(|condition| condition["type"] != PENDING);
    if is_refused {
        conditions.push(json!({"type": PENDING, "status": "True", "reason": "Infeasible", "message": refusal}));
    }
    set(changed, &["status", "conditions"], conditions);
}
