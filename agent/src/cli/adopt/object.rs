//! Kubernetes objects as JSON, and the questions that an adoption asks of them.

use crate::cli::cluster::objects::{items, name_of};
use crate::cli::cluster::{agent, owns};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use derive_more::Display;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(super) const CLAIM: &str = "PersistentVolumeClaim";
pub(super) const CONFIG_MAP: &str = "ConfigMap";
pub(super) const DEPLOYMENT: &str = "Deployment";
pub(super) const POD: &str = "Pod";
pub(super) const SECRET: &str = "Secret";
pub(super) const SERVICE: &str = "Service";
pub(super) const SET: &str = "StatefulSet";
pub(super) const VOLUME: &str = "PersistentVolume";

/// The prefixes of annotations that belong to one incarnation of an object.
const OF_CONTROLLERS: [&str; 2] = ["deployment.kubernetes.io/", "pv.kubernetes.io/"];

/// Names an object of the namespace, or a PersistentVolume.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[display("{} {name}", if kind == CLAIM { "PVC" } else { kind })]
pub(super) struct Key {
    pub(super) kind: String,
    pub(super) name: String,
}

impl Key {
    pub(super) fn new(kind: &str, name: &str) -> Self {
        Self { kind: kind.to_owned(), name: name.to_owned() }
    }

    pub(super) fn of(object: &Value) -> Self {
        Self::new(text(&object["kind"]), name_of(object))
    }
}

/// The objects that were read.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Objects(pub(super) Vec<Value>);

impl Objects {
    pub(super) fn get(&self, kind: &str, name: &str) -> Option<&Value> {
        self.0.iter().find(|object| object["kind"] == kind && name_of(object) == name)
    }

    pub(super) fn find(&self, key: &Key) -> Option<&Value> {
        self.get(&key.kind, &key.name)
    }

    pub(super) fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    /// Adds an object, in place of one with its kind and name.
    pub(super) fn put(&mut self, object: Value) {
        self.0.retain(|other| Key::of(other) != Key::of(&object));
        self.0.push(object);
    }
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// An entry of a stored Secret. It is empty if that lacks it.
pub(super) fn entry(secret: &Value, name: &str) -> Vec<u8> {
    STANDARD.decode(text(&secret["data"][name])).unwrap_or_default()
}

/// The Secrets of a plain or projected volume, each with its `items`.
pub(super) fn secret_sources(volume: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let secrets = items(&volume["projected"]["sources"]).chain([volume]).map(|source| &source["secret"]);
    secrets.filter_map(|secret| Some((secret["secretName"].as_str().or(secret["name"].as_str())?, &secret["items"])))
}

/// The Secret and its entry behind a file in one of a workload's volumes.
pub(super) fn file_source<'a>(workload: &'a Value, volume: &str, file: &'a str) -> Option<(&'a str, &'a str)> {
    secret_sources(named(&template(workload)["spec"]["volumes"], volume)).find_map(|(secret, listed)| {
        if listed.is_null() {
            return Some((secret, file));
        }
        items(listed).find(|item| item["path"] == file).map(|item| (secret, text(&item["key"])))
    })
}

/// The content of such a file. It is empty if no stored Secret has it.
pub(super) fn mounted_entry(workload: &Value, volume: &str, file: &str, seen: &Objects) -> Vec<u8> {
    let Some((secret, key)) = file_source(workload, volume, file) else { return Vec::new() };
    entry(seen.get(SECRET, secret).unwrap_or(&Value::Null), key)
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the entry {entry} of Secret {secret} is not UTF-8: store it as UTF-8 text, and a certificate as PEM")]
pub(super) struct NotText {
    secret: String,
    entry: String,
}

/// The same as text, without its final line break.
pub(super) fn mounted_text(workload: &Value, volume: &str, file: &str, seen: &Objects) -> Result<String, NotText> {
    let content = String::from_utf8(mounted_entry(workload, volume, file, seen)).map_err(|_| {
        let (secret, entry) = file_source(workload, volume, file).unwrap_or_default();
        NotText { secret: secret.to_owned(), entry: entry.to_owned() }
    })?;
    Ok(content.trim_end_matches(['\r', '\n']).to_owned())
}

pub(super) fn replicas(workload: &Value) -> u64 {
    workload["spec"]["replicas"].as_u64().unwrap_or(1)
}

pub(super) fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// The pod template of a workload, or the pod itself.
pub(super) fn template(object: &Value) -> &Value {
    let of_cron_job = object.pointer("/spec/jobTemplate/spec/template");
    object.pointer("/spec/template").or(of_cron_job).unwrap_or(object)
}

pub(super) fn has_pilots(object: &Value) -> bool {
    agent(template(object)).is_some()
}

/// Whether a pod is the workload's. A Deployment's ReplicaSets are named after it and the hash in the pod's label.
pub(super) fn is_own_pod(workload: &Value, pod: &Value) -> bool {
    if workload["kind"] == SET {
        return owns(workload, name_of(pod));
    }
    let replica_set = format!("{}-{}", name_of(workload), text(&pod["metadata"]["labels"]["pod-template-hash"]));
    items(&pod["metadata"]["ownerReferences"]).any(|owner| owner["name"] == replica_set)
}

/// The item of a list that has this name, or null.
pub(super) fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    items(list).find(|item| item["name"] == name).unwrap_or(&Value::Null)
}

pub(super) fn container<'a>(object: &'a Value, name: &str) -> &'a Value {
    named(&template(object)["spec"]["containers"], name)
}

pub(super) fn mounts_claim(object: &Value, claim: &str) -> bool {
    items(&template(object)["spec"]["volumes"]).any(|volume| volume["persistentVolumeClaim"]["claimName"] == claim)
}

/// Whether a pod or a workload's pods have all of these labels, of which there is at least one.
pub(super) fn selects(labels: &Value, object: &Value) -> bool {
    let Some(labels) = labels.as_object() else { return false };
    !labels.is_empty() && labels.iter().all(|(key, value)| template(object)["metadata"]["labels"][key] == *value)
}

/// Appends to a list, which may be missing.
pub(super) fn push(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(list) => list.push(item),
        None => *list = json!([item]),
    }
}

/// Removes fields from the mapping at a JSON pointer.
pub(super) fn remove(object: &mut Value, pointer: &str, fields: &[&str]) {
    if let Some(mapping) = object.pointer_mut(pointer).and_then(Value::as_object_mut) {
        mapping.retain(|key, _| !fields.contains(&key.as_str()));
    }
}

/// A copy with only these fields.
pub(super) fn only(mapping: &Value, fields: &[&str]) -> Value {
    fields.iter().filter_map(|field| Some((*field, mapping.get(field)?.clone()))).collect()
}

/// A copy from which the object can be created again.
pub(super) fn recreatable(object: &Value) -> Value {
    let mut copy = object.clone();
    remove(&mut copy, "", &["status"]);
    copy["metadata"] = only(&object["metadata"], &["name", "namespace", "labels", "annotations"]);
    if let Some(annotations) = copy.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
        annotations.retain(|key, _| !OF_CONTROLLERS.iter().any(|prefix| key.starts_with(prefix)));
    }
    copy
}

/// A copy for the user's repository.
pub(super) fn manifest(object: &Value) -> Value {
    let mut copy = recreatable(object);
    remove(&mut copy, "/metadata/annotations", &["kubectl.kubernetes.io/last-applied-configuration"]);
    if copy["metadata"]["annotations"] == json!({}) {
        remove(&mut copy, "/metadata", &["annotations"]);
    }
    if copy["spec"]["clusterIP"] != "None" {
        remove(&mut copy, "/spec", &["clusterIP", "clusterIPs"]);
    }
    copy
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(content: &[u8]) -> Result<String, NotText> {
        let items = json!([{ "key": "root-password", "path": "password" }]);
        let pod = json!({ "spec": { "volumes": [{ "name": "login", "secret": { "secretName": "admin", "items": items } }] } });
        let secret = json!({ "kind": SECRET, "metadata": { "name": "admin" }, "data": { "root-password": STANDARD.encode(content) } });
        mounted_text(&pod, "login", "password", &Objects(vec![secret]))
    }

    #[test]
    fn password_is_read_exactly_or_refused() {
        assert_eq!(password("café\r\n".as_bytes()).unwrap(), "café");
        let refusal = password(b"caf\xe9").unwrap_err().to_string();
        assert!(refusal.starts_with("the entry root-password of Secret admin is not UTF-8"), "{refusal}");
        assert!(!refusal.contains("caf"), "{refusal}");
    }
}
