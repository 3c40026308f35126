//! `pilot inject --values`. `chart/injected.rs` compares its result with the chart's.

use super::translated::{ETCD, MONGODB, MYSQL, POSTGRESQL, assert_has, pod, replaced};
use super::{BEFORE, adopting, injected, options, refused, set};
use bootstrap::inject::{Companions, Done, Options, Safeguards, inject_file, inject_with_values, remove_file};
use bootstrap::values::ChartValues;
use serde_json::{Value, json};

const ORDINARY: &str = include_str!("../../../../docs/examples/inject/statefulset.yaml");
const GOAL: &str = "policy: { scale: { bounds: { min: 3, max: 7 }, target: { cpuPercent: 60 } } }";
const EXAMPLES: [&str; 6] = [ORDINARY, BEFORE, ETCD, MONGODB, MYSQL, POSTGRESQL];

fn attempt(text: &str, values: &str) -> Result<Done, String> {
    let values = ChartValues::read(values, "values.yaml").unwrap();
    inject_with_values(text, "orders.yaml", values, &options()).map_err(|error| error.to_string())
}

#[track_caller]
fn with(text: &str, values: &str) -> Done {
    attempt(text, &format!("{values}\nfollowMembers: true")).unwrap_or_else(|error| panic!("{error}"))
}

fn object(done: &Done, kind: &str, name: &str) -> Value {
    let mut all = done.objects.iter().map(|object| json!(object));
    all.find(|object| object["kind"] == kind && object["metadata"]["name"] == name).unwrap_or_default()
}

fn file(done: &Done, config_map: &str, name: &str) -> Value {
    serde_saphyr::from_str(object(done, "ConfigMap", config_map)["data"][name].as_str().unwrap()).unwrap()
}

fn template(done: &Done) -> Value {
    object(done, "StatefulSet", "orders")["spec"]["template"].take()
}

#[test]
fn pilots_own_the_size_of_an_ordinary_manifest() {
    let done = with(ORDINARY, GOAL);
    let set = object(&done, "StatefulSet", "orders");
    assert_eq!(set["spec"].get("replicas"), None);
    assert_eq!(set["metadata"]["annotations"]["request.pilotmesh.io/members"], "3");
    assert_eq!(file(&done, "orders-policy", "policy.yaml")["spec"]["scale"]["target"]["cpuPercent"], 60);

    let unsized_set = replaced(ORDINARY, "  replicas: 3\n", "");
    let larger = with(&with(&unsized_set, "members: 3").after, "members: 5");
    assert_eq!(
        object(&larger, "StatefulSet", "orders")["metadata"]["annotations"]["request.pilotmesh.io/members"],
        "5"
    );
}

#[test]
fn replicas_is_not_dropped_from_a_cluster_that_may_run() {
    let kept = attempt(ORDINARY, "followMembers: false").unwrap();
    assert_eq!(object(&kept, "StatefulSet", "orders")["spec"]["replicas"], 3);
    for text in [ORDINARY, kept.after.as_str()] {
        assert_has(&attempt(text, GOAL).unwrap_err(), &["`followMembers` is missing", "add `followMembers: true`"]);
    }
    attempt(&with(ORDINARY, GOAL).after, GOAL).unwrap();
}

#[test]
fn every_database_is_injected_repeatably_and_reversibly() {
    for example in EXAMPLES {
        let once = with(example, "secure: true");
        assert_eq!(json!(with(&once.after, "secure: true").objects), json!(once.objects));
        let removed = remove_file(&once.after, "orders.yaml", None).unwrap();
        assert_eq!(json!(set(&removed.after)), json!(set(example)));

        let pod = pod(&once.after);
        let driver = file(&once, "orders-settings", "driver.yaml");
        let pilot = pod["initContainers"].as_array().unwrap().last().unwrap();
        for path in [&driver["volume"], &driver["credentials"], &driver["tls"]["client"]["secret"]] {
            let mut mounts = pilot["volumeMounts"].as_array().unwrap().iter();
            assert!(mounts.any(|mount| mount["mountPath"] == *path), "{path} of {driver}");
        }
    }
}

#[test]
fn only_a_setting_that_needs_a_restart_changes_the_pods() {
    let before = with(ORDINARY, "settings: { work_mem: 8MB }");
    let reloaded = with(
        ORDINARY,
        &format!("settings: {{ work_mem: 64MB }}\nusers: [{{ name: a, database: a, access: owner }}]\n{GOAL}"),
    );
    assert_eq!(template(&reloaded), template(&before));
    let overrides = file(&reloaded, "orders-settings", "driver.yaml")["overrides"].to_string();
    assert_has(&overrides, &["work_mem = '64MB'", "max_connections = '200'"]);

    let in_arguments = replaced(ORDINARY, "max_connections=200", "max_connections=200, -c, work_mem=1MB");
    assert_eq!(template(&with(&in_arguments, "secure: true")), template(&before));
    assert_ne!(template(&with(&replaced(ORDINARY, "=200", "=300"), "secure: true")), template(&before));
    assert_ne!(template(&with(ORDINARY, "settings: { shared_buffers: 128MB }")), template(&before));
}

#[test]
fn injecting_again_keeps_a_tuned_policy_and_drops_removed_objects() {
    let tuned = with(ORDINARY, &format!("{GOAL}\npooler: {{ image: pgbouncer }}"));
    assert!(object(&tuned, "Deployment", "orders-pooler").is_object());
    let again = with(&tuned.after, "secure: true");
    assert_eq!(file(&again, "orders-policy", "policy.yaml"), file(&tuned, "orders-policy", "policy.yaml"));
    assert!(!again.after.contains("orders-pooler"), "{}", again.after);
    assert_has(&refused(&tuned.after, &options()), &["--values is missing"]);
}

#[test]
fn users_get_the_service_of_the_primary() {
    let access = file(&with(ORDINARY, "secure: true"), "orders-policy", "access.json");
    assert_eq!(access["services"], json!(["orders-primary", "orders-read", "orders"]));
    assert_eq!(access["headlessService"], "orders");
    assert_eq!(file(&with(MONGODB, "secure: true"), "orders-policy", "access.json")["clusterName"], "rs0");
}

#[test]
fn value_that_conflicts_or_cannot_apply_is_refused() {
    for (values, expected) in [
        ("members: 5", "agree with the StatefulSet's replicas"),
        ("database: mysql", "which has \"postgresql\""),
        ("version: \"17.10\"", "which has \"18.7\""),
        ("resources: { limits: { memory: 8Gi } }", "which has \"1Gi\""),
        ("storage: { storageClassName: fast }", "which has none"),
        ("pilot: { image: other }", "agree with --image"),
        ("pod: { nodeSelector: { disk: ssd } }", "pod.nodeSelector is set but must be omitted"),
        ("wait: 4m", "only Helm uses it"),
        ("settings: { max_connections: 300 }", "setting max_connections but must not contradict the values"),
        ("settings: { work_men: 1MB }", "work_mem"),
        ("backup: { destination: \"s3://a/b\", credentialsSecret: s3 }", "backup.encryptionSecret is missing"),
        (&format!("{GOAL}\nfollowMembers: false"), "be left to the pilots"),
    ] {
        assert_has(&attempt(ORDINARY, values).unwrap_err(), &[expected]);
    }
    with(ORDINARY, "members: 3\nversion: \"18.7\"\nsettings: { max_connections: 200 }\nstorage: { size: 10Gi }");

    let own = |name: &str| {
        let data = json!({ "policy.yaml": "spec: {}" });
        format!("{ORDINARY}---\n{}\n", json!({ "kind": "ConfigMap", "metadata": { "name": name }, "data": data }))
    };
    assert_has(&attempt(&own("orders-settings"), GOAL).unwrap_err(), &["ConfigMap orders-settings is in the input"]);
    assert_has(&attempt(&own("orders-policy"), GOAL).unwrap_err(), &["the values have `policy`"]);
    let kept = with(&own("orders-policy"), "secure: true");
    assert_eq!(file(&kept, "orders-policy", "policy.yaml"), json!({ "spec": {} }));
    assert_has(&attempt(&injected(BEFORE, &adopting()), GOAL).unwrap_err(), &["is adopted"]);
}

#[test]
fn ordinary_manifest_gets_at_most_three_notes_and_warnings_first() {
    let safeguards = Safeguards { follow_members: Some(true), adds_objects: true, ..Safeguards::default() };
    let flags = Options { companions: Companions::All, safeguards: Some(safeguards), ..options() };
    for example in EXAMPLES {
        for Done { notes, .. } in [with(example, "secure: true"), inject_file(example, "orders.yaml", &flags).unwrap()]
        {
            assert!(notes.len() <= 3, "{notes:#?}");
            assert!(notes[0].contains("use `pilot adopt` instead"), "{notes:#?}");
            assert!(notes.is_sorted_by_key(|note| !note.starts_with("warning")), "{notes:#?}");
        }
    }
}
