//! Helpers for the databases whose `driver.yaml` is derived from the container.

use super::{options, refused, set};
use bootstrap::inject::{Companions, Done, Options, inject_file};
use serde_json::{Value, json};

pub(super) const ETCD: &str = include_str!("../../../../docs/examples/etcd-statefulset.yaml");
pub(super) const MONGODB: &str = include_str!("../../../../docs/examples/mongodb-statefulset.yaml");
pub(super) const MYSQL: &str = include_str!("../../../../docs/examples/mysql-statefulset.yaml");
pub(super) const POSTGRESQL: &str = include_str!("../../../../docs/examples/postgresql-statefulset.yaml");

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

/// Injects with `--all`.
pub(super) fn with_all(text: &str, options: &Options) -> Result<Done, String> {
    let changed = Options { companions: Companions::All, ..options.clone() };
    inject_file(text, "orders.yaml", &changed).map_err(|errors| errors.to_string())
}

/// The notes of an injection with `--all`, one on a line.
pub(super) fn notes(text: &str, options: &Options) -> String {
    with_all(text, options).unwrap_or_else(|errors| panic!("{errors}")).notes.join("\n")
}

/// The options that this example needs.
pub(super) fn options_for(example: &str, adopt: bool) -> Options {
    let credentials = [MYSQL, POSTGRESQL].contains(&example).then(|| "pilot".to_owned());
    Options { credentials, adopt, ..options() }
}

#[track_caller]
pub(super) fn replaced(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "{from}");
    text.replace(from, to)
}

#[track_caller]
pub(super) fn assert_has(text: &str, expected: &[&str]) {
    for part in expected {
        assert!(text.contains(part), "`{part}` is missing from:\n{text}");
    }
}
