//! Injection into MySQL StatefulSets, and the adoption of a single server.

use super::translated::{assert_refused, driver, pod, volume};
use super::{injected, options, set};
use bootstrap::inject::{Companions, Options, inject_file, remove_file};
use bootstrap::manifest::read;
use serde_json::{Value, json};

const SINGLE: &str = include_str!("../../../../docs/examples/mysql-statefulset.yaml");
const ARGS: &str = "args: [--character-set-server=utf8mb4]";
const ROOT: &str = "name: MYSQL_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: orders, key: root-password } }";
const MOUNT: &str = "mountPath: /etc/mysql/conf.d";
const SOURCE: &str = "configMap: { name: orders-config }";
const FROM_FILE: &str = "[mysqld]\nmax_connections=300\nlong_query_time=2\n";

fn new() -> Options {
    Options { credentials: Some("pilot".into()), ..options() }
}

fn adopt() -> Options {
    Options { adopt: true, ..new() }
}

fn changed(from: &str, to: &str) -> String {
    assert!(SINGLE.contains(from), "{from}");
    SINGLE.replace(from, to)
}

fn with_args(words: &str) -> String {
    changed(ARGS, &format!("args: {}", json!(Vec::from_iter(words.split_whitespace()))))
}

fn with_line(line: &str) -> String {
    changed("long_query_time = 2\n", &format!("long_query_time = 2\n    {line}\n"))
}

fn overrides(text: &str) -> String {
    driver(&injected(text, &new()))["overrides"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn variables_stay_and_options_become_overrides() {
    for options in [new(), adopt()] {
        let after = injected(SINGLE, &options);
        let expected = json!({
            "volume": "/var/lib/mysql",
            "data": "",
            "config": "/var/run/pilot/config",
            "credentials": "/etc/pilot/credentials",
            "domain": "orders.shop.svc",
            "overrides": format!("{FROM_FILE}character_set_server=utf8mb4\n"),
        });
        assert_eq!(driver(&after), expected);
        let variables = |text: &str| pod(text)["containers"][0]["env"].as_array().unwrap().clone();
        assert!(variables(&after).starts_with(&variables(SINGLE)));
        assert_eq!(pod(&after)["containers"][0]["securityContext"]["runAsUser"], 999);
        assert_eq!(set(&injected(&after, &options)), set(&after));
        assert_eq!(set(&remove_file(&after, "orders.yaml", None).unwrap().after), set(SINGLE));
    }
}

#[test]
fn every_way_to_call_the_server_gives_the_same_options() {
    for start in [
        "args: [mysqld, --wait-timeout, 60]",
        "args: [-u, mysql, --server-id=$(ID), --wait_timeout=60]",
        "command: [/usr/sbin/mysqld, --wait-timeout=60]",
        "command: [bash, -c, 'set -e; exec docker-entrypoint.sh mysqld --wait-timeout=60']",
    ] {
        assert_eq!(overrides(&changed(ARGS, start)), format!("{FROM_FILE}wait_timeout=60\n"), "{start}");
    }
}

#[test]
fn option_files_are_read_where_the_server_reads_them() {
    let projected = "projected: { sources: [{ configMap: { name: orders-config } }] }";
    let renamed = "configMap: { name: orders-config, items: [{ key: tuning.cnf, path: tuning.txt }] }";
    for (from, to, is_read) in [
        (MOUNT, "mountPath: /etc/mysql/conf.d/", true),
        (MOUNT, "mountPath: /etc/mysql/conf.d/own.cnf, subPath: tuning.cnf", true),
        (MOUNT, "mountPath: /etc/my.cnf, subPath: tuning.cnf", true),
        (MOUNT, "mountPath: /etc/mysql/my.cnf, subPath: tuning.cnf", true),
        (SOURCE, projected, true),
        (SOURCE, renamed, false),
        (SOURCE, "emptyDir: {}", false),
        (MOUNT, "mountPath: /etc/mysql/mysql.conf.d", false),
        (ARGS, "args: [--no-defaults]", false),
        ("[mysqld]", "[client]", false),
    ] {
        assert_eq!(overrides(&changed(from, to)).contains("max_connections=300"), is_read, "{to}");
    }
    let elsewhere = with_args("--defaults-file=/own/tuning.cnf").replace(MOUNT, "mountPath: /own");
    assert_eq!(overrides(&elsewhere), FROM_FILE);
}

#[test]
fn replaced_options_are_dropped_and_named() {
    let text = with_args("--log-bin=mysql-bin --bind-address=0.0.0.0 --binlog-format=MIXED --port=3306");
    let done = inject_file(&text, "orders.yaml", &adopt()).unwrap();
    assert_eq!(driver(&done.after)["overrides"], FROM_FILE);
    assert!(done.notes.join("\n").contains("ignores your values: bind_address, binlog_format, log_bin, port"));
}

#[test]
fn hidden_or_harmful_options_are_refused() {
    let filler = "      initContainers: [{ name: fill, volumeMounts: [{ name: config, mountPath: /mnt }] }]\n      containers:\n";
    for (text, expected) in [
        (changed(SOURCE, "configMap: { name: other }"), "ConfigMap other, which is not in the input"),
        (changed(SOURCE, "secret: { secretName: other }"), "not a ConfigMap"),
        (changed(SOURCE, "emptyDir: {}").replace("      containers:\n", filler), "another container fills"),
        (changed(ARGS, "command: [/start.sh]"), "call of mysqld is not in the input"),
        (changed(ARGS, "command: [sh, -c, 'echo a > /etc/my.cnf; mysqld']"), "does more than start mysqld"),
        (with_args("--init-connect=$(MYSQL_PASSWORD)"), "only the pod knows"),
        (with_line("!include /etc/other.cnf"), "in no ConfigMap"),
        (with_line("!includedir /etc/mysql/conf.d"), "include each other"),
        (with_line("port: 3306"), "line 4 is not an option"),
        (with_line("skip-grant-tables"), "passwords are always on"),
        (with_line("loose-group-replication-bootstrap-group = ON"), "the pilots form the group"),
        (with_line("bind-address = 127.0.0.1"), "the pod's address"),
        (with_args("-P3307"), "port 3306"),
        (with_args("--super-read-only"), "the primary accepts writes"),
        (with_args("--binlog-do-db=orders"), "every transaction"),
        (with_args("--default-authentication-plugin=mysql_native_password"), "do not start with it"),
    ] {
        assert_refused(&text, &new(), expected);
        assert_refused(&text, &adopt(), expected);
    }
}

#[test]
fn root_needs_a_password_from_any_source() {
    for variable in ["name: MYSQL_ROOT_PASSWORD, value: plain", "name: MYSQL_ROOT_PASSWORD_FILE, value: /run/root"] {
        assert!(driver(&injected(&changed(ROOT, variable), &new()))["superuser"].is_null());
    }
    let without = changed(ROOT, "name: TZ, value: UTC");
    assert_refused(&without, &new(), "MYSQL_ROOT_PASSWORD");
    let unseen = without.replace(ARGS, "envFrom: [{ secretRef: { name: more } }]");
    assert_eq!(pod(&injected(&unseen, &new()))["containers"][0]["envFrom"][0]["secretRef"]["name"], "more");

    let open = changed(ROOT, "name: MYSQL_ALLOW_EMPTY_PASSWORD, value: 'yes'");
    assert_refused(&open, &adopt(), "--superuser-secret");
    let with_admin = Options { superuser: Some("admin".into()), ..adopt() };
    let after = inject_file(&open, "orders.yaml", &with_admin).unwrap().after;
    assert_eq!(driver(&after)["superuser"], "/etc/pilot/superuser");
    assert_refused(SINGLE, &options(), "--credentials-secret");
    assert_refused(&changed("value: shop }", "value: root }"), &new(), "MYSQL_USER");
}

#[test]
fn request_for_tls_needs_the_secret_and_keeps_it() {
    for text in [with_args("--require-secure-transport"), with_line("loose-ssl-cert = /tls/server.pem")] {
        assert_refused(&text, &new(), "a request for TLS");
        let after = injected(&text, &Options { tls: Some("certificate".into()), ..adopt() });
        assert_eq!(volume(&after, "pilot-client-tls")["secret"]["secretName"], "certificate");
        assert_eq!(driver(&after)["tls"]["client"]["secret"], "/etc/pilot/tls/client");
        assert_refused(&after, &adopt(), "would lose TLS");
    }
}

#[test]
fn only_a_single_official_server_on_its_pvc_is_adopted() {
    for (text, expected) in [
        (changed("replicas: 1", "replicas: 3"), "only a single server"),
        (changed("mountPath: /var/lib/mysql", "mountPath: /var/lib"), "any restart loses it"),
        (changed("mysql:8.4.10", "mysql:8.0"), "upgrade a running one first"),
        (changed("mysql:8.4.10", "bitnami/mysql:8.4.5"), "official image's layout"),
        (changed("mysql:8.4.10", "mariadb:11"), "official image's layout"),
        (changed("Parallel", "OrderedReady"), "--cascade=orphan"),
    ] {
        assert_refused(&text, &adopt(), expected);
    }
    assert_eq!(driver(&injected(&with_args("--datadir=/var/lib/mysql/own/"), &adopt()))["data"], "own");
    let scaled = injected(SINGLE, &adopt()).replace("replicas: 1", "replicas: 3");
    assert_eq!(json!(set(&injected(&scaled, &adopt())))["spec"]["replicas"], 3);
    assert_refused(&changed("replicas: 1", "replicas: 11"), &new(), "at most 9");
}

#[test]
fn clients_get_services_by_role_and_a_warning_about_theirs() {
    let changed = Options { companions: Companions::All, ..new() };
    let done = inject_file(SINGLE, "orders.yaml", &changed).unwrap();
    let documents = read::objects(&done.after, "orders.yaml").unwrap();
    let objects: Vec<Value> = documents.into_iter().map(|document| json!(document.object)).collect();
    for (name, role) in [("orders-primary", "primary"), ("orders-read", "replica")] {
        let service = objects.iter().find(|object| object["metadata"]["name"] == name).unwrap();
        assert_eq!(service["spec"]["selector"], json!({ "app": "orders", "pilotmesh.io/role": role }));
    }
    assert!(done.notes.join("\n").contains("Service orders also leads to secondaries"));
}

#[test]
fn database_that_was_supported_earlier_is_still_chosen() {
    let other = "        - { name: other, image: 'mongo:8.0', volumeMounts: [{ name: data, mountPath: /data/db }] }\n";
    let both = changed("      volumes:\n", &format!("{other}      volumes:\n"));
    assert!(injected(&both, &options()).contains("--database=mongodb"));
}

#[test]
fn service_with_a_cluster_address_is_kept_for_clients() {
    assert_refused(&changed("  clusterIP: None\n", ""), &adopt(), "name it here");
    assert_refused(&changed("  publishNotReadyAddresses: true\n", ""), &adopt(), "set these in the Service");
}

#[test]
fn small_memory_limit_and_x_protocol_are_named() {
    let notes = |text: &str| inject_file(text, "orders.yaml", &adopt()).unwrap().notes.join("\n");
    for (from, to, expected) in [
        ("memory: 4Gi", "memory: 512Mi", "raise the memory limit"),
        ("memory: 4Gi", "memory: 1073741824", "raise the memory limit"),
        (ARGS, "ports: [{ containerPort: 33060 }]", "mysqlx=ON"),
    ] {
        assert!(notes(&changed(from, to)).contains(expected), "{to}");
        assert!(!notes(SINGLE).contains(expected));
    }
}
