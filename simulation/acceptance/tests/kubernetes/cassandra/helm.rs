//! What is done with Helm, and what must come of it.

use super::manifest::small;
use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use super::watch::{SET, Seen};
use scylla::client::session_builder::SessionBuilder;
use serde_json::{Value, json};
use simulation::sandbox::certificates::{Authority, Secret};
use simulation::sandbox::client::{ClientTls, through};
use std::collections::BTreeMap;
use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

/// The chart.
const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../bootstrap/chart");
/// The Secret with the pilots' role.
pub(crate) const ROLE: &str = "cassandra-pilot-role";
/// The Secret with the superuser.
const SUPERUSER: &str = "cassandra-superuser";
/// Its password.
pub(crate) const PASSWORD: &str = "wide";
/// The Secret with the certificates.
pub(crate) const TLS: &str = "cassandra-tls";
/// The file of values that the page names.
pub(crate) const VALUES: &str = "docs/examples/orders-values.yaml";
/// How the page changes the policy.
pub(crate) const UPGRADE: &str =
    "helm upgrade orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml --set policy";

fn program() -> String {
    std::env::var("PILOT_E2E_HELM").unwrap_or_else(|_| "helm".to_owned())
}

/// Runs Helm, with what is to be written to it.
fn helm(arguments: &[&str], input: &str) -> Result<String, String> {
    let said = || format!("helm {}", arguments.join(" "));
    let mut child = Command::new(program())
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| format!("{}: {error}", said()))?;
    if let Some(mut to) = child.stdin.take() {
        to.write_all(input.as_bytes()).map_err(|error| format!("{}: {error}", said()))?;
    }
    let output = child.wait_with_output().map_err(|error| format!("{}: {error}", said()))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(format!("{}: {} {}", said(), text(&output.stdout), text(&output.stderr)))
    }
}

/// What these stories need.
pub(crate) fn needs() -> Result<(), String> {
    must(Path::new(CHART).is_dir(), format!("the chart is not at {CHART}"))?;
    helm(&["version", "--short"], "").map(|_| ()).map_err(|error| format!("needs Helm (.ci/helm installs one): {error}"))
}

/// The value that names the Secrets of [`Story::put_passwords`].
pub(crate) fn authentication() -> Value {
    json!({ "secret": ROLE, "superuser": SUPERUSER })
}

impl Story {
    /// As a person would, with little memory and short waits of the database.
    fn values(&self) -> String {
        let mut values = small(&self.images, 3);
        values["database"] = json!("cassandra");
        values["storage"]["size"] = json!("10Gi");
        values["imagePullPolicy"] = json!("IfNotPresent");
        values["document"] = json!(true);
        values["dataCenter"] = json!("dc1");
        values["authentication"] = authentication();
        let client = json!({ "secret": TLS, "requireClientCertificate": true });
        values["tls"] = json!({ "client": client, "internode": { "secret": TLS } });
        // Pods that end together take all of it.
        values["grace"] = json!("60s");
        values["policy"]["scale"] = json!({ "bounds": { "min": 3, "max": 12 } });
        values.to_string()
    }

    /// From nothing to three members.
    pub(crate) async fn install(&mut self) -> Outcome {
        let begun = Instant::now();
        self.put_passwords()?;
        self.put_certificates()?;
        self.bring_kinds()?;
        self.desk.put(VALUES, &self.values())?;
        self.types("helm install orders bootstrap/chart -n shop -f ", &[])?;
        let formed = self.formed("helm install, with passwords and TLS", begun).await?;
        must(!self.types("kubectl -n shop get pods -w ", &[])?.is_empty(), "the pods have not the release's label")?;
        self.objects_tell().await?;
        Ok(formed)
    }

    /// The Secrets of the page; the writing client comes as the superuser.
    pub(crate) fn put_passwords(&mut self) -> Result<(), String> {
        self.types("kubectl -n shop create secret generic orders-pilot-role ", &[])?;
        let known = [("\"$(openssl rand -hex 24)\"", PASSWORD)];
        self.types("kubectl -n shop create secret generic orders-superuser ", &known)?;
        self.role = Some(("admin".to_owned(), PASSWORD.to_owned()));
        Ok(())
    }

    /// Who is asked for the password at a terminal is told it by a pipe.
    pub(crate) async fn log_in(&mut self) -> Outcome {
        let piped = format!("printf '{PASSWORD}\\nLIST ROLES;\\n' | kubectl");
        let typed = [("kubectl", &*piped), (" -it ", " -i ")];
        // While the roles are copied a login may be refused.
        let roles =
            answered(async || Ok(self.types("kubectl -n shop exec -it orders-0 -c database -- cqlsh -u ", &typed)))
                .await?;
        must(roles.contains("pilot"), format!("the roles are {roles}"))?;
        Ok(Told::Shown)
    }

    /// Members and the writing client, which comes with a certificate of its own, believe the next authority from the beginning.
    fn put_certificates(&mut self) -> Result<(), String> {
        let server = format!("{SET}.{}.svc", self.cluster.namespace);
        let issue = |authority: &str| {
            let authority = Authority::new(authority)?;
            authority.issue(&server).and_then(|secret| Ok((secret, authority.issue("a-client")?)))
        };
        let issued = issue("orders").and_then(|first| Ok((first, issue("orders-next")?.0)));
        let ((secret, client), renewed) = issued.map_err(|error| error.to_string())?;
        let authority = format!("{}{}", secret.authority, renewed.authority);
        self.put_secret(&Secret { authority: authority.clone(), ..secret })?;
        self.tls = Some(ClientTls { secret: Secret { authority, ..client }, server });
        self.renewed = Some(renewed);
        Ok(())
    }

    /// As cert-manager would write it.
    pub(crate) fn put_secret(&self, secret: &Secret) -> Result<(), String> {
        let object = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": TLS },
            "type": "kubernetes.io/tls",
            "stringData": { "ca.crt": secret.authority, "tls.crt": secret.certificate, "tls.key": secret.key },
        });
        self.cluster.apply(&object).map(drop)
    }

    /// A client that believes only the next authority reaches a member once that shows the next certificate.
    pub(crate) async fn renew(&mut self) -> Outcome {
        if self.writer.is_none() {
            return Ok(Told::NotShown("pod addresses cannot be reached from here: run it where they can".to_owned()));
        }
        let (mut strict, renewed) = self.tls.clone().zip(self.renewed.take()).ok_or("no certificates were made")?;
        let both = std::mem::replace(&mut strict.secret.authority, renewed.authority.clone());
        let reaches = async |member: SocketAddr| {
            let session =
                through(SessionBuilder::new(), &[member], &strict).await?.user("admin", PASSWORD).build().await;
            Ok(session.map(drop).map_err(|error| format!("{member}: {error}")))
        };
        let (before, begun, members) = (self.watcher.now(), Instant::now(), self.watcher.contacts().borrow().clone());
        for member in &members {
            must(reaches(*member).await?.is_err(), format!("{member} is believed with the old certificate"))?;
        }
        self.put_secret(&Secret { authority: both, ..renewed })?;
        for member in &members {
            answered(async || reaches(*member).await).await?;
        }
        let seen = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        self.same_pods(&before, &seen)?;
        self.evidence.step(
            "the Secret renewed",
            begun.elapsed(),
            None,
            "all members show the new certificate; nobody restarted",
        );
        Ok(Told::Shown)
    }

    /// As the pilots' own role reads them, over TLS.
    pub(crate) async fn metrics(&mut self) -> Outcome {
        for pod in self.watcher.now().pods.keys() {
            answered(async || {
                let text = self.cluster.pilot(pod, "/metrics").await.unwrap_or_default();
                let counts = |name: &str| {
                    let value = text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
                    value.is_some_and(|value| value > 0.0)
                };
                let names = [
                    "cassandra_client_connections",
                    "cassandra_cache_requests_total{cache=\"keys\"}",
                    "pilot_roster_voters",
                ];
                Ok(must(names.into_iter().all(counts), format!("the metrics of {pod} are {text}")))
            })
            .await?;
        }
        Ok(Told::Shown)
    }

    /// Who may log in, and that whoever is away the others can tell: what the page of security says that pilots do.
    pub(crate) async fn roles(&mut self) -> Outcome {
        let contacts = self.watcher.contacts().borrow().clone();
        if self.writer.is_none() {
            return Ok(Told::NotShown("pod addresses cannot be reached from here: run it where they can".to_owned()));
        }
        let begun = Instant::now();
        let plain = SessionBuilder::new().known_nodes_addr(&contacts).user("cassandra", "cassandra").build().await;
        must(plain.is_err(), "somebody may speak plain text")?;
        let tls = self.tls.as_ref().ok_or("no certificates were made")?;
        let nobody = through(SessionBuilder::new(), &contacts, tls).await?.build().await;
        must(nobody.is_err(), "somebody may connect without a password")?;
        let stock = through(SessionBuilder::new(), &contacts, tls).await?.user("cassandra", "cassandra").build().await;
        must(stock.is_err(), "the role that everybody knows may log in")?;
        let pods: Vec<String> = self.watcher.now().pods.keys().cloned().collect();
        let copies = |pod: &String| {
            let noted = self.cluster.exec(pod, "database", &["cat", "/var/lib/cassandra/cassandra-roles"]);
            noted.is_ok_and(|copies| copies.trim() == "3")
        };
        answered(async || {
            Ok(pods.iter().all(copies).then_some(()).ok_or("not every member has its copy of the roles".into()))
        })
        .await?;
        self.evidence.step(
            "the superuser and the pilots' role made by pilots, every member with a copy of the roles",
            begun.elapsed(),
            None,
            "nobody connects without a password, as `cassandra`, or without TLS",
        );
        Ok(Told::Shown)
    }

    /// The chart's own test.
    pub(crate) async fn helm_test(&mut self) -> Outcome {
        let begun = Instant::now();
        self.types("helm test orders ", &[])?;
        self.evidence.step("helm test", begun.elapsed(), None, "a pilot answers, and somebody coordinates");
        Ok(Told::Shown)
    }

    async fn secret(&self) -> Result<Value, String> {
        let ns = &self.cluster.namespace;
        Ok(self.object(&format!("/api/v1/namespaces/{ns}/secrets/{SET}-mesh-keys")).await?["data"].clone())
    }

    /// Waits until all four pilots run one policy, other than this hash or the same; the size is four all the while.
    async fn policy(&self, what: &str, is_it: impl Fn(&str) -> bool) -> Result<Seen, String> {
        let mut other = None;
        let seen = self
            .watcher
            .until(what, PATIENCE, |seen| {
                if seen.mesh.api && seen.mesh.replicas != 4 {
                    other = Some(seen.mesh.replicas);
                }
                let hash = seen.mesh.states.values().next().map(|state| state.policy.hash.clone()).unwrap_or_default();
                seen.mesh.is_settled(4) && seen.mesh.states.values().all(|s| s.policy.hash == hash) && is_it(&hash)
            })
            .await?;
        match other {
            None => Ok(seen),
            Some(size) => Err(format!("the set had size {size} meanwhile, not 4")),
        }
    }

    fn hash(seen: &Seen) -> Result<String, String> {
        let first = seen.mesh.states.values().next().ok_or("no pilot answers")?;
        Ok(first.policy.hash.clone())
    }

    /// Another policy.
    pub(crate) async fn upgrade(&mut self) -> Outcome {
        let before = self.policy("one policy", |_| true).await?;
        let (old, keys) = (Self::hash(&before)?, self.secret().await?);
        let begun = Instant::now();
        self.types(UPGRADE, &[])?;
        let seen = self.policy("the new policy everywhere", |hash| hash != old).await?;
        self.same_pods(&before, &seen)?;
        must(self.secret().await? == keys, "the keys were changed")?;
        self.nodetool_shows(4)?;
        self.evidence.step(
            "helm upgrade, another policy",
            begun.elapsed(),
            None,
            "in force in four pilots; size 4 all the while; no pod and no database restarted; same keys",
        );
        Ok(Told::Shown)
    }

    /// Back to the revision that was made when the set had three.
    pub(crate) async fn rollback(&mut self) -> Outcome {
        let before = self.policy("one policy", |_| true).await?;
        let (new, keys) = (Self::hash(&before)?, self.secret().await?);
        let begun = Instant::now();
        self.types("helm rollback orders 1 ", &[])?;
        let seen = self.policy("the old policy everywhere", |hash| hash != new).await?;
        self.same_pods(&before, &seen)?;
        must(self.secret().await? == keys, "the keys were changed")?;
        self.nodetool_shows(4)?;
        self.evidence.step(
            "helm rollback to revision 1",
            begun.elapsed(),
            None,
            "the first policy in force in four pilots; size 4 all the while; no pod and no database restarted; same keys",
        );
        Ok(Told::Shown)
    }

    /// The set made anew with a larger volume in its template. The claims stay as they are: not every cluster lets them grow.
    pub(crate) async fn larger_volumes(&mut self) -> Outcome {
        let before = self.policy("one policy", |_| true).await?;
        let begun = Instant::now();
        self.types("kubectl -n shop get statefulset orders -o yaml ", &[("100Gi", "10Gi"), ("200Gi", "20Gi")])?;
        self.types("kubectl -n shop get statefulset orders -o jsonpath=", &[])?;
        self.types("kubectl -n shop delete statefulset orders ", &[])?;
        self.types("kubectl -n shop create -f ", &[])?;
        self.types("kubectl -n shop patch statefulset orders --type=merge ", &[])?;
        // Helm 3 would not mind, and Helm 4 of some fields only when they are changed.
        let managers = "jsonpath={.metadata.managedFields[*].manager}";
        let managers = self.cluster.kubectl(&["get", "statefulset", SET, "-o", managers])?;
        must(
            managers.contains("helm") && !managers.contains("kubectl-create"),
            format!("its managers are {managers}"),
        )?;
        self.types("kubectl -n shop delete cassandracluster ", &[])?;
        self.types(
            "helm upgrade orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml --set storage",
            &[("200Gi", "20Gi")],
        )?;
        let size = "jsonpath={.spec.volumeClaimTemplates[0].spec.resources.requests.storage}";
        let size = self.cluster.kubectl(&["get", "statefulset", SET, "-o", size])?;
        must(size == "20Gi", format!("new members would get volumes of {size}"))?;
        self.watcher.look_on(|_| {}).await?;
        let seen = self.policy("one policy", |_| true).await?;
        self.same_pods(&before, &seen)?;
        self.evidence.step(
            "larger volumes: the set made anew, and helm upgrade",
            begun.elapsed(),
            None,
            "new members get them; no pod and no database restarted",
        );
        Ok(Told::Shown)
    }

    fn same_pods(&self, before: &Seen, after: &Seen) -> Result<(), String> {
        let uids = |seen: &Seen| -> BTreeMap<String, Value> {
            seen.pods.iter().map(|(name, pod)| (name.clone(), pod["metadata"]["uid"].clone())).collect()
        };
        must(uids(before) == uids(after), "pods were made anew")?;
        self.unchanged(before, after)
    }

    /// The uids of what must outlive the release.
    async fn kept(&self) -> Result<BTreeMap<String, Value>, String> {
        let ns = &self.cluster.namespace;
        let mut paths = vec![
            format!("/api/v1/namespaces/{ns}/secrets/{SET}-mesh-keys"),
            format!("/api/v1/namespaces/{ns}/configmaps/{SET}-pilots"),
            format!("/apis/coordination.k8s.io/v1/namespaces/{ns}/leases/{SET}-pilots"),
        ];
        paths.extend((0..4).map(|n| format!("/api/v1/namespaces/{ns}/persistentvolumeclaims/data-{SET}-{n}")));
        let mut kept = BTreeMap::new();
        for path in paths {
            let object = self.object(&path).await?;
            kept.insert(path, object["metadata"]["uid"].clone());
        }
        Ok(kept)
    }

    /// The end of the release, not of the data.
    pub(crate) async fn uninstall(&mut self) -> Outcome {
        let before = self.kept().await?;
        let begun = Instant::now();
        self.types("helm uninstall orders ", &[])?;
        self.watcher.until("all pods gone", PATIENCE, |seen| seen.mesh.api && seen.pods.is_empty()).await?;
        must(self.kept().await? == before, "something that must be kept is another one now")?;
        let shown = self.types("kubectl -n shop get pvc,", &[])?;
        must(shown.contains("mesh-keys"), format!("the page's command does not show the keys: {shown}"))?;
        let left = self.cluster.kubectl(&[
            "get",
            "statefulset,service,poddisruptionbudget,networkpolicy,role,job",
            "-o",
            "name",
        ])?;
        must(left.is_empty(), format!("the release has left {left}"))?;
        self.evidence.step(
            "helm uninstall",
            begun.elapsed(),
            None,
            "four claims, the keys, the Lease and the record are there, the same objects; nothing else",
        );
        Ok(Told::Shown)
    }

    /// The same words again, which say three.
    pub(crate) async fn install_again(&mut self) -> Outcome {
        let (kept, keys) = (self.kept().await?, self.secret().await?);
        let ns = self.cluster.namespace.clone();
        let members = |record: &Value| -> Result<Value, String> {
            let text = record["data"]["record"].as_str().ok_or("no record")?;
            let record: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
            Ok(json!([record["cluster"], record["members"], record["retired"]]))
        };
        let path = format!("/api/v1/namespaces/{ns}/configmaps/{SET}-pilots");
        let before = members(&self.object(&path).await?)?;
        let begun = Instant::now();
        self.types("helm install orders bootstrap/chart -n shop -f ", &[])?;
        self.watcher.until("the four members back", PATIENCE, |seen| seen.mesh.is_settled(4)).await?;
        let took = begun.elapsed();
        let after = members(&self.object(&path).await?)?;
        must(before == after, format!("the record says other members: {before} before, {after} now"))?;
        must(self.kept().await? == kept && self.secret().await? == keys, "claims, keys, Lease or record are others")?;
        self.nodetool_shows(4)?;
        let seen = "size 4 by the record; the same cluster and four host ids";
        self.evidence.step("helm install again, members: 3", took, None, seen);
        self.rows_are_still_there("rows after the second install").await
    }

    /// The end of release and data.
    pub(crate) async fn clear(&mut self) -> Outcome {
        self.writer = None;
        self.types("helm uninstall orders ", &[])?;
        self.watcher.until("all pods gone", PATIENCE, |seen| seen.mesh.api && seen.pods.is_empty()).await?;
        for begin in [
            "kubectl -n shop delete pvc -l ",
            "kubectl -n shop delete configmap,lease ",
            "kubectl -n shop delete secret ",
        ] {
            self.types(begin, &[])?;
        }
        let left = self.cluster.kubectl(&["get", "pods,pvc,lease", "-o", "name"])?;
        let keys = self.cluster.kubectl(&["get", "secrets", "-o", "name"])?;
        must(!keys.contains("mesh-keys"), format!("the keys are left: {keys}"))?;
        must(left.is_empty(), format!("this is left: {left}"))?;
        self.evidence.fact(
            "release and data removed as the documentation says",
            "no pod, claim, Lease or key is left",
            true,
        );
        Ok(Told::Shown)
    }
}
