//! Looks at the cluster again and again: its objects, and what every pilot says.

use super::story::must;
use super::target::DATABASE;
use crate::cluster::Cluster;
use protocol::epoch::Epoch;
use protocol::record::ClusterState;
use serde_json::Value;
use simulation::sandbox::engine::PodView;
use simulation::scenario::{Snapshot, wait_until};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use steps::pilot::state::StateDocument;
use tokio::sync::watch;

/// Between two looks.
const EVERY: Duration = Duration::from_millis(500);
/// A slow look shows that the machine is busy. The pause then grows up to this, which leaves more CPU to the databases.
const LONGEST_PAUSE: Duration = Duration::from_millis(1_500);

/// The set of the manifest.
pub(crate) const SET: &str = "cassandra";

/// All that was seen at about one moment.
#[derive(Clone, Default)]
pub(crate) struct Seen {
    /// Pods, record, and every pilot's word, as stories in the sandbox see them.
    pub(crate) mesh: Snapshot,
    /// The pods as objects, by name.
    pub(crate) pods: BTreeMap<String, Value>,
    /// Who has said that it coordinates, at this look or at any before.
    leaders: BTreeMap<Epoch, BTreeSet<String>>,
}

/// What Kubernetes tells of one container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Container {
    /// The runtime's name for it, without the runtime's own.
    pub(crate) id: String,
    /// How often it was started again.
    pub(crate) restarts: u64,
}

impl Seen {
    /// A container of a pod.
    pub(crate) fn container(&self, pod: &str, name: &str) -> Option<Container> {
        let status = &self.pods.get(pod)?["status"];
        ["containerStatuses", "initContainerStatuses"]
            .into_iter()
            .flat_map(|kind| status[kind].as_array().into_iter().flatten())
            .find(|c| c["name"] == name)
            .and_then(|c| {
                let id = c["containerID"].as_str()?;
                Some(Container {
                    id: id.split_once("://").map_or(id, |(_, id)| id).to_owned(),
                    restarts: c["restartCount"].as_u64()?,
                })
            })
    }

    /// The database's container of every pod.
    pub(crate) fn databases(&self) -> BTreeMap<String, Option<Container>> {
        self.pods.keys().map(|pod| (pod.clone(), self.container(pod, "database"))).collect()
    }

    /// Checks that every pod in both views, `except` one, still runs its database in the same container.
    pub(crate) fn check_not_restarted(&self, before: &Self, except: &str) -> Result<(), String> {
        let now = self.databases();
        for (pod, old) in before.databases() {
            if let Some(new) = now.get(&pod).filter(|_| pod != except) {
                must(*new == old, format!("the database of {pod} was restarted: {old:?} before, {new:?} now"))?;
            }
        }
        Ok(())
    }

    /// How many epochs were seen so far; an error where two pilots coordinated at one of them.
    pub(crate) fn epochs_of_one_coordinator(&self) -> Result<usize, String> {
        match self.leaders.iter().find(|(_, pilots)| pilots.len() > 1) {
            Some((epoch, pilots)) => Err(format!("{pilots:?} coordinated at epoch {epoch}")),
            None => Ok(self.leaders.len()),
        }
    }

    /// Where clients reach the members.
    fn contacts(&self) -> Vec<SocketAddr> {
        self.mesh.pods.iter().map(|p| SocketAddr::new(p.address, DATABASE.client_port)).collect()
    }
}

/// Watches until it is dropped.
pub(crate) struct Watcher {
    seen: watch::Receiver<Seen>,
    contacts: watch::Receiver<Vec<SocketAddr>>,
    task: tokio::task::JoinHandle<()>,
}

impl Watcher {
    /// Begins to look.
    pub(crate) fn start(cluster: Arc<Cluster>) -> Self {
        let (to, seen) = watch::channel(Seen::default());
        let (at, contacts) = watch::channel(Vec::new());
        let task = tokio::spawn(async move {
            let mut leaders = BTreeMap::new();
            loop {
                let begun = Instant::now();
                let seen = look(&cluster, &mut leaders).await;
                let known = seen.contacts();
                // Without an API the members are where they were.
                at.send_if_modified(|old| {
                    let changed = seen.mesh.api && *old != known;
                    if changed {
                        old.clone_from(&known);
                    }
                    changed
                });
                if to.send(seen).is_err() {
                    return;
                }
                tokio::time::sleep((begun.elapsed() * 8).clamp(EVERY, LONGEST_PAUSE)).await;
            }
        });
        Self { seen, contacts, task }
    }

    /// What was seen last.
    pub(crate) fn now(&self) -> Seen {
        self.seen.borrow().clone()
    }

    /// The latest observation, and every later one.
    pub(crate) fn views(&self) -> watch::Receiver<Seen> {
        self.seen.clone()
    }

    /// Where clients reach the members, as it changes.
    pub(crate) fn contacts(&self) -> watch::Receiver<Vec<SocketAddr>> {
        self.contacts.clone()
    }

    /// Waits until a look satisfies this; else says what was seen last.
    pub(crate) async fn until(
        &self,
        what: &str,
        within: Duration,
        holds: impl FnMut(&Seen) -> bool,
    ) -> Result<Seen, String> {
        Ok(wait_until(self.views(), what, within, holds).await?)
    }

    /// Looks on for half a minute, long enough for a coordinator to look at everything several times, and tells what is there then.
    pub(crate) async fn look_on(&self, mut at: impl FnMut(&Seen)) -> Result<Seen, String> {
        const HALF_A_MINUTE: Duration = Duration::from_secs(30);
        let begun = Instant::now();
        let over = |seen: &Seen| {
            at(seen);
            begun.elapsed() > HALF_A_MINUTE
        };
        self.until("half a minute", HALF_A_MINUTE * 4, over).await
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn look(cluster: &Arc<Cluster>, leaders: &mut BTreeMap<Epoch, BTreeSet<String>>) -> Seen {
    let ns = &cluster.namespace;
    let list = cluster.get(&format!("/api/v1/namespaces/{ns}/pods?labelSelector=app.kubernetes.io/name={SET}")).await;
    let record = cluster.get(&format!("/api/v1/namespaces/{ns}/configmaps/{SET}-pilots")).await;
    let set = cluster.get(&format!("/apis/apps/v1/namespaces/{ns}/statefulsets/{SET}")).await;
    let api = list.is_some();
    let pods: BTreeMap<String, Value> = list
        .and_then(|mut list| list["items"].as_array_mut().map(std::mem::take))
        .unwrap_or_default()
        .into_iter()
        .filter_map(|pod| Some((pod["metadata"]["name"].as_str()?.to_owned(), pod)))
        // Another cluster's pods in the namespace carry the same name of the application.
        .filter(|(name, _)| name.strip_prefix(SET).is_some_and(|rest| rest.starts_with('-')))
        .collect();
    let mut looks = tokio::task::JoinSet::new();
    for pod in pods.keys() {
        let (cluster, pod) = (Arc::clone(cluster), pod.clone());
        looks.spawn(async move {
            let text = cluster.pilot(&pod, "/state").await?;
            serde_json::from_str::<StateDocument>(&text).ok().map(|state| (pod, state))
        });
    }
    let states = looks.join_all().await.into_iter().flatten().collect();
    let views = pods.iter().filter_map(|(name, pod)| {
        Some(PodView {
            name: name.clone(),
            uid: pod["metadata"]["uid"].as_str()?.to_owned(),
            address: pod["status"]["podIP"].as_str()?.parse().ok()?,
            processes: BTreeMap::new(),
            terminating: pod["metadata"]["deletionTimestamp"].is_string(),
        })
    });
    let mesh = Snapshot {
        pods: views.collect(),
        states,
        record: record.and_then(|o| ClusterState::decode(o["data"][ClusterState::KEY].as_str()?).ok()),
        replicas: set.and_then(|o| u32::try_from(o["spec"]["replicas"].as_u64()?).ok()).unwrap_or(0),
        api,
        decisions: Vec::new(),
    };
    mesh.note_leaders(leaders);
    Seen { mesh, pods, leaders: leaders.clone() }
}

/// The node on which this pod is.
pub(crate) fn node_of(seen: &Seen, pod: &str) -> Option<String> {
    seen.pods.get(pod)?["spec"]["nodeName"].as_str().map(str::to_owned)
}
