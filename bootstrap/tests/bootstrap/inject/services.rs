//! The headless Service that `--all` completes or adds, and the notes about other Services.

use super::set;
use super::translated::{ETCD, MONGODB, MYSQL, POSTGRESQL, assert_has, driver, notes, options_for, replaced, with_all};
use bootstrap::inject::{Done, remove_file};
use serde_json::{Value, json};

const HEADLESS: &str = "  clusterIP: None\n";
const PUBLISHES: &str = "  publishNotReadyAddresses: true\n";

fn services(done: &Done, name: &str) -> Vec<Value> {
    let objects = done.objects.iter().map(|object| json!(object));
    objects.filter(|object| object["kind"] == "Service" && object["metadata"]["name"] == name).collect()
}

fn with_service(text: &str, name: &str, port: Value) -> String {
    let spec = json!({ "selector": { "app": "orders" }, "ports": [port] });
    format!(
        "{text}---\n{}\n",
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name }, "spec": spec })
    )
}

#[test]
fn headless_service_is_completed_and_the_pods_are_the_usual_ones() {
    for example in [ETCD, MONGODB, MYSQL, POSTGRESQL] {
        for adopt in [false, true] {
            let options = options_for(example, adopt);
            let done = with_all(&replaced(example, PUBLISHES, ""), &options).unwrap();
            let usual = with_all(example, &options).unwrap();
            assert_eq!(services(&done, "orders"), services(&usual, "orders"));
            assert_eq!(set(&done.after), set(&usual.after));
            // Only a running cluster has clients that notice.
            assert_eq!(done.notes.join("\n").contains("Service orders gets publishNotReadyAddresses"), adopt);
        }
    }
}

#[test]
fn ordinary_service_stays_and_a_headless_one_is_added_for_good() {
    for (example, adopt) in [(ETCD, false), (MONGODB, false), (MYSQL, true), (POSTGRESQL, false)] {
        let options = options_for(example, adopt);
        let ordinary = replaced(&replaced(example, HEADLESS, ""), PUBLISHES, "");
        for text in [replaced(&ordinary, "  serviceName: orders\n", ""), ordinary] {
            let done = with_all(&text, &options).unwrap();
            assert!(services(&done, "orders")[0]["spec"]["clusterIP"].is_null());
            assert_eq!(services(&done, "orders-members")[0]["spec"]["publishNotReadyAddresses"], true);
            assert_eq!(driver(&done.after)["domain"], "orders-members.shop.svc");
            let notes = done.notes.join("\n");
            for part in ["spec.serviceName becomes orders-members", "--cascade=orphan"] {
                assert_eq!(notes.contains(part), adopt, "{notes}");
            }
            assert!(!notes.contains("orders-members also leads"), "{notes}");
            assert_eq!(json!(with_all(&done.after, &options).unwrap().objects), json!(done.objects));
            let removed = remove_file(&done.after, "orders.yaml", None).unwrap();
            assert_eq!(json!(set(&removed.after))["spec"]["serviceName"], "orders-members");
            assert_eq!(services(&removed, "orders-members").len(), 1);
        }
    }
}

#[test]
fn added_service_takes_another_name_if_an_ordinary_one_has_the_usual() {
    let ordinary = replaced(&replaced(MONGODB, HEADLESS, ""), PUBLISHES, "");
    let text = with_service(&ordinary, "orders-members", json!({ "port": 27017 }));
    let done = with_all(&text, &options_for(MONGODB, false)).unwrap();
    assert!(services(&done, "orders-members")[0]["spec"]["clusterIP"].is_null());
    assert_eq!(driver(&done.after)["domain"], "orders-peers.shop.svc");
}

#[test]
fn running_members_that_know_their_hosts_keep_their_service() {
    for example in [ETCD, MONGODB] {
        let errors = with_all(&replaced(example, HEADLESS, ""), &options_for(example, true)).unwrap_err();
        assert_has(&errors, &["keep its name, which is part of the members' hosts"]);
    }
}

#[test]
fn only_services_with_the_database_port_get_a_warning() {
    let named = replaced(
        MONGODB,
        "          resources:",
        "          ports: [{ name: db, containerPort: 27017 }]\n          resources:",
    );
    let text = with_service(&named, "outside", json!({ "port": 1, "targetPort": "db" }));
    let notes = notes(&with_service(&text, "metrics", json!({ "port": 9216 })), &options_for(MONGODB, false));
    assert_has(&notes, &["Service outside also leads to secondaries"]);
    assert!(!notes.contains("Service metrics") && !notes.contains("Service orders also"), "{notes}");
}
