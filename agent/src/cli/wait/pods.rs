//! Whether the pods are those that the StatefulSets now describe.

use super::Pending;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::{self, Cluster, pod_world};
use policies::reconcile::sidecar::runs_pilot_image;
use protocol::id::{Generation, PilotName};
use protocol::primary::ROLE_LABEL;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use steps::kubernetes::translate;
use steps::kubernetes::translate::pods::pod as pod_facts;

/// Whether the write Service routes to this pod.
pub(super) fn is_ready_primary(pod: &Value) -> bool {
    pod["metadata"]["labels"][ROLE_LABEL] == "primary" && cluster::is_ready(pod)
}

/// Whether a pod lacks an amount that the template gives the pilot. Such a change restarts nothing. Admission may add amounts.
pub(super) fn lack_pilot_resources(cluster: &Cluster, pods: &[Value]) -> bool {
    let Some(wanted) = cluster.sets.first().and_then(|set| cluster::agent(&set["spec"]["template"])) else {
        return false;
    };
    let differs = |found: &Value, kind: &str| {
        let mut amounts = wanted["resources"][kind].as_object().into_iter().flatten();
        amounts.any(|(name, amount)| found["resources"][kind][name] != *amount)
    };
    pods.iter().filter_map(cluster::agent).any(|found| differs(found, "requests") || differs(found, "limits"))
}

/// `vacant` are the pods of retired members, which may stay on a dead node. `lives` has each pilot's generation.
pub(super) async fn are_current(
    cluster: &Cluster,
    pods: &[Value],
    vacant: &BTreeSet<PilotName>,
    lives: &BTreeMap<PilotName, Generation>,
) -> Result<(), Pending> {
    let mut expected = vacant.clone();
    for set in &cluster.sets {
        let set = translate::set(set)?;
        for name in set.declared().into_iter().filter(|name| !vacant.contains(name)) {
            let pod = pods.iter().find(|pod| name_of(pod) == name.as_str());
            let pod = pod.ok_or_else(|| format!("pod {name} does not exist"))?;
            let facts = pod_facts(pod)?;
            if facts.terminating || !cluster::is_ready(pod) {
                return Err(format!("pod {name} is not ready").into());
            }
            let world = pod_world::read(cluster, &set, &facts).await?;
            if world.is_outdated(&facts) {
                return Err(format!("pod {name} has yet to restart").into());
            }
            if let Some(change) = world.lacking_resources(&facts) {
                return Err(format!("pod {name} has yet to be resized ({change})").into());
            }
            if !runs_pilot_image(&world, &facts, lives.get(&name).copied().unwrap_or(Generation(0))) {
                return Err(format!("pod {name} has the previous pilot image").into());
            }
            expected.insert(name);
        }
    }
    match pods.iter().find(|pod| !expected.iter().any(|name| name.as_str() == name_of(pod))) {
        Some(pod) => Err(format!("pod {} is being scaled in", name_of(pod)).into()),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use bootstrap::pod::PILOT;
    use serde_json::json;

    fn spec(database: &str, pilot: &str) -> Value {
        json!({ "containers": [{ "name": "database", "image": database }], "initContainers": [{ "name": PILOT, "image": pilot }] })
    }

    fn pod(ordinal: u32, pilot: &str) -> Value {
        let labels = json!({ "controller-revision-hash": "old" });
        json!({
            "metadata": { "name": format!("orders-{ordinal}"), "uid": "pod", "resourceVersion": "1", "labels": labels },
            "spec": spec("1", pilot),
            "status": { "conditions": [{ "type": "Ready", "status": "True" }] },
        })
    }

    /// Two replicas, of which the second is retired. The pods were created with the images `1`.
    async fn outcome(wanted: Value, pods: &[Value]) -> Result<(), Pending> {
        let set = json!({
            "metadata": { "name": "orders", "uid": "set", "resourceVersion": "1" },
            "spec": { "replicas": 2, "template": { "spec": wanted } },
            "status": { "updateRevision": "new" },
        });
        let cluster = Cluster {
            client: answered(|_, _| json!({ "data": { "spec": { "template": { "spec": spec("1", "1") } } } })),
            namespace: "shop".to_owned(),
            name: "orders".to_owned(),
            sets: vec![set],
            forwarding: None,
        };
        let lives = BTreeMap::from([(PilotName::parse("orders-0").unwrap(), Generation(7))]);
        are_current(&cluster, pods, &BTreeSet::from([PilotName::parse("orders-1").unwrap()]), &lives).await
    }

    #[tokio::test]
    async fn renamed_image_counts_once_its_pilot_has_restarted() {
        let mut made = pod(0, "mirror/2");
        made["metadata"]["labels"]["controller-revision-hash"] = json!("new");
        assert_eq!(outcome(spec("1", "2"), &[made]).await, Ok(()));
        for (given, is_current) in [("6 2", true), ("7 2", false), ("6 1", false)] {
            let mut updated = pod(0, "mirror/2");
            updated["metadata"]["annotations"] = json!({ "pilotmesh.io/pilot-image": given });
            assert_eq!(outcome(spec("1", "2"), &[updated]).await.is_ok(), is_current, "{given}");
        }
    }

    #[tokio::test]
    async fn renamed_image_still_counts_after_a_change_that_restarts_nothing() {
        assert_eq!(outcome(spec("1", "1"), &[pod(0, "mirror/1")]).await, Ok(()));
    }

    #[tokio::test]
    async fn new_database_image_needs_a_restart_but_new_pilot_does_not() {
        assert_eq!(outcome(spec("2", "1"), &[pod(0, "1")]).await, Err("pod orders-0 has yet to restart".into()));
        assert_eq!(
            outcome(spec("1", "2"), &[pod(0, "1")]).await,
            Err("pod orders-0 has the previous pilot image".into())
        );
        assert_eq!(outcome(spec("1", "2"), &[pod(0, "2")]).await, Ok(()));
    }

    #[tokio::test]
    async fn missing_and_surplus_pods_are_awaited_but_not_retired_ones() {
        assert_eq!(outcome(spec("1", "1"), &[]).await, Err("pod orders-0 does not exist".into()));
        assert_eq!(
            outcome(spec("1", "1"), &[pod(0, "1"), pod(2, "1")]).await,
            Err("pod orders-2 is being scaled in".into())
        );
        assert_eq!(outcome(spec("1", "1"), &[pod(0, "1"), pod(1, "0")]).await, Ok(()));
    }
}
