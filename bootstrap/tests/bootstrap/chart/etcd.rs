//! `EtcdCluster` in `pilot render`, and the chart with `database: etcd`.

use super::spec::{accepted, item, pod_template, refused, resource};
use super::{beside, helm, same, template, values};
use crate::support::pinned;
use bootstrap::cluster::{Cluster, SETTINGS, schema};
use bootstrap::database::etcd::{PROFILE as ETCD, is_owned};
use serde_json::{Value, json};
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../docs/examples/etcd.yaml");
const VALUES: &str = include_str!("../../../../docs/examples/etcd-values.yaml");
const USERS: &str = "authentication: {secret: pilot, superuser: admin}";
const TLS: &str = "tls: {client: {secret: clients}, internode: {secret: peers}}";

fn rendered(text: &str) -> Vec<Value> {
    Cluster::parse(text, "orders.yaml").unwrap().render().unwrap().iter().map(|object| json!(object)).collect()
}

fn driver(objects: &[Value]) -> Value {
    let file = objects.iter().find_map(|object| object["data"]["driver.yaml"].as_str());
    serde_saphyr::from_str(file.unwrap()).unwrap()
}

fn warnings(fields: &str) -> String {
    Cluster::load(&resource(&ETCD, fields), "orders.yaml").unwrap().warnings.join("\n")
}

#[test]
fn namespace_is_required() {
    let text = resource(&ETCD, "").replace(", namespace: shop", "");
    let errors = Cluster::parse(&text, "orders.yaml").unwrap_err().to_string();
    assert!(errors.contains("metadata.namespace is missing"), "{errors}");
}

#[test]
fn schema_is_the_committed_one() {
    pinned(Path::new("../docs/reference/etcdcluster.schema.json"), &format!("{:#}\n", schema::schema(&ETCD)));
}

#[test]
fn examples_render_alike_in_the_chart() {
    accepted(&ETCD, VALUES.split_once("database: etcd\n").unwrap().1);
    let Some(helm) = helm() else { return };
    same(helm, EXAMPLE);
}

#[test]
fn members_are_named_below_the_headless_service() {
    let objects = rendered(EXAMPLE);
    assert_eq!(driver(&objects)["domain"], "orders-members.shop.svc");
    let service = objects.iter().find(|object| object["metadata"]["name"] == "orders-members").unwrap();
    assert_eq!(service["spec"]["publishNotReadyAddresses"], true);
}

#[test]
fn official_image_runs_restricted_and_without_a_shell() {
    let pod = &pod_template(&ETCD, "version: 3.5.32")["spec"];
    let database = item(&pod["containers"], "database");
    assert_eq!(database["image"], "gcr.io/etcd-development/etcd:v3.5.32");
    assert_eq!(database["command"], json!(["/pilot-bin/pilot"]));
    assert_eq!(database["securityContext"]["readOnlyRootFilesystem"], true);
    assert_eq!(item(&database["ports"], "metrics")["containerPort"], 2381);
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    assert!(!pod.to_string().contains("\"exec\""));
}

#[test]
fn both_containers_mount_the_secrets_that_the_driver_names() {
    let objects = accepted(&ETCD, &format!("{USERS}\n{TLS}"));
    let (driver, pod) = (driver(&objects), &objects.last().unwrap()["spec"]["template"]["spec"]);
    for container in [item(&pod["containers"], "database"), item(&pod["initContainers"], "pilot")] {
        for (volume, pointer) in [
            ("pilot-credentials", "/credentials"),
            ("pilot-superuser", "/superuser"),
            ("pilot-client-tls", "/tls/client/secret"),
            ("pilot-internode-tls", "/tls/internode/secret"),
        ] {
            assert_eq!(driver.pointer(pointer), Some(&item(&container["volumeMounts"], volume)["mountPath"]));
        }
    }
}

#[test]
fn flags_reach_the_driver_and_roll_the_pods() {
    let fields =
        "settings: {quota-backend-bytes: 8589934592, cipher-suites: [a, b], initial-election-tick-advance: false}";
    assert!(driver(&accepted(&ETCD, fields))["overrides"].as_str().unwrap().contains("8589934592"));
    assert!(pod_template(&ETCD, fields)["metadata"]["annotations"][SETTINGS].is_string());
}

#[test]
fn binding_lists_every_member() {
    let objects = accepted(&ETCD, &format!("binding: {{}}\n{TLS}"));
    let secret = objects.iter().find(|object| object["kind"] == "Secret").unwrap();
    let urls = [0, 1, 2].map(|ordinal| format!("https://orders-{ordinal}.orders-members.shop.svc:2379"));
    assert_eq!(secret["stringData"]["endpoints"], urls.join(","));
    assert_eq!(secret["stringData"]["uri"], "https://orders.shop.svc:2379");
}

#[test]
fn specs_that_cannot_work_are_refused() {
    for (fields, expected) in [
        ("settings: {listen-client-http-urls: x}", "managed by the pilot"),
        ("settings: {force-new-cluster: true}", "managed by the pilot"),
        ("settings: {enable-v2: true}", "keys of the v2 API"),
        ("settings: {--snapshot-count: 1}", "without leading dashes"),
        ("settings: {snapshot-cont: 1}", "did you mean snapshot-count?"),
        ("settings: {heartbeat-interval: 100ms}", "a whole number"),
        ("settings: {client-transport-security: {auto-tls: true}}", "for TLS, use"),
        ("settings: {client-cert-auth: true}", "`tls.client`"),
        (&format!("settings: {{client-cert-auth: true}}\n{USERS}\n{TLS}"), "Common Name"),
        (&format!("env: [{{name: ETCD_CLIENT_CERT_AUTH, value: 'true'}}]\n{USERS}\n{TLS}"), "Common Name"),
        ("env: [{name: ETCD_ROOT_PASSWORD, value: x}]", "`authentication`"),
        ("env: [{name: ETCD_PEER_AUTO_TLS, value: 'true'}]", "`tls.internode`"),
        ("version: 3.7.2\nsettings: {experimental-initial-corrupt-check: true}", "no experimental flags"),
        ("image: quay.io/coreos/etcd:v3.3.8", "supported version"),
        ("tls: {}", "`client`, `internode` or both"),
        ("heap: 1G", "heap"),
    ] {
        refused(&ETCD, fields, expected);
    }
    accepted(&ETCD, &format!("settings: {{client-cert-auth: true}}\n{TLS}"));
}

#[test]
fn even_and_large_sizes_get_a_warning() {
    assert!(warnings("members: 4").contains("no more failures than 3"));
    assert!(warnings("members: 9").contains("more than 7"));
    assert_eq!(warnings("members: 5"), "");
}

#[test]
fn upgrade_cannot_add_peer_tls() {
    let Some(helm) = helm() else { return };
    let settings = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": "orders-settings", "namespace": "shop" },
        "data": { "driver.yaml": "volume: /var/lib/etcd" },
    });
    let helm = beside(helm.get_program(), json!({ "/api/v1/namespaces/shop/configmaps/orders-settings": settings }));
    let values = values(&resource(&ETCD, TLS));
    assert!(template(helm, "orders", &values).unwrap_err().contains("tls.internode cannot be added"));
}

#[test]
fn prefixes_own_whole_families_of_flags() {
    assert!(["initial-cluster-state", "discovery-srv", "proxy", "peer-key-file"].into_iter().all(is_owned));
    assert!(!["initial-election-tick-advance", "client-cert-auth", "names"].into_iter().any(is_owned));
}
