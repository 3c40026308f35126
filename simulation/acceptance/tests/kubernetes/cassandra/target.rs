//! A real cluster as a target of the shared steps and as a fixture of the runner.

use super::story::{KILL, Outcome, PATIENCE, Story, Told};
use super::watch::{SET, Seen, node_of};
use crate::cluster::{kubectl, run_hook};
use protocol::database::DatabasePhase::{Serving, Unknown};
use serde_json::Value;
use simulation::database::{Entry, cassandra};
use simulation::scenario::runner::{Fixture, Verdict};
use simulation::scenario::{ScenarioError, Snapshot, Target, steps};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;

/// The command that cuts and restores a node's power.
pub(crate) const NODE_POWER: &str = "PILOT_E2E_NODE_POWER";
/// The database that the documented manifests run.
pub(crate) static DATABASE: &Entry = &cassandra::ENTRY;

impl AsRef<Snapshot> for Seen {
    fn as_ref(&self) -> &Snapshot {
        &self.mesh
    }
}

impl Target for Story {
    type View = Seen;

    const TIMEOUT: Duration = PATIENCE;

    fn database(&self) -> &'static Entry {
        DATABASE
    }

    fn views(&self) -> watch::Receiver<Seen> {
        self.watcher.views()
    }

    fn contacts(&self) -> watch::Receiver<Vec<SocketAddr>> {
        self.watcher.contacts()
    }

    fn set_replicas(&self, replicas: usize) -> Result<(), ScenarioError> {
        // If a CassandraCluster exists, the pilots revert a count that is set on the StatefulSet.
        let has_resource = self.cluster.kubectl(&["get", "cassandracluster", SET]).is_ok();
        let kind = if has_resource { "cassandracluster" } else { "statefulset" };
        self.cluster.kubectl(&["scale", kind, SET, &format!("--replicas={replicas}")])?;
        Ok(())
    }

    fn kill_pilot(&self, view: &Seen, pod: &str) -> Result<(), ScenarioError> {
        let node = node_of(view, pod).ok_or_else(|| format!("{pod} is on no node"))?;
        let agent = view.container(pod, "pilot").ok_or_else(|| format!("{pod} has no pilot container"))?;
        Ok(run_hook(KILL, [&node, &agent.id])?)
    }

    /// The snapshot leaves out pods without an address, so they are counted here.
    fn has_size(view: &Seen, members: usize) -> bool {
        view.mesh.is_settled(members) && view.pods.len() == members
    }

    fn unavailable(view: &Seen) -> usize {
        // A restarted agent reports `Unknown` until it has probed its database.
        let is_down = |pod: &str| view.mesh.phase(pod).is_some_and(|phase| !matches!(phase, Serving | Unknown));
        view.pods.iter().filter(|(name, pod)| pod["metadata"]["deletionTimestamp"].is_string() || is_down(name)).count()
    }

    fn check_not_restarted(before: &Seen, after: &Seen) -> Result<(), ScenarioError> {
        Ok(after.check_not_restarted(before, "")?)
    }
}

impl Fixture for Story {
    type Outcome = Outcome;

    fn judge(&mut self, name: &'static str, outcome: Outcome) -> Verdict {
        self.part_ended(name);
        match outcome {
            Ok(Told::Shown) => Verdict::Passed,
            Ok(Told::NotShown(why)) => {
                summary::skipped(1, name, &why);
                Verdict::Skipped(why)
            }
            Err(error) => Verdict::Failed(error),
        }
    }

    async fn prepare(&mut self, members: usize, after_failure: bool) -> Result<(), String> {
        if !after_failure {
            return Ok(steps::resize(self, members).await?);
        }
        if self.disrupts_nodes {
            restore_nodes()?;
        }
        Ok(steps::recover(self, members).await?)
    }

    async fn diagnose(&self) {
        self.print_diagnosis();
        if let Some(second) = &self.second {
            println!("==== namespace {}", second.cluster.namespace);
            second.print_diagnosis();
        }
    }
}

impl Story {
    fn print_diagnosis(&self) {
        let seen = self.watcher.now();
        println!("---- the pilots' view\n{}", seen.mesh.report());
        let show = |arguments: &[&str]| match self.cluster.kubectl(arguments) {
            Ok(text) | Err(text) => {
                let lines: Vec<&str> = text.lines().collect();
                println!(
                    "---- kubectl {}\n{}",
                    arguments.join(" "),
                    lines[lines.len().saturating_sub(60)..].join("\n")
                );
            }
        };
        show(&["get", "pvc,pods,lease,statefulset,pdb", "-o", "wide"]);
        show(&["get", "events", "--sort-by=.metadata.creationTimestamp"]);
        show(&["get", "configmap", &format!("{SET}-pilots"), "-o", "jsonpath={.data.record}"]);
        for pod in seen.pods.keys() {
            show(&["logs", pod, "-c", "pilot", "--tail=60"]);
            show(&["logs", pod, "-c", "database", "--tail=40"]);
        }
    }
}

/// Powers on, untaints and uncordons the nodes that a failed scenario has left out of service.
pub(crate) fn restore_nodes() -> Result<(), String> {
    let nodes: Value =
        serde_json::from_str(&kubectl(&["get", "nodes", "-o", "json"], None)?).map_err(|error| error.to_string())?;
    for node in nodes["items"].as_array().into_iter().flatten() {
        let name = node["metadata"]["name"].as_str().unwrap_or_default();
        let has_taint = |key: &str| node["spec"]["taints"].as_array().into_iter().flatten().any(|t| t["key"] == key);
        if has_taint("node.kubernetes.io/unreachable") {
            run_hook(NODE_POWER, ["on", name])?;
        }
        if has_taint("node.kubernetes.io/out-of-service") {
            kubectl(&["taint", "nodes", name, "node.kubernetes.io/out-of-service-"], None)?;
        }
        if node["spec"]["unschedulable"] == true {
            kubectl(&["uncordon", name], None)?;
        }
    }
    Ok(())
}
