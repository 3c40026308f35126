//! What is done to the cluster, and what must come of it.

use crate::cluster::{Cluster, hook};
use super::manifest::{Images, objects};
use super::typed::Desk;
use super::watch::{SET, Seen, Watcher};
use serde_json::{Value, json};
use simulation::sandbox::certificates::Secret;
use simulation::sandbox::client::{ClientTls, RowWriter, WriterSettings};
use simulation::scenario::evidence::Evidence;
use simulation::scenario::steps::{self, Failover};
use simulation::scenario::{self, rows};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

/// Nothing is judged by the clock, but nothing waits for ever: a busy machine takes its time.
pub(crate) const PATIENCE: Duration = Duration::from_secs(720);

/// The command that kills a container.
pub(crate) const KILL: &str = "PILOT_E2E_KILL_CONTAINER";

/// What a story has come to.
pub(crate) enum Told {
    /// It is as it must be.
    Shown,
    /// It could not be shown here, and why.
    NotShown(String),
}

/// How a story ends; the error is one sentence.
pub(crate) type Outcome = Result<Told, String>;

/// The cluster with somebody who watches and somebody who writes.
pub(crate) struct Story {
    /// Where it happens.
    pub(crate) cluster: Arc<Cluster>,
    /// What was seen, for the table.
    pub(crate) evidence: Evidence,
    /// What it is made of.
    pub(crate) images: Images,
    /// Who looks.
    pub(crate) watcher: Watcher,
    /// Who writes, once begun.
    pub(crate) writer: Option<RowWriter>,
    /// As which role it writes, with its password, where the database asks for one.
    pub(crate) role: Option<(String, String)>,
    /// With which certificates, where the database speaks TLS.
    pub(crate) tls: Option<ClientTls>,
    /// The members' next certificate, with just its own authority.
    pub(crate) renewed: Option<Secret>,
    /// Where commands of the documentation are typed.
    pub(crate) desk: Desk,
    /// When API servers were starting, from and until.
    pub(crate) servers_started: Vec<(SystemTime, SystemTime)>,
    /// The periods on the writer's clock in which a scenario had stopped all members, or their databases were starting.
    pub(crate) outages: Vec<(Duration, Duration)>,
    /// Whether its scenarios drain or power off nodes, so that it must restore them after a failure.
    pub(crate) disrupts_nodes: bool,
    /// The cluster in another namespace that joins this one as a datacenter.
    pub(crate) second: Option<Box<Story>>,
    /// When each part ended on the writer's clock, and the machine's load then: a gap is told with where it fell.
    ended: Vec<(&'static str, Duration, String)>,
}

pub(crate) fn must(holds: bool, sentence: impl Into<String>) -> Result<(), String> {
    Ok(scenario::must(holds, sentence)?)
}

/// Asks until there is an answer. What is said instead is told when nobody has patience any more.
pub(crate) async fn answered<T>(mut ask: impl AsyncFnMut() -> Result<Result<T, String>, String>) -> Result<T, String> {
    let begun = Instant::now();
    loop {
        match ask().await? {
            Ok(answer) => return Ok(answer),
            Err(instead) => must(begun.elapsed() < PATIENCE, instead)?,
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

impl Story {
    /// Sets the stage.
    pub(crate) fn begin(cluster: Cluster, images: Images, disrupts_nodes: bool) -> Result<Self, String> {
        let cluster = Arc::new(cluster);
        let watcher = Watcher::start(Arc::clone(&cluster));
        Ok(Self {
            cluster,
            desk: Desk::set_up()?,
            evidence: Evidence::default(),
            images,
            watcher,
            writer: None,
            role: None,
            tls: None,
            renewed: None,
            servers_started: Vec::new(),
            ended: Vec::new(),
            outages: Vec::new(),
            disrupts_nodes,
            second: None,
        })
    }

    /// A part has ended: later, gaps in the writing are told by it.
    pub(crate) fn part_ended(&mut self, name: &'static str) {
        if let Some(writer) = &self.writer {
            let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
            let load = load.split(' ').next().unwrap_or_default().to_owned();
            self.ended.push((name, writer.elapsed(), load));
        }
    }

    /// From nothing to three members, by the manifest of the documentation.
    pub(crate) async fn form(&mut self) -> Outcome {
        // As it is offered it wants more memory than a test has: that the cluster would take it is shown all the same.
        let only_asked = [(" apply", " apply --dry-run=server")];
        self.types("pilot render -f docs/examples/orders-cluster.yaml --all | ", &only_asked)?;
        self.types("kubectl -n shop create secret generic orders-mesh-keys ", &[])?;
        self.desk.put("orders-manifest.yaml", &objects(&self.images)?.to_string())?;
        self.types("kubectl -n shop apply -f orders-manifest.yaml", &[])?;
        self.formed("apply the manifest", Instant::now()).await
    }

    /// Three members come of what was done, one after the other.
    pub(crate) async fn formed(&mut self, done: &str, begun: Instant) -> Outcome {
        steps::form(self, 3).await?;
        self.nodetool_shows(3)?;
        self.cluster.kubectl(&[
            "wait",
            "--for=condition=Ready",
            "pod",
            "-l",
            "app.kubernetes.io/name=cassandra",
            "--timeout=60s",
        ])?;
        self.evidence.step(
            done,
            begun.elapsed(),
            None,
            "restricted namespace; one founder, two joined one by one; 3 x Normal by every pilot, 3 x UN by nodetool",
        );
        Ok(Told::Shown)
    }

    /// A client at QUORUM, from here to the end, where pods can be reached from here.
    pub(crate) async fn write(&mut self) -> Outcome {
        let contacts = self.watcher.contacts();
        let first = contacts.borrow().first().copied();
        let reached = match first {
            Some(at) => matches!(
                tokio::time::timeout(Duration::from_secs(3), tokio::net::TcpStream::connect(at)).await,
                Ok(Ok(_))
            ),
            None => false,
        };
        if !reached {
            return Ok(Told::NotShown("pod addresses cannot be reached from here: run it where they can".to_owned()));
        }
        let (role, tls) = (self.role.clone(), self.tls.clone());
        // Several clusters share the machine, and at ten rows a second the writes are most of an idle cluster's CPU use.
        let settings = WriterSettings { role, tls, rows_per_second: 4, ..WriterSettings::default() };
        let writer = rows::start_writer(self, settings);
        rows::await_first(&writer, PATIENCE).await?;
        self.writer = Some(writer);
        Ok(Told::Shown)
    }

    /// The rules of the Role are enough, and no more than what they say.
    pub(crate) async fn rights(&mut self) -> Outcome {
        let account = format!("system:serviceaccount:{}:cassandra-pilot", self.cluster.namespace);
        for (verb, what, allowed) in [
            ("list", "pods", true),
            ("patch", "statefulsets.apps/cassandra", true),
            ("patch", "statefulsets.apps/other", false),
            ("patch", "pods", true),
            ("create", "pods --subresource=eviction", true),
            ("delete", "pods", false),
            ("create", "pods --subresource=exec", false),
            ("delete", "persistentvolumeclaims", false),
            ("get", "secrets", false),
            ("get", "configmaps/cassandra-pilots", true),
            ("get", "configmaps/cassandra-policy", false),
            ("update", "leases.coordination.k8s.io/cassandra-pilots", true),
            ("delete", "leases.coordination.k8s.io/cassandra-pilots", false),
            ("list", "nodes", false),
        ] {
            // `kubectl auth can-i` ends with 1 where the answer is no.
            let mut question = vec!["auth", "can-i", verb];
            question.extend(what.split(' '));
            question.extend(["--as", &account]);
            let said = match self.cluster.kubectl(&question) {
                Ok(said) => said,
                Err(said) => said,
            };
            let yes = said.lines().any(|line| line.trim() == "yes");
            must(yes == allowed, format!("{verb} {what}: expected allowed={allowed}, kubectl says {said}"))?;
        }
        let pilot = self.cluster.as_account("cassandra-pilot")?;
        pilot(&["get", "pods"])?;
        for forbidden in [
            ["delete", "pod", "cassandra-0", "--dry-run=server"].as_slice(),
            &["get", "secrets"],
            &["get", "pods", "--namespace", "kube-system"],
        ] {
            let said = pilot(forbidden)
                .err()
                .ok_or_else(|| format!("with a pilot's token this may be done: {forbidden:?}"))?;
            must(said.contains("Forbidden"), format!("{forbidden:?}: {said}"))?;
        }
        let ns = &self.cluster.namespace;
        let lease = self.object(&format!("/apis/coordination.k8s.io/v1/namespaces/{ns}/leases/{SET}-pilots")).await?;
        must(lease["spec"]["holderIdentity"].as_str().is_some_and(|h| !h.is_empty()), "nobody holds the Lease")?;
        let set = self.object(&format!("/apis/apps/v1/namespaces/{ns}/statefulsets/{SET}")).await?;
        must(set["metadata"]["annotations"]["pilotmesh.io/epoch"].is_string(), "the set carries no epoch")?;
        for pod in ["cassandra-0", "cassandra-1", "cassandra-2"] {
            let marked = self
                .watcher
                .until(&format!("{pod}'s identity"), PATIENCE, |seen| seen.mesh.identity(pod).is_some())
                .await?
                .mesh
                .identity(pod);
            let claim = self.claim(pod).await?;
            must(
                claim["metadata"]["annotations"]["pilotmesh.io/identity"].as_str() == marked.as_deref(),
                format!("the claim of {pod} is not marked with {marked:?}"),
            )?;
        }
        let events = self.object(&format!("/apis/events.k8s.io/v1/namespaces/{ns}/events")).await?;
        let ours = events["items"].as_array().into_iter().flatten();
        let ours = ours.filter(|e| e["reportingController"] == "pilotmesh.io/coordinator").count();
        must(ours > 0, "the coordinator has posted no Event")?;
        self.evidence.fact(
            "the narrow Role is enough",
            format!("Lease, record, stamps, marks on claims and {ours} Events written by it"),
            true,
        );
        Ok(Told::Shown)
    }

    /// Another size by `kubectl scale`.
    pub(crate) async fn scale(&mut self, members: usize) -> Outcome {
        self.scale_by("statefulset", members).await
    }

    /// The same of another kind of object with the set's name.
    pub(crate) async fn scale_by(&mut self, kind: &str, members: usize) -> Outcome {
        let told = match (kind, members) {
            ("statefulset", 4) => self.words_told("kubectl -n shop scale statefulset orders --replicas=4")?,
            ("statefulset", 3) => self.words_told("kubectl -n shop scale statefulset orders --replicas=3")?,
            ("cassandracluster", 4) => self.words_told("kubectl -n shop scale cassandracluster ")?,
            _ => ["scale", kind, SET, &format!("--replicas={members}")].map(str::to_owned).to_vec(),
        };
        self.resize(&told.iter().map(String::as_str).collect::<Vec<_>>(), members).await
    }

    /// One member more or less, because kubectl was told this.
    pub(crate) async fn resize(&mut self, told: &[&str], members: usize) -> Outcome {
        let request = || Ok(self.cluster.kubectl(told).map(drop)?);
        let steps::Change { before, took, in_database, .. } = steps::scale(self, members, request, |_| {}).await?;
        let leaver = format!("{SET}-{members}");
        self.nodetool_shows(members)?;
        let out = before.pods.len() < members;
        let evidence = if out {
            format!("joined by grant; {members} x UN; other databases not restarted")
        } else {
            let old = before.mesh.identity(&leaver).ok_or_else(|| format!("{leaver} had no identity before"))?;
            let claim = self.claim(&leaver).await?;
            let marks = &claim["metadata"]["annotations"];
            must(
                marks["pilotmesh.io/retired"] == "true"
                    && marks["pilotmesh.io/identity"].as_str() == Some(old.as_str()),
                format!("the claim of {leaver} is kept, but not marked as that of retired {old}: {marks}"),
            )?;
            format!("{leaver} decommissioned; {old} retired in the record, its claim kept and marked; {members} x UN")
        };
        let word = if out { "out" } else { "in" };
        self.evidence.step(
            &format!("kubectl {}: {word} {} -> {members}", told.join(" "), before.pods.len()),
            took,
            Some(in_database),
            evidence,
        );
        Ok(Told::Shown)
    }

    /// A size that the policy forbids is undone.
    pub(crate) async fn refused_scale_in(&mut self) -> Outcome {
        let before = self.watcher.now();
        let pod = format!("{SET}-2");
        let begun = Instant::now();
        self.cluster.kubectl(&["scale", "statefulset", SET, "--replicas=2"])?;
        let uid = uid(&before, &pod);
        let seen = self
            .watcher
            .until("the third member back", PATIENCE, |seen| {
                seen.mesh.replicas == 3 && uid != self::uid(seen, &pod) && seen.mesh.is_settled(3)
            })
            .await?;
        must(seen.mesh.identity(&pod) == before.mesh.identity(&pod), format!("{pod} came back as somebody else"))?;
        self.unchanged_but(&before, &seen, &pod)?;
        self.evidence.step(
            "kubectl scale 3 -> 2, which is refused",
            begun.elapsed(),
            None,
            format!("size raised back to 3; {pod} drained and returned on its claim, same host id"),
        );
        Ok(Told::Shown)
    }

    /// A right is taken from the pilots: one that starts then names it, and what gives it back.
    pub(crate) async fn missing_right(&mut self) -> Outcome {
        let role = format!("{SET}-pilot");
        let read = || -> Result<Value, String> {
            let role = self.cluster.kubectl(&["get", "role", &role, "-o", "json"])?;
            serde_json::from_str(&role).map_err(|error| error.to_string())
        };
        let whole = read()?;
        let mut narrower = whole.clone();
        let rules = narrower["rules"].as_array_mut().ok_or("the Role has no rules")?;
        let all = rules.len();
        rules.retain(|rule| rule["resources"] != json!(["events"]));
        must(rules.len() + 1 == all, format!("there is no rule for Events alone: {}", whole["rules"]))?;
        let cluster = Arc::clone(&self.cluster);
        let allow = |rules: &Value| {
            let change = json!({ "rules": rules }).to_string();
            cluster.kubectl(&["patch", "role", &role, "--type=merge", "-p", &change]).map(drop)
        };
        allow(&narrower["rules"])?;
        self.delete_pod().await?;
        let pod = format!("{SET}-1");
        let named = answered(async || {
            let log = self.cluster.kubectl(&["logs", &pod, "-c", "pilot"])?;
            let at = log.find("lacks RBAC permissions");
            Ok(at
                .map(|at| log[at..].lines().take(2).collect::<Vec<_>>().join(" "))
                .ok_or_else(|| format!("{pod} does not say that a right is missing")))
        })
        .await?;
        must(named.contains("create events"), format!("it is another right that is named: {named}"))?;
        allow(&whole["rules"])?;
        self.evidence.fact("a right taken from the pilots is named in the log of one that starts", named, true);
        Ok(Told::Shown)
    }

    /// A pod deleted by a person.
    pub(crate) async fn delete_pod(&mut self) -> Outcome {
        let pod = format!("{SET}-1");
        let before = self.watcher.now();
        let begun = Instant::now();
        self.types("kubectl -n shop delete pod orders-1", &[])?;
        let gone = begun.elapsed();
        let old = uid(&before, &pod);
        let seen = self
            .watcher
            .until(&format!("{pod} back"), PATIENCE, |seen| uid(seen, &pod) != old && seen.mesh.is_settled(3))
            .await?;
        let identity = before.mesh.identity(&pod);
        must(identity.is_some() && seen.mesh.identity(&pod) == identity, format!("{pod} came back as somebody else"))?;
        let address = |seen: &Seen| seen.mesh.pods.iter().find(|p| p.name == pod).map(|p| p.address.to_string());
        let (from, to) = (address(&before).unwrap_or_default(), address(&seen).unwrap_or_default());
        must(from != to, format!("{pod} has the same address {to} as before: nothing was shown"))?;
        self.unchanged_but(&before, &seen, &pod)?;
        self.nodetool_shows(3)?;
        self.evidence.step(
            &format!("kubectl delete pod {pod}"),
            begun.elapsed(),
            Some(gone),
            format!("same host id, {from} -> {to}; 3 x UN; other databases not restarted"),
        );
        Ok(Told::Shown)
    }

    /// Whoever was there and is there now is who it was.
    pub(crate) fn same_members(&self, before: &Seen, after: &Seen) -> Result<(), String> {
        Ok(steps::check_same_members(&before.mesh, &after.mesh)?)
    }

    /// The coordinator's container killed from outside, as a kernel or a node would.
    pub(crate) async fn kill_coordinator(&mut self) -> Outcome {
        if let Err(why) = hook(KILL, "a command that takes node and container id and kills the container") {
            return Ok(Told::NotShown(why));
        }
        let before = self.watcher.until("a coordinator", PATIENCE, |seen| seen.mesh.coordinator().is_some()).await?;
        let killed = self.kill_pilot_that_coordinates().await?;
        let restarts = |seen: &Seen| seen.container(&killed.killed, "pilot").map(|container| container.restarts);
        let seen = self
            .watcher
            .until("the killed agent back beside its database", PATIENCE, |seen| {
                restarts(seen) > restarts(&before) && seen.mesh.is_settled(3)
            })
            .await?;
        self.unchanged(&before, &seen)?;
        self.evidence.step(
            "SIGKILL to the coordinator's container",
            killed.took,
            None,
            format!("{}; all database containers the same, none restarted", killed.summary),
        );
        Ok(Told::Shown)
    }

    /// Kills the container of the pilot that coordinates, and waits until another epoch has begun.
    pub(crate) async fn kill_pilot_that_coordinates(&self) -> Result<Failover, String> {
        Ok(steps::kill_coordinator(self, PATIENCE, |_| {}).await?)
    }

    /// Everything acknowledged is there.
    pub(crate) async fn all_rows(&mut self) -> Outcome {
        let Some(writer) = &mut self.writer else {
            return Ok(Told::NotShown("no rows were written".to_owned()));
        };
        let locate = |at: Duration| match self.ended.iter().find(|(_, end, _)| *end >= at) {
            Some((name, _, load)) => format!("in {name} (load {load})"),
            None => "in the last scenario".to_owned(),
        };
        let is_good = rows::verify(writer, &self.outages, locate, &mut self.evidence).await?;
        must(is_good, "rows are missing, or writes paused for 5 s: see the lines marked with ! in the table")?;
        Ok(Told::Shown)
    }

    /// Reads the rows again after [`Self::all_rows`] has stopped the client.
    pub(crate) async fn rows_are_still_there(&mut self, label: &str) -> Outcome {
        let Some(writer) = &self.writer else {
            return Ok(Told::NotShown("no rows were written".to_owned()));
        };
        let is_complete = rows::read_back(writer, label, &mut self.evidence).await?;
        must(is_complete, format!("{label}: some are missing, see the table"))?;
        Ok(Told::Shown)
    }

    /// No call of any pilot was forbidden, but by an API server that had just started: it refuses what it has not read the roles for yet.
    pub(crate) async fn nothing_forbidden(&mut self) -> Outcome {
        let unread = |line: &str| {
            let at = line.split(' ').next().and_then(|word| humantime::parse_rfc3339(word).ok());
            at.is_some_and(|at| self.servers_started.iter().any(|(from, until)| (*from..=*until).contains(&at)))
                || line.contains("RBAC: role.rbac.authorization.k8s.io") && line.contains("not found")
        };
        for pod in self.watcher.now().pods.keys() {
            let log = self.cluster.kubectl(&["logs", pod, "-c", "pilot"])?;
            let forbidden = |line: &&str| line.contains("refused with 403") || line.contains("orbidden");
            if let Some(line) = log.lines().filter(forbidden).find(|line| !unread(line)) {
                return Err(format!("{pod} was forbidden something: {line}"));
            }
        }
        Ok(Told::Shown)
    }

    pub(crate) fn nodetool_shows(&self, members: usize) -> Result<(), String> {
        let text = self.cluster.exec(&format!("{SET}-0"), "database", &["nodetool", "status"])?;
        let lines: Vec<&str> = text.lines().filter(|l| l.as_bytes().get(2) == Some(&b' ')).collect();
        let up = lines.iter().filter(|l| l.starts_with("UN ")).count();
        let down = text.lines().filter(|l| l.starts_with('D') && l.as_bytes().get(2) == Some(&b' ')).count();
        must(
            up == members && down == 0,
            format!("nodetool shows {up} x UN and {down} down, not {members} x UN:\n{text}"),
        )
    }

    /// Databases of pods that are the same pods run in the same containers.
    pub(crate) fn unchanged(&self, before: &Seen, after: &Seen) -> Result<(), String> {
        self.unchanged_but(before, after, "")
    }

    pub(crate) fn unchanged_but(&self, before: &Seen, after: &Seen, but: &str) -> Result<(), String> {
        after.check_not_restarted(before, but)
    }

    pub(crate) async fn object(&self, path: &str) -> Result<Value, String> {
        self.cluster.get(path).await.ok_or_else(|| format!("nothing at {path}"))
    }

    pub(crate) async fn claim(&self, pod: &str) -> Result<Value, String> {
        let ns = &self.cluster.namespace;
        self.object(&format!("/api/v1/namespaces/{ns}/persistentvolumeclaims/data-{pod}")).await
    }
}

pub(crate) fn is_retired(seen: &Seen, identity: &str) -> bool {
    steps::is_retired(&seen.mesh, identity)
}

pub(crate) fn uid(seen: &Seen, pod: &str) -> Option<String> {
    seen.pods.get(pod)?["metadata"]["uid"].as_str().map(ToOwned::to_owned)
}
