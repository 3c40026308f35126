//! `secure`, declared users and the steps of TLS, in `pilot render` and the chart.

use super::spec::{accepted, driver, find, pod_template, refused};
use super::{beside, helm, template};
use bootstrap::cluster::Cluster;
use bootstrap::database::mongodb::PROFILE as MONGODB;
use bootstrap::database::postgresql::PROFILE as POSTGRESQL;
use serde_json::{Value, json};

const USERS: &str = "users: [{name: Shop_1, database: shop, access: owner}, \
                     {name: \"$(A)'<é\", database: shop, access: readOnly, secret: odd, passwordSecret: own}]";

fn access(objects: &[Value]) -> Value {
    serde_json::from_str(find(objects, "ConfigMap", "orders-policy")["data"]["access.json"].as_str().unwrap()).unwrap()
}

#[test]
fn database_requests_cpu_unless_its_limit_implies_that() {
    for (limits, expected) in [("{}", json!("100m")), ("{cpu: 2}", Value::Null), ("{cpu: 50m}", Value::Null)] {
        let text = format!(
            "apiVersion: pilotmesh.io/v1alpha1\nkind: PostgreSQLCluster\nmetadata: {{name: orders, namespace: shop}}\n\
             spec: {{secure: true, pilot: {{image: p}}, resources: {{limits: {limits}}}}}"
        );
        let set = json!(Cluster::load(&text, "orders.yaml").unwrap().cluster.render().unwrap().last());
        let database = &set["spec"]["template"]["spec"]["containers"][0];
        assert_eq!(database["resources"]["requests"]["cpu"], expected, "{limits}");
    }
}

#[test]
fn own_secrets_are_neither_generated_nor_writable() {
    let fields = "secure: true\nauthentication: {superuser: admin}\ntls: {client: {secret: own}}\nusers: []";
    let objects = accepted(&POSTGRESQL, fields);
    assert_eq!(access(&objects)["generated"], json!(["orders-pilot-login"]));
    assert!(objects.iter().all(|object| object["metadata"]["name"] != "orders-secrets"));
}

#[test]
fn users_change_no_pod_and_open_only_their_secrets() {
    assert_eq!(pod_template(&POSTGRESQL, USERS), pod_template(&POSTGRESQL, ""));
    let objects = accepted(&POSTGRESQL, USERS);
    let rules = find(&objects, "Role", "orders-secrets")["rules"].as_array().unwrap().iter();
    let rules: Value = rules.map(|rule| json!([rule["resourceNames"], rule["verbs"]])).collect();
    assert_eq!(rules, json!([[["odd", "orders-user-shop-1"], ["get", "update"]], [["own"], ["get"]]]));
    assert_eq!(access(&objects)["users"][1]["name"], "$(A)'<é");
    assert!(find(&objects, "Job", "orders-keys").to_string().contains("$$(A)"), "Kubernetes would expand it");
}

#[test]
fn password_only_user_is_hidden_from_older_pilots() {
    let users = "secure: true\nusers: [{name: a, database: a, access: keep}, {name: b, database: a, access: owner}]";
    let objects = accepted(&POSTGRESQL, users);
    assert_eq!(access(&objects)["users"], json!([{ "name": "b", "database": "a", "access": "owner" }]));
    let read: bootstrap::access::AccessSpec = serde_json::from_value(access(&objects)).unwrap();
    assert_eq!(json!(read.users[1]), json!({ "name": "a", "database": "a", "access": "keep" }));
    assert!(find(&objects, "Role", "orders-secrets").to_string().contains("orders-user-a"));
    refused(&bootstrap::database::cassandra::PROFILE, users, "readOnly for this database");
}

#[test]
fn follow_changes_no_pod_and_opens_its_secret_and_state() {
    let follow = "follow: {server: {secret: old, databases: [postgres], offline: true, rename: {postgres: shop}}}";
    assert_eq!(pod_template(&POSTGRESQL, follow), pod_template(&POSTGRESQL, ""));
    let objects = accepted(&POSTGRESQL, follow);
    let rules = find(&objects, "Role", "orders-secrets")["rules"].as_array().unwrap().iter();
    let rules: Value = rules.map(|rule| json!([rule["resourceNames"], rule["verbs"]])).collect();
    assert_eq!(rules, json!([[["old"], ["get"]], [["orders-follow"], ["get", "update"]]]));
    assert_eq!(access(&objects)["follow"]["server"]["rename"], json!({ "postgres": "shop" }));
    refused(&POSTGRESQL, "follow: {server: {secret: old, databases: []}}", "databases");
    refused(&MONGODB, "follow: {server: {secret: old, databases: [a]}}", "an import needs passwords");
}

#[test]
fn ambiguous_or_unusable_entries_are_refused() {
    refused(&POSTGRESQL, "databases: [{name: a}, {name: a}]", "listed only once");
    refused(&POSTGRESQL, "users: [{name: a b, database: a, access: owner}]", "Secret of its own");
    refused(&POSTGRESQL, "secure: true\ncertificates: {lifetime: 1m}", "lifetime");
    refused(&POSTGRESQL, "certificates: {lifetime: 1d}", "must come with a generated certificate");
    refused(&MONGODB, USERS, "users need passwords");
    refused(&MONGODB, "databases: [{name: a, extensions: [b]}]", "extensions");
}

#[test]
fn read_service_is_exposed_by_its_own_field() {
    let objects = accepted(&POSTGRESQL, "readService: {type: NodePort, labels: {a: b}}");
    let exposed: Vec<&Value> = objects.iter().filter(|object| object["spec"]["type"] == "NodePort").collect();
    assert_eq!(exposed, [find(&objects, "Service", "orders-read")]);
}

#[test]
fn step_of_tls_waits_for_the_last_pod_of_the_previous_one() {
    let step = |mode: &str| format!("secure: true\ntls: {{mode: {mode}}}\nauthentication: {{optional: true}}\n");
    let settings = driver(&accepted(&MONGODB, &step("offer")));
    assert_eq!([&settings["tls_mode"], &settings["optional_passwords"]], [&json!("offer"), &json!(true)]);
    let Some(helm) = helm() else { return };
    let offering = pod_template(&MONGODB, &step("offer"));
    let upgrade = |mode: &str, mut pod: Value| {
        pod["apiVersion"] = json!("v1");
        pod["kind"] = json!("Pod");
        pod["metadata"]["name"] = json!("orders-0");
        let set =
            json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": { "replicas": 1, "template": offering } });
        let there = json!({ "/apis/apps/v1/namespaces/shop/statefulsets/orders": set, "/api/v1/namespaces/shop/pods/orders-0": pod });
        template(beside(helm.get_program(), there), "orders", &(step(mode) + "database: mongodb\npilot: {image: p}"))
    };
    upgrade("use", offering.clone()).unwrap();
    assert!(upgrade("require", offering.clone()).unwrap_err().contains("apply tls.mode=use"));
    assert!(upgrade("use", pod_template(&MONGODB, "")).unwrap_err().contains("pod orders-0 has no tls"));
}

#[test]
fn pooler_changes_no_member_and_admits_the_same_clients() {
    let fields = "secure: true\nnetwork: {clients: labelled}\npod: {nodeSelector: {a: b}}";
    let objects = accepted(&POSTGRESQL, &format!("{fields}\npooler: {{image: bouncer, poolSize: 7}}"));
    assert_eq!(objects.last().unwrap()["spec"]["template"], pod_template(&POSTGRESQL, fields));
    let rules = |name: &str| &find(&objects, "NetworkPolicy", name)["spec"]["ingress"];
    let ports = [5432, 5433].map(|port| json!({ "port": port, "protocol": "TCP" }));
    assert_eq!(rules("orders-pooler"), &json!([{ "from": rules("orders")[1]["from"], "ports": ports }]));
    assert!(!find(&objects, "Deployment", "orders-pooler").to_string().contains("-login\""));
    refused(&POSTGRESQL, "pooler: {image: bouncer}", "come with `users`");
}

#[test]
fn pooler_stays_in_its_namespace_and_loses_one_pod_at_a_time() {
    let objects = accepted(
        &POSTGRESQL,
        "secure: true\npooler: {image: bouncer, mode: session, disruptionBudget: true, grace: 1h5m}",
    );
    let deployment = &find(&objects, "Deployment", "orders-pooler")["spec"];
    let container = &deployment["template"]["spec"]["containers"][0];
    let args = container["args"].as_array().unwrap();
    assert!(args.contains(&json!("--members=orders-members.$(POD_NAMESPACE).svc")), "{args:?}");
    assert!(args.contains(&json!("--mode=session")), "{args:?}");
    assert_eq!(container["env"][1]["value"], "orders-read.$(POD_NAMESPACE).svc");
    assert_eq!(container["env"][2]["value"], "3900s");
    assert_eq!(deployment["template"]["spec"]["terminationGracePeriodSeconds"], 3900);
    refused(&POSTGRESQL, "secure: true\npooler: {image: bouncer, grace: 5s}", "from 60s to 24h");
    assert_eq!(container["env"][0]["name"], "POD_NAMESPACE");
    let budget = &find(&objects, "PodDisruptionBudget", "orders-pooler")["spec"];
    assert_eq!(budget["selector"], deployment["selector"]);
    assert_eq!(budget["maxUnavailable"], 1);
}

#[test]
fn foreign_stateful_set_is_refused_before_its_service_changes() {
    let Some(helm) = helm() else { return };
    let values = "secure: true\ndatabase: postgresql\npilot: {image: p}";
    let own =
        find(&super::objects(&template(super::helm().unwrap(), "orders", values).unwrap()), "StatefulSet", "orders")
            .clone();
    let install = |field: &str, value: Value| {
        let mut set = own.clone();
        set["spec"][field] = value;
        let there = json!({ "/apis/apps/v1/namespaces/shop/statefulsets/orders": set });
        template(beside(helm.get_program(), there), "orders", values)
    };
    install("replicas", json!(3)).unwrap();
    for (field, value) in [("serviceName", json!("db")), ("selector", json!({ "matchLabels": { "app": "db" } }))] {
        let refusal = install(field, value).unwrap_err();
        assert!(refusal.contains("install under another name"), "{refusal}");
    }
}
