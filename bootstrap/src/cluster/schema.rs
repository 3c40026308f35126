//! The schema of the cluster document for editors and other programs, generated from the very types.

use crate::api::API_VERSION;
use crate::database;
use crate::profile::Profile;
use crate::resource::shape::resolved;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

/// How the committed files are renewed.
pub const REGENERATE: &str = "REGENERATE=1 cargo test -p bootstrap";

/// The schema (JSON Schema 2020-12). Names that it does not have are refused.
pub fn schema(profile: &Profile) -> Value {
    let strict = schema_without_defaults(profile);
    let mut schema = strict.clone();
    let pointer = strict["properties"]["spec"]["$ref"].as_str().unwrap_or_default().trim_start_matches('#');
    if let Some(spec) = schema.pointer_mut(pointer) {
        crate::resource::secure::relax_schema(spec, &strict);
    }
    schema
}

/// The schema of a resource without the defaults of sizes and Secrets.
fn schema_without_defaults(profile: &Profile) -> Value {
    let mut schema = database::of(profile).resource.definition().schema();
    name_database(&mut schema, profile);
    close(&mut schema);
    if let Some(root) = schema.as_object_mut() {
        root.insert("title".to_owned(), json!(profile.kind));
        root.insert("$id".to_owned(), json!(format!("https://pilotmesh.io/schemas/v1alpha1/{}", file_name(profile))));
    }
    if let Some(properties) = schema["properties"].as_object_mut() {
        properties.insert("apiVersion".to_owned(), json!({ "const": API_VERSION }));
        properties.insert("kind".to_owned(), json!({ "const": profile.kind }));
    }
    schema["required"] = json!(["apiVersion", "kind", "metadata", "spec"]);
    schema
}

/// The indefinite article before the database's name or kind.
pub(crate) fn article(profile: &Profile) -> &'static str {
    if profile.title.starts_with(['A', 'E', 'I', 'O', 'U', 'a', 'e', 'i', 'o', 'u']) { "an" } else { "a" }
}

fn file_name(profile: &Profile) -> String {
    format!("{}.schema.json", profile.kind.to_lowercase())
}

/// The schema of `spec` alone.
pub(crate) fn spec_schema(profile: &Profile, settings: SchemaSettings) -> Value {
    let mut schema = database::of(profile).resource.definition().spec_schema(settings);
    name_database(&mut schema, profile);
    schema
}

/// Fills in the placeholders of descriptions, so that databases can share a type.
fn name_database(schema: &mut Value, profile: &Profile) {
    match schema {
        Value::Object(object) => object.values_mut().for_each(|value| name_database(value, profile)),
        Value::Array(items) => items.iter_mut().for_each(|value| name_database(value, profile)),
        Value::String(text) => {
            let roles = format!("`{}`", profile.roles.join("`, `"));
            for (placeholder, words) in [
                ("{roles}", roles.as_str()),
                ("{database}", profile.title),
                ("{versions}", profile.versions.description),
                ("{version}", profile.versions.default),
                ("{image}", profile.image),
                ("{config}", profile.config_file),
                ("{contents}", profile.volume_contents),
            ] {
                *text = text.replace(placeholder, words);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// An object whose names are listed has no others.
pub(crate) fn close(schema: &mut Value) {
    match schema {
        Value::Object(object) => {
            if object.contains_key("properties") {
                object.insert("additionalProperties".to_owned(), json!(false));
            }
            object.values_mut().for_each(close);
        }
        Value::Array(items) => items.iter_mut().for_each(close),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn introduction(profile: &Profile) -> String {
    let (a, kind, file) = (article(profile), profile.kind, file_name(profile));
    format!(
        "\
# {kind} reference

Generated from the Rust types, as is the JSON Schema `{file}`. `pilot render` turns {a} {kind} into manifests,
and the Helm chart takes its `spec` as values: see [Install](../tasks/install.md).

| field | description |
| --- | --- |
"
    )
}

/// The page for people: every setting with what it means, in the order of the document.
pub fn markdown(profile: &Profile) -> String {
    let schema = schema_without_defaults(profile);
    let mut page = introduction(profile);
    for section in ["metadata", "spec"] {
        rows(&mut page, &schema, &schema["properties"][section], section);
    }
    page
}

/// The settings below a place, each with those below it after it.
fn rows(page: &mut String, root: &Value, schema: &Value, path: &str) {
    let schema = resolved(root, schema);
    let needed = |name: &str| schema["required"].as_array().is_some_and(|all| all.iter().any(|one| one == name));
    let Some(properties) = schema["properties"].as_object() else { return };
    for (name, property) in properties {
        let here = format!("{path}.{name}");
        let shown = if needed(name) { format!("**`{here}`**") } else { format!("`{here}`") };
        let words = words(resolved(root, property));
        let about = property["description"].as_str().unwrap_or_default().replace('\n', " ");
        page.push_str(&format!("| {shown} | {about}{words} |\n"));
        rows(page, root, property, &here);
        rows(page, root, &property["items"], &format!("{here}[]"));
    }
}

/// What each word means, where a setting is one of some words.
fn words(schema: &Value) -> String {
    let mut out = String::new();
    for one in schema["oneOf"].as_array().into_iter().flatten() {
        if let (Some(word), Some(about)) = (one["const"].as_str(), one["description"].as_str()) {
            out.push_str(&format!(" `{word}`: {}", about.replace('\n', " ")));
        }
    }
    out
}
