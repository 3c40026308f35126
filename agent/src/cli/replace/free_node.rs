//! Whether the new pod of a replaced member will find a node.
//!
//! Its old PVC ties the pod to its old node. With a new one, a pending pod takes any node that a restarting member leaves, and a
//! member with a local volume can start nowhere else.

use crate::cli::cluster::objects::{self, items, name_of};
use crate::cli::cluster::{self, Cluster};
use anyhow::ensure;
use protocol::id::PilotName;
use serde_json::Value;

const HOSTNAME: &str = "kubernetes.io/hostname";

/// Refuses if each member needs a node of its own, and none is left for this one.
pub(super) async fn check(cluster: &Cluster, member: &PilotName) -> anyhow::Result<()> {
    let Some(set) = cluster.sets.iter().find(|set| cluster::owns(set, member.as_str())) else { return Ok(()) };
    let spec = &set["spec"]["template"]["spec"];
    if !needs_own_node(spec) {
        return Ok(());
    }
    // A namespace's administrator may not read nodes.
    let Ok(nodes) = objects::list(&cluster.client, "/api/v1/nodes").await else {
        eprintln!("warning: cannot list the nodes. Make sure that the new pod of {member} has one without a member");
        return Ok(());
    };
    let pods = cluster.pods().await?;
    let others = pods.iter().filter(|pod| name_of(pod) != member.as_str());
    let taken: Vec<&str> = others.filter_map(|pod| pod["spec"]["nodeName"].as_str()).collect();
    ensure!(
        nodes.iter().any(|node| !taken.contains(&name_of(node)) && accepts(node, spec)),
        "no node is free for the new pod of {member}, so nothing was deleted. That pod would stay pending, and could take \
         the node of a member that restarts. Add a node, and run this command again. If a node autoscaler adds one, pass \
         --expect-node"
    );
    Ok(())
}

fn needs_own_node(spec: &Value) -> bool {
    let terms = &spec["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    items(terms).any(|term| term["topologyKey"] == HOSTNAME)
}

/// Whether the scheduler may put a pod with this spec on the node, if that has the room.
fn accepts(node: &Value, spec: &Value) -> bool {
    let labels = &node["metadata"]["labels"];
    let mut selector = spec["nodeSelector"].as_object().into_iter().flatten();
    let mut taints = items(&node["spec"]["taints"]).filter(|taint| taint["effect"] != "PreferNoSchedule");
    let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let fulfils = |term: &Value| items(&term["matchExpressions"]).all(|expression| holds(expression, labels));
    cluster::is_ready(node)
        && node["spec"]["unschedulable"] != true
        && selector.all(|(key, value)| labels[key] == *value)
        && taints.all(|taint| items(&spec["tolerations"]).any(|toleration| tolerates(toleration, taint)))
        && (required.is_null() || items(&required["nodeSelectorTerms"]).any(fulfils))
}

fn holds(expression: &Value, labels: &Value) -> bool {
    let label = &labels[expression["key"].as_str().unwrap_or_default()];
    let is_listed = items(&expression["values"]).any(|value| value == label);
    match expression["operator"].as_str() {
        Some("In") => is_listed,
        Some("NotIn") => !is_listed,
        Some("DoesNotExist") => label.is_null(),
        // `Exists`. The comparisons are left to the scheduler.
        Some(_) | None => !label.is_null(),
    }
}

fn tolerates(toleration: &Value, taint: &Value) -> bool {
    let is_any = |field: &str| toleration[field].as_str().is_none_or(str::is_empty);
    let is_same =
        |field: &str| toleration[field].as_str().unwrap_or_default() == taint[field].as_str().unwrap_or_default();
    (is_any("key") || is_same("key"))
        && (is_any("effect") || is_same("effect"))
        && (toleration["operator"] == "Exists" || is_same("value"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use serde_json::json;

    fn node(name: &str, spec: &Value) -> Value {
        json!({
            "metadata": { "name": name, "labels": { "zone": "a" } },
            "spec": spec,
            "status": { "conditions": [{ "type": "Ready", "status": "True" }] },
        })
    }

    /// The spare `orders-3` has the node `a`, and `orders-2` is to be replaced.
    async fn outcome(nodes: Vec<Value>) -> anyhow::Result<()> {
        let terms = json!([{ "topologyKey": HOSTNAME }]);
        let affinity = json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": terms } });
        let set = json!({
            "metadata": { "name": "orders" },
            "spec": { "selector": { "matchLabels": { "app": "orders" } }, "template": { "spec": { "affinity": affinity } } },
        });
        let pod = |name: &str, node: &str| json!({ "metadata": { "name": name }, "spec": { "nodeName": node } });
        let pods = json!([pod("orders-2", "own"), pod("orders-3", "a")]);
        let client =
            answered(
                move |path, _| {
                    if path.contains("/nodes") { json!({ "items": nodes }) } else { json!({ "items": pods }) }
                },
            );
        let namespace = "shop".to_owned();
        let name = "orders".to_owned();
        let cluster = Cluster { client, namespace, name, sets: vec![set], forwarding: None };
        check(&cluster, &PilotName::parse("orders-2").unwrap()).await
    }

    #[tokio::test]
    async fn replacement_needs_a_node_without_another_member() {
        let taken = node("a", &json!({}));
        let tainted = node("control", &json!({ "taints": [{ "key": "control-plane", "effect": "NoSchedule" }] }));
        let cordoned = node("b", &json!({ "unschedulable": true }));
        let refusal = outcome(vec![taken.clone(), tainted, cordoned]).await.unwrap_err();
        assert!(refusal.to_string().contains("Add a node"), "{refusal}");
        for free in ["own", "new"] {
            outcome(vec![taken.clone(), node(free, &json!({}))]).await.unwrap();
        }
    }

    #[test]
    fn node_must_fit_the_selector_the_affinity_and_the_tolerations() {
        let tainted = node("a", &json!({ "taints": [{ "key": "db", "value": "yes", "effect": "NoSchedule" }] }));
        let mut spec = json!({ "tolerations": [{ "key": "db", "operator": "Exists" }] });
        assert!(accepts(&tainted, &spec));
        for (zone, expected) in [("a", true), ("b", false)] {
            let terms = json!([{ "matchExpressions": [{ "key": "zone", "operator": "In", "values": [zone] }] }]);
            spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
                json!({ "nodeSelectorTerms": terms });
            assert_eq!(accepts(&tainted, &spec), expected);
            assert_eq!(accepts(&node("a", &json!({})), &json!({ "nodeSelector": { "zone": zone } })), expected);
        }
    }
}
