//! Divides the duration of a join, a drain or a restart between the server and the pilots.
//!
//! The servers are sampled directly, not through the pilots. Whatever time no server is seen working counts as the pilots', including
//! the sandbox's handling of pods and the server's execution of admin calls.

use super::MEMBERS;
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process;
use crate::sandbox::client::{Rest, WriterSettings};
use crate::sandbox::engine::PodView;
use crate::scenario::observer::read_objects;
use bootstrap::database::search::HTTP_PORT;
use http::Method;
use protocol::record::ClusterState;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

const SAMPLE_EVERY: Duration = Duration::from_millis(50);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// An operation to measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// From raising the replica count until the new member is recorded.
    Join,
    /// From lowering the replica count until the operation has ended and the pod is gone.
    Drain,
    /// From the first restart of a rollout until the last has ended, per member.
    Restart,
}

impl Step {
    /// In an order that returns the cluster to its size.
    pub(super) const ALL: [Self; 3] = [Self::Join, Self::Drain, Self::Restart];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Join => "join",
            Self::Drain => "drain",
            Self::Restart => "restart",
        }
    }

    fn members_afterwards(self) -> usize {
        MEMBERS + usize::from(self == Self::Join)
    }

    /// Whether the step has to wait for a running server that gives this answer about the cluster's health.
    fn waits_for(self, health: Option<&Value>) -> bool {
        // It is starting or stopping, or there is no elected manager.
        let Some(health) = health else { return true };
        let is_moving = health["relocating_shards"] != 0 || health["initializing_shards"] != 0;
        // Shards move to a new member in the background.
        is_moving && self != Self::Join
    }
}

/// The two parts of a step, in seconds.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Shares {
    pub(super) pilots: f64,
    pub(super) server: f64,
}

/// Runs one step on a cluster at rest. `round` must differ between two restarts.
pub(super) async fn measure(mesh: &Mesh, step: Step, round: usize) -> Result<Shares, BenchError> {
    let (before, members) = (mesh.sandbox.pods(), step.members_afterwards());
    if step == Step::Restart {
        mesh.sandbox.set_database_env("BENCH_ROUND", &round.to_string())?;
        while record(mesh).is_none_or(|record| record.intent.is_none()) {
            tokio::time::sleep(SAMPLE_EVERY).await;
        }
    } else {
        mesh.sandbox.scale(u32::try_from(members).unwrap_or(u32::MAX))?;
    }
    let (mut shares, mut clients, mut sampled) = (Shares::default(), BTreeMap::new(), Instant::now());
    loop {
        tokio::time::sleep(SAMPLE_EVERY).await;
        let pods = mesh.sandbox.pods();
        let is_working = is_any_server_working(step, &pods, &mut clients).await;
        let share = if is_working { &mut shares.server } else { &mut shares.pilots };
        *share += std::mem::replace(&mut sampled, Instant::now()).elapsed().as_secs_f64();
        let is_recorded = record(mesh).is_some_and(|record| record.intent.is_none() && record.members.len() == members);
        let is_outdated = |pod: &PodView| step == Step::Restart && before.iter().any(|old| old.uid == pod.uid);
        if is_recorded && pods.len() == members && !pods.iter().any(is_outdated) {
            let steps = if step == Step::Restart { members as f64 } else { 1.0 };
            return Ok(Shares { pilots: shares.pilots / steps, server: shares.server / steps });
        }
    }
}

/// `clients` keeps a connection to each pod, by UID.
async fn is_any_server_working(step: Step, pods: &[PodView], clients: &mut BTreeMap<String, Rest>) -> bool {
    let processes = process::Tree::read();
    let has_server = |pod: &&PodView| pod.processes.get("database").is_some_and(|pid| processes.runs_other(*pid));
    for pod in pods.iter().filter(has_server) {
        let connect = || Rest::new(&[SocketAddr::new(pod.address, HTTP_PORT)], &WriterSettings::default());
        let client = clients.entry(pod.uid.clone()).or_insert_with(connect);
        let answer = client.send(Method::GET, "/_cluster/health?timeout=0s", Value::Null, ANSWER_WITHIN).await;
        let health = answer.ok().filter(|(status, _)| status.is_success()).map(|(_, health)| health);
        if step.waits_for(health.as_ref()) {
            return true;
        }
    }
    false
}

fn record(mesh: &Mesh) -> Option<ClusterState> {
    let set = mesh.sandbox.set_name();
    read_objects(&mesh.sandbox.api().lock().unwrap_or_else(PoisonError::into_inner), set).0
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn moving_shards_count_for_the_server_except_in_a_join() {
        let health = |relocating| json!({ "relocating_shards": relocating, "initializing_shards": 0 });
        assert_eq!(Step::ALL.map(|step| step.waits_for(Some(&health(1)))), [false, true, true]);
        assert_eq!(Step::ALL.map(|step| step.waits_for(Some(&health(0)))), [false; 3]);
        assert_eq!(Step::ALL.map(|step| step.waits_for(None)), [true; 3]);
    }
}
