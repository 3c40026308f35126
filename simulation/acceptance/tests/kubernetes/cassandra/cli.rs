//! The quick start and the commands that use a kubeconfig, on a real Kubernetes. `.ci/with-kubernetes` sets it up.
//!
//! | Variable | Meaning |
//! | --- | --- |
//! | `KUBECONFIG` | A test cluster with two or more nodes. The test cordons them, and powers one off. |
//! | `PILOT_E2E_PILOT_BINARY` | The `pilot` to run on this machine. |
//! | `PILOT_E2E_PILOT_IMAGE`, `PILOT_E2E_CASSANDRA_IMAGE` | The images. |
//! | `PILOT_E2E_NODE_POWER` | A command that takes `off NODE` and `on NODE`. |

use serde_json::{Value, json};
use std::process::Command;
use std::time::{Duration, Instant};

pub(super) const NAME: &str = "cassandra-cli";
pub(super) const VARIABLES: [&str; 5] = [
    "KUBECONFIG",
    "PILOT_E2E_PILOT_BINARY",
    "PILOT_E2E_PILOT_IMAGE",
    "PILOT_E2E_CASSANDRA_IMAGE",
    "PILOT_E2E_NODE_POWER",
];
const ROWS: usize = 40;

pub(super) fn quick_start_cluster_is_inspected_and_its_dead_node_replaced() {
    let laptop = Laptop::open();
    quick_start(&laptop);
    inspect(&laptop);
    doctor(&laptop);
    plan(&laptop);
    replace_dead_node(&laptop);
}

/// Follows the installation page with a small heap and short ring delays. Only the fourth member lands on the node that will die.
fn quick_start(laptop: &Laptop) {
    let options = "-XX:-UseG1GC -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-AlwaysPreTouch -Dstore.password=hunter2 \
        -Dcassandra.ring_delay_ms=6000 -Dcassandra.skip_wait_for_gossip_to_settle=0 -Dcassandra.broadcast_interval_ms=1000";
    let values = json!({
        "secure": false,
        "followMembers": false,
        "spread": { "nodes": "preferred" },
        "heap": "256M",
        "jvmOptions": options.split(' ').collect::<Vec<_>>(),
        "settings": { "num_tokens": 1 },
        "resources": { "requests": { "cpu": "100m", "memory": "512Mi" }, "limits": { "memory": "2Gi" } },
    });
    let install = include_str!("../../../../../docs/databases/cassandra/install.md")
        .lines()
        .find(|line| line.starts_with("helm install orders ") && line.contains("members="));
    let images = "$PILOT_E2E_PILOT_IMAGE,image=$PILOT_E2E_CASSANDRA_IMAGE";
    let install = install.expect("the page installs the chart").replace("registry.example/pilot:0.5.0", images);
    laptop.run("kubectl version; kubectl get nodes; kubectl cordon $VICTIM");
    laptop.run(&format!("echo '{values}' | {install} -f -"));
    laptop.await_serving(3);
    laptop.run("kubectl -n shop get pods,pvc");
    laptop.expect("kubectl -n shop exec orders-0 -c pilot -- /pilot status", "orders-2");
    let rows: String = (0..ROWS).map(|id| format!("INSERT INTO store.items (id) VALUES ({id});")).collect();
    laptop.run(&cqlsh(&format!(
        "CREATE KEYSPACE store WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': 3}}; \
         CREATE TABLE store.items (id int PRIMARY KEY); CONSISTENCY QUORUM; {rows}"
    )));
    laptop.run("kubectl cordon $OTHERS; kubectl uncordon $VICTIM");
    laptop.run("kubectl -n shop scale statefulset orders --replicas=4");
    laptop.await_serving(4);
    laptop.run("kubectl uncordon $OTHERS");
}

fn inspect(laptop: &Laptop) {
    laptop.expect("pilot status -n shop orders", "orders-3");
    let state = laptop.await_serving(4);
    assert_eq!(state["self"]["name"], state["coordinator"]["pilot"], "the coordinator answers");
    laptop.expect("pilot why -n shop orders --last 100", "JoinByGrant");
    laptop.expect("pilot why -n shop orders-3", "orders-3 now: serving");
    laptop.run("kubectl -n shop exec orders-0 -c pilot -- /pilot why -n 5");
    laptop.expect("! pilot status -n shop payments", "its clusters are orders");

    // A user with no more than the documented permissions.
    laptop.run(
        "kubectl config view --raw --minify --flatten > $READER
         kubectl -n shop create serviceaccount reader
         kubectl --kubeconfig $READER config set-credentials reader --token $(kubectl -n shop create token reader)
         kubectl --kubeconfig $READER config set-context --current --user reader
         kubectl -n shop create rolebinding view --clusterrole view --serviceaccount $NAMESPACE:reader",
    );
    laptop.await_text("pilot status -n shop --kubeconfig $READER", "permission to get pods/proxy");
    laptop.run(
        "kubectl -n shop create role proxy --verb get --resource pods/proxy
         kubectl -n shop create rolebinding proxy --role proxy --serviceaccount $NAMESPACE:reader",
    );
    laptop.await_text("pilot status -n shop --kubeconfig $READER", "serving");
}

fn doctor(laptop: &Laptop) {
    laptop.expect("pilot doctor -n shop orders", "has all that the pilots need");
    laptop.expect("pilot doctor -n shop orders --kubeconfig $READER | grep permissions", "skipped");
    laptop.run(
        r#"kubectl -n shop patch service orders-members -p '{"spec": {"publishNotReadyAddresses": false}}'
           kubectl -n shop get role orders-pilot -o yaml | sed s,pods/eviction,pods/other, | kubectl replace -f -"#,
    );
    laptop.await_text("pilot doctor -n shop", "may not create pods/eviction:");
    laptop.expect("! pilot doctor -n shop", "Service orders-members lists only ready pods");
    laptop.run(
        r#"kubectl -n shop patch service orders-members -p '{"spec": {"publishNotReadyAddresses": true}}'
           kubectl -n shop get role orders-pilot -o yaml | sed s,pods/other,pods/eviction, | kubectl replace -f -"#,
    );
    let files = laptop.run("pilot doctor -n shop orders --bundle $BUNDLE; tar -tf $BUNDLE");
    assert!(files.contains("orders-3/pilot.log") && !files.contains(".error"));
    let bundle = laptop.attempt("tar -xOf $BUNDLE").1;
    let key = laptop.attempt("kubectl -n shop get secret orders-mesh-keys -o jsonpath='{.data.first}' | base64 -d").1;
    assert!(bundle.contains("pilot started") && !bundle.contains(key.trim()) && !bundle.contains("hunter2"));
}

fn plan(laptop: &Laptop) {
    laptop.expect("pilot plan -n shop orders --members 3", "decommission orders-3");
    laptop.expect("! pilot plan -n shop orders --members 2 --kubeconfig $READER", "(ReplicasKeepHomes)");
    let manifest = "helm get manifest orders -n shop";
    laptop.expect(&format!("{manifest} | pilot plan -n shop orders -f -"), "0 database restarts");
    laptop.expect(&format!("{manifest} | sed s/512Mi/600Mi/ | pilot plan -n shop orders -f -"), "4 database restarts");
    laptop.expect("pilot plan -n shop orders", "0 database restarts");

    let page = include_str!("../../../../../docs/tasks/autoscale.md");
    let policy = page.split("```").filter_map(|block| block.strip_prefix("yaml")).last().expect("an example policy");
    let replay = format!(
        "cd {}; echo '{policy}' > orders.yaml
         export -f pilot; timeout 10 bash -c 'pilot status -n shop orders --watch -o json > orders.jsonl' || true
         pilot policy test orders.yaml orders.jsonl",
        laptop.home.path().display()
    );
    // A member that has just joined has no request rate yet.
    laptop.await_text(&replay, "reads.perSecond.sum = 0");
    let of_cluster = format!("cd {}; pilot policy test orders.yaml -n shop orders", laptop.home.path().display());
    laptop.await_text(&of_cluster, "disk.hoursUntilFull.min = ");

    // The API server's field managers decide whether a rule may scale.
    let rule = "{name: more, when: cluster.members > 0, add: 1}";
    let with_rule = format!(
        "echo '{{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: t}}, spec: {{scale: {{rules: [{rule}]}}}}}}' \
         | pilot plan -n shop orders --policy -"
    );
    laptop.await_text(&with_rule, "add orders-4");
    laptop.run(
        "echo '{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: orders}, spec: {replicas: 4}}' | sed '1i ---' \
         | kubectl -n shop apply --server-side --field-manager gitops -f -",
    );
    laptop.await_text(&with_rule, "the field manager \"gitops\" sets the size");
}

fn replace_dead_node(laptop: &Laptop) {
    let host_id = || laptop.await_serving(4)["members"][3]["database"]["identity"].clone();
    let claims = || laptop.run("kubectl -n shop get pvc -o jsonpath='{..uid} {..deletionTimestamp}'");
    let (old_id, old_claims) = (host_id(), claims());
    laptop.expect("! pilot replace -n shop orders-3 --yes", "is serving");

    laptop.run("eval $PILOT_E2E_NODE_POWER off $VICTIM");
    laptop.await_text("pilot replace -n shop orders-3 --dry-run", "Force-delete pod orders-3");
    laptop.expect("pilot status -n shop orders", "needs you: the pilot of orders-3 is unreachable");
    laptop.expect("! pilot replace -n shop orders-3 < /dev/null", "not confirmed");
    laptop.expect("! echo orders-2 | pilot replace -n shop orders-3", "not confirmed");
    laptop.expect("! pilot replace -n shop orders-3 --yes --kubeconfig $READER", "forbidden");
    assert_eq!(claims(), old_claims, "no PVC is deleted without confirmation");

    // The first run gives up after the deletions, and the second continues.
    laptop.expect("! echo orders-3 | pilot replace -n shop orders-3 --timeout 1ms", "deleted pods/orders-3");
    laptop.await_text("pilot status -n shop orders", "approval     pilot approve -n ");
    laptop.expect("pilot why -n shop orders-3", "rule    ReplaceByApproval");
    laptop.expect("pilot replace -n shop orders-3 --yes", "-repair-and-replace-orders-3");
    laptop.await_text("pilot status -n shop orders", "%, about ");
    assert_ne!(host_id(), old_id);
    let ring = laptop.run("kubectl -n shop exec orders-0 -c database -- nodetool status");
    assert!(!ring.contains(old_id.as_str().expect("a host ID")), "{ring}");
    laptop.await_text(&cqlsh("CONSISTENCY ALL; SELECT id FROM store.items;"), &format!("({ROWS} rows)"));
}

fn cqlsh(statements: &str) -> String {
    format!(
        "kubectl -n shop exec orders-0 -c database -- cqlsh orders --connect-timeout 60 --request-timeout 60 \
         -e \"{statements}\""
    )
}

/// A shell outside the cluster, in which `-n shop` stands for the test's namespace.
struct Laptop {
    home: tempfile::TempDir,
    victim: String,
    others: Vec<String>,
    started: Instant,
}

impl Laptop {
    fn open() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let mut laptop = Self { home, victim: String::new(), others: Vec::new(), started: Instant::now() };
        let ready = laptop.run("kubectl get nodes | awk '$2 == \"Ready\" { print $1 }'");
        laptop.others = ready.lines().map(str::to_owned).collect();
        assert!(laptop.others.len() > 1, "the test needs two nodes");
        let dns = laptop.run("kubectl -n kube-system get pods -o wide | grep dns");
        let spare = laptop.others.iter().rposition(|node| !dns.contains(&format!(" {node} ")));
        laptop.victim = laptop.others.remove(spare.unwrap_or(1));
        laptop
    }

    /// Returns whether the script succeeded, and all its output.
    fn attempt(&self, script: &str) -> (bool, String) {
        let script = script.replace("-n shop", "-n $NAMESPACE");
        let output = Command::new("bash")
            .args(["-ec", &format!("exec 2>&1; pilot() {{ \"$PILOT_E2E_PILOT_BINARY\" \"$@\"; }}\n{script}")])
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
            .env("NAMESPACE", format!("pilot-cli-{}", std::process::id()))
            .env("READER", self.home.path().join("reader"))
            .env("BUNDLE", self.home.path().join("support.tar"))
            .env("VICTIM", &self.victim)
            .env("OTHERS", self.others.join(" "))
            .output()
            .expect("bash starts");
        (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn run(&self, script: &str) -> String {
        let (succeeded, output) = self.attempt(script);
        println!("[{}s] $ {script:.160}\n{output}", self.started.elapsed().as_secs());
        assert!(succeeded, "the command failed");
        output
    }

    fn expect(&self, script: &str, text: &str) {
        assert!(self.run(script).contains(text), "the output lacks `{text}`");
    }

    fn poll<T>(&self, script: &str, accept: impl Fn(&str) -> Option<T>) -> T {
        let deadline = Instant::now() + Duration::from_secs(900);
        loop {
            let (_, output) = self.attempt(script);
            if let Some(accepted) = accept(&output) {
                return accepted;
            }
            assert!(Instant::now() < deadline, "gave up on `{script}`, which prints {output}");
            std::thread::sleep(Duration::from_secs(2));
        }
    }

    fn await_text(&self, script: &str, text: &str) {
        println!("$ {script}\n{}", self.poll(script, |output| output.contains(text).then(|| output.to_owned())));
    }

    fn await_serving(&self, count: usize) -> Value {
        self.poll("pilot status -n shop -o json", |output| {
            let state: Value = serde_json::from_str(output).ok()?;
            let serves = |member: &&Value| member["liveness"] == "live" && member["database"]["phase"] == "serving";
            let serving = state["members"].as_array()?.iter().filter(serves).count();
            (serving == count && state["operation"].is_null()).then_some(state)
        })
    }
}

impl Drop for Laptop {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.attempt("set +e; kubectl -n shop get pods; pilot status -n shop; pilot why -n shop").1);
        }
        let (_, output) = self.attempt(
            "set +e
             eval $PILOT_E2E_NODE_POWER on $VICTIM
             kubectl uncordon $VICTIM $OTHERS
             kubectl -n shop delete statefulset,pod --all --grace-period=1 --timeout=60s
             kubectl delete namespace $NAMESPACE --wait=false",
        );
        println!("{output}");
    }
}
