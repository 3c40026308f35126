//! `MongoDBCluster` in `pilot render`, and the chart with `database: mongodb`.

use super::spec::{accepted, item, pod_template, refused, resource};
use super::{beside, helm, same, template, values};
use crate::support::pinned;
use bootstrap::cluster::{Cluster, SETTINGS, schema};
use bootstrap::database::mongodb::{KEY_FILE_AT, PROFILE as MONGODB, is_owned};
use serde_json::{Value, json};
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../docs/examples/mongodb.yaml");
const VALUES: &str = include_str!("../../../../docs/examples/mongodb-values.yaml");
const USERS: &str = "authentication: {secret: pilot, superuser: admin, keyFile: shared}";
const TLS: &str = "tls: {client: {secret: certificate}}";

fn driver(objects: &[Value]) -> Value {
    let file = objects.iter().find_map(|object| object["data"]["driver.yaml"].as_str());
    serde_saphyr::from_str(file.unwrap()).unwrap()
}

fn service<'a>(objects: &'a [Value], name: &str) -> &'a Value {
    &objects.iter().find(|object| object["kind"] == "Service" && object["metadata"]["name"] == name).unwrap()["spec"]
}

#[test]
fn schema_is_the_committed_one() {
    let path = Path::new("../docs/reference/mongodbcluster.schema.json");
    pinned(path, &format!("{:#}\n", schema::schema(&MONGODB)));
}

#[test]
fn examples_render_alike_in_the_chart() {
    accepted(&MONGODB, VALUES.split_once("database: mongodb\n").unwrap().1);
    let Some(helm) = helm() else { return };
    same(helm, EXAMPLE);
}

#[test]
fn one_port_is_declared_once_and_services_follow_the_role() {
    let objects = accepted(&MONGODB, "version: 7.0.34");
    let database = item(&objects.last().unwrap()["spec"]["template"]["spec"]["containers"], "database");
    assert_eq!(database["image"], "mongo:7.0.34");
    assert_eq!(database["ports"], json!([{ "name": "mongodb", "containerPort": 27017 }]));
    assert_eq!(service(&objects, "orders-members")["ports"].to_string().matches("27017").count(), 1);
    assert_eq!(service(&objects, "orders")["selector"]["pilotmesh.io/role"], "primary");
    assert_eq!(service(&objects, "orders-read")["selector"]["pilotmesh.io/role"], "replica");
}

#[test]
fn both_containers_mount_the_secrets_that_the_driver_names() {
    let objects = accepted(&MONGODB, &format!("{USERS}\n{TLS}"));
    let driver = driver(&objects);
    let pod = &objects.last().unwrap()["spec"]["template"]["spec"];
    assert_eq!(item(&pod["volumes"], "pilot-key-file")["secret"]["secretName"], "shared");
    assert_eq!(driver["key_file"], KEY_FILE_AT);
    for container in [item(&pod["containers"], "database"), item(&pod["initContainers"], "pilot")] {
        let path = |volume: &str| item(&container["volumeMounts"], volume)["mountPath"].as_str().unwrap().to_owned();
        assert_eq!(driver["credentials"], path("pilot-credentials"));
        assert_eq!(driver["superuser"], path("pilot-superuser"));
        assert_eq!(driver["tls"]["client"]["secret"], path("pilot-client-tls"));
        assert_eq!(driver["key_file"], format!("{}/key", path("pilot-key-file")));
    }
}

#[test]
fn configuration_file_names_the_set_and_rolls_the_pods() {
    let fields = "settings: {net: {port: 27017}, replication: {replSetName: rs0, oplogSizeMB: 2048}}";
    let driver = driver(&accepted(&MONGODB, fields));
    assert_eq!(driver["replica_set"], "rs0");
    let overrides: Value = serde_saphyr::from_str(driver["overrides"].as_str().unwrap()).unwrap();
    assert_eq!(overrides, json!({ "replication": { "oplogSizeMB": 2048 } }));
    assert!(pod_template(&MONGODB, fields)["metadata"]["annotations"][SETTINGS].is_string());
}

#[test]
fn binding_has_a_connection_string_with_every_member() {
    let objects = accepted(&MONGODB, &format!("binding: {{}}\nclusterName: rs0\n{TLS}"));
    let secret = objects.iter().find(|object| object["kind"] == "Secret").unwrap();
    let hosts = [0, 1, 2].map(|ordinal| format!("orders-{ordinal}.orders-members.shop.svc:27017"));
    assert_eq!(secret["stringData"]["uri"], format!("mongodb://{}/?replicaSet=rs0&tls=true", hosts.join(",")));
}

#[test]
fn specs_that_cannot_work_or_would_be_open_are_refused() {
    for (fields, expected) in [
        ("settings: {security: {authorization: enabled}}", "managed by the pilot"),
        ("settings: {security: [authorization]}", "managed by the pilot"),
        ("settings: {security.authorization: enabled}", "must be nested"),
        ("settings: {net: {tls: {mode: requireTLS}}}", "managed by the pilot"),
        ("settings: {net: {bindIp: 127.0.0.1}}", "managed by the pilot"),
        ("settings: {net: {tls: {allowConnectionsWithoutCertificates: false}}}", "`tls.client`"),
        ("settings: {sharding: {clusterRole: shardsvr}}", "sharded cluster"),
        ("settings: {replication: {oplogSizeMb: 1}}", "did you mean replication.oplogSizeMB?"),
        ("settings: {auth: true}", "a setting of MongoDB"),
        (&format!("settings: {{setParameter: {{authenticationMechanisms: PLAIN}}}}\n{USERS}"), "SCRAM-SHA-256"),
        ("env: [{name: MONGO_INITDB_ROOT_PASSWORD, value: x}]", "`authentication`"),
        ("env: [{name: MONGODB_EXTRA_FLAGS, value: --auth}]", "would have no effect"),
        ("authentication: {secret: pilot, superuser: admin}", "keyFile"),
        ("tls: {internode: {secret: peers}}", "client"),
        ("image: mongo:6.0.20", "supported version"),
        ("clusterName: my set", "no spaces"),
    ] {
        refused(&MONGODB, fields, expected);
    }
}

#[test]
fn only_an_even_number_of_voters_gets_a_warning() {
    let warnings = |fields| Cluster::load(&resource(&MONGODB, fields), "orders.yaml").unwrap().warnings.join("\n");
    assert!(warnings("members: 4").contains("no more failures than 3"));
    assert_eq!(warnings("members: 8"), "");
}

#[test]
fn upgrade_cannot_skip_a_step_of_security_or_change_the_name() {
    let Some(program) = helm() else { return };
    for (volume, name, fields, expected) in [
        ("pilot-credentials", "orders", "", "authentication must change one step at a time"),
        ("other", "orders", TLS, "tls must change one step at a time"),
        ("other", "rs0", "", "clusterName cannot be changed"),
    ] {
        let settings = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": "orders-settings", "namespace": "shop" },
            "data": { "driver.yaml": format!("replica_set: {name}") },
        });
        let values = values(&resource(&MONGODB, fields));
        let mut pod = pod_template(&MONGODB, "");
        pod["spec"]["volumes"] = json!([{ "name": volume }]);
        let set = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": { "replicas": 1, "template": pod } });
        let objects = json!({
            "/api/v1/namespaces/shop/configmaps/orders-settings": settings,
            "/apis/apps/v1/namespaces/shop/statefulsets/orders": set,
        });
        let errors = template(beside(program.get_program(), objects), "orders", &values).unwrap_err();
        assert!(errors.contains(expected), "{errors}");
    }
}

#[test]
fn owned_settings_include_their_sections_and_prefixes() {
    assert!(["net", "net.tls", "net.tls.clusterFile", "sharding.clusterRole"].into_iter().all(is_owned));
    assert!(!["net.tls.disabledProtocols", "replication.oplogSizeMB", "network"].into_iter().any(is_owned));
}
