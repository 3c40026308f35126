//! The chart, `pilot render` and `pilot inject` make the same cluster of the same values.

use super::{NAMESPACE, helm, is_hook, named, objects, template};
use bootstrap::inject::{Options, inject_with_values};
use bootstrap::manifest::print;
use bootstrap::values::ChartValues;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const VALUES: &str = r#"
database: postgresql
version: "18.7"
followMembers: true
pilot: { image: "pilot:1", resources: { limits: { memory: 256Mi } } }
resources: { requests: { cpu: 1 }, limits: { memory: 4Gi } }
policy: { scale: { bounds: { min: 3, max: 7 }, target: { cpuPercent: 60 } } }
databases: [{ name: shop }]
users: [{ name: shop, database: shop, access: owner }]
settings: { work_mem: 16MB, max_connections: 200 }
hba: [host all reports 10.0.0.0/8 reject]
failoverTimeout: 6s
pooler: { image: "pgbouncer:1.24", disruptionBudget: true }
backup: { destination: "s3://backups/shop", credentialsSecret: s3, encryptionSecret: keys }
monitoring: { podMonitor: true, alerts: true, dashboard: true, runbookBaseUrl: "https://example.com/alerts/" }
readService: { type: NodePort }
network: { clients: anybody }
resizeInPlace: true
"#;

/// It has the chart's labels and paths, so that the results can be compared as they are.
const MANIFEST: &str = r"
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders, namespace: shop }
spec:
  replicas: 3
  selector: { matchLabels: { app.kubernetes.io/name: postgresql, app.kubernetes.io/instance: orders } }
  template:
    metadata: { labels: { app.kubernetes.io/name: postgresql, app.kubernetes.io/instance: orders } }
    spec:
      containers:
        - name: database
          image: postgres:18.7
          resources: { requests: { cpu: 1 }, limits: { memory: 4Gi } }
          volumeMounts: [{ name: data, mountPath: /var/lib/pgdata }]
  volumeClaimTemplates: [{ metadata: { name: data } }]
";

fn values() -> ChartValues {
    ChartValues::read(VALUES, "values.yaml").unwrap()
}

fn sorted(list: &Value) -> Vec<String> {
    let mut list = list.clone();
    list.sort_all_objects();
    let mut items: Vec<String> = list.as_array().unwrap().iter().map(Value::to_string).collect();
    items.sort();
    items
}

/// What the values decide, without what belongs to the user's own pod.
fn outcome(text: &str) -> BTreeMap<String, Value> {
    // A user's StatefulSet usually has a Service with the cluster's name already.
    let text = text.replace("orders-primary", "orders");
    let mut found = BTreeMap::new();
    for (name, mut object) in named(objects(&text).into_iter().filter(|object| !is_hook(object))) {
        let pod = &object["spec"]["template"]["spec"];
        let part = match object["kind"].as_str().unwrap() {
            "Job" => {
                let (purpose, _) = name.rsplit_once('-').unwrap();
                found.insert(purpose.to_owned(), pod["containers"][0]["args"][0].clone());
                continue;
            }
            "StatefulSet" => {
                let pilot = &pod["initContainers"][1];
                let volumes: Value =
                    pod["volumes"].as_array().unwrap().iter().filter(|one| one["name"] != "tmp").cloned().collect();
                let requests = object["metadata"]["annotations"].as_object().unwrap().iter();
                let requests: BTreeMap<_, _> = requests.filter(|(key, _)| key.starts_with("request.")).collect();
                json!({
                    "replicas": object["spec"]["replicas"],
                    "requests": requests,
                    "restartOn": object["spec"]["template"]["metadata"]["annotations"],
                    "placement": [pod["affinity"], pod["topologySpreadConstraints"]],
                    "pilot": [pilot["image"], pilot["args"], pilot["env"], pilot["resources"], sorted(&pilot["volumeMounts"])],
                    "volumes": sorted(&volumes),
                })
            }
            "Deployment" => json!([object["spec"]["replicas"], pod["containers"][0]["args"], pod["volumes"]]),
            "Service" => json!([object["spec"]["type"], object["spec"]["selector"]]),
            "NetworkPolicy" => object["spec"]["podSelector"].take(),
            "Role" => json!(sorted(&object["rules"])),
            "ConfigMap" => {
                let mut files = object["data"].take();
                if let Some(driver) = files.get_mut("driver.yaml").and_then(Value::as_object_mut) {
                    driver.remove("data");
                }
                if let Some(access) = files.get_mut("access.json") {
                    // The certificate has further names.
                    access["services"].as_array_mut().unwrap().truncate(3);
                }
                files
            }
            _ => object["spec"].take(),
        };
        found.insert(name, part);
    }
    found
}

#[track_caller]
fn assert_same(made: &BTreeMap<String, Value>, expected: &BTreeMap<String, Value>) {
    assert_eq!(Vec::from_iter(made.keys()), Vec::from_iter(expected.keys()));
    for (name, part) in made {
        assert_eq!(*part, expected[name], "{name}");
    }
}

#[test]
fn chart_render_and_inject_make_the_same_of_the_same_values() {
    let checked = values().check_release("orders", NAMESPACE).unwrap();
    let mut rendered = checked.loaded.cluster.render().unwrap();
    checked.add_chart_objects(&mut rendered);
    let rendered = outcome(&print::yaml(&rendered).unwrap());
    for name in ["Deployment orders-pooler", "PrometheusRule orders", "ConfigMap orders-dashboard", "Job orders-keys"] {
        assert!(rendered.contains_key(name), "{name}");
    }

    let injected = inject_with_values(MANIFEST, "orders.yaml", values(), &Options::default());
    assert_same(&outcome(&injected.unwrap_or_else(|error| panic!("{error}")).after), &rendered);

    let Some(helm) = helm() else { return };
    assert_same(&outcome(&template(helm, "orders", VALUES).unwrap()), &rendered);
}
