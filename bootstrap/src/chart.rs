//! What the Helm chart (`bootstrap/chart`) takes: the `spec` of a cluster document as its values.
//!
//! The schema of the values is made from the very types of the document, so that a name that `pilot render` refuses is
//! refused by Helm as well. What the templates make of the values is held against [`crate::cluster::Cluster::render`] by a test.

mod adopted;
mod deployment;

use crate::cluster::schema::{REGENERATE, close, spec_schema};
use crate::database::{self, Profile};
use crate::manifest::print::PrintError;
use crate::names::MAX_SET_CHARS;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

/// The schema of the chart's values (JSON Schema draft 7: every Helm that there is reads it).
///
/// # Errors
/// Where a part of it is not where it is expected: a fault of this program.
pub fn values_schema() -> Result<Value, SchemaFault> {
    let policy: Value =
        serde_json::from_str(&policies::policy::reference::schema()).map_err(|_| SchemaFault("policy"))?;
    let policy = policy.pointer("/properties/spec").ok_or(SchemaFault("policy.properties.spec"))?;
    let mut root = json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "$comment": format!("Generated. Regenerate: {REGENERATE}"),
        "title": "Values of the pilotmesh chart",
        "type": "object",
        "definitions": { "Policy": policy },
    });
    let mut branches = Vec::new();
    for &profile in database::ALL {
        let schema = database_schema(profile)?;
        // Editors complete the names that the root lists. The rules for them are in the database's own schema.
        for name in schema["properties"].as_object().into_iter().flat_map(|properties| properties.keys()) {
            root["properties"][name] = json!({});
        }
        root["definitions"][profile.name] = schema;
        // Without `database` no branch applies, so that the templates can refuse that with all lines to add.
        branches.push(json!({
            "if": { "properties": { "database": { "const": profile.name } }, "required": ["database"] },
            "then": { "$ref": format!("#/definitions/{}", profile.name) },
        }));
    }
    branches.push(crate::resource::check::kubernetes::schema()["properties"]["spec"].take());
    root["allOf"] = branches.into();
    root["properties"]["database"] = json!({
        "description": "The database. It is required, and cannot be changed.",
        "enum": database::ALL.iter().map(|profile| profile.name).collect::<Vec<_>>(),
    });
    Ok(root)
}

/// Points the references of a schema at its own definitions, once it is nested in `#/definitions/NAME`.
fn nest_references(schema: &mut Value, name: &str) {
    match schema {
        Value::Object(object) => object.values_mut().for_each(|value| nest_references(value, name)),
        Value::Array(items) => items.iter_mut().for_each(|value| nest_references(value, name)),
        Value::String(text) if text.starts_with("#/") => text.insert_str(1, &format!("/definitions/{name}")),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The values of a release of this database.
fn database_schema(profile: &Profile) -> Result<Value, SchemaFault> {
    let mut schema = spec_schema(profile, SchemaSettings::draft07());
    close(&mut schema);
    let words = part(&mut schema, "/definitions/Apart/oneOf")?.as_array_mut().ok_or(SchemaFault("Apart.oneOf"))?;
    // YAML as Helm reads it takes `off` without quotes for this.
    words.push(json!({ "const": false, "description": "The same as off." }));

    let root = schema.as_object_mut().ok_or(SchemaFault("the root"))?;
    root.remove("$schema");
    root.insert("title".to_owned(), json!(format!("Values for {}", profile.title)));
    let properties = part(&mut schema, "/properties")?.as_object_mut().ok_or(SchemaFault("properties"))?;
    properties.insert("database".to_owned(), json!({ "const": profile.name }));
    properties.insert(
        "settings".to_owned(),
        json!({
            "description": format!(
                "Your own {} settings, merged over the pilot's. It may be a whole file, as a mapping or as text.",
                profile.config_file
            ),
            "type": ["object", "string", "null"],
        }),
    );
    properties.insert(
        "grace".to_owned(),
        json!({
            "description": format!(
                "The pods' termination grace period in hours, minutes and seconds, from 60s to 24h. Default: {}s.",
                profile.grace
            ),
            "type": ["string", "integer"],
            "pattern": "^(?:[0-9]{1,5}[hms])(?: ?[0-9]{1,5}[ms])?(?: ?[0-9]{1,5}s)?$",
        }),
    );
    properties.insert(
        "version".to_owned(),
        json!({
            "description": format!(
                "The {} version: {}. Default: {}.",
                profile.title, profile.versions.description, profile.versions.default
            ),
            "type": ["string", "number"],
            "pattern": profile.versions.pattern,
        }),
    );
    properties.insert(
        "imagePullPolicy".to_owned(),
        json!({ "description": "The image pull policy.", "enum": ["Always", "IfNotPresent", "Never"] }),
    );
    properties.insert(
        "name".to_owned(),
        json!({
            "description": "The StatefulSet's name. Default: the release name. Do not change it: a different name is a different \
             cluster.",
            "type": "string",
            "pattern": "^[a-z]([-a-z0-9]*[a-z0-9])?$",
            "maxLength": MAX_SET_CHARS,
        }),
    );
    properties.insert(
        "document".to_owned(),
        json!({
            "description": format!("Whether to create the {} resource, which then holds the member count.", profile.kind),
            "type": "boolean",
        }),
    );
    properties.insert(
        "networkPolicy".to_owned(),
        json!({ "description": "Whether to create a NetworkPolicy.", "type": "boolean" }),
    );
    properties.insert("monitoring".to_owned(), monitoring_schema());
    properties.extend(adopted::property(profile));
    properties.extend(deployment::properties().map(|(name, schema)| (name.to_owned(), schema)));
    // What Helm itself hands to a chart that another one contains.
    properties.insert("global".to_owned(), json!({ "description": "Not used.", "type": "object" }));
    properties.insert(
        "enabled".to_owned(),
        json!({ "description": "For the `condition` of a parent chart.", "type": "boolean" }),
    );
    add_spellings(&mut schema);
    let strict = schema.clone();
    crate::resource::secure::relax_schema(&mut schema, &strict);
    // With `--reuse-values`, only `--set members=null` takes it away beside `replicas`.
    schema["properties"]["members"]["type"] = json!(["integer", "null"]);
    nest_references(&mut schema, profile.name);
    schema["properties"]["policy"] = json!({ "$ref": "#/definitions/Policy" });
    Ok(schema)
}

/// Allows the names and units that `_normalize.tpl` translates.
fn add_spellings(schema: &mut Value) {
    const HEAP: &str = "^[0-9]{1,6}([mg]|[MG]i?)$";
    for (owner, name, alias) in [
        ("", "members", "replicas"),
        ("/definitions/Pool", "members", "replicas"),
        ("/definitions/Storage", "class", "storageClassName"),
        ("/definitions/Pod", "priorityClass", "priorityClassName"),
    ] {
        if let Some(owner) = schema.pointer_mut(owner) {
            owner["properties"][alias] = owner["properties"][name].clone();
        }
    }
    if let Some(pool) = schema.pointer_mut("/definitions/Pool") {
        pool["properties"]["heap"]["pattern"] = json!(HEAP);
        pool["required"] = json!(["name"]);
        pool["oneOf"] = json!([{ "required": ["members"] }, { "required": ["replicas"] }]);
    }
    if let Some(heap) = schema.pointer_mut("/properties/heap") {
        heap["pattern"] = json!(HEAP);
    }
    schema["properties"]["imagePullSecrets"]["items"] = json!({ "type": ["string", "object"], "required": ["name"] });
}

fn monitoring_schema() -> Value {
    json!({
        "description": "Objects for the Prometheus Operator and Grafana.",
        "type": "object",
        "additionalProperties": false,
        "properties": {
            "podMonitor": { "description": "Whether to create a PodMonitor.", "type": "boolean" },
            "alerts": { "description": "Whether to create a PrometheusRule.", "type": "boolean" },
            "dashboard": { "description": "Whether to create a ConfigMap with a Grafana dashboard.", "type": "boolean" },
            "labels": { "description": "Labels for these objects.", "type": "object", "additionalProperties": { "type": "string" } },
            "runbookBaseUrl": { "description": "The URL of the directory docs/troubleshooting/alerts, which has a runbook for each alert.", "type": "string", "pattern": "^https?://[^ #{}?]+$" },
            "runbookUrl": { "description": "The URL of docs/troubleshooting/index.md. Ignored if `runbookBaseUrl` is set.", "type": "string", "pattern": "^https?://[^ #{}]+$" },
        },
    })
}

/// The content of `chart/profiles/NAME.yaml`, from which the templates take all that they know about a database.
///
/// # Errors
/// If the profile cannot be written as YAML, which is a bug.
pub fn profile_file(profile: &Profile) -> Result<String, PrintError> {
    let fields = serde_saphyr::to_string(profile).map_err(|error| PrintError::new(&error))?;
    let is_default = profile == database::DEFAULT;
    let facts = profile.traits().map(facts_for_rules).unwrap_or_default();
    Ok(format!(
        "# Generated from bootstrap/src/database. Regenerate: {REGENERATE}\n{fields}{facts}isDefault: {is_default}\n"
    ))
}

/// The facts and the size for which the chart warns of a rule.
fn facts_for_rules(traits: &policies::database::DatabaseTraits) -> String {
    use policies::policy::automation::measure::Measure;
    let list = |measures: Vec<Measure>| measures.into_iter().map(Measure::name).collect::<Vec<_>>().join(", ");
    let lacking = Measure::ALL.iter().copied().filter(|measure| !traits.has_measure(*measure)).collect();
    let lacking = list(lacking);
    let unshared = list(traits.unshared_load());
    format!("lackingFacts: [{lacking}]\nunsharedLoad: [{unshared}]\nmostMembers: {}\n", traits.most_members())
}

/// A part of the schema is not where it is expected: a fault of this program.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the values schema has no {0}: please report this bug")]
pub struct SchemaFault(&'static str);

fn part<'s>(schema: &'s mut Value, pointer: &'static str) -> Result<&'s mut Value, SchemaFault> {
    schema.pointer_mut(pointer).ok_or(SchemaFault(pointer))
}
