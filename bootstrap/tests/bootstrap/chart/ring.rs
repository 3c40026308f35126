//! `spec.ring`, in `pilot render` and in the chart.

use super::spec::{accepted, pod_template, refused, resource};
use super::{helm, same};
use bootstrap::cluster::Cluster;
use bootstrap::database::DEFAULT as CASSANDRA;
use bootstrap::database::search::OPENSEARCH;
use serde_json::{Value, json};

const JOINS: &str = "clusterName: Shop, seeds: [vm1], datacenters: [dc1]";

fn driver_section(fields: &str) -> Value {
    let objects = accepted(CASSANDRA, fields);
    let text = objects.iter().find_map(|object| object["data"]["driver.yaml"].as_str()).unwrap();
    serde_saphyr::from_str::<Value>(text).unwrap()["ring"].clone()
}

fn ingress(fields: &str) -> Vec<Value> {
    let objects = accepted(CASSANDRA, fields);
    let policy = objects.iter().find(|object| object["kind"] == "NetworkPolicy").unwrap();
    policy["spec"]["ingress"].as_array().unwrap().clone()
}

fn warnings(fields: &str) -> String {
    Cluster::load(&resource(CASSANDRA, fields), "orders.yaml").unwrap().warnings.join("\n")
}

#[test]
fn example_renders_without_warnings() {
    let example = include_str!("../../../../docs/examples/orders-datacenter.yaml");
    assert_eq!(Cluster::load(example, "example").unwrap().warnings, Vec::<String>::new());
    if let Some(helm) = helm() {
        same(helm, example);
    }
}

#[test]
fn driver_gets_everything_but_the_address_ranges() {
    let fields = "ring: {clusterName: 'Shop: #1', seeds: [vm1.example, 'fd00::1'], datacenters: [dc1, '2'], \
                  peerCidrs: [10.8.0.0/16], excludedKeyspaces: [Scratch], seedTls: false}";
    let expected = json!({
        "cluster_name": "Shop: #1",
        "seeds": ["vm1.example", "fd00::1"],
        "datacenters": ["dc1", "2"],
        "excluded_keyspaces": ["Scratch"],
        "seed_tls": false,
    });
    assert_eq!(driver_section(fields), expected);
    assert_eq!(driver_section("ring: {seeds: []}"), json!({}));
    assert_eq!(driver_section(""), Value::Null);
}

#[test]
fn ring_does_not_change_the_pod_template() {
    let with_ring = format!("heap: 1G\nring: {{{JOINS}, peerCidrs: [10.8.0.0/16]}}");
    assert_eq!(pod_template(CASSANDRA, &with_ring), pod_template(CASSANDRA, "heap: 1G"));
}

#[test]
fn only_listed_ranges_reach_the_database_ports() {
    let mut rules = ingress("ring: {peerCidrs: [10.8.0.0/16, 'fd00::/8']}");
    let expected = json!({
        "from": [{ "ipBlock": { "cidr": "10.8.0.0/16" } }, { "ipBlock": { "cidr": "fd00::/8" } }],
        "ports": [{ "port": 7000, "protocol": "TCP" }, { "port": 9042, "protocol": "TCP" }],
    });
    assert_eq!(rules.pop(), Some(expected));
    assert_eq!(rules, ingress(""));
    assert_eq!(rules, ingress("ring: {datacenters: [dc1], peerCidrs: []}"));
}

#[test]
fn seeds_are_refused_if_the_join_could_not_succeed() {
    let restores =
        "backup: {encryption: none, destination: 's3://b/p', credentialsSecret: s}\nrestoreFrom: {cluster: old}";
    for (fields, expected) in [
        ("ring: {seeds: [vm1], datacenters: [dc1]}".to_owned(), "cluster name of their ring"),
        ("ring: {clusterName: Shop, seeds: [vm1]}".to_owned(), "name of their datacenter"),
        (format!("dataCenter: dc1\nring: {{{JOINS}}}"), "must differ from this cluster's"),
        (format!("{restores}\nring: {{{JOINS}}}"), "not be combined with a restore"),
        (format!("authentication: {{secret: a}}\nring: {{{JOINS}}}"), "superuser of their ring"),
    ] {
        refused(CASSANDRA, &fields, expected);
    }
}

#[test]
fn malformed_values_are_refused() {
    for (field, expected) in [
        ("seeds: ['10.8.0.11:7000']", "seeds"),
        ("clusterName: ' Shop'", "clusterName"),
        ("datacenters: ['dc 1']", "datacenters"),
        ("datacenters: [a, b, c, d, e, f, g, h, i]", "at most 8 other"),
        ("peerCidrs: [10.8.0.11]", "peerCidrs"),
        ("peerCidrs: [10.8.0.11/16]", "starts at its first address"),
        ("excludedKeyspaces: [system_auth]", "system keyspaces cannot be excluded"),
        ("topologyOwner: true", "topologyOwner"),
    ] {
        refused(CASSANDRA, &format!("ring: {{{field}}}"), expected);
    }
    accepted(CASSANDRA, "dataCenter: a\nring: {datacenters: [a, b, c, d, e, f, g, h, i]}");
    refused(&OPENSEARCH, "ring: {datacenters: [dc1]}", "ring");
}

#[test]
fn missing_ranges_or_superuser_give_a_warning() {
    assert!(warnings("ring: {datacenters: [dc1]}").contains("NetworkPolicy blocks the other datacenters"));
    assert!(warnings("authentication: {secret: a}\nring: {datacenters: [dc1]}").contains("topology lock"));
    assert_eq!(warnings("ring: {clusterName: Shop}"), "");
}
