//! The chart with `database: opensearch` or `database: elasticsearch`.

use super::{LEAST, beside, helm, is_hook, named, objects, same, template, values, without_lifecycle};
use bootstrap::cluster::{API_VERSION, Cluster, DOCUMENT, digests};
use policies::world::Kept;
use serde_json::{Value, json};
use std::process::Command;

const EXAMPLE: &str = include_str!("../../../../docs/examples/opensearch.yaml");
const EVERYTHING: &str = include_str!("../../golden/search-everything.yaml");
const POOLS: &str = include_str!("../../../../docs/examples/opensearch-pools.yaml");
const SECURITY: &str = "authentication: {secret: a, superuser: b}\ntls: {internode: {secret: c}}";

/// The objects of `pilot render --document`, without `followMembers` in the resource: the chart does not store that.
fn with_document(text: &str) -> Vec<Value> {
    let loaded = Cluster::load(text, "").unwrap();
    let mut objects = loaded.cluster.render_with_document(loaded.document, Kept::Object).unwrap();
    loaded.cluster.add_key_job(&mut objects);
    let mut objects: Vec<Value> = objects.iter().map(|object| json!(object)).collect();
    objects[0]["spec"].as_object_mut().unwrap().remove("followMembers");
    objects
}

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
    let rendered = json!(with_document(EXAMPLE));
    let text = template(helm, "orders", &format!("{}document: true\n", values(EXAMPLE))).unwrap();
    let of = |all: &[Value], kind: &str| all.iter().find(|object| object["kind"] == kind).unwrap().clone();
    let (rendered, installed) = (rendered.as_array().unwrap(), objects(&text));
    assert_eq!(of(&installed, "OpenSearchCluster")["spec"], of(rendered, "OpenSearchCluster")["spec"]);
    let digests = |all: &[Value]| of(all, "StatefulSet")["metadata"]["annotations"][DOCUMENT].clone();
    assert_eq!(digests(&installed), digests(rendered));
    assert!(text.contains("[opensearchclusters/status]") && !text.contains("cassandraclusters"), "{text}");
}

#[test]
fn chart_matches_pilot_render_with_pools() {
    let Some(helm) = helm() else { return };
    let own = "roles: [cluster_manager]\n      heap: 1G\n      settings: {node.attr.a: '<b>', c: {d: 1}}\n      \
               nodeSelector: {disk: hdd}\n      tolerations: []\n      affinity: {podAffinity: {}}";
    let shared = "  pod: {nodeSelector: {team: web}, tolerations: [{operator: Exists}]}\n  spread: {nodes: required}\n";
    let placed = POOLS.replace("roles: [cluster_manager]", own) + shared;
    for text in [POOLS, &POOLS.replace("roles: [cluster_manager]", "zone: eu-west-1c"), &placed] {
        let text = text.replace("  name: orders\n", "  name: orders\n  namespace: shop\n");
        let rendered = named(with_document(&text).into_iter().map(without_lifecycle));
        let values = format!("{}document: true\n", values(&text));
        let installed = objects(&template(Command::new(helm.get_program()), "orders", &values).unwrap());
        let installed = named(installed.into_iter().filter(|object| !is_hook(object)).map(without_lifecycle));
        assert_eq!(installed.keys().collect::<Vec<_>>(), rendered.keys().collect::<Vec<_>>());
        for (name, object) in &rendered {
            for part in ["/spec", "/rules", "/data", "/metadata/annotations"] {
                assert_eq!(installed[name].pointer(part), object.pointer(part), "{name}: {part}");
            }
        }
        assert_eq!(installed["Job sync"]["spec"][2], json!(["first-size", "orders", "--members=3"]));
    }
}

#[test]
fn upgrade_cannot_change_what_a_pool_is() {
    let Some(helm) = helm() else { return };
    let with_pools =
        json!({ "pools": [{ "name": "main", "members": 3 }, { "name": "b", "members": 1, "roles": ["data"] }] });
    for (stored, pools, error) in [
        (&with_pools, "[{name: main, members: 5}, {name: c, members: 1, roles: [ingest]}]", None),
        (&with_pools, "[{name: main, members: 3}, {name: b, members: 1, roles: [ingest]}]", Some("roles of pool b")),
        (&with_pools, "[{name: main, members: 3, storage: {size: 2Gi}}]", Some("storage of pool main")),
        (&with_pools, "[{name: other, members: 3}]", Some("must remain main")),
        (&json!({ "members": 3 }), "[{name: main, members: 3}, {name: b, members: 1, roles: [data]}]", None),
        (
            &json!({ "members": 3 }),
            "[{name: main, members: 3, roles: [cluster_manager, data]}]",
            Some("omit its roles"),
        ),
    ] {
        let metadata = json!({ "name": "a", "annotations": { DOCUMENT: digests(stored).to_string() } });
        let cluster = json!({
            "/apis/apps/v1/namespaces/shop/statefulsets/a": { "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata },
            "/apis/pilotmesh.io/v1alpha1/namespaces/shop/opensearchclusters/a":
                { "apiVersion": API_VERSION, "kind": "OpenSearchCluster", "metadata": { "name": "a" }, "spec": stored },
        });
        let values = format!("{}database: opensearch\ndocument: true\npools: {pools}\n", values(LEAST));
        match (template(beside(helm.get_program(), cluster), "a", &values), error) {
            (Ok(_), None) => {}
            (Err(found), Some(error)) if found.contains(error) => {}
            (result, _) => panic!("{pools}: {:?}", result.err()),
        }
    }
}

#[test]
fn invalid_values_are_rejected_by_name() {
    let Some(helm) = helm() else { return };
    for (extra, errors) in [
        ("pools: [{name: hot}]", &["/pools/0", "members"][..]),
        (
            "document: false\npools: [{name: a, members: 1, roles: [ingest]}, {name: a, members: 1, roles: [master], resources: {}}]",
            &["document: false", "listed twice", "must be one of", "limits.memory", "initializes", "stores shards"],
        ),
        (
            "document: true\nheap: 512M\npools: [{name: a, members: 1, resources: {limits: {memory: 600Mi}}}]",
            &["600Mi"],
        ),
        ("document: true\npools: [{name: a, members: 30}, {name: b, members: 30}]", &["members is 60"]),
        (
            "clusterSettings: {cluster.routing.allocation.enable: none}\nkeystore: [a, a]",
            &["enable is managed", "repeats"],
        ),
        ("dataCenter: dc1\nspread: {racks: zones}", &["dataCenter", "racks"]),
        ("version: \"5.0\"", &["/version"]),
        ("jvmOptions: [-Da -Db]", &["/jvmOptions/0"]),
        ("tls: {internode: {secret: c}}", &["must be set together"]),
        ("authentication: {secret: a, superuser: a}", &["must be set together", "must differ"]),
        ("heap: 1G", &["three quarters"]),
        ("settings: {node.roles: [data]}", &["node.roles"]),
        (
            "settings: {node: {roles: a}, plugins.security.ssl.http.enabled: true, PATH: x, a.b: 1, a: {b: 2}}",
            &["node.roles is managed", "ssl.http.enabled is managed", "PATH is not", "a.b is set both"],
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
    let labels = json!({ "app.kubernetes.io/name": "opensearch", "app.kubernetes.io/instance": "a" });
    let running = json!({ "selector": { "matchLabels": labels } });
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
