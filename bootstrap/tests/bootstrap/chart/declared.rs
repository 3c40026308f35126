//! The declared users, keyspaces, templates and pipelines of Cassandra and the search servers.

use super::spec::{accepted, driver, find, refused};
use bootstrap::database::cassandra::PROFILE as CASSANDRA;
use bootstrap::database::search::{ELASTICSEARCH, OPENSEARCH};
use serde_json::{Value, json};

const USERS: &str = "users: [{name: shop, database: shop, access: owner}]";
const KEYSPACES: &str = "keyspaces: [{name: Shop, replicationFactor: 3}]";
const PIPELINES: &str = r#"ingestPipelines: [{name: "a/{{ b }}", body: {version: 20300101, _meta: {none: null}, processors: [{set: {value: "{{ .Release.Name }} $(A) <é>\n"}}]}}]"#;

fn access(objects: &[Value]) -> Value {
    serde_json::from_str(find(objects, "ConfigMap", "orders-policy")["data"]["access.json"].as_str().unwrap()).unwrap()
}

#[test]
fn secure_declares_nothing_and_entries_change_no_pod() {
    for (profile, entries) in [(&CASSANDRA, KEYSPACES), (&ELASTICSEARCH, PIPELINES)] {
        let before = accepted(profile, "secure: true");
        assert_eq!(access(&before)["users"], json!([]));
        let after = accepted(profile, &format!("secure: true\n{USERS}\n{entries}"));
        assert_eq!(after.last().unwrap()["spec"], before.last().unwrap()["spec"]);
        assert_eq!(driver(&after), driver(&before));
        assert!(find(&after, "Role", "orders-secrets").to_string().contains("orders-user-shop"));
    }
}

#[test]
fn pipeline_stays_text_and_out_of_the_jobs_argument() {
    let objects = accepted(&OPENSEARCH, PIPELINES);
    let written: Value = serde_saphyr::from_str(PIPELINES).unwrap();
    assert_eq!(access(&objects)["ingestPipelines"], written["ingestPipelines"]);
    assert!(!find(&objects, "Job", "orders-keys").to_string().contains("processors"));
}

#[test]
fn cassandra_users_come_with_their_datacenter_and_its_size() {
    let access = access(&accepted(&CASSANDRA, &format!("secure: true\ndataCenter: east\n{USERS}")));
    assert_eq!(access["dataCenter"], "east");
    assert_eq!(access["members"], 3);
}

#[test]
fn entry_that_cannot_be_applied_is_refused() {
    refused(&OPENSEARCH, USERS, "users need passwords");
    refused(&OPENSEARCH, "secure: true\nusers: [{name: a, database: 'a*', access: owner}]", "an index prefix");
    refused(&OPENSEARCH, "secure: true\nusers: [{name: 'a:b', database: a, access: owner}]", "letters, digits");
    refused(&OPENSEARCH, "indexTemplates: [{name: a, body: {}}, {name: a, body: {}}]", "only once");
    refused(&OPENSEARCH, "indexTemplates: [{name: 'a*', body: {}}]", "indexTemplates");
    refused(&CASSANDRA, "keyspaces: [{name: a, replicationFactor: 0}]", "replicationFactor");
    refused(&CASSANDRA, &format!("authentication: {{secret: pilot}}\n{KEYSPACES}"), "authentication.superuser");
}
