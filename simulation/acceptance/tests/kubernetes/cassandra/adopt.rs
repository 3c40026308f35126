//! A Cassandra that ran without pilots: taken over by `pilot inject`, as docs/databases/cassandra/adopt.md tells it, and given back.

use super::manifest::ROLLOUT_SETTLE;
use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use super::typed::IMAGE;
use super::watch::SET;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

impl Story {
    /// As many have it: the official image with its entry point, settings as variables, one claim for all data.
    pub(crate) fn plain(&self) -> [Value; 2] {
        let labels = json!({ "app.kubernetes.io/name": SET });
        let variable = |name: &str, value: &str| json!({ "name": name, "value": value });
        let service = json!({
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": { "name": SET },
            "spec": {
                "clusterIP": "None",
                "publishNotReadyAddresses": true,
                "selector": labels,
                "ports": [{ "name": "cql", "port": 9042 }],
            },
        });
        let set = json!({
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": { "name": SET },
            "spec": {
                "serviceName": SET,
                "replicas": 3,
                // The others see a node up some seconds after it is ready: without this a roll may cost the quorum for as long.
                "minReadySeconds": 20,
                "selector": { "matchLabels": labels },
                "template": {
                    "metadata": { "labels": labels },
                    "spec": {
                        "securityContext": {
                            "runAsUser": 999,
                            "runAsGroup": 999,
                            "runAsNonRoot": true,
                            "fsGroup": 999,
                            "seccompProfile": { "type": "RuntimeDefault" },
                        },
                        "terminationGracePeriodSeconds": 60,
                        "containers": [{
                            "name": "database",
                            "image": self.images.cassandra,
                            "imagePullPolicy": "IfNotPresent",
                            "env": [
                                variable("CASSANDRA_CLUSTER_NAME", "Orders of the shop"),
                                variable("CASSANDRA_SEEDS", "cassandra-0.cassandra"),
                                variable("CASSANDRA_ENDPOINT_SNITCH", "GossipingPropertyFileSnitch"),
                                variable("CASSANDRA_DC", "eu-west"),
                                variable("CASSANDRA_RACK", "r7"),
                                variable("CASSANDRA_NUM_TOKENS", "8"),
                                variable("MAX_HEAP_SIZE", "256M"),
                                variable(
                                    "JVM_EXTRA_OPTS",
                                    "-XX:-UseG1GC -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-AlwaysPreTouch \
                                     -Dcassandra.ring_delay_ms=6000 -Dcassandra.superuser_setup_delay_ms=0 \
                                     -Dcassandra.skip_wait_for_gossip_to_settle=0 -Dcassandra.broadcast_interval_ms=1000",
                                ),
                            ],
                            "ports": [{ "name": "cql", "containerPort": 9042 }],
                            "readinessProbe": { "tcpSocket": { "port": "cql" }, "periodSeconds": 2 },
                            "resources": {
                                "requests": { "cpu": "100m", "memory": "512Mi" },
                                "limits": { "memory": "1Gi" },
                            },
                            "securityContext": {
                                "allowPrivilegeEscalation": false,
                                "readOnlyRootFilesystem": true,
                                "capabilities": { "drop": ["ALL"] },
                            },
                            "volumeMounts": [
                                { "name": "data", "mountPath": "/var/lib/cassandra" },
                                { "name": "tmp", "mountPath": "/tmp" },
                            ],
                        }],
                        "volumes": [{ "name": "tmp", "emptyDir": {} }],
                    },
                },
                "volumeClaimTemplates": [{
                    "metadata": { "name": "data" },
                    "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
                }],
            },
        });
        [service, set]
    }

    /// Who is where, by the ring as the first member sees it: addresses are the pods' own.
    async fn hosts(&self) -> Result<BTreeMap<String, String>, String> {
        let text = self.cluster.exec(&format!("{SET}-0"), "database", &["nodetool", "status"])?;
        let seen = self.watcher.until("the pods' addresses", PATIENCE, |seen| seen.mesh.api).await?;
        let host = |address: &str| {
            let line = text.lines().find(|line| line.split_whitespace().nth(1) == Some(address))?;
            line.split_whitespace().find(|word| word.len() == 36).map(str::to_owned)
        };
        seen.mesh
            .pods
            .iter()
            .map(|pod| {
                let found = host(&pod.address.to_string());
                found
                    .map(|id| (pod.name.clone(), id))
                    .ok_or_else(|| format!("{} is not in the ring:\n{text}", pod.name))
            })
            .collect()
    }

    /// Lets the set's own controller roll, and tells how many pods were away at once at most: gone, ending, or not ready yet.
    async fn rolled(&self, what: &str, members: usize, pilots: bool) -> Result<usize, String> {
        let (mut at_once, mut came_up) = (0, BTreeSet::new());
        let is_ready = |pod: &Value| {
            let conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
            conditions.filter(|c| c["type"] == "Ready").any(|c| c["status"] == "True")
        };
        let has_pilot = |pod: &Value| {
            let containers = pod["spec"]["initContainers"].as_array().into_iter().flatten();
            containers.filter(|container| container["name"] == "pilot").count() == 1
        };
        // Those that are ready before anything was changed.
        for pod in self.watcher.now().pods.values().filter(|pod| is_ready(pod)) {
            came_up.insert(pod["metadata"]["uid"].to_string());
        }
        self.watcher
            .until(what, PATIENCE, |seen| {
                let ready = seen.pods.values().filter(|pod| is_ready(pod));
                came_up.extend(ready.map(|pod| pod["metadata"]["uid"].to_string()));
                // A probe that a busy machine answers late takes nobody away.
                let is_up = |pod: &&Value| {
                    came_up.contains(&pod["metadata"]["uid"].to_string())
                        && !pod["metadata"]["deletionTimestamp"].is_string()
                };
                let up = seen.pods.values().filter(is_up).count();
                if seen.mesh.api {
                    at_once = at_once.max(members.saturating_sub(up));
                }
                up == members && seen.pods.len() == members && seen.pods.values().all(|pod| has_pilot(pod) == pilots)
            })
            .await?;
        Ok(at_once)
    }

    /// Three nodes, and nobody of ours.
    pub(crate) async fn run_plain(&mut self) -> Outcome {
        let begun = Instant::now();
        for object in self.plain() {
            self.cluster.apply(&object)?;
        }
        self.rolled("three plain nodes", 3, false).await?;
        self.until_all_up(3).await?;
        self.evidence.step("a plain StatefulSet of three Cassandras", begun.elapsed(), None, "3 x UN, no pilot");
        Ok(Told::Shown)
    }

    /// A node that is ready has not been seen up by all others at once.
    async fn until_all_up(&self, members: usize) -> Result<(), String> {
        answered(async || Ok(self.nodetool_shows(members))).await
    }

    /// The set as it is in the cluster becomes this file, as the page advises where the file is lost.
    fn take_live(&self, file: &str) -> Result<(), String> {
        self.desk.put(file, &self.types("kubectl -n shop get -o yaml ", &[])?)
    }

    /// Failed calls to the API are told at this level: the story reads them.
    fn tell_more(&self, file: &str) -> Result<(), String> {
        let mut set: Value = serde_saphyr::from_str(&self.desk.read(file)?).map_err(|error| error.to_string())?;
        let containers = set.pointer_mut("/spec/template/spec/initContainers").and_then(Value::as_array_mut);
        let pilot = containers.into_iter().flatten().find(|container| container["name"] == "pilot");
        let env = pilot.and_then(|pilot| pilot["env"].as_array_mut()).ok_or("no pilot was injected")?;
        env.push(json!({ "name": "PILOT_LOG", "value": "info,agent::runtime=debug,scylla=warn" }));
        self.desk.put(file, &set.to_string())
    }

    /// Their rights, keys and policy.
    pub(crate) fn provide_for_pilots(&self) -> Result<(), String> {
        [
            "pilot rbac orders -n shop > ",
            "kubectl -n shop apply -f orders-rights.yaml",
            "kubectl -n shop create secret generic orders-mesh-keys ",
            "kubectl -n shop create configmap orders-policy ",
        ]
        .into_iter()
        .try_for_each(|begin| self.types(begin, &[]).map(drop))?;
        let preset = self.desk.read("policies/presets/balanced.yaml")?;
        let policy = preset.replace("settle: 30s", &format!("settle: {ROLLOUT_SETTLE}"));
        let patch = json!({ "data": { "policy.yaml": policy } }).to_string();
        self.cluster.kubectl(&["patch", "configmap", &format!("{SET}-policy"), "--type=merge", "-p", &patch]).map(drop)
    }

    /// The pilots come, and the three stay who they are.
    pub(crate) async fn adopt(&mut self) -> Outcome {
        let before = self.hosts().await?;
        let begun = Instant::now();
        self.take_live("docs/examples/orders.yaml")?;
        let inject = "pilot inject -f docs/examples/orders.yaml --adopt --image registry.example/pilot:0.5.0 --all --network-clients anybody > ";
        // The other objects are created by hand below.
        let only_set = ("--all", "--statefulset-only");
        self.types(inject, &[(IMAGE, &format!("{} --image-pull-policy IfNotPresent", self.images.pilot)), only_set])?;
        self.tell_more("orders-adopted.yaml")?;
        self.provide_for_pilots()?;
        self.types("kubectl -n shop apply -f orders-adopted.yaml", &[])?;
        let at_once = self.rolled("every pod with a pilot", 3, true).await?;
        let rolled = begun.elapsed();
        must(at_once <= 1, format!("{at_once} members were away at once"))?;
        let seen = self.watcher.until("three adopted members", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let record = seen.mesh.record.as_ref().ok_or("there is no record")?;
        let members: BTreeMap<String, String> =
            record.members.iter().map(|(name, member)| (name.to_string(), member.identity.to_string())).collect();
        must(members == before, format!("the record names {members:?}, and there were {before:?}"))?;
        must(record.retired.is_empty() && record.roster.len() == 3, format!("the record is {record:?}"))?;
        self.nodetool_shows(3)?;
        self.types("kubectl -n shop rollout status ", &[])?;
        must(!self.types("kubectl -n shop exec orders-2 ", &[])?.is_empty(), "`pilot why` tells nothing")?;
        let here = format!(":{}:", self.cluster.namespace);
        // It ends with 1 where the answer is no.
        let no = [("kubectl", "! kubectl"), (":shop:", &*here)];
        let may = self.types("kubectl -n shop auth can-i delete pods ", &no)?;
        must(may.starts_with("no"), format!("may a pilot delete pods? {may}"))?;
        self.evidence.step(
            "pilot inject --adopt, kubectl apply",
            begun.elapsed(),
            Some(rolled),
            "rolled by the set itself, one away at a time; recorded with the host ids they had; 3 x UN",
        );
        Ok(Told::Shown)
    }

    /// Afterwards it is the set's own again, which has to roll the pilots out.
    pub(crate) async fn hand_roll_over(&mut self) -> Outcome {
        self.types("kubectl -n shop patch statefulset orders -p ", &[])?;
        self.roll().await?;
        let own = json!({ "spec": { "updateStrategy": { "type": "RollingUpdate" } } });
        self.cluster.kubectl(&["patch", "statefulset", SET, "-p", &own.to_string()])?;
        Ok(Told::Shown)
    }

    /// With `OrderedReady`, the first pod must become ready alone before Kubernetes creates the second.
    pub(crate) async fn delete_all_ordered_pods(&mut self) -> Outcome {
        let (before, begun) = (self.hosts().await?, Instant::now());
        let clock = |story: &Self| story.writer.as_ref().map_or(Duration::ZERO, |writer| writer.elapsed());
        let from = clock(self).saturating_sub(Duration::from_secs(1));
        self.cluster.kubectl(&["delete", "pod", "-l", "statefulset.kubernetes.io/pod-name", "--grace-period=5"])?;
        self.rolled("three new pods", 3, true).await?;
        self.watcher.until("three members", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        self.until_all_up(3).await?;
        self.outages.push((from, clock(self)));
        let after = self.hosts().await?;
        must(after == before, format!("the members are {after:?}, and were {before:?}"))?;
        self.evidence.step("all pods deleted", begun.elapsed(), None, "they returned in order, with their host IDs");
        Ok(Told::Shown)
    }

    /// The pilots go, and all of them stay who they are.
    pub(crate) async fn give_back(&mut self) -> Outcome {
        let before = self.hosts().await?;
        let begun = Instant::now();
        // With the present size in it.
        self.take_live("orders-adopted.yaml")?;
        self.types("pilot inject -f orders-adopted.yaml --remove > ", &[])?;
        self.shell(&format!("kubectl -n {} apply -f orders-plain.yaml", self.cluster.namespace))?;
        let at_once = self.rolled("every pod without a pilot", before.len(), false).await?;
        must(at_once <= 1, format!("{at_once} members were away at once"))?;
        self.until_all_up(before.len()).await?;
        let after = self.hosts().await?;
        must(after == before, format!("the members are {after:?}, and were {before:?}"))?;
        self.evidence.step(
            "pilot inject --remove, kubectl apply",
            begun.elapsed(),
            None,
            format!(
                "rolled by the set itself, one away at a time; {} plain nodes with the same host ids",
                before.len()
            ),
        );
        Ok(Told::Shown)
    }
}
