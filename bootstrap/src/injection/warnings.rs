//! Names what an injection changes about a pod, and what it cannot see.

use super::companions::{identity, is_generated_for, selects};
use super::edit::{find, keys};
use super::facts::{Facts, Judge, in_container, in_pod};
use crate::manifest::node::NodeExt;
use crate::manifest::{Map, Value};
use crate::pod::{GOSSIP_PORT, STREAM_PORT};
use policies::policy::fault::quiet;
use policies::policy::file::Node;
use std::collections::BTreeSet;

/// The warnings for the StatefulSet that `judge` accepted, and that has become `injected`.
pub(super) fn of(judge: &Judge<'_>, facts: &Facts, injected: &Map) -> Vec<String> {
    let (container, injected) = (&facts.container, Value::from(injected.clone()));
    let mut warnings = Vec::new();
    let platform = "If your platform assigns IDs, as OpenShift does, pass --platform-ids";
    for (at, what, consequence) in [
        (
            keys(&["spec", "updateStrategy", "type"]),
            "updateStrategy",
            "The pilots then roll out changes to the template",
        ),
        (in_pod(&["terminationGracePeriodSeconds"]), "the grace period in seconds", "A decommission needs that time"),
        (in_container(container, &["securityContext", "runAsUser"]), "runAsUser", platform),
        (in_pod(&["securityContext", "fsGroup"]), "fsGroup", "Kubernetes gives the files on the volumes to that group"),
        (
            in_pod(&["serviceAccountName"]),
            "the ServiceAccount",
            "Your containers get no API token, and nothing else of the default account, such as its image pull Secrets: \
             if they need that, set a serviceAccountName of your own",
        ),
    ] {
        if let Some(new) = find(&injected, &at).filter(|new| find(judge.set, &at) != Some(new)) {
            warnings.push(format!("{what} becomes {}. {consequence}", serde_json::json!(new)));
        }
    }
    if find(judge.set, &in_container(container, &["lifecycle", "postStart"])).is_some() {
        warnings.push(format!(
            "the postStart hook of container {container} is not run, because the database may start long after its container: \
             move it to an init container or a Job"
        ));
    }
    for source in judge.environment(container).unseen {
        warnings.push(format!(
            "container {container} takes variables from {source}, which is not in the input: add it, to have them checked for \
             settings that the pilot overrides or cannot work with"
        ));
    }
    let metrics_port = judge.profile.rendering.metrics_port;
    let further_ports = metrics_port.map_or_else(String::new, |metrics| {
        format!(", and on TCP ports {} and {}", judge.profile.client_port.number, metrics.number)
    });
    for policy in judge.others.iter().filter(|object| identity(object).0 == "NetworkPolicy") {
        let labels = policy.get("spec").and_then(|spec| spec.at(&["podSelector", "matchLabels"])?.map());
        if !is_generated_for(policy, &facts.set) && labels.is_none_or(|labels| selects(labels, judge.set)) {
            warnings.push(format!(
                "NetworkPolicy {} applies to the pods: let them reach the Kubernetes API, and each other on TCP ports \
                 {STREAM_PORT} and {GOSSIP_PORT} and UDP port {GOSSIP_PORT}{further_ports}",
                quiet(identity(policy).1)
            ));
        }
    }
    warnings
}

/// A warning if another variant of the image gives the members another user than they had `before`.
pub(super) fn changed_user(judge: &Judge<'_>, facts: &Facts, before: &Value) -> Option<String> {
    let at = in_container(&facts.container, &["securityContext", "runAsUser"]);
    let (old, new) = (find(before, &at)?.whole()?, facts.run_as.get("runAsUser")?.whole()?);
    if old == new || find(judge.set, &at).is_some() {
        return None;
    }
    Some(format!(
        "warning: runAsUser changes from {old} to {new}, so the image seems to be built on another distribution. Existing data \
         belongs to the old user, and another C library sorts text differently, which corrupts indexes: keep the variant \
         that runs now, or {}",
        judge.injection.data_transfer()
    ))
}

/// Warns of each key that a mapping has twice.
pub(crate) fn repeated_keys(node: &Node, warnings: &mut Vec<String>) {
    let mut seen = BTreeSet::new();
    for entry in node.entries() {
        if !seen.insert(entry.name()) {
            let (line, key) = (entry.key.at.line, quiet(&entry.name()));
            warnings.push(format!("line {line} sets {key} a second time: as in kubectl, only the last value counts"));
        }
        repeated_keys(&entry.value, warnings);
    }
    node.items().iter().for_each(|item| repeated_keys(item, warnings));
}
