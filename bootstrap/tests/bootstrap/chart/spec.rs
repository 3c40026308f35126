//! Helpers that give one spec to both `pilot render` and the chart.

use super::{helm, same, template, values};
use bootstrap::cluster::Cluster;
use bootstrap::database::Profile;
use serde_json::{Value, json};

/// A small resource of a database that generates no Secrets, with these lines of YAML added to its spec or replacing its fields.
pub(super) fn resource(profile: &Profile, fields: &str) -> String {
    let mut least = vec![
        "members: 3",
        "pilot: {image: p}",
        "storage: {size: 1Gi}",
        "resources: {limits: {memory: 4Gi}}",
        "secure: false",
    ];
    if ["mysql", "postgresql"].contains(&profile.name) {
        least.push("authentication: {secret: pilot, superuser: admin}");
    }
    let is_kept = |line: &&str| fields.lines().all(|own| own.split(':').next() != line.split(':').next());
    let spec: Vec<&str> = least.into_iter().filter(is_kept).chain(fields.lines()).collect();
    let needs_namespace = ["etcd", "mongodb", "mysql", "postgresql"].contains(&profile.name);
    let metadata = if needs_namespace { "{name: orders, namespace: shop}" } else { "{name: orders}" };
    let head = format!("apiVersion: pilotmesh.io/v1alpha1\nkind: {}\nmetadata: {metadata}", profile.kind);
    format!("{head}\nspec:\n  {}\n", spec.join("\n  "))
}

/// The objects, which the chart must render alike.
pub(super) fn accepted(profile: &Profile, fields: &str) -> Vec<Value> {
    let text = resource(profile, fields);
    let cluster = Cluster::load(&text, "orders.yaml").unwrap_or_else(|errors| panic!("{errors}")).cluster;
    if let Some(helm) = helm() {
        same(helm, &text);
    }
    cluster.render().unwrap().iter().map(|object| json!(object)).collect()
}

/// The pod template of [`accepted`].
pub(super) fn pod_template(profile: &Profile, fields: &str) -> Value {
    accepted(profile, fields).last().unwrap()["spec"]["template"].clone()
}

/// Checks that both refuse the fields with a message that contains `expected`, and returns that of `pilot render`.
pub(super) fn refused(profile: &Profile, fields: &str, expected: &str) -> String {
    let text = resource(profile, fields);
    let errors = Cluster::load(&text, "orders.yaml").expect_err(fields).to_string();
    assert!(errors.contains(expected), "{fields}\n{errors}");
    if let Some(helm) = helm() {
        let values = values(&text);
        let errors = template(helm, "orders", &values).err().unwrap_or_else(|| panic!("the chart accepts {fields}"));
        assert!(errors.contains(expected), "{fields}\n{errors}");
    }
    errors
}

/// The item of a list that has this name, or null.
pub(super) fn item<'a>(list: &'a Value, name: &str) -> &'a Value {
    list.as_array().into_iter().flatten().find(|item| item["name"] == name).unwrap_or(&Value::Null)
}

/// The first object of this kind whose name starts with `name`.
pub(super) fn find<'a>(objects: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let is_named = |object: &Value| object["metadata"]["name"].as_str().unwrap().starts_with(name);
    objects.iter().find(|object| object["kind"] == kind && is_named(object)).unwrap()
}

/// The content of `driver.yaml`.
pub(super) fn driver(objects: &[Value]) -> Value {
    serde_saphyr::from_str(find(objects, "ConfigMap", "orders-settings")["data"]["driver.yaml"].as_str().unwrap())
        .unwrap()
}
