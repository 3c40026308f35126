//! Checks a resource's tree against the schema of its type, which keeps positions and reports all errors at once.
//!
//! Names, types, words and ranges are always checked. A pattern or a length needs a [`Check`] with the words for its error.

use super::reader::{Found, Reader};
use crate::constraint::{CHECK, Check, MISSING};
use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use policies::policy::file::{Written, path_of};
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The order in which an error lists the fields of a spec, because a schema has only the alphabetical one. Others follow.
const SPEC_ORDER: &str = "members pools version image imagePullPolicy imagePullSecrets pilot storage commitLog resources heap \
    jvmOptions settings clusterSettings plugins keystore authentication tls dataCenter rack racks ring grace spread policy keys \
    network pod hba failoverTimeout upgradeFrom pooler databases users readService follow keyspaces ingestPipelines \
    componentTemplates indexTemplates secure certificates followMembers backup restoreFrom clusterName checkSettings stopped env \
    envFrom podTemplate service headlessService serviceAccount volumeClaims binding";

/// Checks a value against the schema of its field. `root` has the definitions.
pub(crate) fn check(reader: &mut Reader, found: &Found<'_>, field: &Value, root: &Value) {
    let check = field.get(CHECK).map(Check::deserialize).transpose();
    debug_assert!(check.is_ok(), "a malformed `{CHECK}` in {field}");
    value(reader, found, resolved(root, field), check.ok().flatten(), root);
}

/// The schema that a field refers to, also if the field is optional.
pub(crate) fn resolved<'s>(root: &'s Value, field: &'s Value) -> &'s Value {
    let reference =
        field["$ref"].as_str().or_else(|| field["anyOf"].as_array()?.iter().find_map(|one| one["$ref"].as_str()));
    match reference.and_then(|reference| reference.rsplit('/').next()) {
        Some(name) => &root["$defs"][name],
        None => field,
    }
}

fn value(reader: &mut Reader, found: &Found<'_>, schema: &Value, check: Option<Check<'_>>, root: &Value) {
    let variants = items(&schema["oneOf"]).iter().map(|variant| &variant["const"]);
    let words: Vec<&str> = variants.chain(items(&schema["enum"])).filter_map(Value::as_str).collect();
    // An optional field has the types `[TYPE, "null"]`, but must be left out instead of being null.
    let kind = schema["type"].get(0).unwrap_or(&schema["type"]).as_str().unwrap_or_default();
    match (kind, check) {
        (_, Some(Check::Elsewhere)) => {}
        (_, Some(Check::Quantity(example))) => quantity(reader, found, example),
        _ if !words.is_empty() => reader.one_of(found, &words),
        ("object", _) if schema["properties"].is_object() => fields(reader, found, schema, root),
        ("object", _) => mapping(reader, found),
        ("array", _) => list(reader, found, schema, check, root),
        ("integer", _) => count(reader, found, schema),
        ("boolean", _) => flag(reader, found),
        (_, Some(Check::Text(pattern, rule, remedy))) => text(reader, found, pattern, rule, remedy),
        (_, Some(Check::Pattern(rule, remedy))) => {
            text(reader, found, schema["pattern"].as_str().unwrap_or_default(), rule, remedy);
        }
        _ => reader.line(found),
    }
}

fn fields(reader: &mut Reader, found: &Found<'_>, schema: &Value, root: &Value) {
    let required: Vec<&str> = items(&schema["required"]).iter().filter_map(Value::as_str).collect();
    let order = if found.path == "spec" { SPEC_ORDER.split(' ').collect() } else { required.clone() };
    let properties = schema["properties"].as_object().into_iter().flatten();
    let mut names: Vec<&str> = properties.map(|(name, _)| name.as_str()).collect();
    names.sort_by_cached_key(|name| order.iter().position(|listed| listed == name).unwrap_or(order.len()));
    reader.section(found, &names);
    for name in names {
        let field = &schema["properties"][name];
        if required.contains(&name) {
            reader.needed(found, name, field[MISSING].as_str().unwrap_or("add it"));
        }
        if let Some(found) = found.get(name) {
            check(reader, &found, field, root);
        }
    }
}

/// A mapping with any names, none of which may be repeated.
fn mapping(reader: &mut Reader, found: &Found<'_>) {
    if !matches!(found.node.value, Written::Map(_)) {
        return reader.wrong_type(found, "be a mapping", "write one \"name: value\" per line");
    }
    let mut seen = BTreeMap::new();
    for entry in found.node.entries() {
        reader.once(found, entry, &mut seen);
        if matches!(entry.value.value, Written::Map(_)) {
            mapping(reader, &Found { path: path_of(&found.path, &entry.name()), node: &entry.value });
        }
    }
}

fn list(reader: &mut Reader, found: &Found<'_>, schema: &Value, check: Option<Check<'_>>, root: &Value) {
    let item = resolved(root, &schema["items"]);
    let is_list = matches!(found.node.value, Written::List(_));
    let least = schema["minItems"].as_u64().unwrap_or(0);
    let most = schema["maxItems"].as_u64().unwrap_or(u64::MAX);
    let fits = is_list && (least..=most).contains(&(found.node.items().len() as u64));
    match (check, fits) {
        (Some(Check::Length(rule, remedy)), false) => return reader.beyond(found, rule, remedy),
        (Some(Check::Entries), false) => {
            let remedy = "start each entry with a dash, and create further ones in the database itself";
            return reader.beyond(found, &format!("be a list of at most {most} entries"), remedy);
        }
        (Some(Check::Entries), true) => distinct_names(reader, found),
        _ if is_list => {}
        _ if item["type"] == "string" => {
            reader.wrong_type(found, "be a list of strings", "write one per line, starting with a dash");
        }
        _ => reader.wrong_type(found, "be a list", "start each item with a dash"),
    }
    for found in found.items() {
        value(reader, &found, item, check, root);
    }
}

fn distinct_names(reader: &mut Reader, list: &Found<'_>) {
    let mut seen = BTreeSet::new();
    for name in list.items().iter().filter_map(|item| item.find("name")) {
        if !seen.insert(name.node.scalar()) {
            reader.beyond(&name, "be listed only once", "remove one of the two entries");
        }
    }
}

fn count(reader: &mut Reader, found: &Found<'_>, schema: &Value) {
    let least = schema["minimum"].as_i64().unwrap_or(0);
    let most = schema["maximum"].as_i64().unwrap_or(u32::MAX.into());
    let rule = format!("be a whole number from {least} to {most}");
    let Written::Whole(number) = found.node.value else {
        return reader.wrong_type(found, &rule, "write digits only, without unit or quotes");
    };
    if !(i128::from(least)..=i128::from(most)).contains(&number) {
        reader.beyond(found, &rule, "choose a value in that range");
    }
}

fn flag(reader: &mut Reader, found: &Found<'_>) {
    if !matches!(found.node.value, Written::Flag(_)) {
        reader.wrong_type(found, "be true or false", "write it without quotes");
    }
}

fn quantity(reader: &mut Reader, found: &Found<'_>, example: &str) {
    if found.quantity().is_none() {
        reader.wrong_type(found, "be a Kubernetes quantity above 0", &format!("for example, {example}"));
    }
}

fn text(reader: &mut Reader, found: &Found<'_>, pattern: &str, rule: &str, remedy: &str) {
    reader.line(found);
    reader.require(found, |text| matches(pattern, text), rule, remedy);
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
