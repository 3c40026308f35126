//! `pilot inject --adopt` on StatefulSets in the shape of the official charts.

use super::{SECURITY_OFF, UNINJECTED, options, stateful_set};
use bootstrap::inject::{Done, Options, inject_file, remove_file};
use serde_json::{Value, json};

const ELASTIC: &str = include_str!("../../golden/search-elastic-chart.yaml");

fn adopted(text: &str, credentials: Option<&str>, tls: Option<&str>) -> Result<Done, String> {
    let (credentials, tls) = (credentials.map(str::to_owned), tls.map(str::to_owned));
    let options = Options { adopt: true, credentials, tls, ..options() };
    inject_file(text, "orders.yaml", &options).map_err(|errors| errors.to_string())
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

#[test]
fn adoption_keeps_configuration_and_immutable_fields_and_is_reversible() {
    for (text, credentials, tls) in [(UNINJECTED, None, None), (ELASTIC, Some("users"), Some("certs"))] {
        let done = adopted(text, credentials, tls).unwrap();
        let (before, after) = (&stateful_set(text)["spec"], &stateful_set(&done.after)["spec"]);
        for field in ["selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates", "replicas"] {
            assert_eq!(before[field], after[field], "{field}");
        }
        for field in ["env", "volumeMounts"] {
            let of = |spec: &Value| spec["template"]["spec"]["containers"][0][field].clone();
            assert!(list(&of(after)).starts_with(list(&of(before))), "{field}");
        }
        assert_eq!(after["updateStrategy"], json!({ "type": "OnDelete", "rollingUpdate": null }));
        assert_eq!(adopted(&done.after, credentials, tls).unwrap().after, done.after);
        let removed = remove_file(&done.after, "orders.yaml", None).unwrap();
        assert_eq!(stateful_set(&removed.after), stateful_set(text));
        let note = removed.notes.concat();
        let reset: Value = serde_json::from_str(&note[note.find('{').unwrap()..=note.rfind('}').unwrap()]).unwrap();
        assert_eq!(reset["persistent"].get("cluster.routing.allocation.include._id"), Some(&Value::Null));
    }
}

#[test]
fn pilot_is_given_the_directories_that_both_containers_mount() {
    let set = stateful_set(&adopted(ELASTIC, Some("users"), Some("certs")).unwrap().after);
    let pod = &set["spec"]["template"]["spec"];
    let pilot = list(&pod["initContainers"]).last().unwrap();
    assert!(list(&pilot["args"]).contains(&json!("--adopt")));
    for (flag, secret) in [("--database-credentials=", "users"), ("--database-tls=", "certs")] {
        let path = list(&pilot["args"]).iter().find_map(|arg| arg.as_str()?.strip_prefix(flag)).unwrap();
        for container in [pilot, &pod["containers"][0]] {
            let mount = list(&container["volumeMounts"]).iter().find(|mount| mount["mountPath"] == path).unwrap();
            let volume = list(&pod["volumes"]).iter().find(|volume| volume["name"] == mount["name"]).unwrap();
            assert_eq!(volume["secret"]["secretName"], secret);
        }
    }
}

#[test]
fn secured_cluster_is_not_adopted_without_access() {
    let demo = UNINJECTED.replace(SECURITY_OFF, "{ name: OTHER, value: x }");
    for text in [ELASTIC, &demo] {
        let errors = adopted(text, None, None).unwrap_err();
        assert!(errors.contains("--credentials-secret") && errors.contains("--tls-secret"), "{errors}");
    }
    let plain = demo.replace("network.host: 0.0.0.0", "plugins.security.ssl.http.enabled: false");
    adopted(&plain, Some("users"), None).unwrap();
}

#[test]
fn layouts_that_the_pilot_cannot_run_are_rejected() {
    for (from, to, error) in [
        ("securityContext: { runAsUser: 1000 }", "command: [sh, -c, start]", "started by the image's entrypoint"),
        ("network.host: 0.0.0.0", "http.port: 9201", "leave http.port at 9200"),
        ("network.host: 0.0.0.0", "cluster.initial_master_nodes: [a]", "remove the setting from the file"),
        ("cluster.name, value: shop-search", "discovery.type, value: single-node", "accepts no members"),
        ("mountPath: /usr/share/opensearch/data", "mountPath: /data", "be mounted at /usr/share/opensearch/data"),
        ("master,ingest,data,", "data,", "one StatefulSet with all roles"),
    ] {
        let errors = adopted(&UNINJECTED.replace(from, to), None, None).expect_err(to);
        assert!(errors.contains(error), "{to}: {errors}");
    }
}

#[test]
fn cassandra_is_not_adopted_with_a_tls_secret() {
    let text = UNINJECTED.replace("opensearchproject/opensearch:2.19.6", "cassandra:5.0");
    assert!(adopted(&text, None, Some("certs")).unwrap_err().contains("omit --tls-secret"));
}

const SEEDS: &str = "discovery.seed_hosts, value: orders-headless";

#[test]
fn cluster_that_could_not_form_again_is_refused_until_the_remedy_is_applied() {
    for (good, bad, remedy) in [
        ("podManagementPolicy: Parallel", "podManagementPolicy: OrderedReady", "set it to Parallel"),
        ("podManagementPolicy: Parallel", "revisionHistoryLimit: 3", "--cascade=orphan"),
        ("publishNotReadyAddresses: true", "type: ClusterIP", "set publishNotReadyAddresses: true"),
        ("selector: { app: orders }", "selector: { app: managers }", "one part of a larger cluster"),
        (SEEDS, "TZ, value: UTC", "without discovery.seed_hosts"),
    ] {
        for seeds in ["orders-headless", "'orders-0.orders-headless.shop.svc:9300, orders-1.orders-headless'"] {
            let with_seeds = |text: &str| text.replace("value: orders-headless", &format!("value: {seeds}"));
            let errors = adopted(&with_seeds(&UNINJECTED.replace(good, bad)), None, None).expect_err(bad);
            assert!(errors.contains(remedy), "{bad}: {errors}");
            adopted(&with_seeds(UNINJECTED), None, None).unwrap();
        }
    }
}

#[test]
fn cluster_that_is_adopted_already_stays_upgradable() {
    let ordered = adopted(UNINJECTED, None, None).unwrap().after.replace("Policy: Parallel", "Policy: OrderedReady");
    assert!(adopted(&ordered, None, None).unwrap().notes.concat().contains("must be Parallel"));
}

#[test]
fn remedy_for_a_single_node_gives_it_seeds() {
    let one = UNINJECTED.replace("replicas: 3", "replicas: 1");
    let in_variable = one.replace(SEEDS, "discovery.type, value: single-node");
    let in_file = one.replace(SEEDS, "TZ, value: UTC").replace("network.host: 0.0.0.0", "discovery.type: single-node");
    for text in [&in_variable, &in_file] {
        let errors = adopted(text, None, None).unwrap_err();
        assert!(errors.contains("replace it with discovery.seed_hosts") && !errors.contains("remove"), "{errors}");
    }
    adopted(&in_variable.replace("discovery.type, value: single-node", SEEDS), None, None).unwrap();
    adopted(&in_file.replace("discovery.type: single-node", "discovery.seed_hosts: [orders-headless]"), None, None)
        .unwrap();
    let several = in_variable.replace("replicas: 1", "replicas: 2");
    assert!(adopted(&several, None, None).unwrap_err().contains("a cluster of its own"));
}

#[test]
fn no_remedy_changes_the_image_or_roles_under_running_data() {
    for (from, to, remedy) in [
        ("opensearchproject/opensearch:2.19.6", "bitnami/opensearch:3.2.0", "take a snapshot"),
        (":2.19.6", ":4.0.0", "an older version cannot open its data"),
        ("master,ingest,data,", "data,", "leave the roles as they are"),
    ] {
        let errors = adopted(&UNINJECTED.replace(from, to), None, None).unwrap_err();
        assert!(errors.contains(remedy) && !errors.contains("opensearch:2"), "{errors}");
    }
}

#[test]
fn old_version_hides_no_other_error() {
    let errors =
        adopted(&ELASTIC.replace("8.19.21", "8.2.0").replace("Parallel", "OrderedReady"), None, None).unwrap_err();
    for expected in ["8.2.0", "--credentials-secret", "--tls-secret", "OrderedReady"] {
        assert!(errors.contains(expected), "{expected}: {errors}");
    }
}

#[test]
fn one_of_several_stateful_sets_is_not_adopted() {
    let set = UNINJECTED
        .rsplit("---\n")
        .next()
        .unwrap()
        .replace("metadata: { name: orders }\nspec", "metadata: { name: warm }\nspec");
    let options = Options { adopt: true, set: Some("orders".into()), ..options() };
    let beside = |other: &str| inject_file(&format!("{UNINJECTED}---\n{other}"), "", &options);
    assert!(beside(&set).unwrap_err().to_string().contains("also includes StatefulSet warm"));
    beside(&set.replace("shop-search", "another")).unwrap();
    beside(&set.replace("orders-headless", "warm-headless")).unwrap();
}

#[test]
fn what_an_operator_manages_is_not_adopted() {
    let owned = ELASTIC.replace("uid: 0b1c", "ownerReferences: [{ apiVersion: elasticsearch.k8s.elastic.co/v1 }]");
    let resource = "{ apiVersion: elasticsearch.k8s.elastic.co/v1, kind: Elasticsearch, metadata: { name: a } }";
    for text in [&owned, resource] {
        assert!(adopted(text, Some("users"), Some("certs")).unwrap_err().contains("(ECK)"));
    }
}

#[test]
fn forgotten_flag_does_not_drop_a_secret() {
    let secured = adopted(ELASTIC, Some("users"), Some("certs")).unwrap().after;
    let errors = adopted(&secured, None, None).unwrap_err();
    for flag in ["--credentials-secret", "--tls-secret"] {
        assert!(errors.contains(&format!("{flag} is missing")), "{errors}");
    }
}

#[test]
fn running_open_cluster_cannot_get_tls() {
    let open = inject_file(UNINJECTED, "", &options()).unwrap().after;
    let errors = inject_file(&open, "", &Options { tls: Some("certs".into()), ..options() }).unwrap_err().to_string();
    assert!(errors.contains("migrate the data"), "{errors}");
}
