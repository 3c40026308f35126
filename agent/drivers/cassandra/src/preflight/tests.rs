//! Starts rendered over a base file, from reading it to the merged result.

use crate::{Cassandra, ClientTls, InternodeTls, PlainText, Run, Settings, base::Base, yaml};
use driver_core::{BoxFuture, Driver, StartContext, StartKind, ToolError, ToolRunner};
use protocol::launcher::{Program, ToolOutcome};
use serde_json::{Value, json};
use std::fs;
use std::sync::Arc;
use std::time::Duration;

/// Runs tools on this machine and, like a launcher, keeps the last 64 kB of their output.
struct Shell;

impl ToolRunner for Shell {
    fn run<'a>(&'a self, program: &'a Program, _: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
        let output = std::process::Command::new(&program.argv[0]).args(&program.argv[1..]).output().expect("runs");
        let tail = |bytes: &[u8]| String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(64 << 10)..]).into_owned();
        let (stdout, stderr) = (tail(&output.stdout), tail(&output.stderr));
        Box::pin(async move { Ok(ToolOutcome { code: output.status.code(), stdout, stderr, timed_out: false }) })
    }
}

struct Pod {
    folder: tempfile::TempDir,
    settings: Settings,
}

impl Pod {
    fn with(base: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let at = |part: &str| folder.path().join(part);
        let settings = Settings::new(Run::Image { conf: at("conf") }, at("volume"), at("run"));
        fs::create_dir(at("volume")).expect("a folder");
        let pod = Self { folder, settings };
        pod.write("conf/cassandra.yaml", base);
        pod
    }

    fn write(&self, file: &str, content: &str) {
        let path = self.folder.path().join(file);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, content).expect("a file");
    }

    fn overriding(mut self, overrides: &str) -> Self {
        self.settings.overrides = Some(overrides.to_owned());
        self
    }

    async fn text(&self, kind: StartKind) -> Result<String, String> {
        let driver = Cassandra::new(self.settings.clone());
        let tools: Arc<dyn ToolRunner> = Arc::new(Shell);
        let context = driver.prepare(StartContext::example(kind, &[]), &tools).await?;
        let files = driver.program(&context).map_err(|error| error.to_string())?.files;
        Ok(files.into_iter().find(|(path, _)| path.ends_with("/cassandra.yaml")).expect("rendered").1)
    }

    async fn merged(&self, kind: StartKind) -> Value {
        serde_saphyr::from_str(&self.text(kind).await.expect("starts")).expect("YAML without duplicate keys")
    }

    async fn refusal(&self) -> String {
        self.text(StartKind::Found).await.expect_err("is blocked")
    }
}

const STOCK: &str = "\
cluster_name: 'Test Cluster'
num_tokens: 16
allocate_tokens_for_local_replication_factor: 3
authenticator:
  class_name : AllowAllAuthenticator
commitlog_sync: periodic
commitlog_sync_period: 10000ms
key_cache_size:
read_request_timeout: 5000ms
materialized_views_enabled: false
compaction_throughput: 64MiB/s
seed_provider:
- class_name: org.apache.cassandra.locator.SimpleSeedProvider
  parameters:
  - seeds: \"127.0.0.1:7000\"
rpc_address: localhost
endpoint_snitch: SimpleSnitch
memtable:
  configurations:
# A comment in the middle of a setting.
    trie: { class_name: TrieMemtable }
server_encryption_options:
  internode_encryption: none
  keystore: conf/.keystore
";

#[tokio::test]
async fn stock_settings_are_kept_unless_the_pilot_sets_them() {
    let comments = "# The stock file has more comments than a launcher keeps of a tool's output.\n".repeat(2000);
    let file = Pod::with(&format!("{comments}{STOCK}{comments}")).merged(StartKind::Found).await;
    assert_eq!(file["memtable"]["configurations"]["trie"]["class_name"], "TrieMemtable");
    assert_eq!(file["cluster_name"], "orders");
    assert_eq!(file["endpoint_snitch"], "GossipingPropertyFileSnitch");
    assert_eq!(file["seed_provider"][0]["parameters"][0]["seeds"], "10.0.0.2:7000");
    assert_eq!([&file["rpc_address"], &file["broadcast_rpc_address"]], ["0.0.0.0", "10.0.0.2"]);
    assert_eq!((&file["commitlog_sync"], file.get("commitlog_sync_period")), (&json!("batch"), None));
}

#[tokio::test]
async fn setting_that_is_not_utf8_blocks_the_start_and_is_not_quoted() {
    let pod = Pod::with("");
    let file = pod.folder.path().join("conf/cassandra.yaml");
    fs::write(&file, b"max_hint_window: 2h # caf\xe9\n").expect("a file");
    assert_eq!(pod.merged(StartKind::Found).await["max_hint_window"], "2h");

    fs::write(&file, b"jmx_encryption_options:\n  keystore_password: hunter\xe92\n").expect("a file");
    let refusal = pod.refusal().await;
    assert!(refusal.contains("`jmx_encryption_options`") && refusal.contains("not UTF-8"), "{refusal}");
    assert!(!refusal.contains("hunter"), "{refusal}");
}

#[tokio::test]
async fn replaced_setting_need_not_be_utf8() {
    let pod = Pod::with("").overriding("max_hint_window: 2h");
    let content = b"cluster_name: caf\xe9\nmax_hint_window: \xe9\n";
    fs::write(pod.folder.path().join("conf/cassandra.yaml"), content).expect("a file");
    let file = pod.merged(StartKind::Found).await;
    assert_eq!([&file["cluster_name"], &file["max_hint_window"]], ["orders", "2h"]);
}

#[tokio::test]
async fn commit_log_mode_and_interval_come_from_one_source() {
    let tuned = "commitlog_sync: periodic\ncommitlog_sync_period: 2s\n";
    for (base, overrides, mode, period) in [
        (tuned, "", "periodic", json!("2s")),
        (tuned, "commitlog_sync: batch", "batch", Value::Null),
        (STOCK, "commitlog_sync: periodic", "periodic", json!("10s")),
        ("commitlog_sync: periodic\ncommitlog_sync_period_in_ms: 10000", "", "batch", Value::Null),
    ] {
        let file = Pod::with(base).overriding(overrides).merged(StartKind::Found).await;
        assert_eq!((&file["commitlog_sync"], &file["commitlog_sync_period"]), (&json!(mode), &period), "{base}");
    }
}

#[tokio::test]
async fn override_by_an_old_name_replaces_the_new_name() {
    let old = "read_request_timeout_in_ms: 9\nenable_materialized_views: true\ncompaction_throughput_mb_per_sec: 8";
    let file = Pod::with(STOCK).overriding(old).merged(StartKind::Found).await;
    assert_eq!(file["read_request_timeout_in_ms"], 9);
    for name in ["read_request_timeout", "materialized_views_enabled", "compaction_throughput"] {
        assert_eq!(file.get(name), None, "{name}");
    }
}

#[tokio::test]
async fn values_keep_their_spelling() {
    let lines = "transparent_data_encryption_options:\n  password: 0123\n  other: no\n";
    assert!(Pod::with(lines).text(StartKind::Found).await.expect("starts").contains(lines));
}

#[tokio::test]
async fn any_yaml_style_is_merged() {
    for base in [
        r#"{"concurrent_reads": 7, "cluster_name": "x"}"#,
        "---\n  concurrent_reads: 7\n  cluster_name: x\n...\n",
        "storage_port: &n 7\nconcurrent_reads: *n",
        "concurrent_reads: 1\nconcurrent_reads: 7\r\ncluster_name: x\r\n",
    ] {
        let file = Pod::with(base).merged(StartKind::Found).await;
        assert_eq!((&file["concurrent_reads"], &file["cluster_name"]), (&json!(7), &json!("orders")), "{base}");
    }
}

#[tokio::test]
async fn file_that_cannot_be_read_whole_blocks_the_start() {
    let broken = Pod::with("password: secret\n- x").refusal().await;
    assert!(broken.contains("conf/cassandra.yaml") && !broken.contains("secret"), "{broken}");
    let long = Pod::with(&format!("authenticator: PasswordAuthenticator\n{}", "a: 1\n".repeat(20_000)));
    assert!(long.refusal().await.contains("longer than 64 kB"));
    fs::remove_dir_all(long.folder.path().join("conf")).expect("removed");
    assert!(long.refusal().await.contains("cannot read cassandra.yaml"));
}

#[tokio::test]
async fn authenticator_needs_readable_credentials() {
    for base in [
        "authenticator: com.example.Ldap",
        "authenticator:\n  class_name: com.example.Ldap",
        "authenticator:\n- class_name: com.example.Ldap",
        "authenticator.class_name: com.example.Ldap",
    ] {
        let mut pod = Pod::with(base);
        let refusal = pod.refusal().await;
        assert!(refusal.contains("com.example.Ldap") && refusal.contains("--credentials-secret"), "{refusal}");
        pod.settings.credentials = Some(pod.folder.path().join("role"));
        assert!(pod.refusal().await.contains("role/username"));
        pod.write("role/username", "pilot");
        pod.write("role/password", "secret");
        assert!(pod.text(StartKind::Found).await.expect("starts").contains("com.example.Ldap"));
        pod.write("conf/cassandra.yaml", STOCK);
        assert_eq!(pod.merged(StartKind::Found).await["authenticator"], "PasswordAuthenticator");
    }
}

#[tokio::test]
async fn missing_certificates_and_keystores_are_named() {
    let base = "client_encryption_options: { enabled: true, keystore: /none/client.jks }\n\
                server_encryption_options: { internode_encryption: all, keystore: /none/a, truststore: /none/b }";
    let refusal = Pod::with(base).refusal().await;
    for name in ["--tls-secret", "client_encryption_options.keystore `/none/client.jks`", "truststore `/none/b`"] {
        assert!(refusal.contains(name), "{name}: {refusal}");
    }
}

#[test]
fn tls_of_one_source_is_not_weakened_by_another() {
    let render = |settings: &Settings, base: &str| -> Value {
        let base = Base::parse("cassandra.yaml", base).expect("YAML");
        let file = yaml::render(settings, &base, &StartContext::example(StartKind::Found, &[])).expect("renders");
        serde_saphyr::from_str(&file).expect("YAML")
    };
    let on = "client_encryption_options: { enabled: true, optional: true, keystore: k }\n\
              server_encryption_options: { internode_encryption: dc, keystore: k, protocol: TLSv1.3 }";
    let mut settings = Pod::with("").overriding("client_encryption_options: { cipher_suites: [a] }").settings;
    let client = json!({ "enabled": true, "optional": true, "keystore": "k", "cipher_suites": ["a"] });
    assert_eq!(render(&settings, on)["client_encryption_options"], client);

    settings.overrides = None;
    settings.tls.client = Some(ClientTls { secret: "/c".into(), optional: false, require_client_certificate: true });
    settings.tls.internode = Some(InternodeTls { secret: "/i".into(), plain_text: PlainText::Refused });
    let file = render(&settings, on);
    let client = json!({ "enabled": true, "optional": false, "keystore": "k", "require_client_auth": true });
    assert_eq!(file["client_encryption_options"], client);
    let internode = &file["server_encryption_options"];
    assert_eq!([&internode["internode_encryption"], &internode["protocol"]], ["all", "TLSv1.3"]);
    assert_eq!(
        render(&settings, "client_encryption_options: { keystore: k }")["client_encryption_options"]["enabled"],
        true
    );

    let stock = Base::parse("cassandra.yaml", STOCK).expect("YAML");
    assert!(!yaml::seen_to(&Pod::with("").settings, &stock).expect("readable").internode_by_user);
}

const OTHER_LAYOUT: &str = "num_tokens: 4\nstorage_compatibility_mode: NONE\nsstable: { selected_format: bti }\n";

#[tokio::test]
async fn new_cluster_takes_its_layout_from_the_file() {
    let pod = Pod::with(OTHER_LAYOUT);
    assert_eq!(pod.merged(StartKind::Found).await["num_tokens"], 4);
    pod.write("volume/data/x.db", "");
    let file = pod.merged(StartKind::Return).await;
    assert_eq!((&file["num_tokens"], &file["storage_compatibility_mode"]), (&json!(4), &json!("NONE")));
}

#[tokio::test]
async fn existing_data_keeps_its_layout_until_the_file_agrees() {
    let pod = Pod::with(OTHER_LAYOUT);
    pod.write("volume/data/x.db", "");
    for _ in 0..2 {
        let file = pod.merged(StartKind::Return).await;
        assert_eq!(file["num_tokens"], 16);
        assert_eq!((file.get("storage_compatibility_mode"), file.get("sstable")), (None, None));
    }
    pod.write("conf/cassandra.yaml", STOCK);
    pod.merged(StartKind::Return).await;
    pod.write("conf/cassandra.yaml", "storage_compatibility_mode: UPGRADING");
    assert_eq!(pod.merged(StartKind::Return).await["storage_compatibility_mode"], "UPGRADING");
}

#[tokio::test]
async fn joiner_does_not_guess_the_clusters_layout() {
    let refusal = Pod::with(OTHER_LAYOUT).text(StartKind::Join).await.expect_err("no member answers");
    assert!(refusal.contains("num_tokens and storage_compatibility_mode"), "{refusal}");
}

#[tokio::test]
async fn password_in_a_variable_stops_only_a_new_cluster() {
    /// A container with this variable.
    struct With(&'static str);

    impl ToolRunner for With {
        fn run<'a>(&'a self, program: &'a Program, within: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
            let argv = [vec!["env".to_owned(), self.0.to_owned()], program.argv.clone()].concat();
            Box::pin(async move { Shell.run(&Program { argv, env: program.env.clone() }, within).await })
        }
    }

    let pod = Pod::with("num_tokens: 16\n");
    for (variable, kind, starts) in [
        ("CASSANDRA_PASSWORD=hunter2", StartKind::Found, false),
        ("JVM_EXTRA_OPTS=-Da=b -Dcassandra.settings.authenticator=PasswordAuthenticator", StartKind::Found, false),
        ("CASSANDRA_PASSWORD=hunter2", StartKind::Return, true),
        ("CASSANDRA_AUTHENTICATOR=AllowAllAuthenticator", StartKind::Found, true),
    ] {
        let result = super::check_requests(&pod.settings, &StartContext::example(kind, &[]), &With(variable)).await;
        assert_eq!(result.is_ok(), starts, "{variable}: {result:?}");
    }
}
