//! Replaces the first pool's placement and configuration in a copy of its pod template with those of another pool.

use super::{put, remove};
use crate::manifest::merge::merge;
use crate::manifest::{self, Map};
use crate::pod::{DATABASE, POOL_VARIABLE};
use crate::resource::pool_pod::{CONFIGURATION, PLACEMENT, PoolPod, SHARED_PLACEMENT, variable};
use serde_json::{Value, json};

/// The name of a dedicated manager's client port. The client Service leaves out pods that lack the usual name.
const MANAGER_PORT: &str = "manager";

/// The placement of a listed pool: its own, merged over that which all pools share.
pub(super) fn placement(first: &Value, own: &PoolPod) -> Value {
    let noted = first["metadata"]["annotations"][SHARED_PLACEMENT].as_str();
    let shared = noted.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_else(|| placement_of(first));
    if noted.is_none() && own.placement.is_empty() {
        return shared;
    }
    let node = policies::policy::file::read_object(&shared.to_string());
    let Ok(manifest::Value::Map(mut all)) = node.map(|node| manifest::Value::from(&node)) else { return shared };
    merge(&mut all, &own.placement);
    as_stored(&all)
}

/// The placement that a StatefulSet has.
pub(super) fn placement_of(set: &Value) -> Value {
    let pod = &set["spec"]["template"]["spec"];
    PLACEMENT.into_iter().filter_map(|field| Some((field, pod.get(field)?.clone()))).collect()
}

/// The API drops empty fields, which would then always look like drift.
fn as_stored(placement: &Map) -> Value {
    let mut placement = json!(placement);
    drop_empty(&mut placement);
    placement
}

fn drop_empty(value: &mut Value) {
    if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(drop_empty);
    }
    let Some(fields) = value.as_object_mut() else { return };
    fields.retain(|name, value| {
        // A label can be empty, and so can a selector.
        if ["nodeSelector", "matchLabels"].contains(&name.as_str()) {
            return *value != json!({});
        }
        drop_empty(value);
        !value.is_null() && *value != json!([]) && *value != ""
    });
}

pub(super) fn set_placement(template: &mut Value, placement: &Value) {
    for field in PLACEMENT {
        match placement.get(field) {
            Some(value) => put(template, &["spec", field], value.clone()),
            None => remove(template, "/spec", field),
        }
    }
}

/// The heap size and settings that a StatefulSet has.
pub(super) fn configuration_of(set: &Value) -> Option<String> {
    set["spec"]["template"]["metadata"]["annotations"][CONFIGURATION].as_str().map(str::to_owned)
}

/// `pilot` is the JSON pointer of the pilot's container.
pub(super) fn set_configuration(template: &mut Value, pilot: &str, configuration: Option<String>) {
    if let Some(env) = template.pointer_mut(&format!("{pilot}/env")).and_then(Value::as_array_mut) {
        env.retain(|one| one["name"] != POOL_VARIABLE);
        env.extend(configuration.as_ref().map(|_| json!(variable())));
    }
    match configuration {
        Some(text) => put(template, &["metadata", "annotations", CONFIGURATION], json!(text)),
        None => remove(template, "/metadata/annotations", CONFIGURATION),
    }
    if template["metadata"]["annotations"] == json!({}) {
        remove(template, "/metadata", "annotations");
    }
}

/// Whether [`hide_from_clients`] was applied to a StatefulSet.
pub(super) fn is_hidden_from_clients(set: &Value) -> bool {
    let containers = set["spec"]["template"]["spec"]["containers"].as_array().into_iter().flatten();
    let databases = containers.filter(|container| container["name"] == DATABASE);
    databases.filter_map(|database| database["ports"].as_array()).flatten().any(|port| port["name"] == MANAGER_PORT)
}

/// Renames the port that the client Service targets.
pub(super) fn hide_from_clients(template: &mut Value, client_port: &str) {
    let containers = template.pointer_mut("/spec/containers").and_then(Value::as_array_mut).into_iter().flatten();
    for database in containers.filter(|container| container["name"] == DATABASE) {
        let ports = database.get_mut("ports").and_then(Value::as_array_mut).into_iter().flatten();
        for port in ports.filter(|port| port["name"] == client_port) {
            port["name"] = json!(MANAGER_PORT);
        }
    }
}
