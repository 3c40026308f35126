//! `PostgreSQLCluster` in `pilot render`, and the chart with `database: postgresql`.

use super::spec::{accepted, driver, find, item, pod_template, refused, resource};
use super::{helm, same};
use crate::support::pinned;
use bootstrap::cluster::{Cluster, schema};
use bootstrap::database::postgresql::{
    PROFILE as POSTGRESQL, Setting, is_owned, needs_restart, parse_settings, server_settings,
};
use serde_json::{Value, json};
use std::path::Path;

const FILE: &str = "# comment\nlisten_addresses = '*'\nwork_mem 8MB\nTimeZone='Europe/Rome' # local\n\
                    log_line_prefix = '%m # it''s '\nwork_mem = 16MB\nsearch_path = ''\n";

fn warnings(fields: &str) -> String {
    Cluster::load(&resource(&POSTGRESQL, fields), "orders.yaml").unwrap().warnings.join("\n")
}

#[test]
fn schema_and_examples_are_current() {
    let schema = format!("{:#}\n", schema::schema(&POSTGRESQL));
    pinned(Path::new("../docs/reference/postgresqlcluster.schema.json"), &schema);
    let values = include_str!("../../../../docs/examples/postgresql-values.yaml");
    accepted(&POSTGRESQL, values.split_once("database: postgresql\n").unwrap().1);
    if let Some(helm) = helm() {
        same(helm, include_str!("../../../../docs/examples/postgresql.yaml"));
    }
}

#[test]
fn binding_has_the_service_and_a_uri_of_all_members() {
    let objects = accepted(&POSTGRESQL, "binding: {credentialsSecret: admin}");
    let entries = &find(&objects, "Secret", "orders-binding")["stringData"];
    assert_eq!(entries["uri"], "postgresql://orders.shop.svc:5432");
    let hosts = [0, 1, 2].map(|ordinal| format!("orders-{ordinal}.orders-members.shop.svc:5432")).join(",");
    let expected = format!("postgresql://{hosts}/?target_session_attrs=read-write&connect_timeout=2");
    assert_eq!(entries["members-uri"], expected);
    assert_eq!(find(&objects, "Service", "orders-read")["spec"]["selector"]["pilotmesh.io/role"], "replica");
}

#[test]
fn both_containers_mount_every_secret_and_the_server_gets_shared_memory() {
    let fields = "authentication: {secret: pilot, superuser: admin, application: app}\ntls: {client: {secret: tls}}";
    let pod = &pod_template(&POSTGRESQL, fields)["spec"];
    let (database, pilot) = (item(&pod["containers"], "database"), item(&pod["initContainers"], "pilot"));
    for volume in ["pilot-credentials", "pilot-superuser", "pilot-application", "pilot-client-tls"] {
        assert!(item(&database["volumeMounts"], volume).is_object(), "{volume}");
        assert_eq!(item(&database["volumeMounts"], volume), item(&pilot["volumeMounts"], volume));
    }
    assert_eq!(item(&database["volumeMounts"], "pilot-shm")["mountPath"], "/dev/shm");
    assert_eq!(item(&pod["volumes"], "pilot-shm")["emptyDir"]["medium"], "Memory");
}

#[test]
fn mapping_becomes_a_sorted_and_quoted_file() {
    let fields = r#"settings: {jit: false, DateStyle: "it's \\", random_page_cost: 1.5, shared_preload_libraries: [a, b], temp_file_limit: 1073741824}"#;
    let expected = "datestyle = 'it''s \\\\'\njit = 'off'\nrandom_page_cost = '1.5'\nshared_preload_libraries = 'a, b'\n\
                    temp_file_limit = '1073741824'\n";
    assert_eq!(driver(&accepted(&POSTGRESQL, fields))["overrides"], expected);
}

#[test]
fn text_of_a_file_keeps_the_last_value_of_each_setting() {
    let fields = format!("settings: {}", json!(FILE));
    let expected = "log_line_prefix = '%m # it''s '\nsearch_path = ''\ntimezone = 'Europe/Rome'\nwork_mem = '16MB'\n";
    assert_eq!(driver(&accepted(&POSTGRESQL, &fields))["overrides"], expected);
    assert!(warnings(&fields).contains("ignores your values: listen_addresses"));
}

#[test]
fn only_settings_that_need_a_restart_change_the_pod_template() {
    for (version, fields, rolls) in [
        ("18.6", "settings: {work_mem: 8MB, auto_explain.log_analyze: true}", false),
        ("18.6", "hba: [host all reports all reject]\nfailoverTimeout: 10s", false),
        ("18.6", "settings: {max_connections: 200}", true),
        ("18.6", "settings: {pg_stat_statements.max: 200}", true),
        ("18.6", "settings: {autovacuum_max_workers: 5}", false),
        ("17.10", "settings: {autovacuum_max_workers: 5}", true),
    ] {
        let before = accepted(&POSTGRESQL, &format!("version: '{version}'"));
        let after = accepted(&POSTGRESQL, &format!("version: '{version}'\n{fields}"));
        let template = |objects: &[Value]| find(objects, "StatefulSet", "orders")["spec"]["template"].clone();
        assert_ne!(driver(&before), driver(&after), "{fields}");
        assert_eq!(template(&before) != template(&after), rolls, "{version} {fields}");
    }
}

#[test]
fn rules_reach_the_driver_in_their_order() {
    let rules = [
        r#"host "a b",c, d +e 10.0.0.0 255.0.0.0 md5 # old clients"#,
        "host all all 127.0.0.1/32 trust",
        "local all all peer",
        "host all trust all reject",
    ];
    let objects = accepted(&POSTGRESQL, &format!("hba: {}", json!(rules)));
    assert_eq!(driver(&objects)["hba"], format!("{}\n", rules.join("\n")));
}

#[test]
fn previous_image_provides_its_binaries() {
    let objects = accepted(&POSTGRESQL, "upgradeFrom: postgres:17.10\nimagePullPolicy: Never");
    let pod = &find(&objects, "StatefulSet", "orders")["spec"]["template"]["spec"];
    assert_eq!(item(&pod["initContainers"], "pilot-previous")["image"], "postgres:17.10");
    let mount = item(&item(&pod["containers"], "database")["volumeMounts"], "pilot-previous");
    assert_eq!(driver(&objects)["previous_bin"], format!("{}/bin", mount["mountPath"].as_str().unwrap()));
}

#[test]
fn specs_that_cannot_work_are_refused() {
    for (fields, expected) in [
        ("settings: {Synchronous_Standby_Names: a}", "managed by the pilot"),
        ("settings: {recovery_target_time: now}", "managed by the pilot"),
        ("settings: {include: /etc/other.conf}", "managed by the pilot"),
        ("settings: {ssl: true}", "managed by the pilot"),
        (r#"settings: {search_path: "a'\nfsync = off"}"#, "one line of text"),
        ("settings: {pg_stat_statements: {max: 1}}", "directly below `settings`"),
        ("settings: {max-connections: 1}", "the name of a setting"),
        ("settings: {max_conections: 1}", "did you mean max_connections?"),
        ("settings: {shared_buffers: 1Gi}", "kB, MB, GB or TB"),
        ("settings: {log_statement: some}", "one of none, ddl, mod, all"),
        ("settings: {max_wal_senders: 0}", "at least 10"),
        ("settings: {max_slot_wal_keep_size: -1}", "fill the volume"),
        ("version: '17.10'\nsettings: {io_method: sync}", "be a setting of"),
        ("settings: include 'other.conf'", "an include"),
        ("settings: work_mem = 16 MB", "not a setting"),
        ("hba: [host all all scram-sha-256]", "a rule of pg_hba.conf"),
        (r"hba: ['host all all all md5 \']", "a rule of pg_hba.conf"),
        ("hba: [host all all 0.0.0.0/0 trust]", "passwords are always on"),
        ("hba: [host all all 10.0.0.1 md5]", "a valid mask"),
        ("hba: [host all all 10.0.0.0/33 md5]", "a valid mask"),
        ("hba: ['host all all fd00::1 md5']", "a valid mask"),
        ("hba: [host all @admins all md5]", "names from a file"),
        ("hba: [hostssl all all all scram-sha-256]", "`tls.client`"),
        ("env: [{name: POSTGRES_HOST_AUTH_METHOD, value: trust}]", "passwords are always on"),
        ("env: [{name: POSTGRESQL_ENABLE_TLS, value: 'yes'}]", "`tls.client`"),
        ("failoverTimeout: 1s", "failoverTimeout"),
        ("version: 17.10", "without quotes"),
        ("upgradeFrom: postgres:18.4", "an earlier major version"),
        ("upgradeFrom: postgres:14.18", "a supported version"),
        ("upgradeFrom: postgres:16.8-bookworm", "at least 15.13 or 16.9"),
        ("image: postgres:15.12", "from 15.13"),
        ("version: '15.18'\nsettings: {reserved_connections: 2}", "be a setting of"),
        ("version: '16.14'\nsettings: {transaction_timeout: 2s}", "be a setting of"),
        ("upgradeFrom: postgres:17.10-alpine", "the same distribution"),
        ("upgradeFrom: postgres:17.10\nimage: timescale/timescaledb:2.23.0-pg18", "the same distribution"),
        ("upgradeFrom: postgres:17.10-bookworm\nimage: postgres:18.6-trixie", "the same release of Debian"),
        ("image: postgres:16.4", "supported version"),
        ("image: bitnami/postgresql:17.5.0", "layout of the official"),
        ("authentication: {secret: one, superuser: one}", "a Secret of its own"),
    ] {
        refused(&POSTGRESQL, fields, expected);
    }
}

#[test]
fn versions_15_and_16_run_and_can_be_upgraded() {
    for version in ["15.13", "15.20", "16.9", "16.14"] {
        accepted(&POSTGRESQL, &format!("version: '{version}'\nsettings: {{max_connections: 50, work_mem: 8MB}}"));
        accepted(&POSTGRESQL, &format!("upgradeFrom: postgres:{version}"));
    }
}

#[test]
fn commits_that_do_not_wait_get_a_warning() {
    for (value, warns) in [("on", false), ("remote_apply", false), ("remote_write", true), ("false", true)] {
        let warnings = warnings(&format!("settings: {{synchronous_commit: {value}}}"));
        assert_eq!(warnings.contains("can lose acknowledged commits"), warns, "{value}");
    }
}

#[test]
fn names_are_matched_without_regard_to_case() {
    assert!(["FSYNC", "Recovery_Target", "unix_socket_group"].into_iter().all(is_owned));
    assert!(!["ssl_ciphers", "recovery_prefetch", "synchronous_commit"].into_iter().any(is_owned));
    assert!(needs_restart("Shared_Buffers", "18") && !needs_restart("TimeZone", "18"));
}

#[test]
fn written_setting_is_read_back_unchanged() {
    for value in ["", "a b", "x # y", r#"'a' "b" \c\"#, "one\ntwo", "a=b", "größe"] {
        let setting = Setting::new("app.name", value);
        assert_eq!(server_settings(&setting.to_string()).unwrap(), [setting]);
    }
}

#[test]
fn parser_follows_the_syntax_of_the_server() {
    for (line, value) in [(r"a.b='\101\t\''", "A\t'"), ("a.b -1.5", "-1.5"), ("a.b=x/y:z#c", "x/y:z"), ("a.b'c'", "c")]
    {
        assert_eq!(parse_settings(line).unwrap(), [Setting::new("a.b", value)], "{line}");
    }
    for line in ["a.b", "a =", "a = 'b", "a = \"b\"", "a = b c", "[section]", "1a = b"] {
        assert!(parse_settings(line).is_err(), "{line}");
    }
}
