//! `pilot repair-pods`, and what `pilot first-size` does to the pods after a deployment.
//! It repairs those in which no pilot runs that could do so.

use super::first_size;
use crate::cli::cluster::objects::{self, items, name_of};
use crate::cli::cluster::source::Source;
use crate::cli::cluster::{Cluster, fetch, pod_world};
use crate::cli::output::{Done, Reply};
use crate::machine::kube_client;
use anyhow::{Context, Error};
use bootstrap::pod::PILOT;
use clap::Args;
use policies::reconcile::sidecar::has_pilot_image;
use policies::world::{ObservedState, PodFacts};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use steps::kubernetes::translate;
use steps::kubernetes::translate::pods::pod as pod_facts;

/// Set by the chart.
pub(in crate::cli) const VARIABLE: &str = "PILOT_REPAIR_PODS";
/// Any change of a pod makes its kubelet refresh the mounted ConfigMaps at once.
const DEPLOYED: &str = "pilotmesh.io/deployed";
const ATTEMPTS: u32 = 10;
const PAUSE_BETWEEN: Duration = Duration::from_secs(1);
/// An agent that has merely restarted answers within this many looks.
const LOOKS_AT_AGENT: u32 = 10;
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// `pilot repair-pods`.
#[derive(Debug, Args)]
pub(in crate::cli) struct RepairPodsArgs {
    /// The StatefulSet's name.
    set: String,
    /// The StatefulSet's namespace.
    #[arg(short, long, env = "POD_NAMESPACE", value_name = "NAME")]
    namespace: String,
    /// A kubeconfig file. Default: the pod's ServiceAccount.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

pub(in crate::cli) async fn run(args: RepairPodsArgs) -> Done {
    let client = kube_client::client(args.kubeconfig.as_deref()).await?;
    repair(&client, &args.namespace, &args.set).await;
    Ok(Reply::default())
}

#[derive(Debug, PartialEq, Eq)]
enum Repair<'a> {
    /// Its database has never run, so nothing is lost with it.
    Recreate,
    /// Its database may be serving, so only the pilot's container changes.
    PilotImage(&'a str),
}

fn repair_for<'a>(world: &'a ObservedState, pod: &PodFacts) -> Option<Repair<'a>> {
    let set = &world.set;
    if world.is_paused() || pod.terminating || set.rolls_itself {
        return None;
    }
    if pod.untouched && pod.revision.as_ref()? != set.revision.as_ref()? {
        return Some(Repair::Recreate);
    }
    if pod.sidecar.as_ref()?.waits.is_none() || has_pilot_image(world, pod) {
        return None;
    }
    set.pilot.as_deref().map(Repair::PilotImage)
}

/// The watchdog keeps the container running and the pod ready, so Kubernetes does not show an agent that fails at every start.
async fn agent_stays_down(pod: &Value) -> bool {
    let Source::Url(ask) = Source::direct(pod, ANSWER_WITHIN) else { return false };
    for _ in 0..LOOKS_AT_AGENT {
        if !fetch::is_without_agent(&ask).await {
            return false;
        }
        tokio::time::sleep(PAUSE_BETWEEN).await;
    }
    true
}

/// A failure is only printed: the deployment itself has been applied.
pub(in crate::cli) async fn repair(client: &kube::Client, namespace: &str, name: &str) {
    for _ in 0..ATTEMPTS {
        match attempt(client, namespace, name).await {
            Ok(()) => return,
            Err(error) => eprintln!("cannot check the pods of {name}: {error:#}"),
        }
        tokio::time::sleep(PAUSE_BETWEEN).await;
    }
}

async fn attempt(client: &kube::Client, namespace: &str, name: &str) -> anyhow::Result<()> {
    let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}");
    let object = objects::read(client, &path).await?.context("the StatefulSet is missing")?;
    let state = format!("/api/v1/namespaces/{namespace}/configmaps/{}", bootstrap::names::record(name));
    let record = objects::read(client, &state).await?.as_ref().map(first_size::record_seen).transpose()?;
    if let Err(would_change) = first_size::check_defaults(&object, record.as_ref()) {
        // A repair would move pods to the template that is refused.
        eprintln!("the pods of {name} are left unchanged, because {would_change}");
        return Ok(());
    }
    let set = translate::set(&object).map_err(Error::msg)?;
    set.revision.as_ref().context("the StatefulSet controller has not seen the change yet")?;
    let cluster = Cluster {
        client: client.clone(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        sets: vec![object],
        forwarding: None,
    };
    let pods = kube::Api::<k8s_openapi::api::core::v1::Pod>::namespaced(client.clone(), namespace);
    for pod in cluster.pods().await? {
        let mut facts = pod_facts(&pod).map_err(Error::msg)?;
        let world = pod_world::read(&cluster, &set, &facts).await?;
        if !has_pilot_image(&world, &facts)
            && let Some(sidecar) = facts.sidecar.as_mut().filter(|sidecar| sidecar.waits.is_none())
            && agent_stays_down(&pod).await
        {
            sidecar.waits = Some("AgentDown".to_owned());
        }
        let now = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
        let mut patch = json!({ "metadata": { "annotations": { DEPLOYED: now } } });
        match repair_for(&world, &facts) {
            Some(Repair::Recreate) => {
                recreate(&cluster, &pod).await?;
                continue;
            }
            Some(Repair::PilotImage(image)) => {
                let is_native = facts.sidecar.is_some_and(|sidecar| sidecar.native);
                let list = if is_native { "initContainers" } else { "containers" };
                // Any generation of the pilot counts as restarted, because none runs now.
                patch["metadata"]["annotations"][translate::PILOT_IMAGE] = json!(format!("0 {image}"));
                patch["spec"] = json!({ list: [{ "name": PILOT, "image": image }] });
                eprintln!("the pilot of {} does not run: changing its image to {image}", name_of(&pod));
            }
            None if facts.pending || facts.terminating => continue,
            None => {}
        }
        pods.patch(name_of(&pod), &kube::api::PatchParams::default(), &kube::api::Patch::Strategic(patch)).await?;
    }
    Ok(())
}

/// The eviction names the version that was read, so the pod has still not started when it goes.
async fn recreate(cluster: &Cluster, pod: &Value) -> anyhow::Result<()> {
    let name = name_of(pod);
    let volumes = items(&pod["spec"]["volumes"]);
    for claim in volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str()) {
        let found = cluster.read(&format!("persistentvolumeclaims/{claim}")).await?;
        if found.is_some_and(|found| found["metadata"]["deletionTimestamp"].is_string()) {
            eprintln!("pod {name} stays: PVC {claim} is being deleted, and would go with it");
            return Ok(());
        }
    }
    let metadata = &pod["metadata"];
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name },
        "deleteOptions": { "preconditions": { "uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"] } },
    });
    let path = cluster.path(&format!("pods/{name}/eviction"));
    objects::create(&cluster.client, &path, &eviction).await?;
    eprintln!("recreating pod {name}: it has never started, and its template has changed");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn world() -> ObservedState {
        let set = json!({
            "metadata": { "name": "orders", "uid": "set", "resourceVersion": "1" },
            "spec": { "template": { "spec": { "initContainers": [{ "name": PILOT, "image": "good" }] } } },
            "status": { "updateRevision": "new" },
        });
        ObservedState::of(translate::set(&set).unwrap(), &pod_world::ANY_DATABASE)
    }

    fn pod(revision: &str, status: &Value) -> PodFacts {
        let labels = json!({ "controller-revision-hash": revision });
        let pod = json!({
            "metadata": { "name": "orders-0", "uid": "pod", "resourceVersion": "1", "labels": labels },
            "spec": { "initContainers": [{ "name": PILOT, "image": "mistyped" }] },
            "status": status,
        });
        pod_facts(&pod).unwrap()
    }

    #[tokio::test]
    async fn pods_of_a_held_cluster_are_left_alone() {
        let client = crate::answered::answered(|path, _| {
            assert!(!path.contains("/pods"), "{path}");
            let record = json!({
                "cluster": "k", "epoch": 1, "roster": [], "roster_revision": 1, "next_operation": 2,
                "members": { "s-0": { "claim": "claim-0", "identity": "host-0" } },
            });
            let annotations = json!({ "request.pilotmesh.io/omitted": "secure" });
            json!({
                "metadata": { "creationTimestamp": "2026-01-01T00:00:00Z", "annotations": annotations },
                "data": { "record": record.to_string() },
            })
        });
        attempt(&client, "shop", "s").await.unwrap();
    }

    #[test]
    fn only_an_outdated_pod_that_never_ran_is_recreated() {
        let pending = json!({ "phase": "Pending" });
        assert_eq!(repair_for(&world(), &pod("old", &pending)), Some(Repair::Recreate));
        assert_eq!(repair_for(&world(), &pod("new", &pending)), None);
        let rebooted = json!({ "phase": "Pending", "containerStatuses": [{ "restartCount": 1 }] });
        assert_eq!(repair_for(&world(), &pod("old", &rebooted)), None);
        let mut paused = world();
        paused.set.requests.insert(protocol::request::PAUSE.to_owned(), "incident".to_owned());
        assert_eq!(repair_for(&paused, &pod("old", &pending)), None);
    }

    #[test]
    fn only_a_pilot_that_cannot_start_gets_the_templates_image() {
        let with = |state: Value| {
            pod("old", &json!({ "phase": "Running", "initContainerStatuses": [{ "name": PILOT, "state": state }] }))
        };
        let failing = with(json!({ "waiting": { "reason": "ImagePullBackOff" } }));
        assert_eq!(repair_for(&world(), &failing), Some(Repair::PilotImage("good")));
        assert_eq!(repair_for(&world(), &with(json!({ "running": {} }))), None);
    }
}
