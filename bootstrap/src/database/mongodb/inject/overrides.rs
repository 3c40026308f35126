//! The settings that stay the user's.

use super::launch::{Launch, text};
use crate::database::mongodb::settings::PARAMETERS;
use crate::database::mongodb::{PROFILE, is_owned};
use crate::injection::facts::Judge;
use crate::manifest::{Map, Value};
use policies::policy::fault::quiet;

const OPTIONAL_CERTIFICATES: &str = "net.tls.allowConnectionsWithoutCertificates";

/// The `overrides` of `driver.yaml`.
pub(super) fn of(judge: &mut Judge<'_>, launch: &Launch<'_>) -> Map {
    let mut overrides = Map::default();
    let mut managed = Vec::new();
    for (name, value) in &launch.settings {
        if is_owned(name) {
            managed.push(quiet(name));
            continue;
        }
        for (_, harmful) in PROFILE.harm(name, &text(value), &[]) {
            launch.refuse(judge, name, harmful.rule, harmful.remedy);
        }
        insert(&mut overrides, name, value.clone());
    }
    // With a CA, mongod requires a certificate from every client unless told otherwise. The driver's default does not.
    if launch.get("net.tls.CAFile").is_some() && launch.get(OPTIONAL_CERTIFICATES).is_none() {
        insert(&mut overrides, OPTIONAL_CERTIFICATES, Value::Flag(false));
    }
    if launch.get("storage.engine").is_some_and(|engine| engine != "wiredTiger") {
        launch.refuse(judge, "storage.engine", "use wiredTiger", "leave this StatefulSet as it is");
    }
    if judge.options.adopt && !managed.is_empty() {
        judge.notes.push(format!("the pilot manages these settings from now on: {}", managed.join(", ")));
    }
    overrides
}

/// Puts a setting into the sections that its dotted name lists.
fn insert(section: &mut Map, name: &str, value: Value) {
    let Some((first, rest)) = name.split_once('.') else {
        section.set(name, value);
        return;
    };
    let mut inner = section.get(first).and_then(Value::map).cloned().unwrap_or_default();
    if name.starts_with(PARAMETERS) {
        inner.set(rest, value);
    } else {
        insert(&mut inner, rest, value);
    }
    section.set(first, inner);
}
