//! Resources, chart values and policies that were valid stay valid, and `/state` keeps its fields.
//!
//! The comparison is structural. It allows new optional fields and wider bounds, and reports any other change.

use crate::released::{CHECKOUT, Release, run};
use crate::{Pilot, accepted, assert_compatible};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

/// Keywords that constrain nothing, or only through a `$ref`.
const ANNOTATIONS: [&str; 7] = ["$comment", "$defs", "$id", "$schema", "definitions", "description", "title"];

/// The keyword for a CRD's CEL rules.
const RULES: &str = "x-kubernetes-validations";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    /// Users write it.
    Input,
    /// Users read it.
    Output,
}

/// Other tests check that these files match the code.
#[test]
#[ignore = "needs the Git history: `cargo e2e --shard compatibility`"]
fn published_schemas_stay_compatible() {
    assert_compatible(accepted::SCHEMAS, schema_breaks);
}

fn schema_breaks(release: Release) -> Option<Vec<String>> {
    let source = release.source()?;
    let mut files = vec!["bootstrap/chart/values.schema.json".to_owned()];
    for entry in std::fs::read_dir(source.join("docs/reference")).expect("a directory") {
        let name = entry.expect("an entry").file_name().to_string_lossy().into_owned();
        if name.ends_with(".schema.json") {
            files.push(format!("docs/reference/{name}"));
        }
    }
    assert!(files.len() >= 6, "{files:?}");
    let mut differences = Vec::new();
    for file in files {
        let direction = if file.ends_with("/state.schema.json") { Direction::Output } else { Direction::Input };
        let old = read(&source.join(&file));
        let new = read(&Path::new(CHECKOUT).join(&file));
        differences.extend(breaks(&file, direction, &old, &new));
    }
    Some(differences)
}

#[test]
#[ignore = "builds the releases: `cargo e2e --shard compatibility`"]
fn crds_stay_compatible() {
    assert_compatible(accepted::CRDS, crd_breaks);
}

fn crd_breaks(release: Release) -> Option<Vec<String>> {
    let released = Pilot::Released(release.pilot()?);
    let current = crds(&Pilot::Current);
    let mut differences = Vec::new();
    for old in crds(&released) {
        let name = old["metadata"]["name"].as_str().expect("a name");
        let new = current.iter().find(|new| new["metadata"]["name"] == name).unwrap_or(&Value::Null);
        for field in ["group", "names", "scope"] {
            if old["spec"][field] != new["spec"][field] {
                differences.push(format!("{name}: spec.{field} changed"));
            }
        }
        for old in items(&old["spec"]["versions"]) {
            let Some(new) = items(&new["spec"]["versions"]).iter().find(|new| new["name"] == old["name"]) else {
                differences.push(format!("{name}: version {} was removed", old["name"]));
                continue;
            };
            if old["subresources"] != new["subresources"] {
                differences.push(format!("{name}: the subresources changed"));
            }
            let [old, new] = [old, new].map(|version| &version["schema"]["openAPIV3Schema"]);
            differences.extend(breaks(name, Direction::Input, old, new));
        }
    }
    Some(differences)
}

fn read(file: &Path) -> Value {
    let text = std::fs::read(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    serde_json::from_slice(&text).expect("JSON")
}

fn crds(pilot: &Pilot) -> Vec<Value> {
    let list: Value = serde_json::from_str(&run(pilot.command().args(["crd", "--output=json"]))).expect("JSON");
    let mut crds = items(&list["items"]).to_vec();
    crds.retain(|object| object["kind"] == "CustomResourceDefinition");
    assert!(!crds.is_empty(), "{list}");
    crds
}

/// The items of a list. A single value counts as a list of one, as in `type`.
fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => std::slice::from_ref(value),
    }
}

fn missing<'a>(from: &'a Value, wanted: &'a Value) -> impl Iterator<Item = &'a Value> {
    items(wanted).iter().filter(|item| !items(from).contains(item))
}

fn breaks(name: &str, direction: Direction, old: &Value, new: &Value) -> Vec<String> {
    Comparison { direction, old_root: old, new_root: new, entered: Vec::new() }.schema(&format!("{name}: "), old, new)
}

/// The CEL rules of the schema `new` that may reject an object that `old` accepted.
fn new_rules(path: &str, old: &Value, new: &Value) -> Vec<String> {
    let is_unset = |field: &str| old["properties"][field].is_null() && new["properties"][field]["default"].is_null();
    let mut found = Vec::new();
    for entry in items(&new[RULES]) {
        let rule = entry["rule"].as_str().expect("a rule");
        let is_released = items(&old[RULES]).iter().any(|released| extends(&released["rule"], &entry["rule"], " || "));
        let is_for_new_fields = guarding_fields(rule).is_some_and(|fields| fields.into_iter().all(is_unset));
        if !is_released && !is_for_new_fields {
            found.push(format!("{path} has the new rule {rule}"));
        }
    }
    found
}

/// Whether a pattern or rule is the released one, perhaps with more alternatives after `or`.
fn extends(old: &Value, new: &Value, or: &str) -> bool {
    let added = old.as_str().zip(new.as_str()).and_then(|(old, new)| new.strip_prefix(old));
    added.is_some_and(|added| added.is_empty() || added.starts_with(or) && !added.contains(" ? "))
}

/// The fields without which a rule always holds: `a` and `b` in `!has(self.a) && !has(self.b) || ...`.
fn guarding_fields(rule: &str) -> Option<Vec<&str>> {
    // A conditional binds more loosely than `||`.
    if rule.contains(" ? ") {
        return None;
    }
    let mut fields = Vec::new();
    for term in rule.split(" || ").next()?.split(" && ") {
        let field = term.strip_prefix("!has(self.").or(term.strip_prefix("!has(oldSelf."))?.strip_suffix(')')?;
        if !field.chars().all(char::is_alphanumeric) {
            return None;
        }
        fields.push(field);
    }
    Some(fields)
}

struct Comparison<'a> {
    direction: Direction,
    old_root: &'a Value,
    new_root: &'a Value,
    /// The references that are being compared, so that a recursive type ends.
    entered: Vec<(&'a str, &'a str)>,
}

impl<'a> Comparison<'a> {
    fn schema(&mut self, path: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let (Some(old_keywords), Some(new_keywords)) = (old.as_object(), new.as_object()) else {
            let allows_more = *old == false || *new == true || new.is_null();
            if old == new || (allows_more && self.direction == Direction::Input) {
                return Vec::new();
            }
            return vec![format!("{path} changed")];
        };
        if new["$ref"].is_null()
            && let Some(target) = self.old_target(old)
        {
            return self.schema(path, target, new);
        }
        let mut keywords: BTreeSet<&String> = old_keywords.keys().chain(new_keywords.keys()).collect();
        let mut found = Vec::new();
        // No released document meets a condition that requires a new field, so `else` applies to all of them.
        let is_new = |field: &Value| field.as_str().is_some_and(|field| old["properties"][field].is_null());
        if old["additionalProperties"] == false && items(&new["if"]["required"]).iter().any(is_new) {
            keywords.retain(|keyword| !["if", "else"].contains(&keyword.as_str()));
            found.extend(self.new_demands(path, &self.old_parts(old), &new["else"]));
        }
        // A condition may hold for more documents if it only lifts `else`, and for fewer if it only adds `then`.
        let requires_all_of =
            |one: &Value, other: &Value| missing(&one["required"], &other["required"]).next().is_none();
        let (old_if, new_if) = (&old["if"], &new["if"]);
        if self.direction == Direction::Input && old_if.is_object() && old_if["properties"] == new_if["properties"] {
            if new["then"].is_null() && requires_all_of(old_if, new_if) {
                keywords.retain(|keyword| !["if", "else"].contains(&keyword.as_str()));
                found.extend(self.new_demands(path, &[old, &old["else"]], &new["else"]));
            } else if new["else"].is_null() && requires_all_of(new_if, old_if) {
                keywords.retain(|keyword| *keyword != "if");
            }
        }
        for keyword in keywords {
            if keyword == RULES {
                found.extend(new_rules(path, old, new));
            } else if !ANNOTATIONS.contains(&keyword.as_str()) {
                found.extend(self.keyword(path, keyword, &old[keyword], &new[keyword]));
            }
        }
        found
    }

    fn old_target(&self, old: &Value) -> Option<&'a Value> {
        self.old_root.pointer(old["$ref"].as_str()?.trim_start_matches('#'))
    }

    /// A released schema, and all others that it applies to an object.
    fn old_parts(&self, old: &'a Value) -> Vec<&'a Value> {
        let optional = match items(&old["anyOf"]) {
            [object, other] if other["type"] == "null" => Some(object),
            _ => None,
        };
        let nested = items(&old["allOf"]).iter().chain(optional).chain(self.old_target(old));
        nested.flat_map(|part| self.old_parts(part)).chain([old]).collect()
    }

    /// What `new` demands of an object, and none of these released schemas did.
    fn new_demands(&self, path: &str, parts: &[&'a Value], new: &Value) -> Vec<String> {
        let required: Value = parts.iter().flat_map(|part| items(&part["required"])).cloned().collect();
        let mut found = Vec::new();
        for (keyword, value) in new.as_object().into_iter().flatten() {
            match keyword.as_str() {
                "required" => found.extend(missing(&required, value).map(|name| format!("{path} now requires {name}"))),
                "properties" => {
                    for (name, field) in value.as_object().into_iter().flatten() {
                        let inner: Vec<&Value> =
                            parts.iter().flat_map(|part| self.old_parts(&part["properties"][name])).collect();
                        found.extend(self.new_demands(&format!("{path}/{name}"), &inner, field));
                    }
                }
                _ => found.push(format!("{path} has the new {keyword} {value}")),
            }
        }
        found
    }

    fn keyword(&mut self, path: &str, keyword: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let is_input = self.direction == Direction::Input;
        let is_compatible = match keyword {
            "properties" => return self.properties(path, old, new),
            "$ref" if old.is_string() && new.is_string() => return self.reference(path, old, new),
            "items" | "additionalProperties" | "propertyNames" | "then" => {
                return self.schema(&format!("{path}/{keyword}"), old, new);
            }
            "anyOf" | "oneOf" if old.is_array() && new.is_array() => return self.alternatives(path, old, new),
            "allOf" | "prefixItems" if items(old).len() == self.for_released_databases(new).len() => {
                let pairs = items(old).iter().zip(self.for_released_databases(new));
                return pairs.flat_map(|(old, new)| self.schema(path, old, new)).collect();
            }
            "allOf" if is_input && items(new).len() < items(old).len() && !new.is_null() => {
                return items(old).iter().zip(items(new)).flat_map(|(old, new)| self.schema(path, old, new)).collect();
            }
            "required" if is_input => {
                return missing(old, new).map(|name| format!("{path} now requires {name}")).collect();
            }
            "required" => return missing(new, old).map(|name| format!("{path} may now lack {name}")).collect(),
            "default" => old == new,
            "nullable" | "x-kubernetes-preserve-unknown-fields" if is_input => *old != true || *new == true,
            _ if old.is_null() => new.is_null(),
            _ if new.is_null() => is_input,
            "type" if !is_input => missing(old, new).next().is_none(),
            "type" | "enum" => missing(new, old).next().is_none(),
            "pattern" if is_input => extends(old, new, "|") || is_last_alternative(old, new),
            "maximum" | "maxItems" | "maxLength" => new.as_f64() >= old.as_f64(),
            "minimum" | "minItems" | "minLength" => new.as_f64() <= old.as_f64(),
            _ => old == new,
        };
        if is_compatible { Vec::new() } else { vec![format!("{path} had {keyword} {old}, has {new}")] }
    }

    /// The items without those that apply only to a database that the release refused.
    fn for_released_databases(&self, list: &'a Value) -> Vec<&'a Value> {
        let released = items(&self.old_root["properties"]["database"]["enum"]);
        let is_for_new_database = |item: &Value| {
            let database = &item["if"]["properties"]["database"]["const"];
            let is_required = items(&item["if"]["required"]).iter().any(|name| name == "database");
            is_required && database.is_string() && !released.contains(database)
        };
        items(list).iter().filter(|item| !is_for_new_database(item)).collect()
    }

    fn properties(&mut self, path: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let mut found = Vec::new();
        for (name, old) in old.as_object().into_iter().flatten() {
            let path = format!("{path}/{name}");
            match new.get(name) {
                Some(new) => found.extend(self.schema(&path, old, new)),
                None => found.push(format!("{path} was removed")),
            }
        }
        found
    }

    /// Compares the targets, because the names of definitions are no promise.
    fn reference(&mut self, path: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let [old, new] = [old, new].map(|reference| reference.as_str().unwrap_or_default().trim_start_matches('#'));
        if self.entered.contains(&(old, new)) {
            return Vec::new();
        }
        self.entered.push((old, new));
        let found = self.schema(path, self.old_root.pointer(old).expect(old), self.new_root.pointer(new).expect(new));
        self.entered.pop();
        found
    }

    /// Each old alternative needs a compatible new one. Otherwise, reports how the closest differs.
    fn alternatives(&mut self, path: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let mut found = Vec::new();
        for old in items(old) {
            let candidates = items(new).iter().map(|new| self.schema(path, old, new));
            found.extend(candidates.min_by_key(Vec::len).expect("at least one alternative"));
        }
        found
    }
}

/// Whether the patterns are `^OLD$` and `^(OTHER|OLD)$`.
fn is_last_alternative(old: &Value, new: &Value) -> bool {
    let old = old.as_str().and_then(|text| branches(text.strip_prefix('^')?.strip_suffix('$')?));
    let new = new.as_str().and_then(|text| branches(text.strip_prefix("^(")?.strip_suffix(")$")?));
    old.zip(new).is_some_and(|(old, new)| old.len() == 1 && new.ends_with(&old))
}

/// The outermost alternatives of a pattern. `None` if it closes a group that it has not opened.
fn branches(pattern: &str) -> Option<Vec<&str>> {
    let mut found = Vec::new();
    let mut start = 0;
    let mut depth = 0_u32;
    let mut is_in_class = false;
    let mut characters = pattern.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => {
                characters.next();
            }
            '[' | ']' => is_in_class = character == '[',
            _ if is_in_class => {}
            '(' => depth += 1,
            ')' => depth = depth.checked_sub(1)?,
            '|' if depth == 0 => {
                found.push(&pattern[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    found.push(&pattern[start..]);
    Some(found)
}

#[test]
fn pattern_may_gain_alternatives_within_its_anchors() {
    let is_wider = |old: &str, new: &str| is_last_alternative(&json!(old), &json!(new));
    assert!(is_wider("^(a|b)c$", "^(x(y|z)|(a|b)c)$"));
    for narrower in ["^(x)(y|a)$", r"^(x\|a)$", "^(x|ya)$", "^(x|b)$"] {
        assert!(!is_wider("^a$", narrower), "{narrower}");
    }
    assert!(!is_wider("^a|b$", "^(x|a|b)$"));
}

#[test]
fn narrower_input_is_found_behind_references() {
    let schema = |spec| json!({ "properties": { "spec": { "$ref": "#/$defs/Spec" } }, "$defs": { "Spec": spec } });
    let old = schema(json!({ "properties": {
        "gone": {},
        "mode": { "oneOf": [{ "const": "a" }, { "const": "b" }] },
        "nested": { "$ref": "#/$defs/Spec" },
        "size": { "minimum": 1, "maximum": 9 },
    } }));
    let new = schema(json!({ "required": ["size"], "properties": {
        "added": {},
        "mode": { "oneOf": [{ "const": "c" }, { "const": "a" }] },
        "nested": { "$ref": "#/$defs/Spec" },
        "size": { "minimum": 0, "maximum": 5 },
    } }));
    assert_eq!(breaks("x", Direction::Input, &old, &old), [""; 0]);
    assert_eq!(
        breaks("x", Direction::Input, &old, &new),
        [
            "x: /spec/gone was removed",
            r#"x: /spec/mode had const "b", has "c""#,
            "x: /spec/size had maximum 9, has 5",
            r#"x: /spec now requires "size""#,
        ]
    );
}

#[test]
fn new_field_may_lift_requirements_but_its_absence_adds_none() {
    let old = json!({ "additionalProperties": false, "required": ["size"] });
    let new = |field| json!({ "if": { "required": ["added"] }, "else": { "required": [field] } });
    assert_eq!(breaks("x", Direction::Input, &old, &new("size")), [""; 0]);
    assert_eq!(breaks("x", Direction::Input, &old, &new("name")), [r#"x:  now requires "name""#]);
}

#[test]
fn condition_may_change_only_in_favour_of_the_input() {
    let schema = |required: &[&str], branch: &str| {
        let condition = json!({ "properties": { "a": { "const": true } }, "required": required });
        json!({ "if": condition, branch: { "required": ["size"] } })
    };
    let is_compatible = |old: &Value, new: &Value| breaks("x", Direction::Input, old, new).is_empty();
    for (branch, strict, lenient) in [("else", &["a"][..], &[][..]), ("then", &[], &["a"])] {
        assert!(is_compatible(&schema(strict, branch), &schema(lenient, branch)), "{branch}");
        assert!(!is_compatible(&schema(lenient, branch), &schema(strict, branch)), "{branch}");
    }
}

#[test]
fn output_that_becomes_optional_is_found() {
    let old = json!({ "required": ["epoch"], "properties": { "epoch": { "type": "integer" } } });
    let new = json!({ "properties": { "epoch": { "type": ["integer", "null"] } } });
    assert_eq!(breaks("x", Direction::Input, &old, &new), [""; 0]);
    assert_eq!(
        breaks("x", Direction::Output, &old, &new),
        [r#"x: /epoch had type "integer", has ["integer","null"]"#, r#"x:  may now lack "epoch""#]
    );
}

#[test]
fn new_rule_may_restrict_only_new_fields() {
    let old = json!({ "properties": { "old": {} } });
    for (rule, is_compatible) in [
        ("!has(self.new)", true),
        ("!has(self.new) || self.old > 1", true),
        ("!has(self.new) && !has(self.old)", false),
        ("!has(self.new) || self.old > 1 ? false : true", false),
        ("!has(self.old.size)", false),
        ("!has(self.defaulted) || self.old > 1", false),
        ("self.old > 1", false),
    ] {
        let mut new = json!({ "properties": { "old": {}, "new": {}, "defaulted": { "default": 1 } } });
        new[RULES] = json!([{ "rule": rule }]);
        assert_eq!(breaks("x", Direction::Input, &old, &new).is_empty(), is_compatible, "{rule}");
    }
}
