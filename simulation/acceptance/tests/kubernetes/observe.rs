//! Polls the pods of a namespace and their pilots.

use crate::cluster::Cluster;
use protocol::record::ClusterState;
use serde_json::Value;
use simulation::sandbox::engine::PodView;
use simulation::scenario::Snapshot;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::state::StateDocument;
use tokio::sync::watch;

const INTERVAL: Duration = Duration::from_secs(1);

/// One observation of the cluster.
#[derive(Clone, Default)]
pub(crate) struct View {
    pub(crate) mesh: Snapshot,
    /// The pods of the StatefulSets by name, including those without an address.
    pub(crate) pods: BTreeMap<String, Value>,
}

impl AsRef<Snapshot> for View {
    fn as_ref(&self) -> &Snapshot {
        &self.mesh
    }
}

impl View {
    pub(crate) fn uid(&self, pod: &str) -> Option<&str> {
        self.pods.get(pod)?["metadata"]["uid"].as_str()
    }

    /// The number of pods that the client Service routes to.
    pub(crate) fn ready(&self) -> usize {
        let is_ready = |condition: &Value| condition["type"] == "Ready" && condition["status"] == "True";
        let running = self.pods.values().filter(|pod| pod["metadata"]["deletionTimestamp"].is_null());
        running.filter(|pod| pod["status"]["conditions"].as_array().is_some_and(|all| all.iter().any(is_ready))).count()
    }
}

/// Starts polling, until the receivers are dropped. Returns the observations and the members' client addresses.
pub(crate) fn start(
    cluster: Arc<Cluster>,
    set: &'static str,
    port: u16,
) -> (watch::Receiver<View>, watch::Receiver<Vec<SocketAddr>>) {
    let (view_sender, views) = watch::channel(View::default());
    let (contact_sender, contacts) = watch::channel(Vec::new());
    tokio::spawn(async move {
        while !view_sender.is_closed() {
            if let Some(view) = observe(&cluster, set).await {
                let now: Vec<_> = view.mesh.pods.iter().map(|pod| SocketAddr::new(pod.address, port)).collect();
                contact_sender.send_if_modified(|old| std::mem::replace(old, now.clone()) != now);
                view_sender.send_replace(view);
            }
            tokio::time::sleep(INTERVAL).await;
        }
    });
    (views, contacts)
}

async fn observe(cluster: &Arc<Cluster>, set: &str) -> Option<View> {
    let namespace = format!("/api/v1/namespaces/{}", cluster.namespace);
    let list = cluster.get(&format!("{namespace}/pods?labelSelector=statefulset.kubernetes.io/pod-name")).await?;
    let named = |pod: &Value| Some((pod["metadata"]["name"].as_str()?.to_owned(), pod.clone()));
    let pods: BTreeMap<String, Value> = list["items"].as_array()?.iter().filter_map(named).collect();
    let mut requests = tokio::task::JoinSet::new();
    for pod in pods.keys().cloned() {
        let cluster = Arc::clone(cluster);
        requests.spawn(async move {
            let state: StateDocument = serde_json::from_str(&cluster.pilot(&pod, "/state").await?).ok()?;
            Some((pod, state))
        });
    }
    let record = cluster.get(&format!("{namespace}/configmaps/{set}-pilots")).await;
    let with_address = pods.iter().filter_map(|(name, pod)| {
        Some(PodView {
            name: name.clone(),
            uid: pod["metadata"]["uid"].as_str()?.to_owned(),
            address: pod["status"]["podIP"].as_str()?.parse().ok()?,
            processes: BTreeMap::new(),
            terminating: pod["metadata"]["deletionTimestamp"].is_string(),
        })
    });
    let mesh = Snapshot {
        pods: with_address.collect(),
        states: requests.join_all().await.into_iter().flatten().collect(),
        record: record.and_then(|object| ClusterState::decode(object["data"][ClusterState::KEY].as_str()?).ok()),
        replicas: u32::try_from(pods.len()).ok()?,
        api: true,
        decisions: Vec::new(),
    };
    Some(View { mesh, pods })
}
