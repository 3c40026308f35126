//! The chart with `database: opensearch` or `database: elasticsearch`.

use super::{LEAST, beside, helm, objects, same, template, values};
use bootstrap::cluster::{Cluster, DOCUMENT};
use bootstrap::manifest::read;
use policies::document::Kept;
use serde_json::{Value, json};
use std::process::Command;

const EXAMPLE: &str = include_str!("../../../docs/examples/opensearch.yaml");
const EVERYTHING: &str = include_str!("../golden/search-everything.yaml");
const SECURITY: &str = "authentication: {secret: a, superuser: b}\ntls: {internode: {secret: c}}";

#[test]
fn chart_matches_pilot_render() {
    let Some(helm) = helm() else { return };
    let smallest = LEAST.replace("Cassandra", "OpenSearch");
    for document in [
        EXAMPLE,
        EVERYTHING,
        &smallest,
        &format!("{smallest}  {}\n", SECURITY.replace('\n', "\n  ")),
        &LEAST.replace("Cassandra", "Elasticsearch"),
        &format!("{smallest}  settings: {{}}\n  jvmOptions: []\n"),
        &format!("{smallest}  settings: {{a.b: 1048576, c: {{d: \"off\", e: [1, x]}}, f.g: 0.1}}\n"),
    ] {
        same(Command::new(helm.get_program()), document);
    }
}

#[test]
fn resource_has_the_databases_kind_and_no_chart_values() {
    let Some(helm) = helm() else { return };
    let written = read::objects(EXAMPLE, "").unwrap().remove(0).object.unwrap();
    let rendered = json!(Cluster::parse(EXAMPLE, "").unwrap().render_with_document(written, Kept::Object).unwrap());
    let text = template(helm, "orders", &format!("{}database: opensearch\ndocument: true\n", values(EXAMPLE))).unwrap();
    let of = |all: &[Value], kind: &str| all.iter().find(|object| object["kind"] == kind).unwrap().clone();
    let (rendered, installed) = (rendered.as_array().unwrap(), objects(&text));
    let mut spec = of(rendered, "OpenSearchCluster")["spec"].clone();
    spec.as_object_mut().unwrap().remove("members");
    assert_eq!(of(&installed, "OpenSearchCluster")["spec"], spec);
    let digests = |all: &[Value]| of(all, "StatefulSet")["metadata"]["annotations"][DOCUMENT].clone();
    assert_eq!(digests(&installed), digests(rendered));
    assert!(text.contains("[opensearchclusters/status]") && !text.contains("cassandraclusters"), "{text}");
}

#[test]
fn invalid_values_are_rejected_by_name() {
    let Some(helm) = helm() else { return };
    for (extra, errors) in [
        ("pools: [{name: hot}]", &["pools"][..]),
        ("dataCenter: dc1\nspread: {racks: zones}", &["dataCenter", "racks"]),
        ("version: \"5.0\"", &["/version"]),
        ("jvmOptions: [-Da -Db]", &["/jvmOptions/0"]),
        ("tls: {internode: {secret: c}}", &["must be set together"]),
        ("authentication: {secret: a, superuser: a}", &["must be set together", "must differ"]),
        ("heap: 1G", &["three quarters"]),
        ("settings: {node.roles: [data]}", &["node.roles"]),
        (
            "settings: {cluster: {name: a}, plugins.security.ssl.http.enabled: true, PATH: x, a.b: 1, a: {b: 2}}",
            &["cluster.name is managed", "ssl.http.enabled is managed", "PATH is not", "a.b is set both"],
        ),
    ] {
        let values = format!("{}database: opensearch\n{extra}\n", values(LEAST));
        let found = template(Command::new(helm.get_program()), "a", &values).expect_err(extra);
        assert!(errors.iter().all(|error| found.contains(error)), "{extra}: {found}");
    }
    let unknown = template(helm, "a", &format!("{}database: solr\n", values(LEAST))).unwrap_err();
    assert!(unknown.contains("/database") && unknown.contains("opensearch"), "{unknown}");
}

/// The result of an upgrade with these additional values, if this is the `spec` of the release's StatefulSet.
fn upgrade(helm: &Command, spec: &Value, extra: &str) -> Result<String, String> {
    let set = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": { "name": "a" }, "spec": spec });
    let cluster = json!({ "/apis/apps/v1/namespaces/shop/statefulsets/a": set });
    template(beside(helm.get_program(), cluster), "a", &format!("{}{extra}\n", values(LEAST)))
}

#[test]
fn upgrade_cannot_change_the_database() {
    let Some(helm) = helm() else { return };
    let running = json!({ "selector": { "matchLabels": { "app.kubernetes.io/name": "opensearch" } } });
    assert!(upgrade(&helm, &running, "").unwrap_err().contains("set database to opensearch"));
    upgrade(&helm, &running, "database: opensearch").unwrap();
}

#[test]
fn upgrade_cannot_enable_or_disable_security() {
    let Some(helm) = helm() else { return };
    for (volume, security, is_accepted) in [
        ("tmp", "", true),
        ("tmp", SECURITY, false),
        ("pilot-internode-tls", "", false),
        ("pilot-internode-tls", SECURITY, true),
    ] {
        let running = json!({ "template": { "spec": { "volumes": [{ "name": volume }, { "name": "pilot-run" }] } } });
        match upgrade(&helm, &running, &format!("database: opensearch\n{security}")) {
            Ok(_) => assert!(is_accepted, "{volume}: {security}"),
            Err(error) => assert!(!is_accepted && error.contains("cannot be enabled or disabled"), "{error}"),
        }
    }
}
