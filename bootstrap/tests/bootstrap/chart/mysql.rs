//! `MySQLCluster` in `pilot render`, and the chart with `database: mysql`.

use super::spec::{accepted, driver, find, item, refused, resource};
use super::{helm, same, template, values};
use crate::support::pinned;
use bootstrap::cluster::{Cluster, schema};
use bootstrap::database::mysql::{PROFILE as MYSQL, Setting, is_owned, server_settings};
use serde_json::{Value, json};
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../docs/examples/mysql.yaml");
const ACCOUNTS: &str = "authentication: {secret: pilot, superuser: admin, application: app}";
const FILE: &str = "[client]\nport=1\n[mysqld]\nport = 3306\nskip-name-resolve\nsql-mode=\"\" # none\n\
                    init_connect='SET @a=\"#\"'\nplugin-load-add=a.so\nplugin_load_add=b.so\n";

#[test]
fn schema_and_examples_are_current() {
    pinned(Path::new("../docs/reference/mysqlcluster.schema.json"), &format!("{:#}\n", schema::schema(&MYSQL)));
    let (_, fields) =
        include_str!("../../../../docs/examples/mysql-values.yaml").split_once("database: mysql\n").unwrap();
    accepted(&MYSQL, fields);
    if let Some(helm) = helm() {
        same(helm, EXAMPLE);
    }
}

#[test]
fn application_secret_reaches_both_containers_and_the_binding() {
    let objects = accepted(&MYSQL, &format!("{ACCOUNTS}\nbinding: {{credentialsSecret: app}}"));
    let pod = &find(&objects, "StatefulSet", "orders")["spec"]["template"]["spec"];
    assert_eq!(item(&pod["volumes"], "pilot-application")["secret"]["secretName"], "app");
    for container in [item(&pod["containers"], "database"), item(&pod["initContainers"], "pilot")] {
        assert_eq!(item(&container["volumeMounts"], "pilot-application")["mountPath"], driver(&objects)["application"]);
    }
    assert_eq!(find(&objects, "Secret", "orders-binding")["stringData"]["uri"], "mysql://orders.shop.svc:3306");
    let copies_database =
        |objects: &[Value]| find(objects, "Job", "orders-bind").to_string().contains(r#""key":"database""#);
    assert!(copies_database(&objects));
    assert!(!copies_database(&accepted(&MYSQL, &format!("{ACCOUNTS}\nbinding: {{credentialsSecret: admin}}"))));
}

#[test]
fn default_socket_directory_of_clients_is_writable() {
    let objects = accepted(&MYSQL, "env: [{name: TZ, value: UTC}]");
    let database = &find(&objects, "StatefulSet", "orders")["spec"]["template"]["spec"]["containers"][0];
    let mount = json!({ "name": "tmp", "mountPath": "/var/run/mysqld" });
    assert!(database["volumeMounts"].as_array().unwrap().contains(&mount));
}

#[test]
fn mapping_becomes_a_sorted_option_file() {
    let fields = r"settings: {slow-query-log: true, max_allowed_packet: 1073741824, ansi: true, long_query_time: 0.5, ft_boolean_syntax: 'a \b'}";
    let expected = "[mysqld]\nansi\nft_boolean_syntax=\"a \\\\b\"\nlong_query_time=0.5\nmax_allowed_packet=1073741824\nslow_query_log=ON\n";
    assert_eq!(driver(&accepted(&MYSQL, fields))["overrides"], expected);
}

#[test]
fn text_of_an_option_file_keeps_its_server_options() {
    let text = resource(&MYSQL, &format!("settings: {}", json!(FILE)));
    let loaded = Cluster::load(&text, "orders.yaml").unwrap();
    assert!(loaded.warnings.join("\n").contains("ignores your values: port"));
    let objects: Vec<Value> = loaded.cluster.render().unwrap().iter().map(|object| json!(object)).collect();
    let expected = "[mysqld]\ninit_connect=\"SET @a=\\\"#\\\"\"\nplugin_load_add=a.so\nplugin_load_add=b.so\n\
                    skip_name_resolve\nsql_mode=\"\"\n";
    assert_eq!(driver(&objects)["overrides"], expected);
    if let Some(helm) = helm() {
        same(helm, &text);
    }
}

#[test]
fn list_of_modes_is_one_value_but_repeated_lines_stay() {
    let overrides = |fields: &str| driver(&accepted(&MYSQL, fields))["overrides"].clone();
    let lists = "settings: {sql-mode: [STRICT_TRANS_TABLES, NO_ZERO_DATE], plugin_load_add: [a.so, b.so]}";
    let expected = "[mysqld]\nplugin_load_add=a.so\nplugin_load_add=b.so\nsql_mode=STRICT_TRANS_TABLES,NO_ZERO_DATE\n";
    assert_eq!(overrides(lists), expected);
    let file = "[mysqld]\nsql_mode=TRADITIONAL\nsql_mode=ANSI\n";
    assert_eq!(overrides(&format!("settings: {}", json!(file))), file);
}

#[test]
fn specs_that_cannot_work_are_refused() {
    for (fields, expected) in [
        ("settings: {loose-group-replication-bootstrap-group: true}", "managed by the pilot"),
        ("settings: {skip_grant_tables: true}", "managed by the pilot"),
        ("settings: {require_secure_transport: true}", "managed by the pilot"),
        (r#"settings: {init_connect: "a\nskip-grant-tables"}"#, "one line of text"),
        ("settings: {mysqld: {max_connections: 1}}", "directly below `settings`"),
        ("settings: {MaxConnections: 1}", "the name of an option"),
        ("settings: {max_conections: 1}", "did you mean max_connections?"),
        ("settings: {query_cache_size: 0}", "do not start with it"),
        ("settings: {myisam-repair-threads: 2}", "do not start with it"),
        ("settings: {avoid_temporal_upgrade: true}", "do not start with it"),
        ("settings: {tmpdir: '/tmp:/srv/tmp'}", "root file system is read-only"),
        ("settings: {slow_query_log_file: /var/log/shop/slow.log}", "root file system is read-only"),
        ("settings: {general-log-file: /srv/all.log}", "root file system is read-only"),
        ("settings: {innodb_tmpdir: /srv/tmp}", "root file system is read-only"),
        ("settings: {sql_mode: 'ANSI, pad_char_to_full_length'}", "not have PAD_CHAR_TO_FULL_LENGTH"),
        ("settings: {default_storage_engine: MyISAM}", "be InnoDB"),
        ("settings: '!include /etc/other.cnf'", "an include"),
        ("env: [{name: MYSQL_SSL_CERT, value: /c}]", "`tls.client`"),
        (
            "pod: {volumes: [{name: a, emptyDir: {}}], volumeMounts: [{name: a, mountPath: /etc/mysql/conf.d}]}",
            "`settings`",
        ),
        ("authentication: {secret: one, superuser: one}", "a Secret of its own"),
        ("authentication: {secret: one}", "superuser"),
        ("version: 9.6.0\nsettings: {mysql_native_password: true}", "be a setting of"),
        ("image: mysql:8.0.40", "supported version"),
        ("members: 10", "9"),
    ] {
        refused(&MYSQL, fields, expected);
    }
}

#[test]
fn cluster_without_passwords_is_refused() {
    let text = resource(&MYSQL, "");
    let open = Vec::from_iter(text.lines().filter(|line| !line.contains("authentication"))).join("\n");
    assert!(Cluster::load(&open, "orders.yaml").unwrap_err().to_string().contains("passwords are always on"));
    let Some(helm) = helm() else { return };
    let errors = template(helm, "orders", &values(&open)).unwrap_err();
    assert!(errors.contains("authentication"), "{errors}");
}

#[test]
fn owned_options_are_found_in_every_spelling() {
    assert!(["Server-Id", "loose-skip-log-bin", "disable_networking", "replicate-do-db"].into_iter().all(is_owned));
    assert!(!["log_bin_trust_function_creators", "skip_name_resolve", "ssl_cipher"].into_iter().any(is_owned));
}

#[test]
fn written_option_is_read_back_unchanged() {
    for value in ["", "a b", "x # y", r#"'a' "b" \c\"#, "one\ntwo", "a=b"] {
        let setting = Setting::new("init-connect", Some(value));
        assert_eq!(server_settings(&setting.to_string()).unwrap(), [setting]);
    }
}
