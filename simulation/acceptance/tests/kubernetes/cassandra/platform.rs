//! StatefulSets as users have them: an ordinary Service, IDs that the platform assigns, and other volume layouts.

use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use super::typed::IMAGE;
use super::watch::SET;
use crate::cluster::kubectl;
use serde_json::{Value, json};

const FILE: &str = "docs/examples/orders.yaml";
const INJECT: &str =
    "pilot inject -f docs/examples/orders.yaml --image registry.example/pilot:0.5.0 --all --follow-members | ";
/// The suite scales with kubectl, on few nodes, and its client has no login.
const AS_WRITTEN: &str = "--follow-members=false --secure=false --separate-nodes=false --network-clients anybody";
const UID: &str = "1000680000";
const COMMIT_LOG: &str = "/var/lib/cassandra/commitlog";

pub(crate) fn needs() -> Result<(), String> {
    let found = kubectl(&["get", "mutatingadmissionpolicies.v1.admissionregistration.k8s.io"], None);
    found.map(drop).map_err(|error| format!("needs MutatingAdmissionPolicy (Kubernetes 1.36): {error}"))
}

fn push(list: &mut Value, item: Value) {
    *list = list.as_array().into_iter().flatten().cloned().chain([item]).collect();
}

impl Story {
    /// A StatefulSet without pilots, and a headless Service that lists only ready pods.
    fn ordinary(&self, replicas: u32) -> [Value; 2] {
        let [mut service, mut set] = self.plain();
        service["spec"]["publishNotReadyAddresses"] = json!(false);
        set["spec"]["replicas"] = json!(replicas);
        [service, set]
    }

    fn in_database(&self, ordinal: u32, script: &str) -> Result<String, String> {
        self.cluster.exec(&format!("{SET}-{ordinal}"), "database", &["sh", "-ec", script])
    }

    fn run_cql(&self, statements: &str) -> Result<String, String> {
        self.in_database(0, &format!("HOME=/tmp cqlsh --connect-timeout 60 --request-timeout 60 -e \"{statements}\""))
    }

    pub(crate) fn field(&self, object: &str, path: &str) -> Result<String, String> {
        self.cluster.kubectl(&["get", object, "-o", &format!("jsonpath={{{path}}}")])
    }

    /// Gives each pod of the namespace an ID that no image knows, as OpenShift does. The policy is deleted with the namespace.
    async fn assign_ids(&self) -> Result<(), String> {
        let name = &self.cluster.namespace;
        let uid = self.field(&format!("namespace/{name}"), ".metadata.uid")?;
        let owner = json!({ "apiVersion": "v1", "kind": "Namespace", "name": name, "uid": uid });
        let ids = format!("Object.spec.securityContext{{runAsUser: {UID}, runAsGroup: 0, fsGroup: {UID}}}");
        let patch = json!({ "expression": format!("Object{{spec: Object.spec{{securityContext: {ids}}}}}") });
        let policy = json!({
            "matchConstraints": {
                "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": name } },
                "resourceRules": [{ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"] }],
            },
            "failurePolicy": "Fail",
            "reinvocationPolicy": "Never",
            "mutations": [{ "patchType": "ApplyConfiguration", "applyConfiguration": patch }],
        });
        for (suffix, spec) in [("", policy), ("Binding", json!({ "policyName": name }))] {
            self.cluster.apply(&json!({
                "apiVersion": "admissionregistration.k8s.io/v1",
                "kind": format!("MutatingAdmissionPolicy{suffix}"),
                "metadata": { "name": name, "ownerReferences": [owner] },
                "spec": spec,
            }))?;
        }
        let mut spec = self.plain()[1]["spec"]["template"]["spec"].take();
        spec["containers"][0]["volumeMounts"] = json!([]);
        let pod =
            json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "probe" }, "spec": spec }).to_string();
        let create = || kubectl(&["-n", name, "create", "--dry-run=server", "-o", "yaml", "-f", "-"], Some(&pod));
        answered(async || Ok(create().and_then(|pod| must(pod.contains(UID), "the policy assigns no ID")))).await
    }

    fn inject_all(&self, flags: &str) -> Result<String, String> {
        self.types(INJECT, &[(IMAGE, &format!("{} {flags}", self.images.pilot)), ("--follow-members", AS_WRITTEN)])
    }

    pub(crate) async fn inject_with_one_command(&mut self) -> Outcome {
        self.assign_ids().await?;
        let [service, mut set] = self.ordinary(2);
        let claims = &mut set["spec"]["volumeClaimTemplates"];
        let claim = json!({ "metadata": { "name": "log" }, "spec": claims[0]["spec"] });
        push(claims, claim);
        let pod = &mut set["spec"]["template"]["spec"];
        pod["securityContext"] = json!({});
        let database = &mut pod["containers"][0];
        database["securityContext"]["runAsNonRoot"] = json!(true);
        database["securityContext"]["seccompProfile"] = json!({ "type": "RuntimeDefault" });
        push(&mut database["volumeMounts"], json!({ "name": "log", "mountPath": COMMIT_LOG }));
        // They choose a collector without turning the image's off.
        let options = database["env"][7]["value"].as_str().ok_or("no JVM options")?.replace("-XX:-UseG1GC ", "");
        let data = json!({
            "CASSANDRA_CLUSTER_NAME": "Shop", "CASSANDRA_DC": "eu-west", "ROW": "7", "MAX_HEAP_SIZE": "256M", "JVM_OPTS": options,
        });
        self.cluster
            .apply(&json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "env" }, "data": data }))?;
        database["envFrom"] = json!([{ "configMapRef": { "name": "env" } }]);
        database["env"] = json!([{ "name": "CASSANDRA_RACK", "value": "row-$(ROW)" }]);
        let leftover = json!({
            "name": "leftover",
            "image": database["image"],
            "command": ["sh", "-c", format!("[ -d {COMMIT_LOG}/retired ] || seq 999 > {COMMIT_LOG}/CommitLog-7-1.log")],
            "securityContext": database["securityContext"],
            "volumeMounts": database["volumeMounts"],
        });
        pod["initContainers"] = json!([leftover]);
        self.desk.put(FILE, &format!("{service}\n---\n{set}"))?;
        self.inject_all("--platform-ids")?;
        self.watcher.until("two members", PATIENCE, |seen| seen.mesh.is_settled(2)).await?;
        let lists_unready = self.field(&format!("service/{SET}"), ".spec.publishNotReadyAddresses")?;
        must(lists_unready.is_empty(), "the user's Service was changed")?;
        Ok(Told::Shown)
    }

    pub(crate) async fn template_keeps_its_meaning(&mut self) -> Outcome {
        let names = self.run_cql("SELECT cluster_name, data_center, rack FROM system.local")?;
        must(["Shop-", "eu-west", "row-7"].iter().all(|name| names.contains(name)), format!("the names are {names}"))?;
        for ordinal in 0..2 {
            let ids = self.in_database(ordinal, "stat -c %u /var/lib/cassandra/data/system; id -g")?;
            must(ids == format!("{UID}\n0"), format!("Cassandra's user and group are {ids}"))?;
            self.in_database(
                ordinal,
                &format!("cd {COMMIT_LOG}; mountpoint .; ls CommitLog-*.log retired/CommitLog-7-1.log"),
            )?;
        }
        Ok(Told::Shown)
    }

    pub(crate) async fn inject_again(&mut self) -> Outcome {
        let state = || {
            let key = self.field(&format!("secret/{SET}-mesh-keys"), ".data")?;
            Ok::<_, String>((key, self.field(&format!("statefulset/{SET}"), ".status.updateRevision")?))
        };
        let before = state()?;
        self.cluster.kubectl(&["delete", "jobs", "--all"])?;
        self.inject_all("--platform-ids")?;
        self.cluster.kubectl(&["wait", "--for=condition=Complete", "jobs", "--all", "--timeout=120s"])?;
        must(state()? == before, "the mesh key or the pod template has changed")?;
        Ok(Told::Shown)
    }

    pub(crate) async fn adopt_data_directory(&mut self) -> Outcome {
        let [service, mut set] = self.ordinary(1);
        set["spec"]["minReadySeconds"] = json!(0);
        let database = &mut set["spec"]["template"]["spec"]["containers"][0];
        database["volumeMounts"][0]["mountPath"] = json!("/var/lib/cassandra/data");
        database["securityContext"]["readOnlyRootFilesystem"] = json!(false);
        database["env"][1] =
            json!({ "name": "CASSANDRA_SEEDS", "valueFrom": { "fieldRef": { "fieldPath": "status.podIP" } } });
        self.desk.put(FILE, &format!("{service}\n---\n{set}"))?;
        self.cluster.apply(&set)?;
        self.cluster.kubectl(&["rollout", "status", &format!("statefulset/{SET}"), "--timeout=300s"])?;
        self.run_cql(
            "CREATE KEYSPACE pilot WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}; \
             CREATE TABLE pilot.items (name text PRIMARY KEY); INSERT INTO pilot.items (name) VALUES ('kettle')",
        )?;
        self.in_database(0, "nodetool flush")?;
        self.inject_all("--adopt")?;
        self.watcher.until("the adoption", PATIENCE, |seen| seen.mesh.is_settled(1)).await?;
        // This row is only in the commit log, and a saved cache below the data directory would block the start.
        self.run_cql("INSERT INTO pilot.items (name) VALUES ('teapot')")?;
        self.in_database(
            0,
            "cd /var/lib/cassandra; ls data/.pilotmesh/commitlog/*.log; touch saved_caches/RowCache-a.db",
        )?;
        self.in_database(0, "kill -KILL $(pgrep -x java)")?;
        self.watcher.until("the crash", PATIENCE, |seen| !seen.mesh.is_settled(1)).await?;
        self.watcher.until("the restart", PATIENCE, |seen| seen.mesh.is_settled(1)).await?;
        let rows = self.run_cql("SELECT name FROM pilot.items")?;
        must(rows.contains("kettle") && rows.contains("teapot"), format!("the rows are {rows}"))?;
        Ok(Told::Shown)
    }
}
