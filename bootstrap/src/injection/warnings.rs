//! The notes about what an injection cannot see. A note asks the user to act: the manual lists what merely changes.

use super::companions::{identity, is_generated_for, selects, sets_default_policy};
use super::edit::find;
use super::facts::{Facts, Judge, in_container, in_pod};
use crate::manifest::Value;
use crate::manifest::node::NodeExt;
use crate::names;
use crate::pod::{GOSSIP_PORT, STREAM_PORT};
use policies::policy::fault::quiet;
use policies::policy::file::Node;
use std::collections::BTreeSet;

/// Puts the warnings before the other notes, and drops repeats.
pub(crate) fn put_worst_first(notes: &mut Vec<String>) {
    let mut seen = BTreeSet::new();
    notes.retain(|note| seen.insert(note.clone()));
    notes.sort_by_key(|note| !note.starts_with("warning"));
}

/// What applying the output would do to a cluster that the input does not show.
pub(super) fn of_running_cluster(judge: &Judge<'_>, facts: &Facts) -> Option<String> {
    if judge.options.is_applied || judge.is_additional_pool() {
        return None;
    }
    let set = &facts.set;
    let reset = sets_default_policy(judge, facts)
        .then(|| format!("this resets its policy: to keep that, add ConfigMap {} to the input", names::policy(set)));
    if judge.had_pilots {
        return reset.map(|reset| format!("warning: StatefulSet {set} has pilots, and {reset}"));
    }
    if judge.options.adopt {
        return None;
    }
    let mut warning = format!("warning: if {set} has data from before the pilots, use `pilot adopt` instead");
    if judge.values.is_some() {
        warning.push_str(". If it was injected with flags, see docs/tasks/inject.md#move-from-flags");
    } else if let Some(reset) = reset {
        warning.push_str(&format!(". If it has pilots, {reset}"));
    }
    Some(warning)
}

/// The warnings for the StatefulSet that `judge` accepted.
pub(super) fn of(judge: &Judge<'_>, facts: &Facts) -> Vec<String> {
    let container = &facts.container;
    let mut warnings = Vec::new();
    let asks_for_token = find(judge.set, &in_pod(&["automountServiceAccountToken"])) == Some(&Value::Flag(true));
    if asks_for_token && facts.account.is_none() {
        warnings.push(
            "your containers get no API token: if they need one, set a serviceAccountName of your own".to_owned(),
        );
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
