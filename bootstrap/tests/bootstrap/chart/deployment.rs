//! `followMembers`, `wait`, `resizeInPlace`, `helperLabels` and `egress`.

use super::{NAMESPACE, beside, helm, is_hook, named, objects, template};
use serde_json::json;

const BASE: &str = "database: postgresql\npilot: { image: pilot:1 }\n";
const POOLER: &str = "users: [{ name: shop, database: shop, access: owner }]\npooler: { image: bouncer:1 }\n";

#[test]
fn following_release_owns_no_field_that_the_pilots_change() {
    let Some(helm) = helm() else { return };
    let values = format!("{BASE}followMembers: true\nmembers: 5\nwait: 4m\ndocument: true");
    let made = named(objects(&template(helm, "orders", &values).unwrap()));
    let set = &made["StatefulSet orders"];
    assert_eq!(set["metadata"]["annotations"]["request.pilotmesh.io/members"], "5");
    assert_eq!(set["spec"].get("replicas"), None);
    assert_eq!(made["Service orders"]["spec"]["type"], "ClusterIP");
    assert_eq!(made["PodDisruptionBudget orders"]["spec"].get("maxUnavailable"), None);
    let resource = &made["PostgreSQLCluster orders"]["spec"];
    assert_eq!((&resource["members"], resource.get("wait")), (&json!(5), None));

    let (hooks, others): (Vec<_>, Vec<_>) = made.values().filter(|it| it["kind"] == "Job").partition(|it| is_hook(it));
    let hooks: Vec<_> = hooks.iter().map(|job| &job["metadata"]["name"]).collect();
    assert_eq!(hooks, ["orders-names", "orders-rollback", "orders-wait"]);
    let phases: Vec<_> = others.iter().map(|job| &job["metadata"]["annotations"]["argocd.argoproj.io/hook"]).collect();
    assert_eq!(phases, ["Sync", "Sync"]);
    assert_eq!(made["Job orders-wait"]["spec"]["podFailurePolicy"]["rules"][0]["action"], "Ignore");
    let rollback = made["Job orders-rollback"].to_string();
    assert!(others.iter().all(|job| rollback.contains(job["metadata"]["name"].as_str().unwrap())), "{rollback}");
}

#[test]
fn stale_count_is_refused_only_when_following_begins() {
    let Some(helm) = helm() else { return };
    let program = helm.get_program().to_owned();
    let installed = named(objects(&template(helm, "orders", BASE).unwrap()));
    let upgrade = |annotations| {
        let mut set = installed["StatefulSet orders"].clone();
        set["metadata"]["annotations"] = annotations;
        set["spec"]["replicas"] = json!(4);
        let there = json!({ format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/orders"): set });
        template(beside(&program, there), "orders", &format!("{BASE}followMembers: true"))
    };
    let error = upgrade(json!({})).unwrap_err();
    assert!(error.contains("turn it on with `members: 4`"), "{error}");
    upgrade(json!({ "pilotmesh.io/wanted-size": "3 of 4" })).expect("the fourth is a spare");
    upgrade(json!({ "request.pilotmesh.io/members": "4" })).expect("a deliberate scale-in");
}

#[test]
fn reinstall_is_refused_below_the_recorded_count() {
    let Some(helm) = helm() else { return };
    let install = |members, spares| {
        let defaults = ["secure", "followMembers", "spread.nodes"];
        let record = json!({ "members": { "orders-0": {}, "orders-1": {} }, "spares": spares, "defaults": defaults });
        let state = json!({ "apiVersion": "v1", "kind": "ConfigMap", "data": { "record": record.to_string() } });
        let there = json!({ format!("/api/v1/namespaces/{NAMESPACE}/configmaps/orders-pilots"): state });
        template(beside(helm.get_program(), there), "orders", &format!("{BASE}followMembers: true\nmembers: {members}"))
    };
    let error = install(1, json!({})).unwrap_err();
    assert!(error.contains("install it with `members: 2`"), "{error}");
    install(2, json!({})).unwrap();
    install(1, json!({ "orders-0": { "requestedSize": 1 } })).expect("the second is a spare");
}

#[test]
fn resize_in_place_changes_only_the_role() {
    let (Some(first), Some(second)) = (helm(), helm()) else { return };
    let [mut without, mut with] = [(first, false), (second, true)].map(|(helm, is_on)| {
        let values = format!("{BASE}document: true\nresizeInPlace: {is_on}");
        named(objects(&template(helm, "orders", &values).unwrap()))
    });
    let may_resize = [&mut without, &mut with]
        .map(|made| made.remove("Role orders-pilot").unwrap().to_string().contains("pods/resize"));
    assert_eq!(may_resize, [false, true]);
    for name in ["StatefulSet orders", "PostgreSQLCluster orders"] {
        assert_eq!(with[name], without[name]);
    }
}

#[test]
fn every_pod_has_an_egress_policy_and_helpers_have_their_labels() {
    let Some(helm) = helm() else { return };
    let values = format!("{BASE}{POOLER}helperLabels: {{ team: web }}\negress: {{ apiServer: [10.0.0.1/32] }}");
    let made = objects(&template(helm, "orders", &values).unwrap());
    let policies: Vec<_> = made.iter().map(|it| &it["spec"]).filter(|spec| spec["egress"].is_array()).collect();
    assert_eq!(policies.len(), 4);
    assert!(made.iter().any(|object| object["kind"] == "NetworkPolicy" && is_hook(object)));
    for workload in made.iter().filter(|object| object["spec"]["template"].is_object()) {
        let labels = &workload["spec"]["template"]["metadata"]["labels"];
        assert_eq!(labels["team"] == "web", workload["kind"] != "StatefulSet", "{labels}");
        let policy = policies.iter().find(|policy| {
            let selector = policy["podSelector"]["matchLabels"].as_object().unwrap();
            selector.iter().all(|(key, value)| labels[key] == *value)
        });
        let reaches_api = policy.unwrap().to_string().contains("10.0.0.1/32");
        assert_eq!(reaches_api, workload["kind"] != "Deployment", "{labels}");
    }
}

#[test]
fn egress_that_would_stop_backups_is_refused() {
    let Some(helm) = helm() else { return };
    let backup = "backup: { encryption: none, destination: s3://backups/shop, credentialsSecret: s3 }";
    let error =
        template(helm, "orders", &format!("{BASE}{backup}\negress: {{ apiServer: [10.0.0.1/32] }}")).unwrap_err();
    assert!(error.contains("admit those in egress.rules"), "{error}");
}

#[test]
fn jobs_expire_only_if_no_release_keeps_them() {
    let Some(helm) = helm() else { return };
    let expiries = |helm, values: &str| -> Vec<_> {
        let made = objects(
            &template(helm, "orders", &format!("{BASE}binding: {{ credentialsSecret: app }}\n{values}")).unwrap(),
        );
        let jobs = made.iter().filter(|object| object["kind"] == "Job");
        jobs.map(|job| job["spec"]["ttlSecondsAfterFinished"].as_u64()).collect()
    };
    for (values, repair_jobs) in [("", 0), ("followMembers: false", 1)] {
        let rendered = expiries(std::process::Command::new(helm.get_program()), values);
        assert!(rendered.len() >= 3 && rendered.iter().all(|seconds| *seconds == Some(60)), "{rendered:?}");
        let mut installing = std::process::Command::new(helm.get_program());
        installing.arg("--api-versions=batch/v1/Job");
        assert_eq!(expiries(installing, values), vec![None; rendered.len() - repair_jobs]);
    }
}
