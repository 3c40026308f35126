//! The manual's backup and restore commands on a real Kubernetes, with passwords and an encrypted backup on a PVC.
//!
//! `.ci/with-kubernetes` sets it up. All pods run on one node, so that they can share any StorageClass's volume.

use serde_json::{Value, json};
use std::process::Command;

pub(super) const NAME: &str = "cassandra-backup";
pub(super) const VARIABLES: [&str; 4] =
    ["KUBECONFIG", "PILOT_E2E_PILOT_BINARY", "PILOT_E2E_PILOT_IMAGE", "PILOT_E2E_CASSANDRA_IMAGE"];
/// Cassandra's page comes first, because the shared pages restore a PostgreSQL database with the same flags.
const PAGES: [&str; 3] = [
    include_str!("../../../../../docs/databases/cassandra/backup-restore.md"),
    include_str!("../../../../../docs/tasks/backup.md"),
    include_str!("../../../../../docs/tasks/restore.md"),
];
const FUNCTIONS: &str = r#"
pilot() { timeout 900 "$PILOT_E2E_PILOT_BINARY" "$@"; }
retry() { until "$@" 2>/dev/null; do [ $SECONDS -lt 600 ] || { "$@"; return; }; sleep 5; done; }
cql() {
  password=$(kubectl -n shop get secret admin -o jsonpath={.data.password} | base64 -d)
  kubectl -n shop exec orders-0 -c database -- cqlsh orders -u admin -p "$password" --connect-timeout 60 --request-timeout 60 -e "$1"
}
"#;
const DESTROY: &str =
    "kubectl -n shop delete statefulset orders --cascade=orphan; kubectl -n shop delete pod --all --grace-period=1
    helm uninstall orders -n shop; kubectl -n shop delete pvc -l '!keep'; kubectl -n shop delete configmap,lease --all
    kubectl -n shop delete secret admin pilot";

/// Runs a script, with the test's namespace in the place of `shop`.
fn attempt(script: &str) -> Option<String> {
    println!("$ {script:.140}");
    let script = format!("{FUNCTIONS}{script}").replace("shop", &format!("pilot-backup-{}", std::process::id()));
    let mut bash = Command::new("bash");
    bash.args(["-ec", &script]).current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    let output = bash.stderr(std::process::Stdio::inherit()).output().ok()?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    println!("{printed:.2000}");
    output.status.success().then_some(printed)
}

fn run(script: &str) -> String {
    attempt(script).expect("the command succeeds")
}

fn documented(begin: &str) -> String {
    run(PAGES.iter().flat_map(|page| page.lines()).map(str::trim).find(|line| line.starts_with(begin)).expect(begin))
}

fn install(members: u32, restore_from: Option<Value>) {
    let options = "-XX:TieredStopAtLevel=1 -XX:-AlwaysPreTouch -Dcassandra.ring_delay_ms=6000 \
        -Dcassandra.superuser_setup_delay_ms=0 -Dcassandra.skip_wait_for_gossip_to_settle=0";
    let node = run(r"kubectl get nodes -o 'jsonpath={.items[0].metadata.labels.kubernetes\.io/hostname}'");
    let mut values = json!({
        "members": members,
        "heap": "256M",
        "jvmOptions": options.split(' ').collect::<Vec<_>>(),
        "storage": { "size": "1Gi" },
        "resources": { "requests": { "cpu": "100m", "memory": "512Mi" }, "limits": { "memory": "1Gi" } },
        "pod": { "nodeSelector": { "kubernetes.io/hostname": node } },
        "database": "cassandra",
        "secure": false,
        "followMembers": false,
        "spread": { "nodes": "preferred" },
        "authentication": { "secret": "pilot", "superuser": "admin" },
        "backup": { "destination": "file:///backups", "claim": "backups", "encryptionSecret": "orders-backup-keys" },
    });
    if let Some(source) = restore_from {
        values["restoreFrom"] = source;
    }
    run("for user in admin pilot; do
           kubectl -n shop create secret generic $user --from-literal=username=$user --from-literal=password=p$RANDOM$RANDOM
         done");
    let images = "image=$PILOT_E2E_CASSANDRA_IMAGE,pilot.image=$PILOT_E2E_PILOT_IMAGE";
    run(&format!("echo '{values}' | helm install orders bootstrap/chart -n shop -f - --set {images} >/dev/null"));
    run("retry pilot backup list -n shop orders");
}

fn expect_the_backed_up_rows() {
    assert!(run("retry cql 'SELECT id FROM store.items' | tail -3").contains("(99 rows)"));
}

struct Namespace;

impl Drop for Namespace {
    fn drop(&mut self) {
        if std::thread::panicking() {
            attempt(
                "set +e; kubectl -n shop get pods; pilot why -n shop orders; kubectl -n shop logs orders-0 -c pilot --tail 30 >&2",
            );
        }
        attempt(&format!("set +e; {DESTROY}; kubectl delete namespace shop --wait=false"));
    }
}

pub(super) fn destroyed_cluster_comes_back_from_its_backup() {
    let _namespace = Namespace;
    let claim = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": { "name": "backups", "labels": { "keep": "true" } },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    run("kubectl create namespace shop; kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted");
    run(&format!("echo '{claim}' | kubectl -n shop create -f -"));
    documented("kubectl -n shop create secret generic orders-backup-keys ");
    install(1, None);
    let rows: String = (0..100).map(|id| format!("INSERT INTO store.items (id) VALUES ({id});")).collect();
    run("retry kubectl -n shop wait pod/orders-0 --for=condition=Ready; retry cql 'LIST ROLES'");
    run(&format!(
        "cql \"CREATE KEYSPACE store WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': 1}}; \
         CREATE TABLE store.items (id int PRIMARY KEY); {rows} DELETE FROM store.items WHERE id = 7;\""
    ));
    for command in ["pilot backup create ", "pilot backup verify ", "pilot backup list "] {
        documented(command);
    }

    run("cql 'DROP TABLE store.items'");
    documented("pilot restore -n shop orders latest --only ");
    expect_the_backed_up_rows();

    run("cql 'DELETE FROM store.items WHERE id = 8'");
    documented("pilot restore -n shop orders latest --as ");
    assert!(run("cql 'SELECT id FROM store.items_before WHERE id = 8'").contains("(1 rows)"));
    let pending = documented("pilot restore -n shop orders latest --replace");
    assert!(pending.contains("pilot approve"));
    run(pending.split_once("then run:").expect("the next commands").1);
    expect_the_backed_up_rows();

    run(DESTROY);
    install(2, Some(json!({ "cluster": "orders" })));
    documented("pilot backup wait ");
    expect_the_backed_up_rows();
}
