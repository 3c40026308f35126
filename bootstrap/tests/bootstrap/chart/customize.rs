//! The user's additions to pods and Services, in `pilot render` and the chart.

use super::spec::{accepted, item, pod_template, refused};
use super::{LEAST, beside, helm, named, objects, root, template, values};
use bootstrap::database::search::OPENSEARCH;
use bootstrap::database::{ALL, DEFAULT as CASSANDRA};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

fn names(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|item| item["name"].as_str().unwrap()).collect()
}

#[test]
fn additions_are_merged_into_the_pod_template() {
    let fields = "\
env: [{name: TZ, valueFrom: {configMapKeyRef: {name: a, key: b}}}]
envFrom: [{secretRef: {name: more}}]
spread: {nodes: required}
pod:
  labels: {team: web}
  annotations: {a: b}
  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}}
  securityContext: {runAsUser: 5000}
  initContainers: [{name: tune, image: t}]
  containers: [{name: exporter, image: e}]
  volumes: [{name: extra, secret: {secretName: s, defaultMode: 0440}}]
  volumeMounts: [{name: extra, mountPath: /extra}]
podTemplate:
  spec:
    runtimeClassName: sandboxed
    containers: [{name: database, env: [{name: TZ, value: UTC}]}]
    initContainers: [{name: pilot, livenessProbe: {periodSeconds: 30}}]";
    for profile in ALL {
        let template = pod_template(profile, fields);
        let (pod, database) = (&template["spec"], &template["spec"]["containers"][0]);
        assert_eq!([&template["metadata"]["labels"]["team"], &template["metadata"]["annotations"]["a"]], ["web", "b"]);
        assert_eq!(names(&pod["initContainers"]), ["tune", "pilot-install", "pilot"]);
        assert_eq!(names(&pod["containers"]), ["database", "exporter"]);
        assert_eq!(database["env"][1], json!({ "name": "TZ", "value": "UTC" }));
        assert_eq!(database["envFrom"][0]["secretRef"]["name"], "more");
        assert_eq!(item(&database["volumeMounts"], "extra")["mountPath"], "/extra");
        assert_eq!(item(&pod["volumes"], "extra")["secret"]["defaultMode"], 0o440);
        let terms = &pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        assert_eq!([&terms[0]["topologyKey"], &terms[1]["topologyKey"]], ["kubernetes.io/hostname", "rack"]);
        assert_eq!([&pod["securityContext"]["runAsUser"], &pod["securityContext"]["fsGroup"]], [5000, profile.user]);
        let probe = &pod["initContainers"][2]["livenessProbe"];
        assert_eq!([&probe["periodSeconds"], &probe["failureThreshold"]], [30, 3]);
        assert_eq!(pod["runtimeClassName"], "sandboxed");
    }
}

#[test]
fn empty_additions_and_stopping_restart_no_pod() {
    let fields =
        "stopped: yes\nenv: []\npodTemplate: {}\npod: {affinity: {}, annotations: {}, containers: [], volumes: []}";
    let set = accepted(CASSANDRA, fields).pop().unwrap();
    assert_eq!(set["metadata"]["annotations"]["pilotmesh.io/stopped"], "true");
    assert_eq!(set["spec"]["template"], pod_template(CASSANDRA, ""));
    let with_replicas = accepted(CASSANDRA, &format!("{fields}\nfollowMembers: false")).pop().unwrap();
    assert_eq!(with_replicas["spec"]["replicas"], 0);
}

#[test]
fn platform_ids_leave_no_id_in_any_pod() {
    let fields = "pod: {platformIds: true}\nbinding: {}";
    let mut text = json!(accepted(CASSANDRA, fields)).to_string();
    text.extend(helm().map(|helm| template(helm, "a", &format!("{}{fields}", values(LEAST))).unwrap()));
    assert!(["runAsUser", "runAsGroup", "fsGroup\"", "fsGroup:"].iter().all(|id| !text.contains(id)), "{text}");
}

#[test]
fn commit_log_gets_its_own_claim() {
    let set = &accepted(CASSANDRA, "commitLog: {size: 8Gi, storageClassName: fast}").pop().unwrap()["spec"];
    let claim = &set["volumeClaimTemplates"][1];
    assert_eq!([&claim["metadata"]["name"], &claim["spec"]["storageClassName"]], ["commitlog", "fast"]);
    let mounts = &set["template"]["spec"]["containers"][0]["volumeMounts"];
    assert_eq!(item(mounts, "commitlog")["mountPath"], "/var/lib/cassandra/commitlog");
}

#[test]
fn services_and_account_get_their_own_settings() {
    let fields = "service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8], annotations: {a: client}}\n\
                  headlessService: {annotations: {a: headless}, labels: {team: web}}\nserviceAccount: {annotations: {a: role}}";
    let all = named(accepted(&OPENSEARCH, fields));
    let annotations = ["Service orders", "Service orders-members", "ServiceAccount orders-pilot"];
    assert_eq!(annotations.map(|name| &all[name]["metadata"]["annotations"]["a"]), ["client", "headless", "role"]);
    assert_eq!(all["Service orders"]["spec"]["type"], "LoadBalancer");
    let declared = all["Service orders-members"]["spec"]["ports"].as_array().unwrap();
    for used in all["NetworkPolicy orders"]["spec"]["ingress"][0]["ports"].as_array().unwrap() {
        assert!(declared.iter().any(|port| port["port"] == used["port"]), "{used}");
    }
}

#[test]
fn state_port_admits_its_own_and_the_listed_namespaces() {
    let readers =
        |fields| named(accepted(CASSANDRA, fields))["NetworkPolicy orders"]["spec"]["ingress"][2]["from"].clone();
    assert_eq!(readers(""), json!([{ "podSelector": {} }]));
    assert_eq!(readers("network: {stateNamespaces: []}").as_array().unwrap().len(), 1);
    let selector = &readers("network: {stateNamespaces: [monitoring]}")[1]["namespaceSelector"];
    assert_eq!(selector["matchLabels"], json!({ "kubernetes.io/metadata.name": "monitoring" }));
}

#[test]
fn binding_job_gets_the_named_credentials_and_only_the_ca() {
    let secure = "authentication: {secret: a, superuser: b}\ntls: {internode: {secret: i}, client: {secret: t}}";
    let all = accepted(&OPENSEARCH, &format!("{secure}\nbinding: {{credentialsSecret: app}}"));
    let of = |kind: &str| all.iter().find(|object| object["kind"] == kind).unwrap();
    assert_eq!(of("Secret")["type"], "servicebinding.io/opensearch");
    assert_eq!(of("Secret")["stringData"]["uri"], "https://orders:9200");
    let sources = &of("Job")["spec"]["template"]["spec"]["volumes"][0]["projected"]["sources"];
    assert_eq!(sources[0]["secret"]["name"], "app");
    assert_eq!(sources[1]["secret"], json!({ "name": "t", "items": [{ "key": "ca.crt", "path": "ca.crt" }] }));
    refused(&OPENSEARCH, &format!("{secure}\nbinding: {{}}"), "binding.credentialsSecret");
}

#[test]
fn upgrade_expands_volumes_only_if_the_size_grows() {
    let Some(helm) = helm() else { return };
    let from = |size: &str| {
        let claim =
            json!({ "metadata": { "name": "data" }, "spec": { "resources": { "requests": { "storage": size } } } });
        let set =
            json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": { "volumeClaimTemplates": [claim] } });
        let there = json!({ "/apis/apps/v1/namespaces/shop/statefulsets/a": set });
        template(beside(helm.get_program(), there), "a", &values(LEAST)).map(|text| named(objects(&text)))
    };
    let job = &from("1G").unwrap()["Job a-expand"];
    assert_eq!(job["spec"]["template"]["spec"]["containers"][0]["args"], json!(["expand", "-n", "shop", "a", "1Gi"]));
    assert!(!from("1024Mi").unwrap().contains_key("Job a-expand"));
    assert!(from("2Gi").unwrap_err().contains("cannot shrink"));
}

#[test]
fn upgrade_to_another_storage_class_is_refused_with_a_remedy() {
    let Some(helm) = helm() else { return };
    let from = |class: Option<&str>| {
        let spec = json!({ "storageClassName": class, "resources": { "requests": { "storage": "1Gi" } } });
        let claims = json!({ "volumeClaimTemplates": [{ "metadata": { "name": "data" }, "spec": spec }] });
        let set = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": claims });
        let there = json!({ "/apis/apps/v1/namespaces/shop/statefulsets/a": set });
        let wanted = values(&LEAST.replace("{size: 1Gi}", "{size: 1Gi, class: fast}"));
        template(beside(helm.get_program(), there), "a", &wanted)
    };
    from(Some("fast")).unwrap();
    assert!(from(Some("slow")).unwrap_err().contains("set it back"));
    assert!(from(None).unwrap_err().contains("has the default class"));
}

#[test]
fn refused_expansion_can_be_withdrawn_and_any_can_be_rolled_back() {
    let Some(helm) = helm() else { return };
    let claim = |size: &str| {
        let spec = json!({ "resources": { "requests": { "storage": size } } });
        json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data" }, "spec": spec })
    };
    let with_pvc = |size: &str| {
        let there = json!({
            "/apis/apps/v1/namespaces/shop/statefulsets/a":
                { "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": { "volumeClaimTemplates": [claim("2Gi")] } },
            "/api/v1/namespaces/shop/persistentvolumeclaims/data-a-0": claim(size),
        });
        template(beside(helm.get_program(), there), "a", &values(LEAST)).map(|text| named(objects(&text)))
    };
    assert!(with_pvc("1Gi").unwrap().contains_key("Job a-expand"));
    assert!(with_pvc("2Gi").unwrap_err().contains("cannot shrink"));
    let job = &named(objects(&template(helm, "a", &values(LEAST)).unwrap()))["Job a-rollback"];
    assert_eq!(job["metadata"]["annotations"]["helm.sh/hook"], "pre-rollback");
    let args = &job["spec"]["template"]["spec"]["containers"][0]["args"];
    assert_eq!(*args, json!(["expand", "-n", "shop", "a", "1Gi"]));
    let env = job["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
    assert!(env.contains(&json!({ "name": "PILOT_EXPAND_ROLLBACK", "value": "true" })), "{env:?}");
}

#[test]
fn size_that_the_storage_driver_refuses_can_be_lowered() {
    let Some(helm) = helm() else { return };
    let spec = json!({ "resources": { "requests": { "storage": "4Gi" } } });
    let claim =
        json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data" }, "spec": spec });
    let with_capacity = |capacity: &str| {
        let mut refused = claim.clone();
        refused["status"] = json!({
            "capacity": { "storage": capacity },
            "allocatedResourceStatuses": { "storage": "ControllerResizeInfeasible" },
        });
        let there = json!({
            "/apis/apps/v1/namespaces/shop/statefulsets/a":
                { "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": { "replicas": 2, "volumeClaimTemplates": [claim] } },
            "/api/v1/namespaces/shop/persistentvolumeclaims/data-a-0": claim,
            "/api/v1/namespaces/shop/persistentvolumeclaims/data-a-1": refused,
        });
        let wanted = values(&LEAST.replace("members: 1", "members: 2"));
        template(beside(helm.get_program(), there), "a", &wanted).map(|text| named(objects(&text)))
    };
    assert!(with_capacity("512Mi").unwrap().contains_key("Job a-expand"));
    assert!(with_capacity("1Gi").unwrap_err().contains("set it above 1Gi"));
}

#[test]
fn binding_has_springs_entries_and_is_filled_before_pods_are_ready() {
    let all = accepted(CASSANDRA, "binding: {}");
    let secret = all.iter().find(|object| object["kind"] == "Secret").unwrap();
    assert_eq!(secret["stringData"]["contact-points"], "orders");
    let Some(helm) = helm() else { return };
    let all = named(objects(&template(helm, "a", &format!("{}binding: {{}}\n", values(LEAST))).unwrap()));
    let (_, job) = all.iter().find(|(name, _)| name.starts_with("Job a-bind")).unwrap();
    assert!(!super::is_hook(job) && super::is_hook(&all["Job a-rebind"]));
}

#[test]
fn every_claim_template_gets_the_labels_and_annotations() {
    let all = accepted(CASSANDRA, "commitLog: {size: 1Gi}\nvolumeClaims: {labels: {team: web}, annotations: {a: b}}");
    for (number, name) in ["data", "commitlog"].into_iter().enumerate() {
        let metadata = &all.last().unwrap()["spec"]["volumeClaimTemplates"][number]["metadata"];
        assert_eq!(*metadata, json!({ "name": name, "labels": { "team": "web" }, "annotations": { "a": "b" } }));
    }
    refused(CASSANDRA, "volumeClaims: {labels: {team: web shop}}", "team");
}

#[test]
fn chart_works_as_a_conditional_subchart_under_aliases() {
    let Some(mut helm) = helm() else { return };
    let parent = Path::new(env!("CARGO_TARGET_TMPDIR")).join("parent-chart");
    if parent.exists() {
        std::fs::remove_dir_all(&parent).unwrap();
    }
    std::fs::create_dir_all(parent.join("charts")).unwrap();
    assert!(
        Command::new("cp")
            .arg("-R")
            .arg(root().join("bootstrap/chart"))
            .arg(parent.join("charts"))
            .status()
            .unwrap()
            .success()
    );
    let (mut dependencies, mut all) = (Vec::new(), json!({ "global": { "team": "web" } }));
    for (alias, database) in [("orders", "cassandra"), ("logs", "opensearch"), ("unused", "cassandra")] {
        let condition = format!("{alias}.enabled");
        dependencies.push(json!({ "name": "pilotmesh", "version": "*", "alias": alias, "condition": condition }));
        let own = format!("name: {alias}\nenabled: {}\ndocument: true\ngrace: 90", alias != "unused");
        all[alias] = serde_saphyr::from_str(&format!("{}{own}", values(LEAST))).unwrap();
        all[alias]["database"] = json!(database);
    }
    let chart = json!({ "apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": dependencies });
    std::fs::write(parent.join("Chart.yaml"), chart.to_string()).unwrap();
    std::fs::write(parent.join("values.yaml"), all.to_string()).unwrap();
    let output = helm.args(["template", "shop", "--kube-version", "1.37.0"]).arg(&parent).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let made = named(objects(&String::from_utf8(output.stdout).unwrap()));
    assert!(!made.contains_key("StatefulSet unused"));
    for spec in ["CassandraCluster orders", "OpenSearchCluster logs"].map(|name| &made[name]["spec"]) {
        assert_eq!((spec.get("enabled"), spec.get("global"), &spec["grace"]), (None, None, &json!("90s")));
    }
}
