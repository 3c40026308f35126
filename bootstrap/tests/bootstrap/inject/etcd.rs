//! Injection into etcd StatefulSets, and their adoption.

use super::translated::{assert_refused, driver, overrides, pod, volume};
use super::{adopting, injected, options, set};
use bootstrap::inject::{Options, inject_file, remove_file};
use serde_json::json;

const PLAIN: &str = include_str!("../../../../docs/examples/etcd-statefulset.yaml");
const CHART: &str = include_str!("../../golden/etcd-chart.yaml");
const LAST_FLAG: &str = "            - --snapshot-count=20000\n";

fn with_flags(flags: &str) -> String {
    let lines: Vec<String> = flags.split(' ').map(|flag| format!("            - {flag}\n")).collect();
    PLAIN.replace(LAST_FLAG, &lines.concat())
}

fn with_script(script: &str) -> String {
    let (head, rest) = PLAIN.split_once("          command: [etcd]\n").unwrap();
    let tail = rest.split_once(LAST_FLAG).unwrap().1;
    format!("{head}          command: [/bin/sh, -ec, {}]\n{tail}", json!(script))
}

fn with_user() -> Options {
    Options { credentials: Some("orders-root".into()), ..adopting() }
}

#[test]
fn adopted_member_keeps_its_url_directory_flags_and_user() {
    let after = injected(PLAIN, &adopting());
    let driver = driver(&after);
    assert_eq!([&driver["volume"], &driver["data"], &driver["domain"]], ["/var/lib/etcd", "", "orders.shop.svc"]);
    assert_eq!(overrides(&after), json!({ "snapshot-count": "20000" }));
    assert_eq!(pod(&after)["containers"][0]["securityContext"]["runAsUser"], 0);
    assert_eq!(volume(&after, "pilot-settings")["downwardAPI"]["items"][0]["path"], "driver.yaml");
}

#[test]
fn new_cluster_does_not_run_as_root() {
    assert_eq!(pod(&injected(PLAIN, &options()))["containers"][0]["securityContext"]["runAsUser"], 65532);
}

#[test]
fn injection_is_repeatable_and_reversible() {
    for (before, options) in [(PLAIN, options()), (PLAIN, adopting()), (CHART, with_user())] {
        let after = injected(before, &options);
        assert_eq!(set(&injected(&after, &options)), set(&after));
        assert_eq!(set(&remove_file(&after, "orders.yaml", None).unwrap().after), set(before));
    }
}

#[test]
fn flags_are_read_from_a_start_script() {
    let script = "HOST=$(hostname).orders # the pod's name\n\
                  if [ -d /var/lib/etcd/kv ]; then echo 'etcd --name old'; fi\n\
                  exec etcd --name ${HOSTNAME} --data-dir /var/lib/etcd/kv --enable-pprof \\\n\
                  --initial-advertise-peer-urls \"http://$HOST:2380\" --max-wals 3 2>&1";
    let after = injected(&with_script(script), &adopting());
    assert_eq!([&driver(&after)["data"], &driver(&after)["domain"]], ["kv", "orders"]);
    assert_eq!(overrides(&after), json!({ "enable-pprof": "true", "max-wals": "3" }));
}

#[test]
fn scripts_that_hide_flags_are_refused() {
    for (script, expected) in [
        ("/scripts/start.sh", "call of etcd is not in the input"),
        ("etcd $(cat /flags)", "the argument"),
        (". /settings; etcd", "a script that reads"),
        ("export ETCD_MAX_WALS=3; etcd", "exports ETCD_MAX_WALS"),
        ("etcd --max-wals=1 || etcd --max-wals=2", "have one value"),
        ("etcd --config-file /etc/etcd.yml", "configuration file"),
    ] {
        assert_refused(&with_script(script), &options(), expected);
    }
}

#[test]
fn members_that_would_change_are_not_adopted() {
    for (from, to, expected) in [
        ("--name=$(POD_NAME)", "--name=default", "after its pod"),
        ("--data-dir=/var/lib/etcd", "--data-dir=/tmp/etcd", "any restart loses it"),
        ("--data-dir=/var/lib/etcd", "--data-dir=/var/lib/etcd/$(POD_NAME)", "a fixed directory"),
        ("--snapshot-count=20000", "--wal-dir=/var/lib/etcd/wal", "write-ahead log"),
        ("--snapshot-count=20000", "--enable-v2", "keys of the v2 API"),
        ("--snapshot-count=20000", "--force-new-cluster", "removes all other members"),
        ("http://$(POD_NAME).orders.shop.svc:2380", "http://10.0.0.1:2380", "etcdctl member update"),
        ("0.0.0.0:2379", "0.0.0.0:4001", "port 2379"),
        ("0.0.0.0:2379", "127.0.0.1:2379", "pod's address"),
        ("orders-2=", "elsewhere=", "only this StatefulSet's pods"),
        ("podManagementPolicy: Parallel", "podManagementPolicy: OrderedReady", "--cascade=orphan"),
        ("publishNotReadyAddresses: true", "publishNotReadyAddresses: false", "resolve each other"),
    ] {
        assert!(PLAIN.contains(from), "{from}");
        assert_refused(&PLAIN.replace(from, to), &adopting(), expected);
    }
}

#[test]
fn requests_for_security_never_end_in_an_open_cluster() {
    for flag in ["--auto-tls", "--cert-file=/c", "--client-cert-auth", "--peer-auto-tls", "--peer-key-file=/k"] {
        assert_refused(&with_flags(flag), &options(), "--tls-secret");
        assert_refused(&with_flags(flag), &adopting(), "https");
    }
    assert_refused(&with_script("etcd & etcdctl auth enable"), &options(), "--credentials-secret");
    assert_refused(CHART, &options(), "ALLOW_NONE_AUTHENTICATION");
    assert_refused(&CHART.replace("\"no\"", "\"yes\""), &adopting(), "ETCD_ROOT_PASSWORD");
    let hidden =
        PLAIN.replace("          env:\n", "          envFrom: [{ secretRef: { name: more } }]\n          env:\n");
    assert_refused(&hidden, &options(), "Secret more");
}

#[test]
fn new_cluster_gets_its_users_and_certificates() {
    let options = Options { credentials: Some("pilot".into()), tls: Some("tls".into()), ..options() };
    let text = with_flags("--peer-auto-tls");
    assert_refused(&text, &options, "--superuser-secret");
    let changed = Options { superuser: Some("admin".into()), ..options.clone() };
    let driver = driver(&inject_file(&text, "orders.yaml", &changed).unwrap().after);
    assert_eq!(driver["superuser"], "/etc/pilot/superuser");
    assert!(driver["tls"]["client"].is_object() && driver["tls"]["internode"].is_object());
}

#[test]
fn client_authority_keeps_requiring_certificates() {
    let options = Options { tls: Some("tls".into()), ..options() };
    assert_eq!(overrides(&injected(&with_flags("--trusted-ca-file=/ca"), &options))["client-cert-auth"], "true");
}

#[test]
fn client_certificates_are_refused_beside_passwords() {
    let options = Options { tls: Some("tls".into()), ..with_user() };
    for flag in ["--client-cert-auth", "--trusted-ca-file=/ca"] {
        let text = with_flags(flag).replace("http://0.0.0.0:2379", "https://0.0.0.0:2379");
        assert_refused(&text, &options, "Common Name");
    }
}

#[test]
fn chart_is_adopted_with_its_own_peer_certificate() {
    let done = inject_file(CHART, "orders.yaml", &with_user()).unwrap();
    let driver = driver(&done.after);
    assert_eq!([&driver["volume"], &driver["data"]], ["/bitnami/etcd", "data"]);
    assert_eq!(driver["domain"], "orders-headless.shop.svc.cluster.local");
    assert_eq!(driver["tls"], json!({ "internode": { "secret": "/etc/pilot/tls/internode" } }));
    let key = json!({ "name": "orders-peers", "items": [{ "key": "key.pem", "path": "tls.key" }] });
    assert_eq!(volume(&done.after, "pilot-internode-tls")["projected"]["sources"][1]["secret"], key);
    assert!(pod(&done.after)["containers"][0]["readinessProbe"].is_null());
    assert!(done.notes.iter().any(|note| note.contains("pre-upgrade Job")));
}

#[test]
fn official_image_replaces_the_charts_without_other_changes() {
    let (theirs, official) = ("docker.io/bitnami/etcd:3.5.21-debian-12-r0", "gcr.io/etcd-development/etcd:v3.5.21");
    let swapped = injected(CHART, &with_user()).replace(theirs, official);
    assert!(swapped.contains(official));
    assert_eq!(set(&injected(&swapped, &with_user())), set(&swapped));
}

#[test]
fn hook_that_removes_members_must_be_rolled_out_first() {
    let hook = "lifecycle: { preStop: { exec: { command: [/opt/bitnami/scripts/etcd/prestop.sh] } } }";
    let text = CHART.replace("          env:\n", &format!("          {hook}\n          env:\n"));
    assert_refused(&text, &with_user(), "each running pod would still run it");
}

#[test]
fn etcd_of_the_control_plane_is_refused() {
    let volumes = "      volumes: [{ name: pki, hostPath: { path: /etc/kubernetes/pki/etcd } }]\n      containers:\n";
    assert_refused(&PLAIN.replace("      containers:\n", volumes), &adopting(), "control plane");
}

#[test]
fn variables_that_bitnami_treats_differently_are_refused() {
    let tls =
        CHART.replace("          env:\n", "          env:\n            - { name: ETCD_CFG_AUTO_TLS, value: 'true' }\n");
    assert_refused(&tls, &with_user(), "ETCD_CFG_AUTO_TLS");
    assert_refused(&CHART.replace("/bitnami/etcd/data", "/bitnami/etcd"), &with_user(), "whatever the variable says");
}

#[test]
fn other_images_are_not_taken_to_run_as_root() {
    assert_refused(&PLAIN.replace("gcr.io/etcd-development/", "registry.example/"), &adopting(), "runAsUser");
}

#[test]
fn scaling_a_single_member_keeps_its_domain() {
    let single =
        PLAIN.replace("replicas: 3", "replicas: 1").replace("$(POD_NAME).orders.shop.svc:2380", "orders-0.orders:2380");
    for options in [options(), adopting()] {
        let scaled = injected(&single, &options).replace("replicas: 1", "replicas: 3");
        assert_eq!(driver(&injected(&scaled, &options))["domain"], "orders");
    }
}

#[test]
fn note_on_a_network_policy_names_the_ports_of_other_members() {
    let policy = "{ apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: { name: own, namespace: shop } }";
    let done = inject_file(&format!("{PLAIN}---\n{policy}\n"), "orders.yaml", &adopting()).unwrap();
    assert!(done.notes.iter().any(|note| note.contains("TCP ports 2379 and 2381")));
}
