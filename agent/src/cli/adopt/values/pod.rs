//! Splits an injected pod template into the parts that the chart renders itself, and the user's own.

use crate::cli::adopt::object::{CONFIG_MAP, Key, container, named, only, remove, template, text};
use crate::cli::adopt::task::driver_settings;
use crate::cli::cluster::objects::items;
use crate::cli::cluster::{agent, database};
use bootstrap::pod::{
    BIN, CLIENT_TLS, CREDENTIALS, DATABASE, INSTALL, KEYS, PILOT, POLICY, RUN, SETTINGS, SUPERUSER, TOKEN,
};
use serde_json::{Value, json};

pub(super) const KEY_FILE: &str = "pilot-key-file";
pub(super) const BACKUP: &str = "pilot-backup";
pub(super) const BACKUP_CREDENTIALS: &str = "pilot-backup-credentials";
pub(super) const BACKUP_KEYS: &str = "pilot-backup-keys";
const CHART_VOLUMES: [&str; 14] = [
    BACKUP,
    BACKUP_CREDENTIALS,
    BACKUP_KEYS,
    BIN,
    CLIENT_TLS,
    CREDENTIALS,
    KEY_FILE,
    KEYS,
    POLICY,
    RUN,
    SETTINGS,
    SUPERUSER,
    TOKEN,
    "pilot-shm",
];
/// The fields of the value `pod`, which also places the chart's Jobs.
const PLACEMENT: [&str; 3] = ["nodeSelector", "tolerations", "priorityClassName"];
/// What the API server fills in.
const DEFAULTS: [(&str, &str); 5] = [
    ("dnsPolicy", "ClusterFirst"),
    ("restartPolicy", "Always"),
    ("schedulerName", "default-scheduler"),
    ("terminationMessagePath", "/dev/termination-log"),
    ("terminationMessagePolicy", "File"),
];
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// The mapping without its fields that are null, or an empty list or mapping.
pub(super) fn compact(mut mapping: Value) -> Value {
    if let Some(fields) = mapping.as_object_mut() {
        fields.retain(|_, value| ![Value::Null, json!([]), json!({})].contains(value));
    }
    mapping
}

pub(super) fn pilot(set: &Value) -> &Value {
    agent(template(set)).unwrap_or(&Value::Null)
}

pub(super) fn server(set: &Value) -> &Value {
    container(set, database(template(set)).unwrap_or_default())
}

/// The user's further containers in this list of the pod.
pub(super) fn others<'a>(set: &'a Value, list: &'static str) -> impl Iterator<Item = &'a Value> {
    let ours = [PILOT, INSTALL, text(&server(set)["name"])];
    items(&template(set)["spec"][list]).filter(move |container| !ours.contains(&text(&container["name"])))
}

pub(super) fn volume<'a>(set: &'a Value, name: &str) -> &'a Value {
    named(&template(set)["spec"]["volumes"], name)
}

/// The Secret behind this volume.
pub(super) fn secret<'a>(set: &'a Value, name: &str) -> Option<&'a str> {
    volume(set, name)["secret"]["secretName"].as_str()
}

pub(super) fn policy(set: &Value) -> Key {
    Key::new(CONFIG_MAP, text(&volume(set, POLICY)["configMap"]["name"]))
}

/// A field of the container's security context, or else of the pod's.
pub(super) fn security<'a>(set: &'a Value, container: &'a Value, field: &str) -> &'a Value {
    container["securityContext"].get(field).unwrap_or(&template(set)["spec"]["securityContext"][field])
}

/// The value `pod`.
pub(super) fn placement(set: &Value) -> Value {
    let mut pod = only(&template(set)["spec"], &PLACEMENT);
    if security(set, server(set), "runAsUser").is_null() {
        pod["platformIds"] = json!(true);
    }
    pod
}

/// The value `podTemplate`: all that neither the chart nor another value provides.
pub(super) fn remainder(set: &Value) -> Value {
    let mut spec = without_defaults(&template(set)["spec"]);
    remove(&mut spec, "", &PLACEMENT);
    remove(
        &mut spec,
        "",
        &["imagePullSecrets", "serviceAccount", "serviceAccountName", "terminationGracePeriodSeconds"],
    );
    // The pilot and the database must stay the owner of the files.
    for field in ["runAsUser", "runAsGroup"] {
        spec["securityContext"][field] = security(set, server(set), field).clone();
    }
    spec["securityContext"] = compact(spec["securityContext"].take());
    spec["volumes"] = items(&spec["volumes"]).filter(|volume| is_own_volume(volume)).cloned().collect();
    for list in ["initContainers", "containers"] {
        let mut containers = Vec::from_iter((list == "containers").then(|| server_remainder(set)));
        containers.extend(others(set, list).map(|container| with_own_user(set, container)));
        if named(&spec[list], PILOT).is_object() {
            containers.extend(pilot_remainder(set));
        }
        spec[list] = json!(containers);
    }
    rename_server(&mut spec, &server(set)["name"]);

    let mut metadata = only(&template(set)["metadata"], &["labels", "annotations"]);
    remove(&mut metadata, "/annotations", &["pilotmesh.io/driver", "pilotmesh.io/backup", bootstrap::pod::RESTARTED]);
    if metadata["annotations"][DEFAULT_CONTAINER] == server(set)["name"] {
        metadata["annotations"][DEFAULT_CONTAINER] = json!(DATABASE);
    }
    json!({ "metadata": compact(metadata), "spec": compact(spec) })
}

/// The variables of the database or the pilot that the chart does not set.
pub(super) fn own_variables(set: &Value, container: &Value) -> Value {
    let is_pilot = container["name"] == PILOT;
    let is_charts = |name: &str| match name {
        "POD_UID" => true,
        "POD_NAME" | "POD_NAMESPACE" | "POD_IP" => is_pilot,
        _ => is_pilot && name.starts_with("PILOT_"),
    };
    let mut own = items(&container["env"]).filter(|variable| !is_charts(text(&variable["name"]))).cloned().collect();
    rename_server(&mut own, &server(set)["name"]);
    own
}

fn without_defaults(mapping: &Value) -> Value {
    let mut copy = mapping.clone();
    for (field, default) in DEFAULTS {
        if copy[field] == default {
            remove(&mut copy, "", &[field]);
        }
    }
    copy
}

/// The chart expects the members' key in the entry `key`, so a volume that maps another entry stays.
fn is_own_volume(volume: &Value) -> bool {
    let maps_key = volume["name"] == KEY_FILE && items(&volume["secret"]["items"]).any(|item| item["key"] != "key");
    maps_key || !CHART_VOLUMES.contains(&text(&volume["name"]))
}

fn own_mounts(set: &Value, container: &Value) -> Value {
    let driver = driver_settings(set);
    let is_own =
        |mount: &&Value| !CHART_VOLUMES.contains(&text(&mount["name"])) && mount["mountPath"] != driver["volume"];
    items(&container["volumeMounts"]).filter(is_own).cloned().collect()
}

fn server_remainder(set: &Value) -> Value {
    let mut own = without_defaults(server(set));
    remove(&mut own, "", &["image", "command", "args", "env", "envFrom", "resources"]);
    remove(&mut own, "/securityContext", &["runAsUser", "runAsGroup"]);
    own["name"] = json!(DATABASE);
    own["volumeMounts"] = own_mounts(set, server(set));
    // Settings in the data directory may name files outside the volume.
    own["securityContext"]["readOnlyRootFilesystem"] = json!(own["securityContext"]["readOnlyRootFilesystem"] == true);
    compact(own)
}

fn pilot_remainder(set: &Value) -> Option<Value> {
    let pilot = pilot(set);
    let own = compact(json!({
        "name": PILOT,
        "env": own_variables(set, pilot),
        "envFrom": pilot["envFrom"],
        "volumeMounts": own_mounts(set, pilot),
    }));
    (own != json!({ "name": PILOT })).then_some(own)
}

/// The chart's pod has the database's user, and forbids root.
fn with_own_user(set: &Value, container: &Value) -> Value {
    let mut own = container.clone();
    if let Some(user) = security(set, container, "runAsUser").as_u64() {
        own["securityContext"]["runAsUser"] = json!(user);
        own["securityContext"]["runAsNonRoot"] = json!(user != 0);
    }
    own
}

/// Points each `resourceFieldRef` at the name that the chart gives the database's container.
fn rename_server(value: &mut Value, former: &Value) {
    if value.get("containerName") == Some(former) {
        value["containerName"] = json!(DATABASE);
    }
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|inner| rename_server(inner, former)),
        Value::Array(list) => list.iter_mut().for_each(|inner| rename_server(inner, former)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
