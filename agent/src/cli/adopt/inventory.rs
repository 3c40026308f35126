//! Collects the objects from which a plan is made, from the namespace or from a file.

use super::api::{Api, ApiError, FORBIDDEN};
use super::object::{
    CLAIM, CONFIG_MAP, DEPLOYMENT, Key, Objects, POD, SECRET, SERVICE, SET, VOLUME, mounts_claim, template,
};
use super::{plan, running};
use crate::cli::cluster::objects::items;
use crate::cli::deploy;
use anyhow::{Context, Error};
use bootstrap::access::Generated;
use bootstrap::manifest::read;
use bootstrap::names;
use serde_json::{Value, json};

/// The fields of a pod that refer to an object, with its kind.
const REFERENCES: [(&str, &str); 4] =
    [("configMap", CONFIG_MAP), ("configMapRef", CONFIG_MAP), ("configMapKeyRef", CONFIG_MAP), ("secretRef", SECRET)];

pub(super) async fn of_namespace(api: &Api, name: &str) -> Result<Objects, ApiError> {
    let mut seen = Objects::default();
    for kind in [SET, DEPLOYMENT, POD, CLAIM, SERVICE, "CronJob", "NetworkPolicy", "PodDisruptionBudget"] {
        api.list(kind, &mut seen).await?;
    }
    let workload = plan::workload(name, &seen).cloned().unwrap_or_default();
    let mut keys = vec![Key::new(CONFIG_MAP, &names::policy(name))];
    keys.extend(running::inputs(name));
    let secrets = [names::keys(name), Generated::PilotLogin.name(name), Generated::MemberKey.name(name)];
    keys.extend(secrets.map(|name| Key::new(SECRET, &name)));
    references(&template(&workload)["spec"], &mut keys);
    api.read(&keys, &mut seen).await?;

    let claims = seen.all(CLAIM).filter(|claim| mounts_claim(&workload, &Key::of(claim).name));
    let volumes =
        Vec::from_iter(claims.filter_map(|claim| Some(Key::new(VOLUME, claim["spec"]["volumeName"].as_str()?))));
    for volume in volumes {
        // If the plan needs the volume, the check of permissions reports this.
        if let Err(error) = api.read(&[volume], &mut seen).await
            && error.code != Some(FORBIDDEN)
        {
            return Err(error);
        }
    }
    Ok(seen)
}

/// Adds `secret` and the Secrets that the workload mounts, so that the injection can compare their CAs.
pub(super) async fn add_certificates(api: &Api, name: &str, secret: &str, seen: &mut Objects) -> Result<(), ApiError> {
    let workload = plan::workload(name, seen).unwrap_or(&Value::Null);
    let mounted =
        items(&template(workload)["spec"]["volumes"]).filter_map(|volume| volume["secret"]["secretName"].as_str());
    let keys = Vec::from_iter(mounted.chain([secret]).map(|name| Key::new(SECRET, name)));
    api.read(&keys, seen).await
}

fn references(value: &Value, keys: &mut Vec<Key>) {
    for (field, kind) in REFERENCES {
        keys.extend(value[field]["name"].as_str().map(|name| Key::new(kind, name)));
    }
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    for inner in fields.chain(value.as_array().into_iter().flatten()) {
        references(inner, keys);
    }
}

/// The objects of a file that are in the workload's namespace, which is `fallback` if the file names none.
pub(super) fn of_file(file: &str, name: &str, fallback: &str) -> anyhow::Result<Objects> {
    let (text, source) = deploy::read(file)?;
    let documents = read::objects(&text, &source).map_err(|faults| Error::msg(faults.to_string()))?;
    let mut seen = Objects(documents.into_iter().filter_map(|document| Some(json!(document.object?))).collect());
    let workload = plan::workload(name, &seen)?;
    check_shape(workload).with_context(|| format!("{source}: Kubernetes would reject {}", Key::of(workload)))?;
    let namespace = workload["metadata"]["namespace"].as_str().unwrap_or(fallback).to_owned();
    seen.0.retain(|object| {
        object["metadata"].is_object() && object["metadata"]["namespace"].as_str().is_none_or(|own| own == namespace)
    });
    for object in &mut seen.0 {
        object["metadata"]["namespace"] = json!(namespace);
    }
    Ok(seen)
}

/// The plan edits these mappings, whose types no API server has checked.
fn check_shape(workload: &Value) -> anyhow::Result<()> {
    for path in ["/spec", "/spec/template", "/spec/template/spec"] {
        anyhow::ensure!(workload.pointer(path).is_some_and(Value::is_object), "{path} must be a mapping");
    }
    let annotations = &workload["metadata"]["annotations"];
    anyhow::ensure!(annotations.is_null() || annotations.is_object(), "/metadata/annotations must be a mapping");
    Ok(())
}
