//! `pilot render` and the chart accept ordinary input, and refuse what cannot start.

use super::spec::{accepted, refused, resource};
use bootstrap::cluster::Cluster;
use bootstrap::database::search::{ELASTICSEARCH, OPENSEARCH};
use bootstrap::database::{DEFAULT as CASSANDRA, Profile, cassandra};

static JAVA_DATABASES: [&Profile; 3] = [&cassandra::PROFILE, &OPENSEARCH, &ELASTICSEARCH];

#[test]
fn kubernetes_and_java_spellings_render_like_our_own() {
    let theirs = "storage: {size: 21474836480, storageClassName: ssd}\nheap: 1536m\ngrace: 900\njvmOptions:\n\
                  imagePullSecrets: [{name: mirror}]\npod: {priorityClassName: high}";
    let ours = "storage: {size: '21474836480', class: ssd}\nheap: 1536M\ngrace: 15m\n\
                imagePullSecrets: [mirror]\npod: {priorityClass: high}";
    for profile in JAVA_DATABASES {
        assert_eq!(accepted(profile, theirs), accepted(profile, ours));
    }
    assert_eq!(accepted(CASSANDRA, "version: 4.1\nheap: 1Gi"), accepted(CASSANDRA, "version: '4.1'\nheap: 1G"));
    accepted(CASSANDRA, "version: 5.0\nresources: {limits: {memory: '4e9', ephemeral-storage: 1Gi}}");
    refused(CASSANDRA, "storage: {size: 1Gi, class: a, storageClassName: b}", "remove one of the two");
}

#[test]
fn whole_configuration_file_keeps_only_the_users_settings() {
    let file = "settings: |\n  cluster_name: Shop\n  listen_address: localhost\n  storage_port: 7000\n  endpoint_snitch: SimpleSnitch\n  \
                seed_provider: [{class_name: a}]\n  client_encryption_options: {enabled: false, keystore: k}\n  num_tokens: 8";
    let tls = "tls: {client: {secret: t}}";
    let expected = accepted(CASSANDRA, &format!("{tls}\nclusterName: Shop\nsettings: {{num_tokens: 8}}"));
    assert_eq!(accepted(CASSANDRA, &format!("{tls}\n{file}")), expected);
    let warnings = Cluster::load(&resource(CASSANDRA, file), "orders.yaml").unwrap().warnings;
    assert!(warnings[0].contains("listen_address, storage_port, endpoint_snitch, seed_provider"), "{warnings:?}");

    let file =
        "settings: {cluster: {name: logs}, network.host: 0.0.0.0, xpack.security.enabled: false, node.attr.a: b}";
    assert_eq!(
        accepted(&ELASTICSEARCH, file),
        accepted(&ELASTICSEARCH, "clusterName: logs\nsettings: {node.attr.a: b}")
    );
    refused(CASSANDRA, "settings: {endpoint_snitch: Ec2Snitch}", "endpoint_snitch is managed");
    refused(CASSANDRA, "clusterName: A\nsettings: {cluster_name: B}", "cluster_name is managed");
    refused(&ELASTICSEARCH, "settings: {xpack.security.enabled: true}", "enabled is managed");
}

#[test]
fn unknown_and_malformed_settings_are_refused() {
    for (profile, settings, expected) in [
        (CASSANDRA, "concurrent_wirtes: 8", "did you mean concurrent_writes?"),
        (CASSANDRA, "rpc_port: 9160", "rpc_port is unknown"),
        (CASSANDRA, "audit_logging_options: {enable: true}", "did you mean audit_logging_options.enabled?"),
        (CASSANDRA, "audit_logging_options: true", "be a mapping"),
        (CASSANDRA, "disk_failure_policy: halt", "be one of best_effort, stop"),
        (CASSANDRA, "max_hint_window: 1h, max_hint_window_in_ms: 5", "its new name, max_hint_window"),
        (CASSANDRA, "authenticator: {class_name: PasswordAuthenticator}", "authentication"),
        (CASSANDRA, "commitlog_sync: batch, commitlog_sync_period: 10s", "unless commitlog_sync is periodic"),
        (&OPENSEARCH, "action: {auto_create_indx: true}", "did you mean action.auto_create_index?"),
        (&OPENSEARCH, "xpack.ml.enabled: false", "be a setting of OpenSearch"),
        (&ELASTICSEARCH, "index.number_of_shards: 3", "be set on an index"),
    ] {
        refused(profile, &format!("settings: {{{settings}}}"), expected);
    }
    for (profile, setting, suggestion) in [
        (CASSANDRA, "row_cache_size: 2GB", "2GiB"),
        (CASSANDRA, "request_timeout: 20000", "20000ms"),
        (&ELASTICSEARCH, "http.max_content_length: 200Mi", "200mb"),
    ] {
        let errors = refused(profile, &format!("settings: {{{setting}}}"), "number with");
        assert!(
            errors.contains("orders.yaml:10:") && errors.ends_with(&format!("did you mean {suggestion}?")),
            "{errors}"
        );
    }
    refused(&OPENSEARCH, "clusterSettings: {http.max_content_length: 1mb}", "not a dynamic setting");
    refused(CASSANDRA, "image: cassandra:4.1\nsettings: {storage_compatibility_mode: NONE}", "of Cassandra 4.1");
}

#[test]
fn old_names_plugin_settings_and_unchecked_settings_pass() {
    accepted(
        CASSANDRA,
        "settings: {max_hint_window_in_ms: 10800000, sstable.selected_format: big, hints_compression: [{a: b}]}",
    );
    accepted(CASSANDRA, "checkSettings: false\nsettings: {newer_than_us: 1}");
    accepted(&OPENSEARCH, "settings: {s3.client.default.region: eu, indices.breaker.total.limit: 80%}");
}

#[test]
fn specs_that_cannot_start_are_refused_for_every_java_database() {
    for profile in JAVA_DATABASES {
        for (fields, expected) in [
            ("jvmOptions: [-Xms8g, -Xmx8g]", "set `heap`"),
            ("jvmOptions: [-Xmx1g]", "set `heap`"),
            ("jvmOptions: ['-XX:+UseZGC', '-XX:+UseG1GC']", "at most one garbage collector"),
            ("resources: {limits: {memory: 8192m}}", "did you mean 8192Mi?"),
            (&format!("image: bitnami/{}", profile.name), "layout of the official"),
            (&format!("image: {}:1.2.3", profile.image), "supported version"),
        ] {
            refused(profile, fields, expected);
        }
        accepted(profile, "jvmOptions: ['-XX:+UseG1GC', '-XX:-UseG1GC', '-XX:+UseZGC', -Xms1g, -Xmx1g]");
        accepted(
            profile,
            &format!("image: shop.example/{}:1.2.3\nversion: '{}'", profile.name, profile.versions.default),
        );
    }
}

#[test]
fn invalid_kubernetes_and_java_values_are_refused() {
    for (fields, expected) in [
        ("heap: 1M", "at least 64M"),
        ("jvmOptions: [Da=b]", "only options"),
        ("image: opensearchproject/opensearch:2.19.6", "layout of the official Cassandra"),
        ("pilot: {image: p, resources: {limits: {memory: 128}}}", "at least 8Mi"),
        ("pilot: {image: 'shop/Pilot::1'}", "image"),
        ("resources: {requests: {cpu: 600m}, limits: {cpu: 0.5, memory: 1Gi}}", "not exceed the limit"),
        ("commitLog: {size: 100}", "at least 1Gi"),
        ("env: [{name: PORT, value: 80}]", "string"),
        ("env: [{name: POD_UID, value: x}]", "POD_UID"),
        ("service: {loadBalancerSourceRanges: [10.0.0.0/8]}", "service"),
        ("pod: {labels: {team: web shop}}", "team"),
        ("pod: {labels: {app.kubernetes.io/name: x}}", "selects the members"),
        ("pod: {tolerations: [{key: a, effect: Noschedule}]}", "NoSchedule"),
        ("pod: {tolerations: [{key: a, operator: Exists, value: b}]}", "tolerations"),
        ("pod: {securityContext: {runAsUser: 0}}", "as root"),
        ("pod: {securityContext: {privileged: true}}", "privileged"),
        ("pod: {containers: [{name: pilot, image: i}]}", "unique name"),
        ("pod: {volumes: [{name: data, emptyDir: {}}]}", "volume data twice"),
        ("pod: {volumeMounts: [{name: missing, mountPath: /x}]}", "volume missing"),
        ("pod: {volumeMounts: [{name: tmp, mountPath: /var/lib/cassandra}]}", "keep the data on its PVC"),
        ("podTemplate: {hostAliases: []}", "hostAliases"),
        ("podTemplate: {spec: {hostNetwork: true}}", "hostNetwork"),
    ] {
        refused(CASSANDRA, fields, expected);
    }
}

#[test]
fn pilots_still_read_a_stored_resource_that_render_refuses() {
    let stored = resource(CASSANDRA, "image: shop.example/cassandra:1.0\nsettings: {from_a_fork: 1}");
    assert_eq!(Cluster::load(&stored, "cluster.yaml").unwrap_err().count(), 2);
    assert_eq!(Cluster::parse(&stored, "cluster.yaml").unwrap().spec.members, 3);
}
