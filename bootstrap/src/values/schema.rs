//! Checks one of the chart's own values against its JSON schema.

use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::FaultKind;
use policies::policy::file::{Written, path_of};
use policies::policy::nearest;
use serde_json::{Value, json};

const REMEDY: &str = "see the example in the chart's values.yaml";

/// `root` is the schema that references point into.
pub(super) fn check(reader: &mut Reader, found: &Found<'_>, schema: &Value, root: &Value) {
    if !schema.is_object() {
        return;
    }
    let target = schema["$ref"].as_str().and_then(|reference| root.pointer(reference.trim_start_matches('#')));
    for part in items(&schema["allOf"]).iter().chain(target) {
        check(reader, found, part, root);
    }
    let profile = reader.profile;
    let alternatives = items(&schema["anyOf"]).iter().chain(items(&schema["oneOf"])).map(|alternative| {
        let mut trial = Reader { profile, faults: Vec::new() };
        check(&mut trial, found, alternative, root);
        trial.faults
    });
    // The alternative that was meant fails only below the value, if at all.
    let closest = alternatives.min_by_key(|faults| (faults.iter().any(|fault| fault.path == found.path), faults.len()));
    reader.faults.extend(closest.unwrap_or_default());
    if let Some(rule) = broken_rule(&json!(crate::manifest::Value::from(found.node)), schema) {
        return reader.beyond(found, &rule, REMEDY);
    }
    for item in found.items() {
        check(reader, &item, &schema["items"], root);
    }
    if matches!(found.node.value, Written::Map(_)) {
        check_fields(reader, found, schema, root);
    }
}

fn check_fields(reader: &mut Reader, found: &Found<'_>, schema: &Value, root: &Value) {
    for name in items(&schema["required"]).iter().filter_map(Value::as_str) {
        if found.find(name).is_none() {
            let path = path_of(&found.path, name);
            reader.fault(found.node.at, &path, FaultKind::Missing, "missing".into(), "be set", REMEDY);
        }
    }
    let names: Vec<&str> =
        schema["properties"].as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect();
    for entry in found.node.entries() {
        let name = entry.name();
        let path = path_of(&found.path, &name);
        let own = schema["properties"].get(&name).unwrap_or(&schema["additionalProperties"]);
        if *own == false {
            let rule = format!("be one of {}", names.join(", "));
            let near = nearest(name.trim_start_matches("enable"), &names).or_else(|| nearest(&name, &names));
            let remedy = near.map_or(REMEDY.to_owned(), |near| format!("did you mean {near}?"));
            reader.fault(entry.key.at, &path, FaultKind::Unknown, "unknown".into(), &rule, &remedy);
        }
        check(reader, &Found { path, node: &entry.value }, own, root);
    }
}

/// The first rule that the value itself breaks. It completes "must".
fn broken_rule(value: &Value, schema: &Value) -> Option<String> {
    let types = items(&schema["type"]).iter().filter_map(Value::as_str);
    let (fits, types): (Vec<bool>, Vec<&str>) = types.map(|name| has_type(value, name)).unzip();
    if !fits.is_empty() && !fits.contains(&true) {
        return Some(format!("be {}", types.join(", or ")));
    }
    let allowed = items(schema.get("enum").unwrap_or(&schema["const"]));
    if !allowed.is_empty() && !allowed.contains(value) {
        let words: Vec<String> = allowed.iter().map(Value::to_string).collect();
        return Some(format!("be {}", words.join(" or ")));
    }
    if let (Some(text), Some(pattern)) = (value.as_str(), schema["pattern"].as_str())
        && !matches(&format!("(?s:.*)(?:{pattern})(?s:.*)"), text)
    {
        return Some(format!("match {pattern}"));
    }
    let (size, least, most, verb, unit) = match value {
        Value::Number(number) => (number.as_f64()?, "minimum", "maximum", "be", ""),
        Value::String(text) => (text.chars().count() as f64, "minLength", "maxLength", "have", " characters"),
        Value::Array(list) => (list.len() as f64, "minItems", "maxItems", "have", " items"),
        Value::Null | Value::Bool(_) | Value::Object(_) => return None,
    };
    if let Some(least) = schema[least].as_f64().filter(|least| size < *least) {
        return Some(format!("{verb} at least {least}{unit}"));
    }
    let most = schema[most].as_f64().filter(|most| size > *most)?;
    Some(format!("{verb} at most {most}{unit}"))
}

/// Whether the value has this JSON type, and what a message calls the type.
fn has_type(value: &Value, name: &str) -> (bool, &'static str) {
    match name {
        "boolean" => (value.is_boolean(), "true or false"),
        "integer" => (value.is_i64(), "a whole number"),
        "number" => (value.is_number(), "a number"),
        "string" => (value.is_string(), "a string"),
        "array" => (value.is_array(), "a list"),
        "object" => (value.is_object(), "a mapping"),
        _ => (value.is_null(), "null"),
    }
}

/// A single value counts as a list of one, as in `type`.
fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => std::slice::from_ref(value),
    }
}
