//! The Kustomize component that `pilot inject` writes: the StatefulSet's patch, the other objects, and checks.
//!
//! The patch holds values that were derived from the input, and Kustomize cannot derive them again. So the checks fail the build
//! once the input has changed.

use super::component::component;
use super::file::{Done, is_set, name};
use crate::injection::companions::identity;
use crate::injection::{annotation, remove, translation};
use crate::manifest::print::{self, PrintError};
use crate::manifest::read;
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod::BIN_AT;
use crate::profile::rules::matches;
use policies::policy::fault::Position;
use serde_json::json;

/// The file with the objects that a component adds.
const OBJECTS: &str = "objects.yaml";
/// The fields that the patch depends on. None names another object, because Kustomize renames those only at the very end.
const OF_THE_CONTAINER: [&str; 4] = ["command", "args", "securityContext", "volumeMounts"];
const OF_THE_POD: [&str; 2] = ["securityContext", "terminationGracePeriodSeconds"];
/// The end of a generated ConfigMap's name. Kustomize appends it after the components have run.
const HASH: &str = "[245-9bcdfghkmt]{10}";

/// Why there is no component.
#[derive(Debug, thiserror::Error)]
pub enum ComponentError {
    /// The result has no StatefulSet with pilots.
    #[error("no pilots were injected")]
    NoPilots,
    /// The input is an earlier result, so it does not show which objects the component must add.
    #[error("the StatefulSet has pilots already: pass the manifests without the component")]
    HasPilots,
    /// An object cannot be written as YAML.
    #[error(transparent)]
    Print(#[from] PrintError),
}

/// The names and contents of the files in a component's directory.
pub type ComponentFiles = [(&'static str, String); 2];

/// The component that changes only the StatefulSet.
///
/// # Errors
/// If the result has no pilots, or cannot be written.
pub fn checked_component(done: &Done) -> Result<Map, ComponentError> {
    let set = done.objects.iter().find(|object| is_set(object) && name(object) == done.set);
    let set = set.ok_or(ComponentError::NoPilots)?;
    let mut made = component(set)?.ok_or(ComponentError::NoPilots)?;
    let original = remove(set, &|_| Position::START).map_err(|_| ComponentError::NoPilots)?.object;
    let (injected, original) = (Value::from(set.clone()), Value::from(original));
    let containers = injected.list_at(&["spec", "template", "spec", "containers"]);
    let index = containers.iter().position(runs_launcher).ok_or(ComponentError::NoPilots)?;

    // Kustomize ignores a `target` that matches nothing. Without one, the object must exist.
    let mut patches = vec![map! { "patch": print::document(&reference(set))? }, check_set(&original, index)];
    if translation::stored(set).is_some() {
        let read = config_map_names(&original, index);
        let is_read = |object: &&Map| identity(object).0 == "ConfigMap" && read.contains(&name(object));
        patches.extend(done.objects.iter().filter(is_read).map(check_config_map));
    }
    let edits = made.remove("patches").unwrap_or(Value::Nothing);
    patches.extend(edits.list_at(&[]).iter().filter_map(Value::map).cloned());
    made.set("patches", patches);
    Ok(made.note("patches", "If a test fails, the input has changed: run `pilot inject` again."))
}

/// The component that makes every change of an injection.
///
/// # Errors
/// As [`checked_component`], and if the input had pilots.
pub fn component_files(done: &Done) -> Result<ComponentFiles, ComponentError> {
    let mut made = checked_component(done)?;
    let before = read::objects(&done.before, "the input").map_err(|faults| PrintError::new(&faults))?;
    let before: Vec<Map> = before.into_iter().filter_map(|document| document.object).collect();
    if before.iter().any(|object| is_set(object) && name(object) == done.set && annotation(object).is_some()) {
        return Err(ComponentError::HasPilots);
    }
    let mut added = Vec::new();
    for object in done.objects.iter().filter(|object| !is_set(object)) {
        let mut same_name = before.iter().filter(|old| reference(old) == reference(object)).peekable();
        if same_name.peek().is_none() {
            added.push(object.clone());
        } else if same_name.all(|old| old != object) {
            made.append("patches", [map! { "patch": print::document(&change(object))? }]);
        }
    }
    made.set("resources", list![OBJECTS]);
    Ok([(OBJECTS, print::yaml(&added)?), ("kustomization.yaml", print::document(&made)?)])
}

/// The patch for an object that the input has already. Of the user's Service, an injection changes only one field.
fn change(object: &Map) -> Map {
    const PUBLISHES: &str = "publishNotReadyAddresses";
    match object.get("spec").and_then(|spec| spec.at(&[PUBLISHES])) {
        Some(value) => reference(object).with("spec", Some(Map::default().with(PUBLISHES, Some(value.clone())))),
        None => object.clone(),
    }
}

/// The fields that identify an object.
fn reference(object: &Map) -> Map {
    let namespace = object.get("metadata").and_then(|metadata| metadata.text_at(&["namespace"]));
    Map::default()
        .with("apiVersion", object.get("apiVersion").cloned())
        .with("kind", object.get("kind").cloned())
        .with("metadata", Some(map! { "name": name(object) }.with("namespace", namespace)))
}

fn runs_launcher(container: &Value) -> bool {
    container.list_at(&["command"]).first().and_then(Value::text).is_some_and(|program| program.starts_with(BIN_AT))
}

/// A JSON patch's `test`. Kustomize compares a missing field as null.
fn test(path: &str, value: Option<&Value>) -> String {
    format!("- {}\n", json!({ "op": "test", "path": path, "value": value }))
}

fn database(set: &Value, index: usize) -> &Value {
    set.list_at(&["spec", "template", "spec", "containers"]).get(index).unwrap_or(&Value::Nothing)
}

fn check_set(set: &Value, index: usize) -> Map {
    let mut tests = test("/metadata/name", set.at(&["metadata", "name"]));
    if let Some(namespace) = set.at(&["metadata", "namespace"]) {
        tests.push_str(&test("/metadata/namespace", Some(namespace)));
    }
    for field in OF_THE_POD {
        let path = ["spec", "template", "spec", field];
        tests.push_str(&test(&format!("/{}", path.join("/")), set.at(&path)));
    }
    let (at, container) = (format!("/spec/template/spec/containers/{index}"), database(set, index));
    for field in ["name"].into_iter().chain(OF_THE_CONTAINER) {
        tests.push_str(&test(&format!("{at}/{field}"), container.at(&[field])));
    }
    let variables = container.list_at(&["env"]);
    for (number, variable) in variables.iter().enumerate() {
        for field in ["name", "value"] {
            tests.push_str(&test(&format!("{at}/env/{number}/{field}"), variable.at(&[field])));
        }
    }
    // This notices a variable that was appended.
    tests.push_str(&match variables.last() {
        Some(last) => test(&format!("{at}/env/-1/name"), last.at(&["name"])),
        None => test(&format!("{at}/env"), container.at(&["env"])),
    });
    let name = set.text_at(&["metadata", "name"]).unwrap_or_default();
    map! { "target": map! { "kind": "StatefulSet", "name": name }, "patch": tests }
}

fn check_config_map(object: &Map) -> Map {
    let stem = name(object).rsplit_once('-').filter(|(_, end)| matches(HASH, end));
    let name = stem.map_or(name(object), |(stem, _)| stem);
    let target = map! { "kind": "ConfigMap", "name": format!("{}(-{HASH})?", regex::escape(name)) };
    map! { "target": target, "patch": test("/data", object.get("data")) }
}

/// The ConfigMaps from which the database's container gets files or variables.
fn config_map_names(set: &Value, index: usize) -> Vec<&str> {
    let container = database(set, index);
    let is_mounted = |volume: &&Value| container.list_at(&["volumeMounts"]).iter().any(|it| it.name() == volume.name());
    let mut names = Vec::new();
    for volume in set.list_at(&["spec", "template", "spec", "volumes"]).iter().filter(is_mounted) {
        let sources = volume.list_at(&["projected", "sources"]).iter().chain([volume]);
        names.extend(sources.filter_map(|source| source.text_at(&["configMap", "name"])));
    }
    names.extend(container.list_at(&["envFrom"]).iter().filter_map(|from| from.text_at(&["configMapRef", "name"])));
    let variables = container.list_at(&["env"]).iter();
    names.extend(variables.filter_map(|variable| variable.text_at(&["valueFrom", "configMapKeyRef", "name"])));
    names
}
