//! Requests for security and settings that stop the server, on every path into `pilot render` and the chart.

use super::spec::{accepted, refused, resource};
use bootstrap::cluster::Cluster;
use bootstrap::database::DEFAULT as CASSANDRA;
use bootstrap::database::search::{ELASTICSEARCH, OPENSEARCH};

const SECURE: &str = "authentication: {secret: a, superuser: b}\ntls: {internode: {secret: c}}";
const HTTPS: &str = "authentication: {secret: a, superuser: b}\ntls: {internode: {secret: c}, client: {secret: c}}";

fn variable(name: &str, value: &str) -> String {
    format!("env: [{{name: {name}, value: '{value}'}}]")
}

fn mount(source: &str, path: &str) -> String {
    format!("pod: {{volumes: [{{name: own, {source}}}], volumeMounts: [{{name: own, mountPath: {path}}}]}}")
}

#[test]
fn request_for_a_password_is_refused_until_the_spec_meets_it() {
    let in_template = |fields: &str| format!("podTemplate: {{spec: {{containers: [{{name: database, {fields}}}]}}}}");
    for (profile, fields) in [
        (&OPENSEARCH, variable("OPENSEARCH_INITIAL_ADMIN_PASSWORD", "hunter2")),
        (&OPENSEARCH, variable("DISABLE_SECURITY_PLUGIN", "false")),
        (&OPENSEARCH, "settings: {plugins: {security.authcz.admin_dn: [CN=a]}}".to_owned()),
        (&OPENSEARCH, mount("secret: {secretName: s}", "/usr/share/opensearch/config/opensearch-security/config.yml")),
        (&ELASTICSEARCH, "env: [{name: ELASTIC_PASSWORD, valueFrom: {secretKeyRef: {name: s, key: k}}}]".to_owned()),
        (&ELASTICSEARCH, variable("ES_SETTING_XPACK_SECURITY_ENABLED", "true")),
        (&ELASTICSEARCH, variable("ES_JAVA_OPTS", "-Da=b -Des.xpack.security.enabled=true")),
        (&ELASTICSEARCH, "jvmOptions: [-Dxpack.security.enabled=true]".to_owned()),
        (&ELASTICSEARCH, in_template(&variable("ELASTIC_PASSWORD_FILE", "/p"))),
        (&ELASTICSEARCH, in_template("args: [-Expack.security.enabled=true]")),
        (CASSANDRA, variable("CASSANDRA_PASSWORD", "hunter2")),
        (CASSANDRA, variable("CASSANDRA_AUTHENTICATOR", "PasswordAuthenticator")),
        (CASSANDRA, "jvmOptions: [-Dcassandra.settings.authenticator=PasswordAuthenticator]".to_owned()),
    ] {
        let errors = refused(profile, &fields, "must come with `authentication`");
        assert!(errors.contains("`tls`") && !errors.contains("hunter2"), "{errors}");
        Cluster::load(&resource(profile, &format!("{SECURE}\n{fields}")), "").unwrap();
    }
    refused(&ELASTICSEARCH, "settings: {xpack.security.enabled: true}", "authentication");
}

#[test]
fn request_for_tls_needs_tls_on_that_side() {
    for (profile, name) in [
        (&OPENSEARCH, "plugins.security.ssl.http.enabled"),
        (&ELASTICSEARCH, "ES_SETTING_XPACK_SECURITY_HTTP_SSL_ENABLED"),
        (CASSANDRA, "CASSANDRA_CLIENT_ENCRYPTION"),
    ] {
        refused(profile, &format!("{SECURE}\n{}", variable(name, "true")), "must come with `tls.client`");
        accepted(profile, &format!("{HTTPS}\n{}", variable(name, "true")));
        accepted(profile, &variable(name, "false"));
    }
    refused(CASSANDRA, &variable("CASSANDRA_INTERNODE_ENCRYPTION", "all"), "must come with `tls.internode`");
    refused(CASSANDRA, "settings: {client_encryption_options.enabled: true}", "set `tls`, or nest it");
}

#[test]
fn turning_security_off_is_no_request() {
    accepted(&OPENSEARCH, &variable("DISABLE_SECURITY_PLUGIN", "true"));
    accepted(&OPENSEARCH, &variable("plugins.security.disabled", "true"));
    accepted(CASSANDRA, &variable("CASSANDRA_AUTHENTICATOR", "AllowAllAuthenticator"));
}

#[test]
fn unknown_field_for_security_is_not_simply_to_be_removed() {
    let errors = Cluster::load(&resource(&OPENSEARCH, "security: {enabled: true}"), "").unwrap_err().to_string();
    assert!(errors.contains("spec.authentication") && !errors.contains("remove it"), "{errors}");
}

#[test]
fn settings_that_stop_the_server_are_refused_as_settings_and_as_variables() {
    for (name, value, expected) in [
        ("bootstrap.memory_lock", "true", "cannot lock its memory"),
        ("index.blocks.write", "true", "be set on an index"),
        ("path.repo", "/mnt/snapshots", "user can create"),
    ] {
        refused(&OPENSEARCH, &format!("settings: {{{name}: {value}}}"), expected);
        refused(&ELASTICSEARCH, &variable(name, value), expected);
    }
    refused(CASSANDRA, "jvmOptions: ['-Dcassandra.config=file:///a.yaml']", "not replace the configuration file");
    accepted(&OPENSEARCH, &format!("settings: {{path.logs: /logs/a}}\n{}", mount("emptyDir: {}", "/logs")));
    accepted(&OPENSEARCH, "settings: {index.store.type: niofs, bootstrap.memory_lock: false, path.logs: /tmp/logs}");
    accepted(&OPENSEARCH, "checkSettings: false\nsettings: {bootstrap.memory_lock: true}");
}

#[test]
fn pod_changes_that_stop_the_server_are_reported_together() {
    let fields = [
        SECURE,
        &variable("ES_JAVA_OPTS", "-Xms6g -Xmx6g"),
        &mount("configMap: {name: c}", "/usr/share/elasticsearch/config"),
        "podTemplate: {spec: {containers: [{name: database, securityContext: {readOnlyRootFilesystem: true}}]}}",
    ];
    for expected in ["set `heap`", "leave that path writable", "readOnlyRootFilesystem"] {
        refused(&ELASTICSEARCH, &fields.join("\n"), expected);
    }
    accepted(&ELASTICSEARCH, &variable("ES_JAVA_OPTS", "-Xms2g -Xmx2g"));
    accepted(&ELASTICSEARCH, &mount("configMap: {name: c}", "/usr/share/elasticsearch/config/analysis"));
}

#[test]
fn object_store_needs_its_plugin_in_the_official_opensearch_image() {
    for (scheme, plugin) in [("s3", "repository-s3"), ("gs", "repository-gcs"), ("az", "repository-azure")] {
        let backup = format!("backup: {{encryption: none, destination: '{scheme}://b'}}");
        refused(&OPENSEARCH, &backup, &format!("add {plugin} to `plugins`"));
        accepted(&OPENSEARCH, &format!("{backup}\nplugins: [{plugin}]"));
    }
    accepted(&OPENSEARCH, "backup: {encryption: none, destination: 's3://b'}\nimage: shop.example/opensearch:2.19.6");
    accepted(&ELASTICSEARCH, "backup: {encryption: none, destination: 's3://b'}");
}

#[test]
fn setting_names_can_have_capitals() {
    accepted(
        &ELASTICSEARCH,
        "clusterSettings: {logger.org.elasticsearch.Node: DEBUG}\nsettings: {node.attr.rackId: a}",
    );
    refused(&ELASTICSEARCH, "settings: {Xpack.security.enabled: true}", "not a setting name");
}

#[test]
fn shared_cloud_identity_is_pointed_out() {
    let backup = "backup: {encryption: none, destination: 's3://b', ambientCredentials: true}";
    let warnings = |profile, fields: &str| Cluster::load(&resource(profile, fields), "").unwrap().warnings.concat();
    assert!(warnings(CASSANDRA, backup).contains("`eks.amazonaws.com/skip-containers: database`"));
    let skipped = format!("{backup}\npod: {{annotations: {{eks.amazonaws.com/skip-containers: database}}}}");
    assert_eq!(warnings(CASSANDRA, &skipped) + &warnings(&ELASTICSEARCH, backup), "");
}

#[test]
fn resource_of_another_operator_gets_one_message() {
    for (api, kind, operator, ours) in [
        ("opensearch.opster.io/v1", "OpenSearchCluster", "the OpenSearch operator", "nodePools is `pools`"),
        ("elasticsearch.k8s.elastic.co/v1", "Elasticsearch", "(ECK)", "ElasticsearchCluster"),
        ("k8ssandra.io/v1alpha1", "K8ssandraCluster", "K8ssandra", "`authentication`"),
    ] {
        let text = format!("apiVersion: {api}\nkind: {kind}\nmetadata: {{name: a}}\nspec: {{version: 1}}\n");
        let errors = Cluster::load(&text, "").unwrap_err();
        let message = errors.to_string();
        assert!(errors.count() == 1 && message.contains(operator) && message.contains(ours), "{message}");
        let page = message.split(' ').find(|word| word.starts_with("docs/")).unwrap();
        assert!(super::root().join(page).exists(), "{page}");
    }
}
