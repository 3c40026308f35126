//! The check of a values file, the advice for misplaced fields, and the warnings that it shares with the chart's notes.

use super::spec::{accepted, resource};
use super::{helm, notes_of, root, template};
use bootstrap::cluster::Cluster;
use bootstrap::database::{self, postgresql};
use bootstrap::values::{ChartValues, DeclaredPolicy};

fn values(database: &str, fields: &str) -> String {
    format!("database: {database}\nsecure: true\npilot: {{image: p}}\n{fields}\n")
}

fn check(text: &str) -> Result<String, String> {
    let checked = ChartValues::read(text, "values.yaml").unwrap().check();
    checked.map(|checked| checked.warnings.join("\n")).map_err(|errors| errors.to_string())
}

#[track_caller]
fn assert_warnings(values: &str, expected: &[&str], unexpected: &[&str]) {
    let notes = helm().map(|helm| notes_of(helm, values, &[]));
    for text in notes.into_iter().chain([check(values).unwrap()]) {
        assert!(expected.iter().all(|part| text.contains(part)), "{expected:?}\n{text}");
        assert!(!unexpected.iter().any(|part| text.contains(part)), "{unexpected:?}\n{text}");
    }
}

#[test]
fn example_values_pass_and_resources_are_no_values() {
    for name in ["orders", "opensearch", "etcd", "mongodb", "mysql", "postgresql"] {
        let text = std::fs::read_to_string(root().join(format!("docs/examples/{name}-values.yaml"))).unwrap();
        assert_eq!(check(&text).err(), None, "{name}");
    }
    assert!(ChartValues::read(&resource(&postgresql::PROFILE, ""), "").is_none());
}

#[test]
fn all_errors_are_reported_with_their_lines() {
    let fields = "networkPolicy: {enabled: true}\nmonitoring: {enablePodMonitor: true}\nname: Orders\ndocumnt: true\n\
                  policy: {replace: {after: 1s}}\nsettings: {shared_bufers: 1GB}";
    let errors = check(&values("postgres", fields)).unwrap_err();
    let expected = [
        (1, "did you mean postgresql?"),
        (4, "must be true or false"),
        (5, "did you mean podMonitor?"),
        (6, "must match"),
        (7, "did you mean document?"),
        (8, " policy.replace.after is"),
        (9, "shared_buffers"),
    ];
    assert!(errors.starts_with("7 errors") && !errors.contains("spec."), "{errors}");
    for (error, (line, part)) in errors.lines().skip(1).zip(expected) {
        assert!(error.starts_with(&format!("values.yaml:{line}:")) && error.contains(part), "{part}\n{errors}");
    }
}

#[test]
fn check_and_helm_agree() {
    let pools = "members: 3\npools: [{name: all, members: 3}]";
    for (database, fields, is_valid) in [
        ("postgresql", "members: 3\nreplicas: 3\nspread: {zones: off}\nstorage: {class: null}\nbackup: null", true),
        ("postgresql", "global: {a: b}\nenabled: yes\nsettings: {jit: off}\nmonitoring: {labels: {a: b}}", true),
        ("postgresql", "monitoring: {labels: {a: 1}}", false),
        ("postgresql", "clusterName: no", false),
        ("postgresql", "members: 5\nreplicas: 3", false),
        ("postgresql", "members:\nreplicas: 5", true),
        ("postgresql", "monitoring:", false),
        ("postgresql", "wait: 4m\nfollowMembers: false", false),
        ("postgresql", "wait: 4m\negress: {apiServer: [10.0.0.1/32]}", true),
        ("postgresql", "egress: {apiServer: []}", false),
        ("mysql", "egress: {apiServer: [10.0.0.1/32]}\nfollow: {server: {secret: a, databases: [a]}}", false),
        ("oracle", "", false),
        ("opensearch", pools, true),
        ("opensearch", &format!("{pools}\ndocument: false"), false),
        ("opensearch", &format!("{pools}\ndocument: true"), true),
    ] {
        let text = values(database, fields);
        let result = check(&text);
        assert_eq!(result.is_ok(), is_valid, "{text}{result:?}");
        if let Some(helm) = helm() {
            let error = template(helm, "orders", &text).err();
            assert_eq!(error.is_none(), is_valid, "{text}{error:?}");
        }
    }
}

#[test]
fn misplaced_field_is_told_where_it_belongs() {
    for (fields, advice) in [
        ("backup: {schedule: '0 2 * * *'}", "move it to spec.policy.backup.schedule"),
        ("replace: {after: 10m}", "move it to spec.policy.replace"),
        ("policy: {backup: {destination: 's3://b'}}", "move it to spec.backup.destination"),
        ("policy: {spares: 1}", "move it to spec.policy.replace.spares"),
        ("tolerations: []", "move it to spec.pod.tolerations"),
        ("tls: {enabled: true}", "use spec.secure"),
        ("storage: {size: 1Gi, storageClass: fast}", "use spec.storage.class"),
        ("instances: 3", "use spec.members"),
        ("users: [{name: a, database: a, access: owner, password: b}]", "use spec.users.passwordSecret"),
        ("postgresql: {parameters: {work_mem: 8MB}}", "for postgresql.parameters, use spec.settings"),
        (
            "primary: {persistence: {size: 8Gi}, resources: {}}",
            "use spec.storage.size; for primary.resources, move it to spec.resources",
        ),
        ("pooler: {image: b, enabled: true}", "spec.pooler applies whenever it is set"),
        ("pooler: {image: b, size: 3}", "look for its equivalent"),
        ("storage: {size: 1Gi, clas: a}", "did you mean class?"),
        ("auto_explain.log_analyze: true", "go under spec.settings"),
    ] {
        let errors = Cluster::load(&resource(&postgresql::PROFILE, fields), "").unwrap_err().to_string();
        assert!(errors.contains(advice) && !errors.contains(": remove it"), "{errors}");
        let errors = check(&values("postgresql", fields)).unwrap_err();
        assert!(errors.contains(&advice.replace("spec.", "")), "{errors}");
    }
}

#[test]
fn forgotten_database_is_pointed_out() {
    let errors = check("databases: []\nsecure: true\npilot: {image: p}").unwrap_err();
    assert!(errors.contains("only for MongoDB, MySQL, PostgreSQL. Set `database`"), "{errors}");
}

#[test]
fn values_that_will_not_work_as_meant_get_warnings() {
    let schedule = "policy: {backup: {schedule: '0 2 * * *'}}";
    let pooler = "pooler: {image: b, poolSize: 100}";
    let users = "users: [{name: postgres, database: a, access: owner}, {name: admin, database: a, access: owner}]";
    let expected = [
        "policy.backup.schedule has no effect",
        "\"postgres\" will not be applied",
        "\"admin\" will not be applied",
        "\"a\" has the owners \"postgres\", \"admin\"",
        "200 connections (replicas x poolSize x databases), but the server has 90",
    ];
    assert_warnings(&values("postgresql", &[schedule, pooler, users].join("\n")), &expected, &["is not set"]);
    let remedies = "settings: {max_connections: 210}\nbackup: {encryption: none, destination: 's3://backups/a', credentialsSecret: c}";
    let text = values("postgresql", &[schedule, pooler, remedies].join("\n"));
    assert_warnings(&text, &[], &["no effect", "be applied", "can open"]);
    let text = values("mysql", &format!("{}\nauthentication: {{superuser: own}}", users.replace("postgres", "root")));
    assert_warnings(&text, &["\"root\" will not"], &["owners", "\"admin\" will not"]);
}

#[test]
fn nested_chart_value_and_second_count_are_named() {
    let errors = check(&values("postgresql", "pod: {networkPolicy: false}")).unwrap_err();
    assert!(errors.contains("move it to the top level"), "{errors}");
    let errors = check(&values("postgresql", "policy: {spec: {replace: {after: 10m}}}")).unwrap_err();
    assert!(errors.contains("put its fields directly under policy"), "{errors}");
    let errors = check(&values("postgresql", "members: 3\nreplicas: 5")).unwrap_err();
    assert!(errors.contains("members is set again"), "{errors}");
}

#[test]
fn platform_ids_get_a_warning_if_the_image_needs_its_user() {
    let warning = ["starts only as its own user"];
    assert_warnings(&values("opensearch", "pod: {platformIds: true}"), &warning, &[]);
    assert_warnings(&values("opensearch", "pod: {platformIds: true}\nimage: own/search:1"), &[], &warning);
    assert_warnings(&values("elasticsearch", "pod: {platformIds: true}"), &[], &warning);
}

#[test]
fn http_port_with_tls_declares_https() {
    for (fields, expected) in [("secure: true", Some("https")), ("", None)] {
        let objects = accepted(database::named("opensearch").unwrap(), fields);
        let services = objects.iter().filter(|object| object["kind"] == "Service");
        let protocols: Vec<_> = services.map(|service| service["spec"]["ports"][0]["appProtocol"].as_str()).collect();
        assert_eq!(protocols, [expected; 2]);
    }
}

#[test]
fn goal_beyond_the_servers_limits_gets_a_warning() {
    let scale = "policy: {scale: {target: {connections: 200}, schedule: [{from: '08:00', to: '18:00', min: 11}]}}";
    let warnings = ["asks for 11 members, but this database has at most 9", "connections is never reached"];
    assert_warnings(&values("postgresql", scale), &warnings, &[]);
    let sound = format!("settings: {{max_connections: 300}}\n{}", scale.replace("11", "9"));
    assert_warnings(&values("postgresql", &sound), &[], &["asks for", "never reached"]);
}

#[test]
fn goal_that_cannot_be_met_gets_a_warning() {
    let rule = "rules: [{name: heap, when: heap.usedPercent.max > 80, add: 1}]";
    let futile = format!(
        "members: 1\nstorage: {{size: 10Gi}}\nresources: {{limits: {{memory: 2Gi}}}}\n\
         policy: {{scale: {{target: {{cpuPercent: 60}}, volumes: {{max: 10Gi}}, {rule}}}}}"
    );
    let warnings = [
        "rule heap reads `heap.usedPercent`, which this database does not report",
        "set resources.requests.cpu",
        "one member has none",
        "the volumes cannot grow",
    ];
    assert_warnings(&values("postgresql", &futile), &warnings, &["adds no members"]);
    let sound =
        futile.replace("members: 1", "members: 3").replace("max: 10Gi", "max: 1Ti").replace("2Gi", "2Gi, cpu: 1");
    assert_warnings(&values("opensearch", &sound), &[], &warnings);
    assert_warnings(&values("etcd", &sound), &["rule target-out adds no members"], &warnings[1..]);
}

#[test]
fn alerts_without_the_manuals_url_get_a_warning() {
    let warning = ["runbook_url is a path in the repository"];
    assert_warnings(&values("etcd", "monitoring: {alerts: true}"), &warning, &[]);
    assert_warnings(
        &values("etcd", "monitoring: {alerts: true, runbookBaseUrl: 'https://a.example/b'}"),
        &[],
        &warning,
    );
    assert_warnings(&values("etcd", "monitoring: {podMonitor: true}"), &[], &warning);
}

#[test]
fn racks_imply_the_cluster_resource() {
    let Some(helm) = helm() else { return };
    let text = values("cassandra", "racks: [{name: a, zone: z1}, {name: b, zone: z2}]");
    let manifest = template(helm, "orders", &text).unwrap();
    assert!(manifest.contains("\nkind: CassandraCluster\n") && manifest.contains("--document=object"), "{manifest}");
}

#[test]
fn values_resource_and_policy_file_give_the_same_policy() {
    let spec = "{scale: {bounds: {max: 7}, target: {cpuPercent: 60}}}";
    let file =
        format!("{{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: a}}, spec: {spec}}}");
    let hash = |text: &str| DeclaredPolicy::read(text, "test").unwrap().policy.hash();
    let field = format!("policy: {spec}");
    for text in [values("postgresql", &field), resource(&postgresql::PROFILE, &field), field] {
        assert_eq!(hash(&text), hash(&file), "{text}");
    }
    let sized =
        DeclaredPolicy::read(&values("mysql", "members: 5\nresources: {requests: {cpu: 0.5}}"), "test").unwrap();
    assert_eq!((sized.members, sized.cpu_request), (Some(5), Some(500)));
    assert_eq!(sized.warnings, ["policy is not set, so every setting has its default"]);
}

#[test]
fn error_in_the_policy_of_values_has_its_line() {
    let error = |text: &str| DeclaredPolicy::read(text, "values.yaml").unwrap_err().to_string();
    let errors = error(&values("postgresql", "policy: {rollout: {settle: 2}}"));
    assert!(errors.contains("values.yaml:4:") && errors.contains(" policy.rollout.settle is 2"), "{errors}");
    assert!(error("scale: {bounds: {max: 7}}").contains("apiVersion"), "a bare spec is no file of values");
}
