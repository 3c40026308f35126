//! The CPU and memory of the database's container.

use super::bytes;
use bootstrap::resource::cpu_request::{database_container, database_status, millicores};
use policies::world::amounts::{Amount, Amounts, Container};
use serde_json::Value;

/// The longest message of the kubelet that is passed on, in characters.
const LONGEST_MESSAGE: usize = 200;

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The database's container, unless a resize would restart it, or leave it with outdated variables.
pub(super) fn resizable(pod: &Value) -> Option<&Value> {
    let container = database_container(pod)?;
    let restarts = items(&container["resizePolicy"]).any(|policy| policy["restartPolicy"] == "RestartContainer");
    let has_copy = items(&container["env"]).any(|variable| variable["valueFrom"]["resourceFieldRef"].is_object());
    (!restarts && !has_copy).then_some(container)
}

/// Reads a container's `resources`. A missing request equals the limit, as the API server has it in a pod.
pub(super) fn amounts(resources: &Value) -> Amounts {
    let amount = |name: &str, parse: fn(&Value) -> Option<u64>| {
        let limit = parse(&resources["limits"][name]);
        Amount { request: parse(&resources["requests"][name]).or(limit), limit }
    };
    Amounts { cpu: amount("cpu", millicores), memory: amount("memory", bytes) }
}

/// The database's container in this pod, if it can be resized.
pub(super) fn container(pod: &Value) -> Option<Container> {
    let spec = resizable(pod)?;
    let status = database_status(pod).unwrap_or(&Value::Null);
    let is_open = |condition: &&Value| {
        let is_about_resize = condition["type"] == "PodResizePending" || condition["type"] == "PodResizeInProgress";
        is_about_resize && condition["status"] == "True"
    };
    let conditions: Vec<&Value> = items(&pod["status"]["conditions"]).filter(is_open).collect();
    let obstacle = conditions.iter().find_map(|condition| {
        let reason = condition["reason"].as_str().filter(|reason| !reason.is_empty())?;
        let message = condition["message"].as_str().unwrap_or_default();
        Some(format!("its kubelet reports {reason} ({message:.LONGEST_MESSAGE$})"))
    });
    Some(Container {
        name: spec["name"].as_str().unwrap_or_default().to_owned(),
        spec: amounts(&spec["resources"]),
        is_running: status["state"]["running"].is_object(),
        status: status["resources"].is_object().then(|| amounts(&status["resources"])),
        is_resizing: !conditions.is_empty(),
        obstacle,
        needs_new_pod: conditions.iter().any(|condition| rules_out_only_resizing(pod, condition)),
    })
}

/// Whether the kubelet will never resize this pod, although its node is large enough.
fn rules_out_only_resizing(pod: &Value, condition: &Value) -> bool {
    // Only the message tells the causes apart: "Node didn't have enough capacity: cpu, requested: ...".
    let lacks_room = condition["message"].as_str().is_none_or(|message| message.contains("enough"));
    let observed = condition["observedGeneration"].as_u64();
    let is_outdated = observed.is_some_and(|observed| Some(observed) < pod["metadata"]["generation"].as_u64());
    condition["reason"] == "Infeasible" && !lacks_room && !is_outdated
}

#[cfg(test)]
mod tests {
    use super::super::pods::template;
    use super::*;
    use serde_json::json;

    fn pod(cpu: &str) -> Value {
        let resources = json!({ "limits": { "cpu": cpu, "memory": "1Gi" } });
        json!({ "spec": { "containers": [{ "name": "db", "command": ["/pilot", "launch"], "resources": resources }] } })
    }

    #[test]
    fn cpu_changes_the_amounts_but_not_the_digest() {
        let [small, large] = ["500m", "1"].map(|cpu| template(&pod(cpu)));
        assert_eq!(small.containers["db"], large.containers["db"]);
        assert_ne!(small.amounts, large.amounts);
    }

    #[test]
    fn infeasible_resize_needs_a_new_pod_unless_the_node_lacks_room() {
        let static_cpu = r#"Resize is infeasible for Guaranteed Pods alongside CPU Manager policy "static""#;
        for (reason, message, observed, expected) in [
            ("Infeasible", static_cpu, 2, true),
            ("Infeasible", static_cpu, 1, false),
            ("Infeasible", "Node didn't have enough capacity: cpu, requested: 9000, capacity: 4000", 2, false),
            ("Deferred", "Node didn't have enough resource: cpu", 2, false),
        ] {
            let mut pod = pod("2");
            pod["metadata"] = json!({ "generation": 2 });
            pod["status"] = json!({ "conditions": [{
                "type": "PodResizePending", "status": "True", "reason": reason, "message": message,
                "observedGeneration": observed,
            }] });
            assert_eq!(container(&pod).unwrap().needs_new_pod, expected, "{message}");
        }
    }

    #[test]
    fn container_that_a_resize_would_restart_is_recreated_instead() {
        let policy = json!([{ "resourceName": "cpu", "restartPolicy": "RestartContainer" }]);
        let variables = json!([{ "name": "CORES", "valueFrom": { "resourceFieldRef": { "resource": "limits.cpu" } } }]);
        for (field, value) in [("resizePolicy", policy), ("env", variables)] {
            let [small, large] = ["500m", "1"].map(|cpu| {
                let mut pod = pod(cpu);
                pod["spec"]["containers"][0][field] = value.clone();
                template(&pod)
            });
            assert_ne!(small.containers["db"], large.containers["db"]);
            assert_eq!(small.amounts, None);
        }
    }
}
