//! Merging a patch into a pod template. The chart's `_merge.tpl` follows the same rules.

use super::{Map, Value};

/// Merges like a strategic merge patch: null removes a field, the items of known lists are matched by their key, and any other
/// list is replaced.
pub(crate) fn merge(into: &mut Map, patch: &Map) {
    for entry in patch.entries() {
        match (into.get_mut(&entry.key), &entry.value) {
            (_, Value::Nothing) => drop(into.remove(&entry.key)),
            (Some(Value::Map(old)), Value::Map(new)) => merge(old, new),
            (Some(Value::List(old)), Value::List(new)) => merge_list(&entry.key, old, new),
            (_, new) => drop(into.set(&entry.key, new.clone())),
        }
    }
}

fn merge_list(field: &str, items: &mut Vec<Value>, patch: &[Value]) {
    let key = match field {
        "containers" | "initContainers" | "env" | "volumes" | "imagePullSecrets" => "name",
        "volumeMounts" => "mountPath",
        "ports" => "containerPort",
        "topologySpreadConstraints" => "topologyKey",
        // The user's anti-affinity must not undo `spread.nodes: required`.
        "requiredDuringSchedulingIgnoredDuringExecution" => return items.extend_from_slice(patch),
        _ => return patch.clone_into(items),
    };
    let mut added = Vec::new();
    for new in patch {
        match (items.iter_mut().find(|old| old.at(&[key]) == new.at(&[key])), new) {
            // A variable or volume is replaced whole, because it can have only one source.
            (Some(Value::Map(old)), Value::Map(new)) if !["env", "volumes"].contains(&field) => merge(old, new),
            (Some(old), _) => *old = new.clone(),
            (None, _) => added.push(new.clone()),
        }
    }
    // The user's init containers may prepare the volume that the pilot writes to.
    let place = if field == "initContainers" { 0 } else { items.len() };
    items.splice(place..place, added);
}
