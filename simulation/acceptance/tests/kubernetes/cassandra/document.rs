//! A cluster whose document is an object of the Kubernetes API.

use super::manifest::small;
use super::story::{Outcome, PATIENCE, Story, Told, answered, must, uid};
use super::watch::{SET, Seen};
use crate::cluster::kubectl;
use bootstrap::pod::ZONE;
use policies::policy::API_VERSION;
use policies::world::Kept;
use protocol::database::DatabasePhase;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// As `kubectl` takes it.
const KIND: &str = "cassandracluster";

/// Where a document is.
#[derive(Clone, Copy)]
struct At<'a> {
    namespace: &'a str,
    name: &'a str,
    kept: Kept,
}

/// A condition of a status; null where it has none of this type.
fn condition<'a>(status: &'a Value, kind: &str) -> &'a Value {
    status["conditions"].as_array().into_iter().flatten().find(|one| one["type"] == kind).unwrap_or(&Value::Null)
}

fn message<'a>(status: &'a Value, kind: &str) -> &'a str {
    condition(status, kind)["message"].as_str().unwrap_or_default()
}

impl Story {
    /// That of the story's cluster.
    fn own(&self) -> At<'_> {
        At { namespace: &self.cluster.namespace, name: SET, kept: Kept::Object }
    }

    /// As a person would write it, with little memory and short waits of the database.
    fn document(&self, name: &str, members: usize) -> String {
        let mut spec = small(&self.images, members);
        if self.zones().is_ok_and(|zones| !zones.is_empty()) {
            spec["spread"]["racks"] = json!("zones");
        }
        spec["policy"]["scale"] = json!({ "bounds": { "min": members.min(3) } });
        let metadata = json!({ "name": name });
        json!({ "apiVersion": API_VERSION, "kind": "CassandraCluster", "metadata": metadata, "spec": spec }).to_string()
    }

    /// The zone of each node; none where not all nodes have one.
    pub(crate) fn zones(&self) -> Result<BTreeMap<String, String>, String> {
        let nodes: Value =
            serde_json::from_str(&kubectl(&["get", "nodes", "-o", "json"], None)?).map_err(|e| e.to_string())?;
        let zone = |node: &Value| {
            let zone = node["metadata"]["labels"][ZONE].as_str()?;
            Some((node["metadata"]["name"].as_str()?.to_owned(), zone.to_owned()))
        };
        Ok(nodes["items"].as_array().into_iter().flatten().map(zone).collect::<Option<_>>().unwrap_or_default())
    }

    /// The rack of a member, as its database has it.
    pub(crate) fn rack_of(&self, pod: &str) -> Result<String, String> {
        let info = self.cluster.exec(pod, "database", &["nodetool", "info"])?;
        let rack = info.lines().find_map(|line| line.strip_prefix("Rack")?.split_once(':'));
        rack.map(|(_, rack)| rack.trim().to_owned()).ok_or(format!("nodetool info tells no rack: {info}"))
    }

    /// Each member is in the rack of its node's zone, as its database has it.
    pub(crate) async fn racks_are_zones(&mut self) -> Outcome {
        let zones = self.zones()?;
        if zones.is_empty() {
            return Ok(Told::NotShown(format!("needs nodes with the label {ZONE}")));
        }
        let pods = self.cluster.kubectl(&["get", "pods", "-o", "json"])?;
        let pods: Value = serde_json::from_str(&pods).map_err(|error| error.to_string())?;
        let mut shown = Vec::new();
        for pod in pods["items"].as_array().into_iter().flatten() {
            let of = |pointer: &str| pod.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
            let (name, zone) = (of("/metadata/name"), zones.get(of("/spec/nodeName")).cloned().unwrap_or_default());
            let rack = self.rack_of(name)?;
            must(rack == zone, format!("{name} runs in zone {zone}, and its database in rack {rack:?}"))?;
            shown.push(format!("{name} in {zone}"));
        }
        self.evidence.fact("nodetool info tells each zone as a rack", shown.join(", "), shown.len() == 3);
        Ok(Told::Shown)
    }

    /// The document and all that is made of it.
    fn render_document(&self, at: At<'_>, members: usize) -> Result<(), String> {
        self.desk.put("docs/examples/orders-cluster.yaml", &self.document(at.name, members))?;
        let begin = match at.kept {
            Kept::Object => "pilot render --document -f docs/examples/orders-cluster.yaml ",
            Kept::ConfigMap => "pilot render --document=config-map -f docs/examples/orders-cluster.yaml ",
        };
        let (own, there) = (format!("-n {} ", self.cluster.namespace), format!("-n {} ", at.namespace));
        self.types(begin, &[(&own, &there)]).map(drop)
    }

    /// That, with keys of the cluster's own.
    fn apply_document(&self, at: At<'_>, members: usize) -> Result<(), String> {
        let secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": format!("{}-mesh-keys", at.name) },
            "stringData": { "first": format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>()) },
        });
        kubectl(&["--namespace", at.namespace, "apply", "-f", "-"], Some(&secret.to_string()))?;
        self.render_document(at, members)
    }

    /// `pilot crd` into `kubectl apply`.
    pub(crate) fn bring_kinds(&self) -> Result<(), String> {
        let kinds = ["crd/cassandraclusters.pilotmesh.io", "crd/pilots.pilotmesh.io"];
        let install = || {
            self.types("pilot crd | kubectl apply ", &[])?;
            kubectl(&["wait", "--for=condition=Established", kinds[0], kinds[1], "--timeout=60s"], None).map(drop)
        };
        // A line that runs beside this one may be creating them at the same moment.
        install().or_else(|_| install())
    }

    /// That, then `pilot render --document` into `kubectl apply`.
    pub(crate) async fn form_by_document(&mut self) -> Outcome {
        let begun = Instant::now();
        self.bring_kinds()?;
        self.apply_document(self.own(), 3)?;
        self.formed("pilot crd, pilot render --document, kubectl apply", begun).await?;
        self.objects_tell().await?;
        Ok(Told::Shown)
    }

    /// `kubectl get cassandraclusters,pilots` says how three members stand.
    pub(crate) async fn objects_tell(&mut self) -> Result<(), String> {
        let told = self.told(self.own(), "Ready", |status| status["serving"] == 3).await?;
        self.types("kubectl -n shop wait ", &[])?;
        must(told["conditions"].to_string().contains("AsWritten"), format!("it is not as it was written: {told}"))?;
        // The status follows an election by a few writes.
        let shown = answered(async || {
            let shown = self.types("kubectl -n shop get cassandraclusters", &[])?;
            let Some((coordinator, _)) = self.watcher.now().mesh.coordinator() else {
                return Ok(Err("the cluster has no coordinator".to_owned()));
            };
            if shown.contains("True") && shown.contains(&coordinator) {
                return Ok(Ok(shown));
            }
            Ok(Err(format!("the coordinator is {coordinator}, and kubectl get {KIND} shows {shown}")))
        })
        .await?;
        self.evidence.fact(
            "kubectl get cassandracluster",
            shown.lines().last().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" "),
            true,
        );
        let pilots = answered(async || {
            let pilots = self.types("kubectl -n shop get pilots", &[("pilots", "pilots --no-headers")])?;
            let serve = pilots.lines().filter(|line| line.contains(" serving ")).count() == 3;
            Ok(if serve { Ok(pilots) } else { Err(format!("kubectl get pilots shows {pilots}")) })
        })
        .await?;
        let first = pilots.lines().next().unwrap_or_default();
        self.evidence.fact("kubectl get pilots", first.split_whitespace().collect::<Vec<_>>().join(" "), true);
        Ok(())
    }

    /// Waits until the status of this document is so and this condition holds in it.
    async fn told(&self, at: At<'_>, holds: &str, so: impl Fn(&Value) -> bool) -> Result<Value, String> {
        let At { namespace, name, kept } = at;
        let path = match kept {
            Kept::Object => format!("/apis/pilotmesh.io/v1alpha1/namespaces/{namespace}/cassandraclusters/{name}"),
            Kept::ConfigMap => format!("/api/v1/namespaces/{namespace}/configmaps/{name}-cluster"),
        };
        answered(async || {
            let object = self.object(&path).await?;
            let status = match kept {
                Kept::Object => object["status"].clone(),
                Kept::ConfigMap => {
                    let text = object["data"]["status.yaml"].as_str().unwrap_or("{}");
                    serde_saphyr::from_str(text).map_err(|error| format!("{path}: {error}"))?
                }
            };
            let told = condition(&status, holds)["status"] == "True" && so(&status);
            Ok(if told { Ok(status) } else { Err(format!("the document does not tell {holds}: {status}")) })
        })
        .await
    }

    /// By the document's own scale subresource.
    pub(crate) async fn scale_document(&mut self, members: usize) -> Outcome {
        self.scale_by(KIND, members).await
    }

    /// Kubernetes' own autoscaler wants four at least. (What the pods use it would learn from a metrics server.)
    pub(crate) async fn autoscale(&mut self) -> Outcome {
        let told = self.words_told("kubectl -n shop autoscale cassandracluster ")?.join(" ");
        let told = told.replace("--min=3 --max=9", "--min=4 --max=5");
        self.resize(&told.split(' ').collect::<Vec<_>>(), 4).await?;
        let path = format!("/apis/autoscaling/v2/namespaces/{}/horizontalpodautoscalers/{SET}", self.cluster.namespace);
        let conditions = answered(async || {
            let status = self.object(&path).await?["status"].clone();
            // The second is told when it has looked for the pods, by the selector that the document tells.
            let told = status["currentReplicas"] == 4 && status["conditions"].to_string().contains("ScalingActive");
            Ok(if told { Ok(status["conditions"].clone()) } else { Err(format!("the autoscaler says {status}")) })
        })
        .await?;
        let of = |kind: &str| conditions.as_array().into_iter().flatten().find(|one| one["type"] == kind).cloned();
        let (able, active) = (of("AbleToScale").unwrap_or_default(), of("ScalingActive").unwrap_or_default());
        must(able["status"] == "True", format!("the autoscaler cannot set the size: {able}"))?;
        must(!active["reason"].to_string().contains("Selector"), format!("it does not find the pods: {active}"))?;
        self.cluster.kubectl(&["delete", "hpa", SET])?;
        self.evidence.fact("a HorizontalPodAutoscaler on the document", format!("{able}; {active}"), true);
        Ok(Told::Shown)
    }

    /// Somebody who does not know of the document sets another size at the set.
    pub(crate) async fn set_back(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(4)).await?;
        let begun = Instant::now();
        self.cluster.kubectl(&["scale", "statefulset", SET, "--replicas=6"])?;
        let seen = self.watcher.until("the size set back", PATIENCE, |seen| seen.mesh.replicas == 4).await?;
        let took = begun.elapsed();
        let now = self.watcher.look_on(|_| {}).await?;
        must(
            now.mesh.is_settled(4) && now.pods.len() == 4,
            format!("another size came of it: {}", now.mesh.describe()),
        )?;
        self.unchanged(&before, &seen)?;
        self.unchanged(&before, &now)?;
        self.evidence.step(
            "kubectl scale statefulset to 6, the document says 4",
            took,
            None,
            "set back; nobody joined",
        );
        Ok(Told::Shown)
    }

    /// One that sets sizes at the document as an autoscaler does, and one that sets others at the set, both at once.
    pub(crate) async fn race_of_writers(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(4)).await?;
        let begun = Instant::now();
        let mut fewest = usize::MAX;
        // In the end each has said another size.
        for turn in 0..12 {
            let (asked, other) =
                if turn % 2 == 0 { ("--replicas=5", "--replicas=4") } else { ("--replicas=4", "--replicas=6") };
            self.cluster.kubectl(&["scale", KIND, SET, asked])?;
            self.cluster.kubectl(&["scale", "statefulset", SET, other])?;
            let serves = |seen: &Seen| {
                let serves = |pod: &&String| seen.mesh.phase(pod) == Some(DatabasePhase::Serving);
                before.pods.keys().filter(serves).count()
            };
            fewest = fewest.min(serves(&self.watcher.now()));
            sleep(Duration::from_secs(3)).await;
        }
        let four = |seen: &Seen| seen.mesh.is_settled(4) && seen.mesh.replicas == 4;
        let seen = self.watcher.until("the four that the document asks for", PATIENCE, four).await?;
        must(fewest == 4, format!("{fewest} of the four served meanwhile"))?;
        self.unchanged(&before, &seen)?;
        self.evidence.step(
            "for half a minute one writer sets the document's size, and another one the set's",
            begun.elapsed(),
            None,
            "the document's last word holds; the four served all the while, in the same processes",
        );
        Ok(Told::Shown)
    }

    /// A size that is not allowed: refused in the document, and no pod ends for it.
    pub(crate) async fn refused_in_document(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let begun = Instant::now();
        self.cluster.kubectl(&["scale", KIND, SET, "--replicas=2"])?;
        let told = self.told(self.own(), "SizeRefused", |_| true).await?;
        let took = begun.elapsed();
        let now = self.watcher.look_on(|_| {}).await?;
        for pod in before.pods.keys() {
            must(uid(&now, pod) == uid(&before, pod), format!("{pod} ended for a size that is refused"))?;
        }
        self.cluster.kubectl(&["scale", KIND, SET, "--replicas=3"])?;
        let withdrawn = |status: &Value| !status["conditions"].to_string().contains("SizeRefused");
        self.told(self.own(), "Ready", withdrawn).await?;
        let message = message(&told, "SizeRefused");
        self.evidence.step(
            "the document asks for 2",
            took,
            None,
            format!("refused in its status, no pod ended: {message}"),
        );
        Ok(Told::Shown)
    }

    /// A change of the document alone that only a rendering brings into the set.
    pub(crate) async fn not_applied(&mut self) -> Outcome {
        for (heap, holds, tells) in [("300M", "False", ": spec.heap."), ("256M", "True", "matches this spec")] {
            let patch = json!({ "spec": { "heap": heap } }).to_string();
            let change = ["patch", KIND, SET, "--type=merge", "-p", &patch, "-o", "jsonpath={.metadata.generation}"];
            let generation: u64 = self.cluster.kubectl(&change)?.parse().map_err(|error| format!("{error}"))?;
            let seen = |status: &Value| condition(status, "Rendered")["observedGeneration"] == generation;
            let told = self.told(self.own(), "Ready", seen).await?;
            let so = condition(&told, "Rendered")["status"] == holds && message(&told, "Rendered").contains(tells);
            must(so, format!("with the heap {heap} it tells {told}"))?;
        }
        self.evidence.fact(
            "another heap in the document alone",
            "named by the condition Rendered, of that generation",
            true,
        );
        Ok(Told::Shown)
    }

    /// An image that is not there, and the one before again.
    pub(crate) async fn roll_stops(&mut self) -> Outcome {
        let (before, begun) = (self.watcher.now(), Instant::now());
        let give =
            |image: &str| self.cluster.kubectl(&["set", "image", "statefulset", SET, &format!("database={image}")]);
        give("lab.local/cassandra:is-not-there")?;
        // A node that another line has cordoned for a moment stops the rollout too.
        let stops = |status: &Value| {
            condition(status, "Progressing")["reason"] == "RollStops"
                && message(status, "Progressing").contains("is-not-there")
        };
        let told = self.told(self.own(), "Progressing", stops).await?;
        let why = message(&told, "Progressing");
        must(told["serving"] == 2, format!("it tells {told}"))?;
        give(&self.images.cassandra)?;
        self.told(self.own(), "Ready", |status| condition(status, "Progressing")["status"] == "False").await?;
        let seen = self.watcher.until("all three back", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        self.same_members(&before, &seen)?;
        self.unchanged_but(&before, &seen, &format!("{SET}-2"))?;
        self.evidence.step(
            "an image that is not there, and the one before",
            begun.elapsed(),
            None,
            format!("the status: {why}"),
        );
        Ok(Told::Shown)
    }

    /// Another cluster in the namespace, and one of the same name in another namespace: none of them knows of the others.
    pub(crate) async fn neighbours(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let own = self.cluster.namespace.clone();
        let other = format!("{own}-other");
        let begun = Instant::now();
        kubectl(&["create", "namespace", &other], None)?;
        let others = [
            At { namespace: &own, name: "neighbour", kept: Kept::Object },
            At { namespace: &other, name: SET, kept: Kept::ConfigMap },
        ];
        for at in others {
            self.apply_document(at, 1)?;
        }
        for at in others {
            let told = self.told(at, "Ready", |status| status["serving"] == 1).await?;
            let At { namespace, name, .. } = at;
            must(told["members"] == 1, format!("{namespace}/{name} has members of another cluster: {told}"))?;
            let pod = format!("{name}-0");
            let ring =
                kubectl(&["--namespace", namespace, "exec", &pod, "-c", "database", "--", "nodetool", "status"], None)?;
            let up = ring.lines().filter(|line| line.starts_with("UN ")).count();
            must(up == 1, format!("{namespace}/{pod} sees {up} nodes"))?;
        }
        let took = begun.elapsed();
        let now = self.watcher.now();
        must(now.mesh.is_settled(3), format!("the first cluster is disturbed: {}", now.mesh.describe()))?;
        self.unchanged(&before, &now)?;
        self.nodetool_shows(3)?;
        let there = [("kubectl", "KUBE_EDITOR='sed -i s/256M/300M/' kubectl"), (&*own, &*other)];
        self.types("kubectl -n shop edit configmap ", &there)?;
        self.told(others[1], "Ready", |status| message(status, "Rendered").contains(": spec.heap.")).await?;
        kubectl(&["delete", "namespace", &other, "--wait=false"], None)?;
        self.cluster.kubectl(&["delete", "cassandracluster/neighbour", "statefulset/neighbour", "--wait=false"])?;
        self.evidence.step(
            "a second cluster in the namespace, and one of the same name in another, its document in a ConfigMap",
            took,
            None,
            "each is one member by itself; the first has its three",
        );
        Ok(Told::Shown)
    }

    /// The document is deleted: the cluster stays; and made again: it is the same cluster's.
    pub(crate) async fn made_again(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let begun = Instant::now();
        self.cluster.kubectl(&["delete", KIND, SET])?;
        let without = self.watcher.look_on(|_| {}).await?;
        self.unchanged(&before, &without)?;
        must(without.mesh.is_settled(3), format!("the cluster went with its document: {}", without.mesh.describe()))?;
        self.render_document(self.own(), 3)?;
        self.told(self.own(), "Ready", |status| status["serving"] == 3).await?;
        let now = self.watcher.now();
        self.unchanged(&before, &now)?;
        let cluster = |seen: &Seen| seen.mesh.record.as_ref().map(|record| record.cluster.clone());
        must(cluster(&now) == cluster(&before), "another cluster was founded")?;
        self.evidence.step(
            "the document deleted, and made again",
            begun.elapsed(),
            None,
            "the cluster stayed; the same one tells in it again",
        );
        Ok(Told::Shown)
    }
}
