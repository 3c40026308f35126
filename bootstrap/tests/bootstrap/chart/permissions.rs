//! Generates the table of the pilots' permissions in `SECURITY.md` from the Roles that the chart binds to them.

use super::{helm, objects, root, template};
use crate::support::pinned;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const HEADER: &str = "| With | Role | Resource | Names | Verbs |\n| --- | --- | --- | --- | --- |\n";
const REQUIRED: &str = "pilot: {image: p}";

/// Each feature, and values that enable it. Its rows have what the earlier features do not grant.
const FEATURES: [(&str, &str); 7] = [
    ("Any cluster", "database: cassandra\nsecure: false"),
    ("A cluster resource", "database: cassandra\nsecure: false\ndocument: true"),
    (
        "Named racks or pools",
        "database: cassandra\nsecure: false\ndocument: true\nracks: [{name: a, zone: a}, {name: b, zone: b}]",
    ),
    ("A certificate that `secure` generates", "database: cassandra"),
    (
        "`users`, or the default user of `secure`",
        "database: postgresql\n\
         users: [{name: app, database: app, access: owner, passwordSecret: app-password}]",
    ),
    ("`pooler`", "database: postgresql\npooler: {image: b}"),
    ("An import", "database: postgresql\nfollow: {server: {secret: old-orders, databases: [app]}}"),
];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Grant {
    role: String,
    resource: String,
    /// `None` for every object in the namespace.
    name: Option<String>,
    verb: String,
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn texts(list: &Value) -> impl Iterator<Item = String> {
    items(list).map(|item| item.as_str().unwrap().to_owned())
}

fn rule_grants(role: &str, rule: &Value) -> Vec<Grant> {
    let mut names: Vec<_> = texts(&rule["resourceNames"]).map(Some).collect();
    if names.is_empty() {
        names.push(None);
    }
    let mut grants = Vec::new();
    for resource in texts(&rule["resources"]) {
        for name in &names {
            for verb in texts(&rule["verbs"]) {
                grants.push(Grant { role: role.to_owned(), resource: resource.clone(), name: name.clone(), verb });
            }
        }
    }
    grants
}

/// What the pilots may do with these values. `None` without Helm.
fn granted(values: &str) -> Option<BTreeSet<Grant>> {
    let all = objects(&template(helm()?, "orders", &format!("{REQUIRED}\n{values}")).unwrap());
    let binds_pilots = |object: &&Value| items(&object["subjects"]).any(|subject| subject["name"] == "orders-pilot");
    let mut grants = BTreeSet::new();
    for binding in all.iter().filter(binds_pilots) {
        let name = binding["roleRef"]["name"].as_str().unwrap();
        let role = all.iter().find(|object| object["kind"] == "Role" && object["metadata"]["name"] == name).unwrap();
        grants.extend(items(&role["rules"]).flat_map(|rule| rule_grants(name, rule)));
    }
    Some(grants)
}

fn rows(feature: &str, grants: &BTreeSet<Grant>) -> String {
    let mut verbs: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for grant in grants {
        verbs.entry((&grant.role, &grant.resource, &grant.name)).or_default().push(&grant.verb);
    }
    let mut text = String::new();
    for ((role, resource, name), verbs) in verbs {
        let feature = if text.is_empty() { feature } else { "" };
        let name = name.as_ref().map_or("**all**".to_owned(), |name| format!("`{name}`"));
        text += &format!("| {feature} | `{role}` | `{resource}` | {name} | {} |\n", verbs.join(", "));
    }
    text
}

#[test]
fn committed_table_has_the_rendered_permissions() {
    let mut listed = BTreeSet::new();
    let mut table = HEADER.to_owned();
    for (feature, values) in FEATURES {
        let Some(grants) = granted(values) else { return };
        let added = &grants - &listed;
        assert!(!added.is_empty(), "{feature} adds no permission");
        table += &rows(feature, &added);
        listed.extend(added);
    }
    let path = root().join("SECURITY.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (before, rest) = page.split_once(HEADER).expect("the table's header");
    let (_, after) = rest.split_once("\n\n").expect("the table's end");
    pinned(&path, &format!("{before}{table}\n{after}"));
}

#[test]
fn following_members_or_a_source_adds_no_permission() {
    let plain = "database: postgresql";
    let more = "wait: 4m\nbackup: {encryption: none, destination: 's3://west/a', credentialsSecret: a}\n\
                follow: {archive: {cluster: orders, destination: 's3://east/a', credentialsSecret: b}}";
    assert_eq!(granted(&format!("{plain}\n{more}")), granted(&format!("{plain}\nfollowMembers: false")));
}
