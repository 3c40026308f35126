//! Finds the autoscaler or deployment tool that sets an object's size, from its field managers.

use super::annotation;
use policies::world::SizeOwner;
use serde_json::Value;

/// The annotation in which `kubectl apply` keeps the last manifest.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Parts of the manager names of tools that write their manifest again without server-side apply.
const DEPLOYMENT_TOOLS: [&str; 3] = ["helm", "argocd", "terraform"];

/// The name and entry of each manager of `spec.FIELD`.
fn managers<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = (&'a str, &'a Value)> {
    let entries = object["metadata"]["managedFields"].as_array().into_iter().flatten();
    let owners = entries.filter(move |entry| entry["fieldsV1"]["f:spec"].get(format!("f:{field}")).is_some());
    owners.filter_map(|entry| Some((entry["manager"].as_str()?, entry)))
}

/// The autoscaler that set `spec.FIELD` last.
pub(super) fn autoscaler(object: &Value, field: &str) -> Option<String> {
    managers(object, field).find_map(|(name, _)| match name {
        "kube-controller-manager" => Some("a HorizontalPodAutoscaler".to_owned()),
        _ => name.contains("keda").then(|| "KEDA".to_owned()),
    })
}

/// What would set a StatefulSet's replica count back.
pub(super) fn replicas_owner(set: &Value) -> Option<SizeOwner> {
    if let Some(name) = autoscaler(set, "replicas") {
        return Some(SizeOwner::Autoscaler(name));
    }
    let tool = managers(set, "replicas").find(|(name, entry)| {
        entry["operation"] == "Apply" || DEPLOYMENT_TOOLS.iter().any(|tool| name.to_lowercase().contains(tool))
    });
    if let Some((name, _)) = tool {
        return Some(SizeOwner::FieldManager(name.to_owned()));
    }
    let applied: Value = serde_json::from_str(annotation(set, LAST_APPLIED)?).ok()?;
    applied["spec"]["replicas"].is_number().then_some(SizeOwner::AppliedManifest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_what_would_write_replicas_again_owns_them() {
        for (manager, operation, field, owns) in [
            ("kube-controller-manager", "Update", "f:replicas", true),
            ("keda", "Update", "f:replicas", true),
            ("kustomize-controller", "Apply", "f:replicas", true),
            ("helm", "Update", "f:replicas", true),
            ("helm", "Apply", "f:template", false),
            ("kubectl", "Update", "f:replicas", false),
            ("pilotmesh.io/first-size", "Update", "f:replicas", false),
        ] {
            let entry = json!({ "manager": manager, "operation": operation, "fieldsV1": { "f:spec": { field: {} } } });
            assert_eq!(replicas_owner(&json!({ "metadata": { "managedFields": [entry] } })).is_some(), owns, "{entry}");
        }
        let applied = |manifest| replicas_owner(&json!({ "metadata": { "annotations": { LAST_APPLIED: manifest } } }));
        assert_eq!(
            [r#"{"spec":{"replicas":3}}"#, r#"{"spec":{}}"#].map(|manifest| applied(manifest).is_some()),
            [true, false]
        );
    }
}
