//! The objects for the Prometheus Operator and Grafana. The chart's `monitoring.yaml` makes the same from the same files.

use crate::labels::Labels;
use crate::manifest::merge::merge;
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod::{HTTP_PORT, METRICS_PORT, PILOT};
use serde_json::json;
use sha2::{Digest, Sha256};

const ALERTS: &str = include_str!("../chart/monitoring/alerts.yaml");
const DASHBOARD: &str = include_str!("../chart/monitoring/dashboard.json");
const OPERATOR: &str = "monitoring.coreos.com/v1";

/// The objects that the value `monitoring` asks for. `selector` has the labels of the members' pods.
pub(crate) fn objects(monitoring: &Value, labels: &Labels, namespace: &str, selector: &Map) -> Vec<Map> {
    let name = &labels.instance;
    let job = format!("{namespace}/{name}");
    let is_on = |field: &str| monitoring.at(&[field]) == Some(&Value::Flag(true));
    let mut all_labels = monitoring.at(&["labels"]).and_then(Value::map).cloned().unwrap_or_default();
    merge(&mut all_labels, &labels.object());
    let object = |api: &str, kind: &str, name: &str, labels: &Map| {
        let metadata = map! { "name": name, "namespace": namespace, "labels": labels.clone() };
        map! { "apiVersion": api, "kind": kind, "metadata": metadata }
    };

    let mut objects = Vec::new();
    if is_on("podMonitor") {
        objects.push(object(OPERATOR, "PodMonitor", name, &all_labels).with("spec", Some(pod_monitor(&job, selector))));
    }
    if is_on("alerts") {
        let rules = alerts(&job, namespace, monitoring);
        objects.push(object(OPERATOR, "PrometheusRule", name, &all_labels).with("spec", Some(rules)));
    }
    if is_on("dashboard") {
        let mut for_grafana = map! { "grafana_dashboard": "1" };
        merge(&mut for_grafana, &all_labels);
        let config_map = object("v1", "ConfigMap", &format!("{name}-dashboard"), &for_grafana);
        objects.push(config_map.with("data", Some(dashboard(&job))));
    }
    objects
}

fn pod_monitor(job: &str, selector: &Map) -> Map {
    let address = map! {
        "action": "replace",
        "sourceLabels": list!["__address__"],
        "regex": format!("(.+):{HTTP_PORT}"),
        "targetLabel": "__address__",
        "replacement": format!("${{1}}:{METRICS_PORT}"),
    };
    let instance =
        map! { "action": "replace", "sourceLabels": list!["__meta_kubernetes_pod_name"], "targetLabel": "instance" };
    let relabelings = list![
        address.about("Only this port is open to other namespaces."),
        map! { "action": "replace", "targetLabel": "job", "replacement": job },
        instance.about("A recreated pod keeps its name, but not its address."),
    ];
    map! {
        "selector": map! { "matchLabels": selector.clone() },
        "podMetricsEndpoints": list![map! { "port": PILOT, "relabelings": relabelings }],
    }
}

fn alerts(job: &str, namespace: &str, monitoring: &Value) -> Map {
    let text = ALERTS.replace("job=\"pilotmesh\"", &format!("job=\"{job}\""));
    let file = policies::policy::file::read_object(&text).expect("a test compares these rules with the chart's");
    let file = Value::from(&file);
    let mut groups = Vec::new();
    for group in file.list_at(&["groups"]) {
        let mut rules = Vec::new();
        for rule in group.list_at(&["rules"]) {
            let annotations = Map::default().with("runbook_url", runbook_url(rule, monitoring));
            let mut complete = rule.map().cloned().unwrap_or_default();
            merge(&mut complete, &map! { "labels": map! { "namespace": namespace }, "annotations": annotations });
            rules.push(complete);
        }
        groups.push(group.map().cloned().unwrap_or_default().with("rules", Some(rules)));
    }
    map! { "groups": groups }
}

/// The URL of an alert's runbook, if the values say where the manual is.
fn runbook_url(rule: &Value, monitoring: &Value) -> Option<String> {
    let base = monitoring.text_at(&["runbookBaseUrl"])?;
    let page = rule.text_at(&["annotations", "runbook_url"])?.rsplit('/').next()?;
    Some(format!("{}/{page}", base.strip_suffix('/').unwrap_or(base)))
}

/// Grafana needs a unique UID and title for each cluster's copy.
fn dashboard(job: &str) -> Map {
    let hash: String = Sha256::digest(job).iter().take(8).map(|byte| format!("{byte:02x}")).collect();
    let uid = format!("pilotmesh-{hash}");
    let mut dashboard: serde_json::Value =
        serde_json::from_str(DASHBOARD).expect("a test compares this dashboard with the chart's");
    dashboard["uid"] = json!(uid);
    dashboard["title"] = json!(format!("pilotmesh {job}"));
    if let Some(variable) = dashboard["templating"]["list"].as_array_mut().and_then(|all| all.last_mut()) {
        variable["current"] = json!({ "text": job, "value": job });
    }
    Map::default().with(&format!("{uid}.json"), Some(dashboard.to_string()))
}
