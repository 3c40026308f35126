//! The warnings of `pilot render` and of the chart's notes, and the values that Helm reads differently.

use super::spec::{accepted, driver, resource};
use super::{beside, helm, notes_of, objects, template, values};
use bootstrap::cluster::Cluster;
use bootstrap::database::{Profile, etcd, mongodb, mysql, postgresql};
use serde_json::json;

const LEAST: &str = "pilot: {image: p}\nstorage: {size: 1Gi}\nresources: {limits: {memory: 4Gi}}\n";
const ACCOUNTS: &str = "authentication: {secret: pilot, superuser: admin}\n";

/// What `pilot render` says about these fields, and what the chart's notes say.
fn warnings(profile: &Profile, fields: &str) -> Vec<String> {
    let text = resource(profile, fields);
    let loaded = Cluster::load(&text, "orders.yaml").unwrap_or_else(|errors| panic!("{errors}"));
    let values = values(&text);
    let mut all = vec![loaded.warnings.join("\n")];
    all.extend(helm().map(|helm| notes_of(helm, &values, &[])));
    all
}

#[track_caller]
fn assert_warnings(profile: &Profile, fields: &str, expected: &[&str], unexpected: &[&str]) {
    for text in warnings(profile, fields) {
        for part in expected {
            assert!(text.contains(part), "`{part}` is missing from:\n{text}");
        }
        for part in unexpected {
            assert!(!text.contains(part), "`{part}` is in:\n{text}");
        }
    }
}

#[test]
fn sizes_beyond_the_pod_get_a_warning() {
    assert_warnings(
        &postgresql::PROFILE,
        "settings: {shared_buffers: 524288, max_wal_size: 16GB, work_mem: 2GB, min_wal_size: 512, wal_buffers: -1}",
        &[
            "shared_buffers is 524288, more than 75% of the memory limit (4Gi)",
            "16GB, more than 50% of the volume (1Gi)",
        ],
        &["work_mem", "min_wal_size", "wal_buffers"],
    );
    assert_warnings(
        &mysql::PROFILE,
        "settings: {innodb-buffer-pool-size: 4g, innodb_redo_log_capacity: 512M}",
        &["innodb_buffer_pool_size is 4g, more than 80%"],
        &["innodb_redo_log_capacity"],
    );
    assert_warnings(
        &mongodb::PROFILE,
        "settings: {storage: {wiredTiger: {engineConfig: {cacheSizeGB: 3.5}}}, replication: {oplogSizeMB: 990}}",
        &["cacheSizeGB is 3.5, more than 80%", "oplogSizeMB is 990, more than 50%"],
        &[],
    );
    assert_warnings(&etcd::PROFILE, "settings: {quota-backend-bytes: 8589934592}", &["the volume can fill up"], &[]);
}

#[test]
fn months_and_minutes_that_look_swapped_get_a_warning() {
    let policy = |keep_for, after| format!("policy: {{backup: {{keepFor: {keep_for}}}, replace: {{after: {after}}}}}");
    let expected = ["keepFor is 3m, and `m` means minutes", "after is 10M, and `M` means months"];
    assert_warnings(&postgresql::PROFILE, &policy("3m", "10M"), &expected, &[]);
    assert_warnings(&postgresql::PROFILE, &policy("3M", "10m"), &[], &["means"]);
}

#[test]
fn policy_file_gets_the_warning_of_swapped_units_too() {
    let warnings = |age: &str| {
        bootstrap::resource::check::intent::policy_warnings(&format!("spec: {{backup: {{keepFor: {age}}}}}"))
    };
    assert!(warnings("3m").concat().starts_with("spec.backup.keepFor is 3m, and `m` means minutes"));
    assert!(warnings("90d").is_empty());
}

#[test]
fn names_that_the_real_servers_lack_get_a_warning() {
    assert_warnings(
        &mysql::PROFILE,
        "settings: {thread_pool_size: 4, loose_thread_pool_stall_limit: 6, validate_password.length: 9, skip_new: true}",
        &["thread_pool_size is not a known setting of MySQL 8.4"],
        &["stall_limit", "validate_password", "skip_new"],
    );
    assert_warnings(
        &mongodb::PROFILE,
        "settings: {security: {redactClientLogData: true}, auditLog: {destination: console}, \
         setParameter: {noSuchThing: 1, cursorTimeoutMillis: 9}, systemLog: {component: {query: {verbosity: 1}}}}",
        &["redactClientLogData is not a known", "noSuchThing is not a known", "has no audit log"],
        &["cursorTimeoutMillis", "verbosity"],
    );
    assert_warnings(
        &etcd::PROFILE,
        "settings: {no-such-flag: 1, feature-gates: A=true}",
        &["no-such-flag is not a known"],
        &["feature-gates"],
    );
    assert_warnings(&etcd::PROFILE, "settings: {no-such-flag: 1}\ncheckSettings: false", &[], &["no-such-flag"]);
}

#[test]
fn settings_that_depend_on_the_pod_get_a_warning() {
    assert_warnings(&postgresql::PROFILE, "settings: {io_method: io_uring}", &["RuntimeDefault"], &[]);
    let writable =
        "podTemplate: {spec: {containers: [{name: database, securityContext: {readOnlyRootFilesystem: false}}]}}";
    assert_warnings(&mysql::PROFILE, &format!("settings: {{tmpdir: /var/tmp}}\n{writable}"), &["tmpdir should"], &[]);
    let mounted = "pod: {volumes: [{name: a, emptyDir: {}}], volumeMounts: [{name: a, mountPath: /scratch}]}";
    assert_warnings(&mysql::PROFILE, &format!("settings: {{tmpdir: '/scratch:/tmp'}}\n{mounted}"), &[], &["tmpdir"]);
}

#[test]
fn file_that_the_server_writes_needs_a_volume() {
    let writable =
        "podTemplate: {spec: {containers: [{name: database, securityContext: {readOnlyRootFilesystem: false}}]}}";
    let settings = format!("settings: {{log-outputs: 'stderr,/var/log/etcd.log'}}\n{writable}");
    assert_warnings(&etcd::PROFILE, &settings, &["log-outputs should name a path"], &[]);
    let settings = "settings: {slow_query_log_file: /dev/stderr, general_log_file: all.log}";
    assert_warnings(&mysql::PROFILE, settings, &[], &["log_file"]);
}

#[test]
fn mysql_version_may_have_four_numbers() {
    assert_warnings(&mysql::PROFILE, "version: '8.4.13.1'\nsettings: {shop_option: 1}", &["of MySQL 8.4.13.1"], &[]);
}

#[test]
fn upgrade_between_unlike_tags_gets_a_warning() {
    let warning = ["/etc/os-release"];
    for fields in
        ["upgradeFrom: postgres:17.10-bookworm", "upgradeFrom: postgis/postgis:17-3.5\nimage: postgis/postgis:18-3.6"]
    {
        assert_warnings(&postgresql::PROFILE, fields, &warning, &[]);
    }
    assert_warnings(
        &postgresql::PROFILE,
        "upgradeFrom: postgres:17.10-trixie\nimage: postgres:18.6-trixie",
        &[],
        &warning,
    );
}

#[test]
fn chart_warns_if_the_image_changes_the_c_library() {
    let Some(helm) = helm() else { return };
    let containers = json!([{ "name": "database", "image": "postgres:18.6-alpine" }]);
    let set = json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": { "name": "orders" },
        "spec": { "replicas": 3, "template": { "spec": { "containers": containers } } },
    });
    let there = json!({ "/apis/apps/v1/namespaces/shop/statefulsets/orders": set });
    for (image, warns) in [("postgres:18.6", true), ("postgres:18.6-alpine3.22", false)] {
        let values = format!("database: postgresql\nsecure: false\nimage: {image}\n{LEAST}{ACCOUNTS}");
        let notes = notes_of(beside(helm.get_program(), there.clone()), &values, &[]);
        assert_eq!(notes.contains("another C library"), warns, "{notes}");
    }
}

#[test]
fn azure_identity_needs_the_label_and_the_account() {
    let parts = ["azure.workload.identity/use", "AZURE_STORAGE_ACCOUNT_NAME"];
    assert_warnings(
        &etcd::PROFILE,
        "backup: {encryption: none, destination: 'az://backups', ambientCredentials: true}",
        &parts,
        &[],
    );
    let complete = "backup: {encryption: none, destination: 'az://backups', ambientCredentials: true, credentialsSecret: account}\n\
                    pod: {labels: {azure.workload.identity/use: 'true'}}";
    assert_warnings(&etcd::PROFILE, complete, &[], &parts);
}

#[test]
fn chart_never_rounds_a_number_silently() {
    let kept = accepted(&mysql::PROFILE, "settings: {max_join_size: '18446744073709551615'}");
    assert_eq!(driver(&kept)["overrides"], "[mysqld]\nmax_join_size=18446744073709551615\n");
    let (Some(first), Some(second)) = (helm(), helm()) else { return };
    let values = |number: u64| format!("database: mysql\n{LEAST}{ACCOUNTS}settings: {{max_join_size: {number}}}");
    let errors = template(first, "orders", &values(u64::MAX)).unwrap_err();
    assert!(errors.contains("settings.max_join_size must be in quotes"), "{errors}");
    let notes = notes_of(second, &values((1 << 53) + 1), &[]);
    assert!(notes.contains("may have rounded settings.max_join_size"), "{notes}");
}

#[test]
fn chart_keeps_the_profiling_mode_off_without_quotes() {
    for settings in ["{operationProfiling: {mode: off}}", r#""operationProfiling:\n  mode: off""#] {
        let Some(helm) = helm() else { return };
        let made = template(helm, "orders", &format!("database: mongodb\n{LEAST}settings: {settings}")).unwrap();
        assert_eq!(driver(&objects(&made))["overrides"], "operationProfiling:\n  mode: \"off\"\n");
    }
}

#[test]
fn mount_for_bitnamis_image_gets_a_warning() {
    let path = "/opt/bitnami/x/conf/my.conf";
    let pod = |path| {
        format!(
            "pod: {{volumes: [{{name: a, configMap: {{name: a}}}}], volumeMounts: [{{name: a, mountPath: {path}}}]}}"
        )
    };
    for profile in bootstrap::database::ALL {
        assert_warnings(profile, &pod(path), &[&format!("mount at \"{path}\" is for Bitnami's image")], &[]);
    }
    assert_warnings(&mysql::PROFILE, &pod("/opt/shop"), &[], &["Bitnami"]);
}

#[test]
fn abbreviated_version_is_told_what_to_write() {
    for (profile, version, expected) in [
        (&postgresql::PROFILE, "18", "write \"18.6\""),
        (&postgresql::PROFILE, "17", "write a release of 17 in the form of \"18.6\""),
        (&mysql::PROFILE, "8.4", "write \"8.4.10\""),
        (&mongodb::PROFILE, "8", "write \"8.0.23\""),
    ] {
        for written in [version.to_owned(), format!("'{version}'")] {
            let text = resource(profile, &format!("version: {written}"));
            let error = Cluster::load(&text, "orders.yaml").err().unwrap().to_string();
            assert!(error.contains(&format!("is \"{version}\" but must name a whole release: {expected}")), "{error}");
        }
        let Some(helm) = helm() else { continue };
        let error =
            template(helm, "a", &format!("{LEAST}secure: true\ndatabase: {}\nversion: {version}", profile.name))
                .unwrap_err();
        assert!(error.contains(&format!("is {version} but must name a whole release: {expected}")), "{error}");
    }
}

#[test]
fn schedule_with_no_break_spaces_is_accepted() {
    let policy = "policy: {backup: {schedule: \"0\u{a0}3\u{a0}*\u{202f}* *\u{a0}\"}}";
    assert_warnings(&postgresql::PROFILE, policy, &["has no effect"], &[]);
}
