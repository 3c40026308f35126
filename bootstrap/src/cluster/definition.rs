//! The cluster document as a kind of the Kubernetes API: its `CustomResourceDefinition`, and how its content is compared with what was
//! rendered from it.

use super::schema::{article, spec_schema};
use crate::api::{API_VERSION, GROUP, PILOTS};
use crate::database::{self, Profile};
use crate::resource::unchanged;
use policies::world::digests::Digests;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// Those of what a document says beside the number of its members and its further racks, which are followed without another rendering.
pub fn digests(spec: &Value) -> Digests {
    crate::resource::digests(&database::REGISTRY, spec)
}

/// The definitions of the document and of the pilots' own objects, for `kubectl apply`. They are installed once in a Kubernetes, by who
/// may do that there.
pub fn all_definitions() -> Vec<Value> {
    database::ALL.iter().copied().map(documents).chain([pilots()]).collect()
}

/// Who may use these kinds: whoever may write or read in a namespace by the stock roles `edit`, `admin` and `view`, which take these in.
///
/// Without them nobody but the administrator of the whole Kubernetes could give pilots their rights: one can grant only what one has.
pub fn roles() -> [Value; 2] {
    let role = |name: &str, joins: &[&str], rules: Value| {
        let labels =
            joins.iter().map(|stock| (format!("rbac.authorization.k8s.io/aggregate-to-{stock}"), json!("true")));
        json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRole",
            "metadata": { "name": format!("{GROUP}:{name}"), "labels": Map::from_iter(labels) },
            "rules": rules,
        })
    };
    let of_database = |profile: &&Profile| ["", "/status", "/scale"].map(|part| format!("{}{part}", profile.plural));
    let all: Vec<String> = database::ALL.iter().flat_map(of_database).chain([PILOTS.to_owned()]).collect();
    let on_all = |verbs: &[&str]| json!({ "apiGroups": [GROUP], "resources": all, "verbs": verbs });
    let write = on_all(&["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"]);
    // The stock roles have it for the same Events by their older name only, before Kubernetes 1.35.
    let events = json!({ "apiGroups": ["events.k8s.io"], "resources": ["events"], "verbs": ["create"] });
    [
        role("edit", &["edit", "admin"], json!([write, events])),
        role("view", &["view"], json!([on_all(&["get", "list", "watch"])])),
    ]
}

pub(crate) fn documents(profile: &Profile) -> Value {
    let settings = SchemaSettings::draft07().with(|settings| settings.inline_subschemas = true);
    let mut spec = spec_schema(profile, settings);
    structural(&mut spec);
    // A document without it leaves the size to the set.
    if let Some(needed) = spec["required"].as_array_mut() {
        needed.retain(|name| name != "members");
    }
    spec["properties"]["storage"]["x-kubernetes-validations"] = json!([{
        "rule": unchanged("class"),
        "message": "storage.class is immutable, because a PVC cannot move to another StorageClass",
    }]);
    database::of(profile).resource.add_validations(&mut spec);
    crate::backup::add_validations(&mut spec, profile);
    if let Some(rules) = spec["x-kubernetes-validations"].as_array_mut() {
        let message = "clusterName is immutable, because members do not start under another name";
        rules.push(json!({ "rule": unchanged("clusterName"), "message": message }));
    }
    let names = json!({ "kind": profile.kind, "plural": profile.plural, "shortNames": [profile.short_name], "categories": ["all"] });
    let schema = json!({
        "type": "object",
        "description": format!("{} {} cluster managed by pilots.", article(profile).replace('a', "A"), profile.title),
        "required": ["spec"],
        "properties": { "spec": spec, "status": status() },
    });
    let subresources = json!({
        "status": {},
        "scale": {
            "specReplicasPath": ".spec.members",
            "statusReplicasPath": ".status.members",
            "labelSelectorPath": ".status.selector",
        },
    });
    let mut definition = define(
        names,
        schema,
        subresources,
        vec![
            column("Members", "integer", ".spec.members", "The desired number of members"),
            column("Serving", "integer", ".status.serving", "The number of serving members"),
            column(
                "Ready",
                "string",
                ".status.conditions[?(@.type==\"Ready\")].status",
                "Whether all members are serving",
            ),
            column("Coordinator", "string", ".status.coordinator", "The pilot that coordinates the cluster"),
            column("Operation", "string", ".status.operation", "The operation in progress"),
        ],
    );
    database::of(profile).resource.add_status(&mut definition["spec"]["versions"][0]);
    definition
}

/// What the coordinator tells of each pilot: `policies::world::PilotStatus`.
pub(crate) fn pilots() -> Value {
    let known = || json!({ "type": "string", "nullable": true });
    let status = json!({
        "type": "object",
        "properties": {
            "set": { "type": "string" },
            "heard": { "type": "boolean" },
            "database": { "type": "string" },
            "coordinates": { "type": "boolean" },
            "identity": known(),
            "version": known(),
        },
    });
    let schema = json!({
        "type": "object",
        "description": "The state of one pilot and its database, as seen by the coordinator. Informational only: editing it has no \
         effect.",
        "properties": { "status": status },
    });
    define(
        json!({ "kind": "Pilot", "plural": PILOTS }),
        schema,
        json!({}),
        vec![
            column("Database", "string", ".status.database", "The database's phase"),
            column("Heard", "boolean", ".status.heard", "Whether the coordinator can reach this pilot"),
            column("Coordinates", "boolean", ".status.coordinates", "Whether this pilot is the coordinator"),
            column("Version", "string", ".status.version", "The running database version"),
        ],
    )
}

fn column(name: &str, kind: &str, path: &str, about: &str) -> Value {
    json!({ "name": name, "type": kind, "jsonPath": path, "description": about })
}

fn define(mut names: Value, schema: Value, subresources: Value, mut columns: Vec<Value>) -> Value {
    let kind = names["kind"].as_str().unwrap_or_default().to_owned();
    names["listKind"] = json!(format!("{kind}List"));
    names["singular"] = json!(kind.to_lowercase());
    columns.push(column("Age", "date", ".metadata.creationTimestamp", "Time since creation"));
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": { "name": format!("{}.{GROUP}", names["plural"].as_str().unwrap_or_default()) },
        "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": names,
            "versions": [{
                "name": API_VERSION.rsplit('/').next(),
                "served": true,
                "storage": true,
                "schema": { "openAPIV3Schema": schema },
                "subresources": subresources,
                "additionalPrinterColumns": columns,
            }],
        },
    })
}

/// What pilots tell: `policies::world::DocumentStatus`.
fn status() -> Value {
    let text = || json!({ "type": "string" });
    let count = || json!({ "type": "integer", "minimum": 0 });
    json!({
        "type": "object",
        "description": "The cluster's status, written by the coordinator.",
        "properties": {
            "observedGeneration": count(),
            "members": count(),
            "serving": count(),
            "coordinator": { "type": "string", "nullable": true },
            "operation": { "type": "string", "nullable": true },
            "selector": text(),
            "conditions": {
                "type": "array",
                "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["type"],
                "items": {
                    "type": "object",
                    "required": ["type", "status", "reason", "message"],
                    "properties": {
                        "type": text(),
                        "status": { "type": "string", "enum": ["True", "False", "Unknown"] },
                        "reason": text(),
                        "message": text(),
                        "observedGeneration": count(),
                        "lastTransitionTime": { "type": "string", "format": "date-time" },
                    },
                },
            },
        },
    })
}

/// Makes of a JSON schema what Kubernetes calls structural: one type for each value, and nothing that it does not know.
fn structural(schema: &mut Value) {
    let Some(object) = schema.as_object_mut() else { return };
    for unknown in ["$schema", "title", "definitions", "$defs", "additionalProperties", "default", "format"] {
        object.remove(unknown);
    }
    // Something that may be absent.
    if let Some(Value::Array(either)) = object.remove("anyOf")
        && let Some(Value::Object(one)) = either.into_iter().find(|one| one["type"] != "null")
    {
        add_missing(object, one);
    }
    if let Some(Value::Array(types)) = object.get("type") {
        let named: Vec<Value> = types.iter().filter(|one| *one != "null").cloned().collect();
        match named.as_slice() {
            [one] => {
                object.insert("type".to_owned(), one.clone());
            }
            // An amount: a number or a text.
            _ => {
                object.remove("type");
                object.remove("pattern");
                object.insert("x-kubernetes-int-or-string".to_owned(), json!(true));
            }
        }
    }
    if let Some(Value::Array(words)) = object.remove("oneOf") {
        let words: Vec<Value> = words.into_iter().map(|word| word["const"].clone()).collect();
        object.insert("type".to_owned(), json!("string"));
        object.insert("enum".to_owned(), json!(words));
    }
    if object.get("type").is_some_and(|kind| kind == "object") && !object.contains_key("properties") {
        object.insert("x-kubernetes-preserve-unknown-fields".to_owned(), json!(true));
    }
    if let Some(properties) = object.get_mut("properties").and_then(Value::as_object_mut) {
        properties.values_mut().for_each(structural);
    }
    if let Some(items) = object.get_mut("items") {
        structural(items);
    }
}

fn add_missing(object: &mut Map<String, Value>, from: Map<String, Value>) {
    for (name, value) in from {
        object.entry(name).or_insert(value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_has_the_same_digest_however_many_members_and_in_whatever_order_it_is_written() {
        let one = json!({ "members": 3, "heap": "4G", "settings": { "a": 1, "b": "x" } });
        let same = json!({ "settings": { "b": "x", "a": 1 }, "heap": "4G", "members": 5 });
        assert_eq!(digests(&one), digests(&same));
        assert_eq!(Digests::read(&digests(&one).to_string()), digests(&one));
        let other = digests(&json!({ "heap": "8G", "settings": { "a": 1, "b": "x" }, "rack": "a" }));
        assert_eq!(digests(&one).differing(&other), ["heap", "rack"].into());
        let text = crate::manifest::digest::canonical_text(&json!({ "b": "a<b & c", "a": [1, null, true] }));
        assert_eq!(text, r#"{"a":[1,null,true],"b":"a\u003cb \u0026 c"}"#);
    }

    /// Kubernetes takes no schema in which a value has no type.
    #[test]
    fn every_value_of_the_definition_has_one_type() {
        fn check(path: &str, schema: &Value) {
            let any = schema["x-kubernetes-int-or-string"] == true;
            assert!(any || schema["type"].is_string(), "{path}: {schema}");
            for name in ["$ref", "anyOf", "oneOf", "const", "additionalProperties"] {
                assert_eq!(schema.get(name), None, "{path}");
            }
            for (name, property) in schema["properties"].as_object().into_iter().flatten() {
                check(&format!("{path}.{name}"), property);
            }
            if schema["type"] == "array" {
                check(&format!("{path}[]"), &schema["items"]);
            }
        }
        for definition in all_definitions() {
            check("", &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]);
        }
    }
}
