//! A `cassandra.yaml` that the user has mounted into the image.

use super::pod::{PATIENCE, Pod, create_table, execute, row, setting};
use driver_cassandra::ClientTls;
use driver_core::StartKind;
use rustix::process::Signal;
use serde_json::Value;
use simulation::sandbox::certificates::Authority;
use simulation::sandbox::direct::Member;
use std::fs;
use std::net::Ipv4Addr;

const OTHER_LAYOUT: &str = "\
num_tokens: 4
partitioner: org.apache.cassandra.dht.RandomPartitioner
endpoint_snitch: SimpleSnitch
storage_compatibility_mode: NONE
sstable:
  selected_format: bti
memtable:
  configurations:
    trie: { class_name: TrieMemtable }
";

/// The file that this member would start with.
async fn rendered(mut member: Member) -> Value {
    member.prepare().await.expect("may start");
    let files = member.driver().program(member.context()).expect("renders").files;
    let (_, file) = files.iter().find(|(path, _)| path.ends_with("/cassandra.yaml")).expect("rendered");
    serde_saphyr::from_str(file).expect("YAML")
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn mounted_file_with_passwords_refuses_anonymous_clients() {
    let mut pod = Pod::mounting(&format!("authenticator: PasswordAuthenticator\n{OTHER_LAYOUT}")).await;
    let refusal = pod.member(StartKind::Found).prepare().await.expect_err("the pilot has no credentials");
    assert!(refusal.contains("PasswordAuthenticator") && refusal.contains("--credentials-secret"), "{refusal}");

    pod.write("role/username", "cassandra");
    pod.write("role/password", "cassandra");
    pod.settings.credentials = Some(pod.path("role"));
    let member = pod.serving(StartKind::Found).await;
    assert!(pod.client_at(pod.address).build().await.is_err(), "a client without a password got in");
    let session = pod.client_at(pod.address).user("cassandra", "cassandra").build().await.expect("logs in");
    create_table(&session, "WITH memtable = 'trie'").await;
    assert_eq!(setting(&session, "num_tokens").await.as_deref(), Some("4"));
    assert_eq!(setting(&session, "storage_compatibility_mode").await.as_deref(), Some("NONE"));
    assert_eq!(rendered(pod.joiner()).await["num_tokens"], 4);

    let reload = member.driver().reload_seeds(pod.joiner().context()).expect("renders");
    let outcome = member.tool(&reload, PATIENCE).await.expect("runs");
    assert_eq!(outcome.code, Some(0), "{outcome:?}");
    assert!(fs::read_to_string(pod.path("run/conf/cassandra.yaml")).expect("is there").contains("TrieMemtable"));
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn mounted_file_with_tls_refuses_plain_clients() {
    let mut pod = Pod::mounting("").await;
    let secret = Authority::new("shop").expect("an authority").issue("orders").expect("a certificate");
    let keystore = pod.write("keystore.pem", &format!("{}{}", secret.key, secret.certificate));
    let truststore = pod.write("truststore.pem", &secret.authority);
    let stores = format!(
        "ssl_context_factory: {{ class_name: org.apache.cassandra.security.PEMBasedSslContextFactory }}, \
         keystore: {}, truststore: {}",
        keystore.display(),
        truststore.display()
    );
    let file = format!(
        "client_encryption_options: {{ enabled: true, {stores} }}\n\
         server_encryption_options: {{ internode_encryption: all, {stores} }}\n"
    );
    pod.write("conf/cassandra.yaml", &file);
    let refusal = pod.member(StartKind::Found).prepare().await.expect_err("the pilot has no certificates");
    assert!(refusal.contains("client_encryption_options") && refusal.contains("--tls-secret"), "{refusal}");

    secret.mount(&pod.path("secret")).expect("mounted");
    pod.settings.tls.client =
        Some(ClientTls { secret: pod.path("secret"), optional: false, require_client_certificate: false });
    let _member = pod.serving(StartKind::Found).await;
    assert!(pod.client_at(pod.address).build().await.is_err(), "a client without TLS got in");
    let joiner = rendered(pod.joiner()).await;
    assert_eq!(joiner["server_encryption_options"]["internode_encryption"], "all");
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn existing_data_keeps_tokens_partitioner_snitch_and_storage_mode() {
    const LAYOUT: &str = "SELECT tokens, partitioner, data_center, rack FROM system.local";
    type Layout = (Vec<String>, String, String, String);
    let mut pod = Pod::mounting(OTHER_LAYOUT).await;
    // From jars there is no base file, so this creates data as a pilot does that ignores it.
    let jars = pod.jars();
    let image = std::mem::replace(&mut pod.settings.run, jars);
    let mut member = pod.serving(StartKind::Found).await;
    let session = pod.client().await;
    create_table(&session, "").await;
    execute(&session, "INSERT INTO shop.items (k, c, v) VALUES (1, 1, 'kept')").await;
    let before: Layout = row(&session, LAYOUT).await;
    drop(session);
    member.end(Signal::TERM).await.expect("exits");

    pod.settings.run = image;
    let _member = pod.serving(StartKind::Return).await;
    let session = pod.client().await;
    assert_eq!(row::<Layout>(&session, LAYOUT).await, before);
    assert_eq!(row::<(String,)>(&session, "SELECT v FROM shop.items WHERE k = 1").await.0, "kept");
    assert_eq!(setting(&session, "endpoint_snitch").await.as_deref(), Some("GossipingPropertyFileSnitch"));
    assert!(matches!(setting(&session, "storage_compatibility_mode").await.as_deref(), None | Some("CASSANDRA_4")));
    execute(&session, "ALTER TABLE shop.items WITH memtable = 'trie'").await;
    let joiner = rendered(pod.joiner()).await;
    assert_eq!((&joiner["num_tokens"], joiner.get("storage_compatibility_mode")), (&Value::from(16), None));

    let store = pod.write("store", "").display().to_string();
    let tls =
        format!("server_encryption_options: {{ internode_encryption: all, keystore: {store}, truststore: {store} }}");
    pod.write("conf/cassandra.yaml", &tls);
    let refusal = pod.joiner().prepare().await.expect_err("the running member has no TLS");
    assert!(refusal.contains(&format!("{} accept only plain text", pod.address)), "{refusal}");
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn server_listens_on_localhost_and_logs_to_the_console_only() {
    let pod = Pod::mounting("rpc_address: localhost\n").await;
    let _member = pod.serving(StartKind::Found).await;
    let session = pod.client_at(Ipv4Addr::LOCALHOST.into()).build().await.expect("connects to localhost");
    assert_eq!(row::<(std::net::IpAddr,)>(&session, "SELECT rpc_address FROM system.local").await.0, pod.address);
    assert!(fs::read_to_string(pod.path("cassandra.log")).expect("the console").contains("Starting listening for CQL"));
    assert_eq!(fs::read_to_string(pod.path("run/logs/system.log")).unwrap_or_default(), "");
}
