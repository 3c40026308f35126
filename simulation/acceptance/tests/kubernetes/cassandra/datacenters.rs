//! One ring in two namespaces: a second Helm release joins the first as a datacenter, is rebuilt, and is removed again.
//!
//! Each datacenter has one member. `self` is the first, and [`Story::second`] holds the other.

use super::helm::{PASSWORD, ROLE, TLS, UPGRADE, VALUES, authentication};
use super::manifest::small;
use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use super::watch::{SET, Seen};
use crate::cluster::Cluster;
use protocol::removal::{Removal, RemovalRepair};
use serde_json::{Value, json};
use simulation::sandbox::certificates::Authority;
use std::net::IpAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

const MEMBER: &str = "cassandra-0";
/// The rows that only a rebuild can bring to the second datacenter.
const OLD_ROWS: Range<u32> = 0..100;
/// The rows that are written in the second datacenter.
const NEW_ROWS: Range<u32> = 100..150;
const ALTER_SHOP: &str = "ALTER KEYSPACE \"shop\" ";
const ALTER_SYSTEM: &str = "ALTER KEYSPACE \"system_";
/// Between two runs of a command, which would otherwise take the CPU from a starting database.
const PAUSE: Duration = Duration::from_secs(3);

impl Story {
    /// An ordinary cluster, and the Secrets of both datacenters.
    pub(crate) async fn install_first_datacenter(&mut self) -> Outcome {
        let begun = Instant::now();
        let namespace = format!("{}-dc2", self.cluster.namespace);
        self.second = Some(Box::new(Self::begin(Cluster::open(&namespace)?, self.images.clone(), false)?));
        let authority = Authority::new("shop").map_err(|error| error.to_string())?;
        self.put_datacenter_secrets(&authority, "pilot")?;
        self.second.as_mut().ok_or("no second namespace")?.put_datacenter_secrets(&authority, "pilot_dc2")?;

        self.install_datacenter("dc1", None)?;
        self.watcher.until("the first member", PATIENCE, |seen| seen.mesh.is_settled(1)).await?;
        self.run_eventually(
            "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1}; \
             CREATE TABLE IF NOT EXISTS shop.rows (number int PRIMARY KEY);",
        )
        .await?;
        self.insert(OLD_ROWS).await?;
        self.evidence.step("helm install of dc1", begun.elapsed(), None, "passwords and internode TLS; no `ring`");
        Ok(Told::Shown)
    }

    /// `helm upgrade` adds a `ring` section to the running cluster.
    pub(crate) async fn list_second_datacenter(&mut self) -> Outcome {
        let begun = Instant::now();
        let before = self.watcher.now();
        let ring = json!({ "datacenters": ["dc2"], "peerCidrs": [self.pod_range()?] });
        self.put_datacenter_values("dc1", Some(ring))?;
        self.types(UPGRADE, &[])?;
        self.await_status("dc2: no nodes").await?;
        self.unchanged(&before, &self.watcher.now())?;
        self.evidence.step("helm upgrade: dc1 lists dc2", begun.elapsed(), None, "its database was not restarted");
        Ok(Told::Shown)
    }

    /// The join is refused until the system keyspaces are converted with the statements of `pilot doctor`.
    pub(crate) async fn join_second_datacenter(&mut self) -> Outcome {
        let begun = Instant::now();
        let second = self.second()?;
        let status = self.pilot_command("status")?;
        let name = status.lines().find_map(|line| line.strip_prefix("ring name"));
        let name = name.ok_or_else(|| format!("the status has no ring name:\n{status}"))?.trim();
        let ring = json!({
            "clusterName": name,
            "seeds": [format!("{SET}-members.{}.svc", self.cluster.namespace)],
            "datacenters": ["dc1"],
            "peerCidrs": [self.pod_range()?],
        });
        second.install_datacenter("dc2", Some(ring))?;
        let conversions = second.await_statements("doctor", ALTER_SYSTEM).await?;
        self.nodetool_shows(1)?;
        self.run_eventually(&conversions).await?;
        second.watcher.until("the member of dc2", PATIENCE, |seen| seen.mesh.is_settled(1)).await?;
        self.await_status("dc2: 1 of 1 nodes up").await?;
        second.await_status("dc1: 1 of 1 nodes up").await?;
        self.nodetool_shows(2)?;
        let seen = "refused until the printed statements were run; joined through the Service of dc1";
        self.evidence.step("helm install of dc2", begun.elapsed(), None, seen);
        Ok(Told::Shown)
    }

    /// Neither the join nor the statements of `pilot doctor` make the pod ready, but the rebuild does.
    pub(crate) async fn rebuild_second_datacenter(&mut self) -> Outcome {
        let begun = Instant::now();
        let second = self.second()?;
        let extension = second.await_statements("doctor", ALTER_SHOP).await?;
        must(!is_ready(&second.watcher.now()), "the pod of dc2 is ready without replicas")?;
        self.run_eventually(&extension).await?;
        second.await_lines("doctor", |line| line.contains("has yet to copy the data of shop")).await?;
        let mut was_ready = false;
        second.watcher.look_on(|seen| was_ready |= is_ready(seen)).await?;
        must(!was_ready, "the pod of dc2 was ready before the rebuild")?;

        second.pilot_command("job start rebuild --from dc1")?;
        second.watcher.until("a ready pod in dc2", PATIENCE, is_ready).await?;
        second.check_rows(OLD_ROWS).await?;
        second.insert(NEW_ROWS).await?;
        let seen = "unready until it finished; every row of dc1 is read in dc2 at LOCAL_QUORUM";
        self.evidence.step("pilot job start rebuild --from dc1", begun.elapsed(), None, seen);
        Ok(Told::Shown)
    }

    /// The removal waits for the user's statements and approval, and leaves every row in the first datacenter.
    pub(crate) async fn remove_second_datacenter(&mut self) -> Outcome {
        let begun = Instant::now();
        let before = self.watcher.now();
        let second = self.second()?;
        second.pilot_command("datacenter remove")?;
        let is_repaired = |seen: &Seen| removal(seen).is_some_and(|removal| removal.repair == RemovalRepair::Over);
        second.watcher.until("the repair before the removal", PATIENCE, is_repaired).await?;
        self.run_eventually(&second.await_statements("datacenter check dc2", ALTER_SHOP).await?).await?;

        let seen = second.watcher.until("a pending approval", PATIENCE, |seen| approval(seen).is_some()).await?;
        self.nodetool_shows(2)?;
        second.pilot_command(&format!("approve {}", approval(&seen).unwrap_or_default()))?;
        let is_removed = |seen: &Seen| removal(seen).is_some_and(|removal| removal.finished);
        let seen = second.watcher.until("the end of the removal", PATIENCE, is_removed).await?;
        let last = removal(&seen).and_then(|removal| removal.last_statement);
        self.run_eventually(&last.ok_or("the removal has recorded no statement for system_auth")?).await?;
        self.second.as_mut().ok_or("no second namespace")?.nothing_forbidden().await?;
        self.second()?.types("helm uninstall orders ", &[])?;

        self.await_status("dc2: no nodes").await?;
        self.nodetool_shows(1)?;
        self.check_rows(OLD_ROWS.start..NEW_ROWS.end).await?;
        self.unchanged(&before, &self.watcher.now())?;
        let seen = "repaired, approved and decommissioned; dc1 has the rows of both datacenters";
        self.evidence.step("pilot datacenter remove", begun.elapsed(), None, seen);
        Ok(Told::Shown)
    }

    fn second(&self) -> Result<&Self, String> {
        self.second.as_deref().ok_or_else(|| "there is no second namespace".to_owned())
    }

    /// Both datacenters share the superuser and the CA. Each has its own certificate, and its own role for the pilots.
    fn put_datacenter_secrets(&mut self, authority: &Authority, role: &str) -> Result<(), String> {
        self.put_passwords()?;
        let patch = json!({ "stringData": { "username": role } }).to_string();
        self.cluster.kubectl(&["patch", "secret", ROLE, "-p", &patch])?;
        let certificate = authority.issue(&format!("{SET}.{}.svc", self.cluster.namespace));
        self.put_secret(&certificate.map_err(|error| error.to_string())?)
    }

    fn put_datacenter_values(&self, datacenter: &str, ring: Option<Value>) -> Result<(), String> {
        let mut values = small(&self.images, 1);
        values["database"] = json!("cassandra");
        values["dataCenter"] = json!(datacenter);
        values["authentication"] = authentication();
        values["tls"] = json!({ "internode": { "secret": TLS } });
        values["settings"]["num_tokens"] = json!(4);
        if let Some(ring) = ring {
            values["ring"] = ring;
        }
        self.desk.put(VALUES, &values.to_string())
    }

    fn install_datacenter(&self, datacenter: &str, ring: Option<Value>) -> Result<(), String> {
        self.put_datacenter_values(datacenter, ring)?;
        self.types("helm install orders bootstrap/chart -n shop -f ", &[]).map(drop)
    }

    fn member_address(&self) -> Result<IpAddr, String> {
        let address = self.cluster.kubectl(&["get", "pod", MEMBER, "-o", "jsonpath={.status.podIP}"])?;
        address.parse().map_err(|error| format!("{MEMBER} has the address `{address}`: {error}"))
    }

    /// A range that is wide enough for the pods of both namespaces. Kubernetes has no API that returns the exact one.
    fn pod_range(&self) -> Result<String, String> {
        Ok(match self.member_address()? {
            IpAddr::V4(address) => format!("{}.0.0.0/8", address.octets()[0]),
            IpAddr::V6(address) => format!("{:x}::/16", address.segments()[0]),
        })
    }

    /// Runs `pilot` on this namespace's cluster.
    fn pilot_command(&self, arguments: &str) -> Result<String, String> {
        self.shell(&format!("pilot {arguments} -n {}", self.cluster.namespace))
    }

    /// What such a command prints, whatever its exit code.
    fn pilot_output(&self, arguments: &str) -> Result<String, String> {
        self.shell(&format!("pilot {arguments} -n {} 2>&1 || true", self.cluster.namespace))
    }

    /// Repeats a command until it prints lines that match, and joins them.
    async fn await_lines(&self, arguments: &str, matches: impl Fn(&str) -> bool) -> Result<String, String> {
        answered(async || {
            let output = self.pilot_output(arguments)?;
            let lines: Vec<&str> = output.lines().map(str::trim).filter(|line| matches(line)).collect();
            if !lines.is_empty() {
                return Ok(Ok(lines.join(" ")));
            }
            tokio::time::sleep(PAUSE).await;
            Ok(Err(format!("`pilot {arguments}` does not print the expected line:\n{output}")))
        })
        .await
    }

    async fn await_status(&self, other: &str) -> Result<(), String> {
        self.await_lines("status", |line| line.strip_prefix("also in ring ") == Some(other)).await.map(drop)
    }

    async fn await_statements(&self, arguments: &str, start: &str) -> Result<String, String> {
        self.await_lines(arguments, |line| line.starts_with(start)).await
    }

    /// Runs idempotent statements as the superuser, at LOCAL_QUORUM. A login or a schema change may be refused at first.
    async fn run_eventually(&self, statements: &str) -> Result<String, String> {
        let address = self.member_address()?.to_string();
        let script = format!("CONSISTENCY LOCAL_QUORUM; {statements}");
        let timeouts = ["--connect-timeout=60", "--request-timeout=60"];
        let cqlsh = ["cqlsh", timeouts[0], timeouts[1], "-u", "admin", "-p", PASSWORD, "-e", &script, &address];
        answered(async || Ok(self.cluster.exec(MEMBER, "database", &cqlsh))).await
    }

    async fn insert(&self, rows: Range<u32>) -> Result<(), String> {
        let statements: Vec<String> =
            rows.map(|number| format!("INSERT INTO shop.rows (number) VALUES ({number});")).collect();
        self.run_eventually(&statements.join(" ")).await.map(drop)
    }

    /// Checks that the first read that succeeds in this datacenter returns exactly these rows.
    async fn check_rows(&self, expected: Range<u32>) -> Result<(), String> {
        let table = self.run_eventually("SELECT number FROM shop.rows;").await?;
        let mut found: Vec<u32> = table.lines().filter_map(|line| line.trim().parse().ok()).collect();
        found.sort_unstable();
        let message = format!("{} has the rows {found:?} instead of {expected:?}", self.cluster.namespace);
        must(found.into_iter().eq(expected), message)
    }
}

fn is_ready(seen: &Seen) -> bool {
    let conditions = seen.pods.get(MEMBER).and_then(|pod| pod["status"]["conditions"].as_array());
    conditions.into_iter().flatten().any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

fn removal(seen: &Seen) -> Option<Removal> {
    seen.mesh.record.as_ref()?.jobs.removal.clone()
}

/// The operation that waits for `pilot approve`.
fn approval(seen: &Seen) -> Option<String> {
    let conditions = &seen.mesh.record.as_ref()?.conditions;
    conditions.iter().find_map(|condition| Some(condition.approval.as_ref()?.operation.to_string()))
}
