//! One cluster in its own namespace, with a client that writes numbered documents or keys.

use crate::Outcome;
use crate::cluster::Cluster;
use crate::observe::{self, View};
use crate::typed::{Shell, told};
use http::Method;
use serde_json::{Value, json};
use simulation::database::Entry;
use simulation::sandbox::client::{Rest, RowWriter, WriterSettings};
use simulation::scenario::evidence::Evidence;
use simulation::scenario::runner::{Fixture, Verdict};
use simulation::scenario::{ScenarioError, Target, must, rows, steps, wait_until};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// They shorten a start.
pub(crate) const JVM_OPTIONS: [&str; 2] = ["-XX:TieredStopAtLevel=1", "-XX:-AlwaysPreTouch"];

pub(crate) struct Site {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) shell: Shell,
    pub(crate) database: &'static Entry,
    pub(crate) pilot_image: String,
    pub(crate) image: String,
    /// How clients connect.
    pub(crate) client: WriterSettings,
    /// The values of the Helm release with pools. Null in the other lines.
    pub(crate) values: Value,
    pub(crate) evidence: Evidence,
    pub(crate) writer: Option<RowWriter>,
    set: &'static str,
    views: watch::Receiver<View>,
    contacts: watch::Receiver<Vec<SocketAddr>>,
}

impl Site {
    pub(crate) fn open(
        namespace: &str,
        database: &'static Entry,
        set: &'static str,
        [pilot_image, image]: [String; 2],
    ) -> Result<Self, String> {
        let cluster = Arc::new(Cluster::open(namespace)?);
        let (views, contacts) = observe::start(Arc::clone(&cluster), set, database.client_port);
        Ok(Self {
            cluster,
            shell: Shell::new().map_err(|error| error.to_string())?,
            database,
            pilot_image,
            image,
            client: WriterSettings { replication: 2, rows_per_second: 4, ..WriterSettings::default() },
            values: Value::Null,
            evidence: Evidence::default(),
            set,
            views,
            contacts,
            writer: None,
        })
    }

    /// The manual's command that begins with this text, for this namespace, product and pilot image.
    pub(crate) fn command(&self, begin: &str) -> Result<String, String> {
        Ok(told(begin)?
            .replace("-n shop", &format!("-n {}", self.cluster.namespace))
            .replace("--database opensearch", &format!("--database {}", self.database.name))
            .replace("opensearchclusters", &format!("{}clusters", self.database.name))
            .replace("registry.example/pilot:0.5.0", &self.pilot_image))
    }

    pub(crate) fn types(&self, begin: &str) -> Result<String, String> {
        self.shell.run(&self.command(begin)?)
    }

    /// The username and password in this Secret.
    pub(crate) fn user(&self, secret: &str) -> Result<Option<(String, String)>, String> {
        let field = |name: &str| {
            self.cluster.kubectl(&[
                "get",
                "secret",
                secret,
                &format!("-ogo-template={{{{base64decode .data.{name}}}}}"),
            ])
        };
        Ok(Some((field("username")?, field("password")?)))
    }

    /// Scales an example's spec down to a small machine.
    pub(crate) fn shrink(&self, spec: &mut Value) {
        spec["pilot"] = json!({ "image": self.pilot_image });
        spec["image"] = json!(self.image);
        spec["version"] = json!(self.image.rsplit(':').next());
        spec["storage"] = json!({ "size": "1Gi" });
        spec["resources"] = json!({ "requests": { "cpu": "10m", "memory": "256Mi" }, "limits": { "memory": "1Gi" } });
        // The scenarios bring their own Secrets or none, use `kubectl scale`, and have more members than nodes.
        spec["secure"] = json!(false);
        spec["followMembers"] = json!(false);
        spec["spread"] = json!({ "nodes": "preferred" });
        spec["heap"] = json!("300M");
        spec["jvmOptions"] = json!(JVM_OPTIONS);
        // The volumes share a disk with everything else on the machine.
        spec["settings"] = json!({ "cluster.routing.allocation.disk.threshold_enabled": false });
        spec["policy"] = json!({ "scale": { "bounds": { "min": 1 }, "settle": "1s" }, "rollout": { "settle": "2s" } });
    }

    pub(crate) fn view(&self) -> View {
        self.views.borrow().clone()
    }

    pub(crate) fn address_of(&self, pod: &str) -> Result<IpAddr, String> {
        let found = self.view().mesh.pods.into_iter().find(|one| one.name == pod);
        found.map(|one| one.address).ok_or_else(|| format!("{pod} has no address"))
    }

    pub(crate) async fn until(&self, what: &str, holds: impl FnMut(&View) -> bool) -> Result<View, ScenarioError> {
        wait_until(self.views(), what, Self::TIMEOUT, holds).await
    }

    pub(crate) fn rest(&self, settings: &WriterSettings) -> Rest {
        Rest::new(&self.contacts.borrow(), settings)
    }

    /// Repeats a GET until its response satisfies `holds`.
    pub(crate) async fn await_response(
        &self,
        path: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<Value, ScenarioError> {
        let begun = Instant::now();
        loop {
            match self.rest(&self.client).ask(Method::GET, path, Value::Null).await {
                Ok(response) if holds(&response) => return Ok(response),
                other => must(begun.elapsed() < Self::TIMEOUT, format!("{path} still returns {other:?}"))?,
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
    }

    pub(crate) async fn await_green(&self, nodes: usize) -> Outcome {
        let is_green = |health: &Value| health["status"] == "green" && health["number_of_nodes"] == nodes;
        self.await_response("/_cluster/health", is_green).await.map(drop)
    }

    /// Waits until this pod's server holds a shard of the client's index.
    pub(crate) async fn await_shard_on(&self, pod: &str) -> Outcome {
        let is_there = |shard: &Value| shard["node"] == pod && shard["state"] == "STARTED";
        let path = format!("/_cat/shards/{}?format=json", self.client.keyspace);
        self.await_response(&path, |shards| shards.as_array().is_some_and(|all| all.iter().any(is_there)))
            .await
            .map(drop)
    }

    /// Scales to this number of members in all, and waits for a green cluster.
    pub(crate) async fn scale(&self, members: usize) -> Outcome {
        steps::scale(self, members, || self.set_replicas(members), |_| {}).await?;
        self.await_green(members).await
    }

    /// Gives an injected cluster a policy that lets it fall below three members, and waits until every pilot has read it.
    pub(crate) async fn allow_one_member(&self) -> Outcome {
        let policy = json!({
            "apiVersion": "pilotmesh.io/v1alpha1",
            "kind": "ClusterPolicy",
            "metadata": { "name": "orders" },
            "spec": { "scale": { "bounds": { "min": 1 } } },
        });
        let patch = json!({ "data": { "policy.yaml": policy.to_string() } }).to_string();
        self.cluster.kubectl(&["patch", "configmap", "orders-policy", "--patch", &patch])?;
        let begun = Instant::now();
        for pod in self.view().pods.keys() {
            while !self.cluster.kubectl(&["logs", pod, "-c", "pilot"])?.contains("policy changed") {
                must(begun.elapsed() < Self::TIMEOUT, format!("{pod} has not read the policy"))?;
                tokio::time::sleep(Duration::from_secs(2)).await;
            }
        }
        Ok(())
    }

    pub(crate) async fn start_client(&mut self) -> Outcome {
        let writer = rows::start_writer(self, self.client.clone());
        rows::await_first(self.writer.insert(writer), Self::TIMEOUT).await
    }

    pub(crate) async fn all_documents_are_found(&mut self) -> Outcome {
        let writer = self.writer.as_mut().ok_or_else(|| "no client was started".to_owned())?;
        writer.stop().await;
        let is_complete = rows::read_back(writer, "documents", &mut self.evidence).await?;
        must(is_complete, "acknowledged documents are missing")
    }

    pub(crate) async fn nothing_was_forbidden(&self) -> Outcome {
        for pod in self.view().pods.keys() {
            let log = self.cluster.kubectl(&["logs", pod, "-c", "pilot"])?;
            // The API also answers 403 if the storage class cannot resize, which is no missing permission.
            let mut lines = log.lines().filter(|line| !line.contains("must support resize"));
            let forbidden = lines.find(|line| line.contains("with 403") || line.contains("orbidden"));
            must(forbidden.is_none(), format!("{pod} lacks a permission: {forbidden:?}"))?;
        }
        Ok(())
    }
}

impl Target for Site {
    type View = View;

    const TIMEOUT: Duration = Duration::from_secs(900);

    fn database(&self) -> &'static Entry {
        self.database
    }

    fn views(&self) -> watch::Receiver<View> {
        self.views.clone()
    }

    fn contacts(&self) -> watch::Receiver<Vec<SocketAddr>> {
        self.contacts.clone()
    }

    fn set_replicas(&self, replicas: usize) -> Outcome {
        if !self.values.is_null() {
            return self.scale_data_pool(replicas);
        }
        self.cluster.kubectl(&["scale", "statefulset", self.set, &format!("--replicas={replicas}")])?;
        Ok(())
    }

    fn kill_pilot(&self, _: &View, pod: &str) -> Outcome {
        Err(format!("these tests cannot kill the pilot of {pod}: the sandbox tests do that").into())
    }

    fn has_size(view: &View, members: usize) -> bool {
        view.mesh.is_settled(members) && view.pods.len() == members
    }

    fn unavailable(view: &View) -> usize {
        view.mesh.record.as_ref().map_or(0, |record| record.members.len().saturating_sub(view.ready()))
    }

    fn check_not_restarted(before: &View, after: &View) -> Outcome {
        for pod in before.pods.keys().filter(|pod| after.pods.contains_key(*pod)) {
            let [old, new] = [before, after].map(|view| (view.uid(pod), view.mesh.database_pid(pod)));
            must(old == new, format!("{pod} was restarted: its UID and process were {old:?} and are {new:?}"))?;
        }
        Ok(())
    }
}

impl Fixture for Site {
    type Outcome = Outcome;

    fn judge(&mut self, _: &'static str, outcome: Outcome) -> Verdict {
        outcome.map_or_else(|error| Verdict::Failed(error.to_string()), |()| Verdict::Passed)
    }

    async fn prepare(&mut self, members: usize, after_failure: bool) -> Result<(), String> {
        Ok(if after_failure { steps::recover(self, members).await } else { steps::resize(self, members).await }?)
    }

    async fn diagnose(&self) {
        let view = self.view();
        println!("---- the pilots' view\n{}", view.mesh.report());
        let show = |arguments: &[&str]| {
            println!(
                "---- kubectl {}\n{}",
                arguments.join(" "),
                self.cluster.kubectl(arguments).unwrap_or_else(|error| error)
            );
        };
        show(&["get", "pods,statefulsets,pvc", "-o", "wide"]);
        show(&["get", "events", "--field-selector=type=Warning"]);
        for pod in view.pods.keys() {
            show(&["logs", pod, "--all-containers", "--prefix", "--tail=25"]);
        }
    }
}
