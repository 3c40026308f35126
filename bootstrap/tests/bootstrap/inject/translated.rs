//! Helpers for the databases whose `driver.yaml` is derived from the container.

use super::{refused, set};
use bootstrap::inject::Options;
use serde_json::{Value, json};

/// The `driver.yaml` of an injected manifest.
pub(super) fn driver(text: &str) -> Value {
    let set = set(text);
    let file = set.text_at(&["spec", "template", "metadata", "annotations", "pilotmesh.io/driver"]);
    serde_saphyr::from_str(file.unwrap()).unwrap()
}

pub(super) fn overrides(text: &str) -> Value {
    serde_json::from_str(driver(text)["overrides"].as_str().unwrap()).unwrap()
}

pub(super) fn pod(text: &str) -> Value {
    json!(set(text))["spec"]["template"]["spec"].clone()
}

pub(super) fn volume(text: &str, name: &str) -> Value {
    pod(text)["volumes"].as_array().unwrap().iter().find(|volume| volume["name"] == name).unwrap().clone()
}

#[track_caller]
pub(super) fn assert_refused(text: &str, options: &Options, expected: &str) {
    let errors = refused(text, options);
    assert!(errors.contains(expected), "`{expected}` is missing from:\n{errors}");
}
