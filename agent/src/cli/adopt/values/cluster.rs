//! The values that describe an adopted StatefulSet.

use super::obstacles::Obstacle;
use super::pod::{self, compact};
use crate::cli::adopt::object::{Key, Objects, SERVICE, manifest, named, only, remove, selects, template, text};
use crate::cli::adopt::task::driver_settings;
use crate::cli::cluster::objects::{items, name_of};
use bootstrap::names;
use bootstrap::pod::{CLIENT_TLS, CREDENTIALS, KEYS, PILOT, SUPERUSER};
use serde_json::{Value, json};

/// The chart's pod annotation with the value `adopted`.
const LAYOUT: &str = "pilotmesh.io/adopted-layout";
/// The shortest `grace` that the chart takes, in seconds.
const LEAST_GRACE: u64 = 60;

/// The pilot's variables, each with its field of `backup`.
const BACKUP_FIELDS: [(&str, &str); 5] = [
    ("PILOT_BACKUP_DESTINATION", "destination"),
    ("PILOT_BACKUP_ENDPOINT", "endpoint"),
    ("PILOT_BACKUP_REGION", "region"),
    ("PILOT_BACKUP_KMS_KEY", "kmsKey"),
    ("PILOT_BACKUP_STORAGE_CLASS", "storageClass"),
];
const AMBIENT_CREDENTIALS: &str = "PILOT_BACKUP_AMBIENT_CREDENTIALS";

pub(in crate::cli::adopt) fn is_on_chart(set: &Value) -> bool {
    template(set)["metadata"]["annotations"][LAYOUT].is_string()
}

/// Whether an injection or the chart has made the object.
pub(super) fn is_generated(object: &Value) -> bool {
    object["metadata"]["labels"]["app.kubernetes.io/part-of"] == "pilotmesh"
}

pub(super) fn is_backup_variable(name: &str) -> bool {
    BACKUP_FIELDS.iter().any(|(variable, _)| *variable == name)
        || [AMBIENT_CREDENTIALS, "PILOT_BACKUP_CREDENTIALS", "PILOT_BACKUP_ENCRYPTION_KEYS"].contains(&name)
}

/// The chart's ServiceAccount.
pub(super) fn account(cluster: &str) -> Key {
    Key::new("ServiceAccount", &names::account(cluster))
}

pub(in crate::cli::adopt) fn values(set: &Value, superuser: Option<&str>, seen: &Objects) -> Result<Value, Obstacle> {
    let spec = &template(set)["spec"];
    let server = pod::server(set);
    let pilot = pod::pilot(set);
    let driver = driver_settings(set);
    let claim = &set["spec"]["volumeClaimTemplates"][0];
    let grace = spec["terminationGracePeriodSeconds"].as_u64().unwrap_or_default().max(LEAST_GRACE);
    let mut values = compact(json!({
        "database": bootstrap::database::of_stateful_set(set).name,
        "name": name_of(set),
        "members": 1,
        "followMembers": true,
        "adopted": layout(set, seen),
        "image": server["image"],
        "imagePullPolicy": pilot["imagePullPolicy"],
        "imagePullSecrets": spec["imagePullSecrets"],
        "pilot": compact(json!({
            "image": pilot["image"],
            "resources": pilot["resources"],
            "sidecar": named(&spec["containers"], PILOT).is_object().then_some("plain"),
        })),
        "resources": server["resources"],
        "storage": compact(json!({
            "size": claim["spec"]["resources"]["requests"]["storage"],
            "class": claim["spec"]["storageClassName"],
        })),
        "volumeClaims": only(&claim["metadata"], &["labels", "annotations"]),
        "grace": format!("{grace}s"),
        "keys": { "secret": pod::secret(set, KEYS) },
        "authentication": compact(json!({
            "secret": pod::secret(set, CREDENTIALS),
            "superuser": superuser.or(pod::secret(set, SUPERUSER)),
            "keyFile": pod::secret(set, pod::KEY_FILE),
        })),
        "tls": pod::secret(set, CLIENT_TLS).map(|secret| json!({ "client": { "secret": secret } })),
        "clusterName": driver["replica_set"],
        "settings": driver["overrides"],
        "hba": Vec::from_iter(text(&driver["hba"]).lines()),
        "policy": policy(set, seen)?,
        "backup": backup(set),
        // The server keeps its logins and its node.
        "secure": false,
        "spread": { "nodes": "preferred" },
        "serviceAccount": seen.find(&account(name_of(set))).map(account_metadata),
        // A new one would lock out the clients in other namespaces.
        "networkPolicy": false,
        "env": pod::own_variables(set, server),
        "envFrom": server["envFrom"],
        "pod": pod::placement(set),
        "podTemplate": pod::remainder(set),
    }));
    // Without the list, `secure` would add its default user and database.
    values["users"] = json!([]);
    Ok(values)
}

fn layout(set: &Value, seen: &Objects) -> Value {
    let driver = driver_settings(set);
    let mount = items(&pod::server(set)["volumeMounts"]).find(|mount| mount["mountPath"] == driver["volume"]);
    let services = seen.all(SERVICE).filter(|service| {
        let mut selector = service["spec"]["selector"].clone();
        remove(&mut selector, "", &[protocol::primary::ROLE_LABEL]);
        selects(&selector, set) && !is_generated(service) && name_of(service) != names::members(name_of(set))
    });
    compact(json!({
        "selector": set["spec"]["selector"]["matchLabels"],
        "serviceName": set["spec"]["serviceName"],
        "domain": driver["domain"],
        "claimTemplate": name_of(&set["spec"]["volumeClaimTemplates"][0]),
        "mountPath": driver["volume"],
        "subPath": mount.map(|mount| &mount["subPath"]),
        "directory": driver["data"].as_str().unwrap_or("data"),
        "services": Vec::from_iter(services.map(name_of)),
    }))
}

fn policy(set: &Value, seen: &Objects) -> Result<Value, Obstacle> {
    let key = pod::policy(set);
    let file = seen.find(&key).and_then(|config_map| config_map["data"]["policy.yaml"].as_str());
    let node = file.and_then(|file| policies::policy::file::read_object(file).ok()).ok_or(Obstacle::Policy(key))?;
    Ok(json!(bootstrap::manifest::Value::from(&node))["spec"].clone())
}

fn backup(set: &Value) -> Value {
    let variables = &pod::pilot(set)["env"];
    let mut backup = json!({
        "ambientCredentials": (named(variables, AMBIENT_CREDENTIALS)["value"] == "true").then_some(true),
        "credentialsSecret": pod::secret(set, pod::BACKUP_CREDENTIALS),
        "encryptionSecret": pod::secret(set, pod::BACKUP_KEYS),
        "claim": pod::volume(set, pod::BACKUP)["persistentVolumeClaim"]["claimName"],
    });
    for (variable, field) in BACKUP_FIELDS {
        backup[field] = named(variables, variable)["value"].clone();
    }
    if backup["destination"].is_string() && backup["encryptionSecret"].is_null() && backup["kmsKey"].is_null() {
        backup["encryption"] = json!("none");
    }
    compact(backup)
}

/// Its annotations may give the pilots a cloud identity.
fn account_metadata(account: &Value) -> Value {
    let mut metadata = only(&manifest(account)["metadata"], &["annotations"]);
    let of_tools = ["pilotmesh.io/generated-for", "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"];
    remove(&mut metadata, "/annotations", &of_tools);
    compact(metadata)
}
