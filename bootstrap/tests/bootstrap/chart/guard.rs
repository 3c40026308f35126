//! An omitted or removed value changes no existing cluster: under Helm, under Argo CD and with `kubectl apply`.

use super::spec::find;
use super::{NAMESPACE, beside, helm, named, objects, template};
use bootstrap::cluster::Cluster;
use protocol::defaults::{Field, hold};
use serde_json::{Value, json};
use std::process::Command;

const VALUES: &str = "database: mongodb\npilot: { image: pilot:1 }\n";
const LINES: &str = "secure: false\nfollowMembers: false\nspread: { nodes: preferred }\n";
const ALL: [Field; 3] = [Field::Secure, Field::FollowMembers, Field::SpreadNodes];
const OMITTED: &str = "--omitted=secure,followMembers,spread.nodes";

/// A namespace with the cluster state of one member.
fn with_cluster(defaults: &[&str]) -> Value {
    let record = json!({ "members": { "orders-0": {} }, "defaults": defaults });
    let state = json!({ "apiVersion": "v1", "kind": "ConfigMap", "data": { "record": record.to_string() } });
    json!({ format!("/api/v1/namespaces/{NAMESPACE}/configmaps/orders-pilots"): state })
}

fn arguments(job: &Value) -> &Vec<Value> {
    job["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap()
}

#[test]
fn helm_refuses_an_older_cluster_with_all_lines_at_once() {
    let Some(helm) = helm() else { return };
    let deploy = |there, values: &str| template(beside(helm.get_program(), there), "orders", values);
    let error = deploy(with_cluster(&[]), VALUES).unwrap_err();
    assert!(error.contains("\n  secure: false\n  followMembers: false\n  spread: { nodes: preferred }"), "{error}");
    deploy(with_cluster(&[]), &format!("{VALUES}{LINES}")).expect("the lines are there");
    deploy(json!({}), VALUES).expect("a new cluster");
    deploy(with_cluster(&ALL.map(Field::path)), VALUES).expect("it has the defaults");

    let error = deploy(with_cluster(&["followMembers", "spread.nodes"]), VALUES).unwrap_err();
    assert!(error.contains("secure: false") && !error.contains("followMembers: false"), "{error}");
}

#[test]
fn argo_cd_checks_in_a_hook_and_gets_no_pause() {
    let Some(mut helm) = helm() else { return };
    helm.arg("--api-versions=batch/v1/Job");
    let made = named(objects(&template(helm, "orders", VALUES).unwrap()));
    let hook = &made["Job orders-names"];
    assert_eq!(hook["metadata"]["annotations"]["helm.sh/hook"], "pre-install");
    assert!(arguments(hook).contains(&json!(OMITTED)));
    assert!(made["Role orders-names"].to_string().contains("orders-pilots"));
    assert_eq!(made["StatefulSet orders"]["metadata"]["annotations"].get("request.pilotmesh.io/pause"), None);
}

#[test]
fn plain_manifests_hold_older_pilots_and_the_secrets() {
    let Some(helm) = helm() else { return };
    let render = |values: &str| named(objects(&template(Command::new(helm.get_program()), "orders", values).unwrap()));
    let made = render(VALUES);
    let annotations = &made["StatefulSet orders"]["metadata"]["annotations"];
    assert_eq!(annotations["request.pilotmesh.io/pause"], hold(&ALL));
    assert_eq!(annotations["request.pilotmesh.io/omitted"], Field::list(&ALL));
    assert_eq!(annotations["request.pilotmesh.io/defaults"], Field::list(&ALL));
    let (_, keys) = made.iter().find(|(name, _)| name.starts_with("Job orders-keys")).unwrap();
    assert!(arguments(keys).contains(&json!(OMITTED)));

    assert_eq!(render(&format!("{VALUES}{LINES}"))["StatefulSet orders"]["metadata"].get("annotations"), None);
}

#[test]
fn rendered_manifests_hold_older_pilots_and_the_secrets() {
    let render = |fields: &str| {
        let head = "apiVersion: pilotmesh.io/v1alpha1\nkind: MongoDBCluster\nmetadata: {name: orders, namespace: shop}";
        let resource = format!("{head}\nspec: {{pilot: {{image: p}}, followMembers: false, {fields}}}");
        let objects = Cluster::load(&resource, "orders.yaml").unwrap().cluster.render().unwrap();
        named(objects.iter().map(|object| json!(object)))
    };
    let made = render("");
    let annotations = &made["StatefulSet orders"]["metadata"]["annotations"];
    assert_eq!(annotations["request.pilotmesh.io/pause"], hold(&[Field::Secure, Field::SpreadNodes]));
    assert_eq!(annotations["request.pilotmesh.io/omitted"], "secure,spread.nodes");
    let (_, keys) = made.iter().find(|(name, _)| name.starts_with("Job orders-keys")).unwrap();
    assert!(arguments(keys).contains(&json!("--omitted=secure,spread.nodes")));
    assert!(made["Role orders-keys"].to_string().contains("orders-pilots"));

    let stated = render("secure: true, spread: {nodes: preferred}");
    let annotations = &stated["StatefulSet orders"]["metadata"]["annotations"];
    assert_eq!(*annotations, json!({ "request.pilotmesh.io/defaults": "secure" }));
}

/// A single member whose pod was recreated during the hold has no pilot that could recreate it again.
#[test]
fn adding_the_lines_runs_a_new_job_that_only_repairs_pods() {
    let repair_job = |made: Vec<Value>| {
        let job = find(&made, "Job", "orders-sync-");
        assert!(!super::is_hook(job));
        assert_eq!(job["spec"]["template"]["spec"]["containers"][0]["args"], json!(["repair-pods", "orders"]));
        job["metadata"]["name"].clone()
    };
    let rendered = |fields: &str| {
        let head = "apiVersion: pilotmesh.io/v1alpha1\nkind: MongoDBCluster\nmetadata: {name: orders, namespace: shop}";
        let resource = format!("{head}\nspec: {{pilot: {{image: p}}, followMembers: false, {fields}}}");
        let objects = Cluster::load(&resource, "orders.yaml").unwrap().cluster.render().unwrap();
        repair_job(objects.iter().map(|object| json!(object)).collect())
    };
    assert_ne!(rendered(""), rendered("secure: false, spread: {nodes: preferred}"));

    let Some(helm) = helm() else { return };
    let templated = |lines: &str| {
        let text = template(Command::new(helm.get_program()), "orders", &format!("{VALUES}{lines}")).unwrap();
        repair_job(objects(&text))
    };
    assert_ne!(templated("followMembers: false\n"), templated(LINES));
}

#[test]
fn helm_removes_passwords_only_after_an_approval() {
    let Some(helm) = helm() else { return };
    let values = "database: cassandra\npilot: { image: pilot:1 }\n";
    let installed = objects(&template(Command::new(helm.get_program()), "orders", values).unwrap());
    let settings = find(&installed, "ConfigMap", "orders-settings");
    let open = |approval: &str| {
        let mut there = with_cluster(&ALL.map(Field::path));
        let metadata = json!({ "annotations": { "pilotmesh.io/approve": approval } });
        there[format!("/api/v1/namespaces/{NAMESPACE}/configmaps/orders-settings")] = settings.clone();
        there[format!("/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims/data-orders-0")] =
            json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata });
        template(beside(helm.get_program(), there), "orders", &format!("{values}secure: false"))
    };
    let error = open("").unwrap_err();
    assert!(error.contains("without `authentication`, `tls.client`, `tls.internode`"), "{error}");
    open("less-protection").unwrap();
}
