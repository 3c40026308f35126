//! Every way of installing has the same safeguards.

use super::{helm, template};
use bootstrap::cluster::Cluster;
use bootstrap::inject::{Companions, Options, Safeguards, inject_file};
use bootstrap::manifest::{Map, read};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const OWN_MANIFEST: &str = include_str!("../../../../docs/examples/postgresql-statefulset.yaml");
const RESOURCE: &str = "apiVersion: pilotmesh.io/v1alpha1\nkind: PostgreSQLCluster\n\
                        metadata: {name: orders, namespace: shop}\nspec: {pilot: {image: p}}\n";

fn from_chart(values: &str) -> Option<Vec<Value>> {
    let text = template(helm()?, "orders", &format!("database: postgresql\npilot: {{image: p}}\n{values}")).unwrap();
    let objects = read::objects(&text, "chart").unwrap().into_iter().filter_map(|document| document.object);
    let is_test = |object: &Value| object["metadata"]["annotations"]["helm.sh/hook"] == "test";
    Some(objects.map(|object| json!(object)).filter(|object| !is_test(object)).collect())
}

fn values(objects: Vec<Map>) -> Vec<Value> {
    objects.iter().map(|object| json!(object)).collect()
}

fn injected() -> Vec<Value> {
    let options = Options {
        image: "p".into(),
        companions: Companions::All,
        safeguards: Some(Safeguards { follow_members: Some(true), adds_objects: true, ..Safeguards::default() }),
        ..Options::default()
    };
    values(inject_file(OWN_MANIFEST, "file", &options).unwrap().objects)
}

fn kinds(objects: &[Value]) -> BTreeSet<&str> {
    objects.iter().filter_map(|object| object["kind"].as_str()).collect()
}

fn spec_of<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    &objects.iter().find(|object| object["kind"] == kind).unwrap()["spec"]
}

/// The ports that the NetworkPolicy opens to every source.
fn open_ports(objects: &[Value]) -> Vec<&Value> {
    let rules = spec_of(objects, "NetworkPolicy")["ingress"].as_array().unwrap();
    let open = rules.iter().filter(|rule| rule["from"].is_null());
    open.flat_map(|rule| rule["ports"].as_array().unwrap()).map(|port| &port["port"]).collect()
}

#[test]
fn chart_render_and_inject_make_the_same_kinds() {
    let Some(chart) = from_chart("") else { return };
    let rendered = values(Cluster::load(RESOURCE, "file").unwrap().cluster.render().unwrap());
    assert!(kinds(&chart).contains("PodDisruptionBudget"));
    for objects in [&chart, &rendered, &injected()] {
        assert_eq!(kinds(objects), kinds(&chart));
        assert_eq!(open_ports(objects), [7303]);
    }
}

#[test]
fn pod_monitor_scrapes_the_open_port_which_no_pod_declares() {
    let Some(chart) = from_chart("monitoring: {podMonitor: true}") else { return };
    let relabeling = &spec_of(&chart, "PodMonitor")["podMetricsEndpoints"][0]["relabelings"][0];
    assert_eq!(relabeling["targetLabel"], "__address__");
    assert_eq!(relabeling["replacement"], "${1}:7303");
    assert!(!spec_of(&chart, "StatefulSet").to_string().contains("7303"));
}
