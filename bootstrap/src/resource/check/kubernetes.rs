//! Applies `kubernetes.yaml` to a resource, with a line number and a remedy for each error.

use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::FaultKind;
use policies::policy::file::{Written, path_of};
use policies::policy::nearest;
use serde_json::{Value, json};

/// The JSON schema of a resource's Kubernetes values.
pub(crate) fn schema() -> Value {
    let parsed = policies::policy::file::read_object(include_str!("kubernetes.yaml"));
    debug_assert!(parsed.is_ok(), "{parsed:?}");
    json!(parsed.ok().as_ref().map(crate::manifest::Value::from))
}

pub(super) fn check(reader: &mut Reader, root: &Found<'_>) {
    apply(reader, root, &schema());
}

fn apply(reader: &mut Reader, found: &Found<'_>, schema: &Value) {
    if !schema.is_object() {
        return;
    }
    let allowed = strings(&schema["enum"]);
    if !allowed.is_empty() {
        return one_of(reader, found, &allowed);
    }
    let holds = |other: &Value| {
        let mut trial = Reader { profile: reader.profile, faults: Vec::new() };
        apply(&mut trial, found, other);
        trial.faults.is_empty()
    };
    let fits_any = schema["anyOf"].as_array().is_none_or(|options| options.iter().any(holds));
    if !fits(&found.node.value, schema) || !fits_any || schema.get("not").is_some_and(holds) {
        let rule = format!("be {}", schema["description"].as_str().unwrap_or("valid"));
        return reader.beyond(found, &rule, "correct it; Kubernetes would reject it");
    }
    for name in strings(&schema["required"]).into_iter().filter(|name| found.find(name).is_none()) {
        reader.fault(
            found.node.at,
            &path_of(&found.path, name),
            FaultKind::Missing,
            "missing".into(),
            "be set",
            "add it",
        );
    }
    for item in found.items() {
        apply(reader, &item, &schema["items"]);
    }
    for entry in found.node.entries() {
        let key = Found { path: format!("a key of {}", found.path), node: &entry.key };
        apply(reader, &key, &schema["propertyNames"]);
        let own = schema["properties"].get(entry.name()).unwrap_or(&schema["additionalProperties"]);
        if let Some(known) = schema["properties"].as_object().filter(|_| *own == false) {
            one_of(reader, &key, &Vec::from_iter(known.keys().map(String::as_str)));
        }
        apply(reader, &Found { path: path_of(&found.path, &entry.name()), node: &entry.value }, own);
    }
}

fn one_of(reader: &mut Reader, found: &Found<'_>, allowed: &[&str]) {
    let value = found.node.scalar().unwrap_or_default();
    if !allowed.contains(&value.as_str()) {
        let remedy = nearest(&value, allowed).map_or("correct it".to_owned(), |near| format!("did you mean {near}?"));
        reader.beyond(found, &format!("be one of {}", allowed.join(", ").trim_end_matches(", ")), &remedy);
    }
}

/// Whether a value meets `type`, `pattern` and `minimum`. Kubernetes takes null as unset.
fn fits(value: &Written, schema: &Value) -> bool {
    let is = |kind: &str| schema["type"].as_str().is_none_or(|wanted| wanted == kind);
    match value {
        Written::Nothing => true,
        Written::Flag(_) => is("boolean"),
        Written::Whole(number) => {
            is("integer") && schema["minimum"].as_i64().is_none_or(|least| *number >= least.into())
        }
        Written::Fraction(_) => is("number"),
        Written::Text(text) => is("string") && schema["pattern"].as_str().is_none_or(|pattern| matches(pattern, text)),
        Written::List(_) => is("array"),
        Written::Map(_) => is("object"),
    }
}

fn strings(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}
