//! Checks the manual's YAML blocks and production values with the parsers that read them.

use super::{helm, objects, root, template};
use bootstrap::cluster::Cluster;
use bootstrap::database;
use bootstrap::values::ChartValues;
use policies::policy::Policy;
use serde_json::{Value, json};
use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};

/// How the parts of a Kubernetes object or of a driver's settings begin. Only their syntax is checked.
const FRAGMENTS: [&str; 6] = ["containers:", "initContainers:", "updateStrategy:", "run:", "volume:", "credentials:"];

fn pages(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(pages(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    found
}

/// The YAML blocks of a page, without the indentation of a list.
fn blocks(page: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut lines = page.lines();
    while let Some(indent) = lines.find_map(|line| line.strip_suffix("```yaml")) {
        let inside = lines.by_ref().take_while(|line| line.trim() != "```");
        let block: Vec<&str> = inside.map(|line| line.strip_prefix(indent).unwrap_or(line)).collect();
        found.push(block.join("\n"));
    }
    found
}

/// The database that a page is about. The examples of shared pages use PostgreSQL.
fn database_of(page: &Path) -> &str {
    match page.parent().and_then(Path::file_name).unwrap_or_default().to_str().unwrap() {
        "search" => "opensearch",
        name if database::named(name).is_some() => name,
        _ => "postgresql",
    }
}

/// Adds the values that an excerpt takes for granted.
fn completed(mut values: Value, database: &str) -> Value {
    let fields = values.as_object_mut().unwrap();
    fields.entry("database").or_insert(json!(database));
    fields.entry("document").or_insert(json!(true));
    fields.entry("pilot").or_insert(json!({ "image": "pilot" }));
    fields.entry("resources").or_insert(json!({ "limits": { "memory": "16Gi" } }));
    if fields.contains_key("follow") {
        fields.entry("backup").or_insert(json!({}));
    }
    if let Some(Value::Object(backup)) = fields.get_mut("backup") {
        if !backup.contains_key("encryptionSecret") && !backup.contains_key("kmsKey") {
            backup.entry("encryption").or_insert(json!("none"));
        }
        let destination = backup.entry("destination").or_insert(json!("s3://other/shop"));
        if destination.as_str().unwrap().starts_with("s3:") && database != "opensearch" {
            backup.entry("credentialsSecret").or_insert(json!("orders-s3"));
        }
    }
    values
}

/// Whether the values are a valid `spec`. That is much quicker to find out than to build the chart's schema.
fn is_spec(mut values: Value) -> bool {
    let fields = values.as_object_mut().unwrap();
    let name = fields.remove("database").unwrap();
    let Some(profile) = name.as_str().and_then(database::named) else { return false };
    fields.remove("document");
    let resource = json!({
        "apiVersion": "pilotmesh.io/v1alpha1",
        "kind": profile.kind,
        "metadata": { "name": "orders", "namespace": "shop" },
        "spec": values,
    });
    Cluster::load(&resource.to_string(), "resource").is_ok()
}

/// The warnings about valid values.
fn check_values(text: &str) -> Result<Vec<String>, String> {
    let values = ChartValues::read(text, "values").ok_or("these are not Helm values")?;
    values.check().map(|checked| checked.warnings).map_err(|errors| errors.to_string())
}

fn check_block(block: &str, database: &str) -> Result<(), String> {
    let value: Value = serde_saphyr::from_str(block).map_err(|error| error.to_string())?;
    if value["kind"] == "ClusterPolicy" {
        return Policy::parse(block, "policy").map(drop).map_err(|errors| errors.to_string());
    }
    let is_foreign = value["apiVersion"].as_str().is_some_and(|version| !version.starts_with("pilotmesh.io/"));
    if is_foreign || FRAGMENTS.iter().any(|start| block.starts_with(start)) {
        return Ok(());
    }
    let values = completed(value, database);
    if is_spec(values.clone()) {
        return Ok(());
    }
    check_values(&values.to_string()).map(drop)
}

#[test]
fn every_yaml_block_is_accepted_by_its_parser() {
    let mut checked = 0;
    let mut errors = Vec::new();
    for page in pages(&root().join("docs")).into_iter().chain([root().join("README.md")]) {
        for block in blocks(&read_to_string(&page).unwrap()) {
            checked += 1;
            if let Err(error) = check_block(&block, database_of(&page)) {
                errors.push(format!("{}:\n{block}\n{error}", page.display()));
            }
        }
    }
    assert!(checked > 50, "only {checked} blocks were found");
    assert!(errors.is_empty(), "\n{}", errors.join("\n\n"));
}

#[test]
fn block_with_a_wrong_field_or_value_is_refused() {
    for block in ["membres: 3", "policy: { replace: { after: soon } }", "containers: [", "kind: ClusterPolicy"] {
        assert!(check_block(block, "postgresql").is_err(), "{block}");
    }
}

#[test]
fn every_database_has_production_values_that_render() {
    for profile in database::ALL {
        let file = format!("docs/examples/production/{}.yaml", profile.name);
        let text = read_to_string(root().join(&file)).expect(&file);
        assert_eq!(check_values(&text), Ok(Vec::new()), "{file}");
        let values: Value = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(values["database"], profile.name);
        for field in ["/policy/replace/after", "/policy/backup/schedule", "/policy/backup/drillSchedule"] {
            assert!(values.pointer(field).is_some(), "{file} lacks {field}");
        }
        let Some(helm) = helm() else { continue };
        let rendered = objects(&template(helm, "orders", &text).expect(&file));
        assert!(rendered.iter().any(|object| object["metadata"]["name"] == "orders-wait"), "{file}");
    }
}
