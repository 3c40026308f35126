//! Injection into MongoDB StatefulSets, and their adoption.

use super::translated::{assert_refused, driver, overrides, pod, volume};
use super::{adopting, injected, options, refused, set};
use bootstrap::inject::{Options, inject_file, remove_file};
use serde_json::json;

const PLAIN: &str = include_str!("../../../../docs/examples/mongodb-statefulset.yaml");
const CHART: &str = include_str!("../../golden/mongodb-chart.yaml");
const ARGS: &str = r#"args: [--replSet, rs0, --oplogSize, "2048"]"#;
const DATA_MOUNT: &str = "            - { name: data, mountPath: /data/db }\n";

fn with_flags(flags: &str) -> String {
    let words: Vec<&str> = ["--replSet=rs0"].into_iter().chain(flags.split_whitespace()).collect();
    PLAIN.replace(ARGS, &format!("args: {}", json!(words)))
}

fn with_script(script: &str) -> String {
    PLAIN.replace(ARGS, &format!("command: [sh, -c, {}]", json!(script)))
}

fn with_variable(text: &str, variable: &str) -> String {
    text.replace("          resources:\n", &format!("          env: [{variable}]\n          resources:\n"))
}

/// Mounts a volume with this source at `/extra`.
fn with_volume(text: &str, source: &str) -> String {
    let mount = "            - { name: extra, mountPath: /extra }\n";
    text.replace(DATA_MOUNT, &format!("{DATA_MOUNT}{mount}      volumes: [{{ name: extra, {source} }}]\n"))
}

fn with_file(content: &str) -> String {
    let file = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": "file", "namespace": "shop" },
        "data": { "mongod.conf": content },
    });
    format!("{}---\n{file}\n", with_volume(&with_flags("-f /extra/mongod.conf"), "configMap: { name: file }"))
}

fn with_user() -> Options {
    Options { set: Some("orders".into()), credentials: Some("orders-root".into()), ..adopting() }
}

fn key(text: &str) -> [String; 2] {
    let secret = &volume(text, "pilot-key-file")["secret"];
    [&secret["secretName"], &secret["items"][0]["key"]].map(|name| name.as_str().unwrap().to_owned())
}

#[test]
fn adopted_member_keeps_its_set_host_directory_and_flags() {
    let after = injected(PLAIN, &adopting());
    let driver = driver(&after);
    assert_eq!([&driver["volume"], &driver["data"], &driver["replica_set"]], ["/data/db", "", "rs0"]);
    assert_eq!(driver["domain"], "orders.shop.svc.cluster.local");
    assert_eq!(overrides(&after), json!({ "replication": { "oplogSizeMB": 2048 } }));
}

#[test]
fn member_stays_root_only_if_it_bypassed_the_entry_point() {
    let user = |text: &str, options: &Options| {
        pod(&injected(text, options))["containers"][0]["securityContext"]["runAsUser"].clone()
    };
    let direct = PLAIN.replace("args: [", "command: [mongod, --bind_ip_all, ");
    assert_eq!(user(PLAIN, &adopting()), 999);
    assert_eq!(user(&with_script("exec docker-entrypoint.sh mongod --replSet rs0"), &adopting()), 999);
    assert_eq!(user(&direct, &adopting()), 0);
    assert_eq!(user(&direct, &options()), 999);
}

#[test]
fn injection_is_repeatable_and_reversible() {
    for (before, options) in [(PLAIN, options()), (PLAIN, adopting()), (CHART, with_user())] {
        let after = injected(before, &options);
        assert_eq!(set(&injected(&after, &options)), set(&after));
        assert_eq!(set(&remove_file(&after, "orders.yaml", Some("orders")).unwrap().after), set(before));
    }
}

#[test]
fn flags_win_over_the_configuration_file() {
    let file = "net: {port: 27017}\nreplication: {replSetName: other}\noperationProfiling: {mode: off}\nsecurity:\n";
    let after = injected(&with_file(file), &adopting());
    assert_eq!(driver(&after)["replica_set"], "rs0");
    assert_eq!(overrides(&after), json!({ "operationProfiling": { "mode": "off" } }));
}

#[test]
fn starts_that_hide_settings_are_refused() {
    for (text, expected) in [
        (with_script("/scripts/start.sh"), "call of mongod is not in the input"),
        (with_script("mongod $(cat /flags)"), "the argument"),
        (with_script(". /settings; mongod"), "a script that reads"),
        (with_script("mongod --auth || mongod"), "different flags"),
        (with_script("mongod --oplogSize $SIZE"), "only the pod knows"),
        (with_flags("--config /etc/mongod.conf"), "in no ConfigMap"),
        (with_flags("--sslMode requireSSL"), "--sslMode"),
        (with_file("auth = true"), "not a YAML mapping"),
        (with_file("security: [authorization: enabled]"), "not a section"),
        (with_variable(PLAIN, "{ name: MONGODB_EXTRA_FLAGS, value: --auth }"), "MONGODB_EXTRA_FLAGS"),
        (PLAIN.replace(ARGS, "envFrom: [{ secretRef: { name: more } }]"), "Secret more"),
    ] {
        assert_refused(&text, &options(), expected);
    }
}

#[test]
fn requests_for_passwords_never_end_in_an_open_database() {
    for text in [
        with_flags("--auth"),
        with_flags("--auth --keyFile /k"),
        with_flags("--keyFile=/k"),
        with_file("security: {authorization: enabled}"),
        with_file("security.authorization: enabled"),
        with_variable(PLAIN, "{ name: MONGO_INITDB_ROOT_PASSWORD_FILE, value: /p }"),
        with_variable(PLAIN, "{ name: MONGODB_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: a, key: b } } }"),
        with_variable(PLAIN, "{ name: ALLOW_EMPTY_PASSWORD, value: 'no' }"),
        with_script("export MONGO_INITDB_ROOT_PASSWORD=x; docker-entrypoint.sh --replSet rs0"),
        with_script("mongod --replSet rs0 & mongosh --eval 'db.createUser(user)'"),
    ] {
        assert_refused(&text, &options(), "a request for passwords");
        assert_refused(&text, &adopting(), "a request for passwords");
    }
}

#[test]
fn requests_for_tls_never_end_in_plain_text() {
    for text in [
        with_flags("--tlsMode requireTLS"),
        with_flags("--tlsMode=preferTLS"),
        with_flags("--tlsCertificateKeyFile /c"),
        with_flags("--setParameter tlsMode=requireTLS"),
        with_file("net: {ssl: {mode: requireSSL}}"),
        with_variable(PLAIN, "{ name: MONGODB_TLS_ENABLED, value: 'true' }"),
    ] {
        assert_refused(&text, &options(), "a request for TLS");
        assert_refused(&text, &adopting(), "a request for TLS");
    }
}

#[test]
fn running_members_get_no_security_that_would_split_them() {
    assert_refused(PLAIN, &with_user(), "come with a key file");
    assert_refused(PLAIN, &Options { tls: Some("tls".into()), ..adopting() }, "requireTLS");
    assert_refused(&with_flags("--keyFile /k --transitionToAuth"), &with_user(), "finish the transition");
    assert_refused(&with_flags("--keyFile /k --clusterAuthMode x509"), &with_user(), "use keyFile");
    let passwords = Options { credentials: Some("pilot".into()), ..options() };
    assert_refused(&injected(PLAIN, &options()), &passwords, "as in the earlier injection");
}

#[test]
fn new_cluster_gets_its_secrets_and_cannot_lose_them() {
    let secured = Options { credentials: Some("pilot".into()), tls: Some("tls".into()), ..options() };
    assert_refused(PLAIN, &secured, "--superuser-secret");
    let changed = Options { superuser: Some("admin".into()), ..secured.clone() };
    let after = inject_file(PLAIN, "orders.yaml", &changed).unwrap().after;
    assert_eq!(driver(&after)["key_file"], "/etc/pilot/key-file/key");
    assert_eq!(driver(&after)["tls"]["client"]["secret"], "/etc/pilot/tls/client");
    assert_eq!(key(&after), ["pilot", "key"]);
    assert_refused(&after, &options(), "--credentials-secret");
    assert_refused(&after, &options(), "--tls-secret");
}

#[test]
fn key_comes_from_the_secret_that_the_members_use() {
    let copies = with_script("install -m 400 /extra/shared /tmp/k; exec mongod --replSet rs0 --keyFile /tmp/k");
    for text in [with_flags("--keyFile /extra/shared"), copies] {
        let after = injected(&with_volume(&text, "secret: { secretName: own }"), &with_user());
        assert_eq!(key(&after), ["own", "shared"]);
    }
}

#[test]
fn client_authority_keeps_requiring_certificates() {
    let options = Options { tls: Some("tls".into()), ..adopting() };
    let after = injected(&with_flags("--tlsMode requireTLS --tlsCAFile /ca"), &options);
    assert_eq!(overrides(&after), json!({ "net": { "tls": { "allowConnectionsWithoutCertificates": false } } }));
}

#[test]
fn sharded_cluster_is_refused_by_name() {
    for text in [
        with_flags("--shardsvr"),
        with_flags("--configsvr"),
        with_file("sharding: {clusterRole: shardsvr}"),
        with_script("exec mongos --configdb config/a:27017"),
        PLAIN.replace("mongo:8.0.23", "bitnami/mongodb-sharded:8.0.13"),
    ] {
        assert_refused(&text, &options(), "sharded cluster");
        assert_refused(&text, &adopting(), "sharded cluster");
    }
}

#[test]
fn members_that_would_change_are_not_adopted() {
    let sidecar = "      containers:\n        - { name: manager, image: example/mongo-k8s-sidecar }\n";
    for (text, expected) in [
        (PLAIN.replace("--replSet, rs0, ", ""), "standalone"),
        (PLAIN.replace("mountPath: /data/db", "mountPath: /data"), "any restart loses it"),
        (PLAIN.replace("mongo:8.0.23", "mongo:6.0"), "upgrade a running one first"),
        (PLAIN.replace("Parallel", "OrderedReady"), "--cascade=orphan"),
        (PLAIN.replace("      containers:\n", sidecar), "a manager of the replica set"),
        (with_flags("--port 27018"), "port 27017"),
        (with_flags("--bind_ip localhost"), "pod's address"),
        (with_flags("--directoryperdb"), "beside the pilot's"),
    ] {
        assert_refused(&text, &adopting(), expected);
    }
}

#[test]
fn other_hosts_than_the_default_need_the_annotation() {
    let text = with_script("mongod --replSet rs0 & mongosh --eval 'rs.initiate(on(\"orders-0.orders\"))'");
    assert_refused(&text, &adopting(), "pilotmesh.io/member-domain");
    let head = "kind: StatefulSet\nmetadata:\n";
    let annotated = text.replace(head, &format!("{head}  annotations: {{ pilotmesh.io/member-domain: orders }}\n"));
    assert_eq!(driver(&injected(&annotated, &adopting()))["domain"], "orders");
}

#[test]
fn chart_is_adopted_with_its_key_and_an_arbiter_warning() {
    let done = inject_file(CHART, "orders.yaml", &with_user()).unwrap();
    let driver = driver(&done.after);
    assert_eq!([&driver["volume"], &driver["data"], &driver["replica_set"]], ["/bitnami/mongodb", "data/db", "rs0"]);
    assert_eq!(driver["domain"], "orders-headless.shop.svc.cluster.local");
    let storage = json!({ "directoryPerDB": true, "wiredTiger": { "engineConfig": { "cacheSizeGB": 0.5 } } });
    assert_eq!(overrides(&done.after), json!({ "storage": storage }));
    assert_eq!(key(&done.after), ["orders", "set-key"]);
    assert!(done.notes.iter().any(|note| note.contains("an arbiter (StatefulSet orders-arbiter)")));
}

#[test]
fn chart_that_pilots_cannot_run_whole_is_refused() {
    assert_refused(CHART, &Options { credentials: None, ..with_user() }, "--credentials-secret");
    assert_refused(CHART, &Options { set: Some("orders-arbiter".into()), ..with_user() }, "pilots run no arbiter");
    for (from, to, expected) in [
        ("value: arbiter", "value: hidden", "be the whole cluster"),
        ("$(MY_POD_NAME).orders-headless", "db.example", "their DNS names"),
        ("{ runAsUser: 1001 }", "{}", "1001"),
        ("--wiredTigerCacheSizeGB=0.5", "--tlsMode=requireTLS", "--tls-secret"),
    ] {
        assert!(CHART.contains(from), "{from}");
        assert_refused(&CHART.replace(from, to), &with_user(), expected);
    }
}

#[test]
fn members_that_skip_verification_are_not_adopted() {
    let options = Options { tls: Some("tls".into()), ..adopting() };
    for flag in ["--tlsAllowInvalidHostnames", "--tlsAllowInvalidCertificates"] {
        assert_refused(&with_flags(&format!("--tlsMode requireTLS {flag}")), &options, "verify the other members");
    }
}

#[test]
fn mongodb_beside_another_database_is_not_the_one_that_gets_pilots() {
    let both =
        PLAIN.replace(ARGS, "").replace("mongo:8.0.23", "cassandra:5.0").replace("/data/db", "/var/lib/cassandra");
    let both =
        both.replace("      containers:\n", "      containers:\n        - { name: other, image: 'mongo:8.0' }\n");
    assert!(injected(&both, &options()).contains("--database=cassandra"));
}

#[test]
fn name_of_the_key_files_volume_is_reserved_only_for_mongodb() {
    let text = with_volume(PLAIN, "emptyDir: {}").replace("name: extra", "name: pilot-key-file");
    assert_refused(&text, &options(), "a pilot volume has this name");
    let other =
        text.replace(ARGS, "").replace("mongo:8.0.23", "cassandra:5.0").replace("/data/db", "/var/lib/cassandra");
    assert!(injected(&other, &options()).contains("--database=cassandra"));
}

#[test]
fn deployment_that_cannot_be_adopted_is_advised_to_import() {
    let text = "\
apiVersion: apps/v1
kind: Deployment
metadata: { name: orders }
spec:
  selector: { matchLabels: { app: orders } }
  template:
    metadata: { labels: { app: orders } }
    spec:
      containers:
        - { name: db, image: 'bitnami/mongodb:8.0.4', volumeMounts: [{ name: disk, mountPath: /bitnami/mongodb }] }
      volumes: [{ name: disk, persistentVolumeClaim: { claimName: disk } }]
";
    for adopt in [false, true] {
        let mut options = options();
        options.adopt = adopt;
        let errors = refused(text, &options);
        assert!(errors.contains("standalone architecture") && errors.contains("docs/tasks/import.md"), "{errors}");
        assert!(!errors.contains("run `pilot adopt`"), "{errors}");
    }
}

#[test]
fn remedy_for_a_server_with_passwords_keeps_them_on() {
    let root = "{ name: MONGO_INITDB_ROOT_USERNAME, value: a }, { name: MONGO_INITDB_ROOT_PASSWORD, value: b }";
    let standalone = with_variable(&PLAIN.replace(ARGS, "").replace("replicas: 3", "replicas: 1"), root);
    for (text, expected) in [
        (standalone.clone(), "run `pilot adopt`"),
        (standalone.replace("replicas: 1", "replicas: 2"), "docs/tasks/import.md"),
        (with_variable(PLAIN, root), "add --keyFile with the same key"),
        (with_flags("--auth"), "add --keyFile with the same key"),
        (with_flags("--auth --clusterAuthMode x509"), "one after another"),
        (with_variable(&with_script("/start.sh"), root), "above all --auth and --keyFile"),
    ] {
        let errors = refused(&text, &with_user());
        assert!(errors.contains(expected), "{errors}");
        assert!(!errors.contains("transitionToAuth") && !errors.contains("do not enforce"), "{errors}");
    }
}

#[test]
fn converted_server_of_the_manual_is_adopted_with_its_key() {
    let page = include_str!("../../../../docs/databases/mongodb/adopt.md");
    let (_, rest) = page.split_once("   ```yaml\n").unwrap();
    let converted: serde_json::Value = serde_saphyr::from_str(rest.split_once("   ```").unwrap().0).unwrap();
    let mut object = json!(set(PLAIN));
    object["spec"]["template"]["spec"] = converted;
    assert_eq!(key(&injected(&object.to_string(), &with_user())), ["orders-key", "key"]);
}
