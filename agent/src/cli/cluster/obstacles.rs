//! Kubernetes' own reasons why a cluster's pods do not run. They need no pilot.

use super::objects::{self, items, name_of};
use super::{Cluster, KubeArgs};
use crate::cli::cluster;
use crate::cli::output::text::quiet;
use anyhow::anyhow;
use serde_json::Value;
use std::time::Duration;
use steps::kubernetes::translate::pods::pod as pod_facts;

const EXPLAIN_WITHIN: Duration = Duration::from_secs(3);

/// One entry for each pod or other object that is held up. Without the permission to list Events, only the pods' status is used.
pub(in crate::cli) async fn find(cluster: &Cluster, pods: &[Value]) -> Vec<String> {
    let jobs = Jobs::read(cluster).await;
    if jobs.are_running() && pods.iter().all(cluster::is_ready) && !cluster.sets.iter().any(lacks_pods) {
        return Vec::new();
    }
    let path = cluster.path("events?fieldSelector=type%3DWarning");
    let mut warnings = objects::list(&cluster.client, &path).await.unwrap_or_default();
    // Failing probes use up a pod's allowance of warnings, and then only this Event tells of a pull that fails.
    let path = cluster.path("events?fieldSelector=type%3DNormal%2Creason%3DBackOff");
    warnings.extend(objects::list(&cluster.client, &path).await.unwrap_or_default());
    let mut found = describe(&cluster.sets, pods, &warnings);
    found.extend(jobs.describe(&warnings));
    found.dedup();
    found
}

/// Connects to a cluster. If it does not exist, the error names a hook that holds up its installation.
pub(in crate::cli) async fn connect(kube: &KubeArgs, name: Option<&str>) -> anyhow::Result<Cluster> {
    let expected = Cluster::expected(kube, name.unwrap_or_default()).await?;
    match Cluster::find(expected.client.clone(), expected.namespace.clone(), name).await {
        Ok(found) => Ok(Cluster { forwarding: expected.forwarding, ..found }),
        Err(error) => match tokio::time::timeout(EXPLAIN_WITHIN, find(&expected, &[])).await.as_deref() {
            Ok([]) | Err(_) => Err(error),
            Ok(found) => Err(anyhow!("{error:#}. Kubernetes reports: {}", found.join("; "))),
        },
    }
}

/// What has not started of the chart's Jobs, which Helm may be waiting for, and of the pooler.
struct Jobs {
    without_pod: Vec<Value>,
    pending_pods: Vec<Value>,
}

impl Jobs {
    /// Those of every cluster in the namespace, if this one has no name. What the user may not list is left out.
    async fn read(cluster: &Cluster) -> Self {
        const SELECTOR: &str = "labelSelector=app.kubernetes.io/part-of%3Dpilotmesh";
        let is_own = |pod: &Value| {
            let set = pod["metadata"]["labels"]["pilotmesh.io/set"].as_str();
            set.is_some_and(|set| cluster.name.is_empty() || set == cluster.name)
        };
        let path = format!("/apis/batch/v1/namespaces/{}/jobs?{SELECTOR}", cluster.namespace);
        let mut without_pod = objects::list(&cluster.client, &path).await.unwrap_or_default();
        without_pod.retain(|job| is_own(&job["spec"]["template"]));
        without_pod.retain(|job| job["status"]["active"].is_null() && job["status"]["conditions"].is_null());
        let path = cluster.path(&format!("pods?{SELECTOR}&fieldSelector=status.phase%3DPending"));
        let mut pending_pods = objects::list(&cluster.client, &path).await.unwrap_or_default();
        pending_pods.retain(|pod| is_own(pod) && cluster::agent(pod).is_none());
        Self { without_pod, pending_pods }
    }

    fn are_running(&self) -> bool {
        self.without_pod.is_empty() && self.pending_pods.is_empty()
    }

    fn describe(&self, warnings: &[Value]) -> Vec<String> {
        let warning = |job: &Value| newest(warnings, |object| object["uid"] == job["metadata"]["uid"]);
        let jobs = self.without_pod.iter().filter_map(warning).map(|sentence| quiet(&sentence));
        jobs.chain(describe(&[], &self.pending_pods, warnings)).collect()
    }
}

fn lacks_pods(set: &Value) -> bool {
    set["status"]["replicas"].as_u64().unwrap_or(0) < set["spec"]["replicas"].as_u64().unwrap_or(0)
}

fn describe(sets: &[Value], pods: &[Value], warnings: &[Value]) -> Vec<String> {
    let mut found = Vec::new();
    for set in sets.iter().filter(|set| lacks_pods(set)) {
        found.extend(newest(warnings, |object| object["uid"] == set["metadata"]["uid"]));
    }
    for pod in pods {
        let Ok(facts) = pod_facts(pod) else { continue };
        let mut causes = Vec::new();
        match facts.stuck {
            Some(why) => causes.push(format!("Pod {}: {why}", name_of(pod))),
            None if facts.pending => causes.extend(newest(warnings, |object| object["uid"] == pod["metadata"]["uid"])),
            // The status of a sidecar whose new image cannot be pulled only shows that the old one has ended.
            None if facts.sidecar.is_some_and(|sidecar| sidecar.waits.is_some()) => {
                let is_pull = |event: &&Value| {
                    event["message"]
                        .as_str()
                        .is_some_and(|text| text.contains("to pull image") || text.contains("pulling image"))
                };
                let pulls: Vec<Value> = warnings.iter().filter(is_pull).cloned().collect();
                causes.extend(newest(&pulls, |object| object["uid"] == pod["metadata"]["uid"]));
            }
            None => {}
        }
        if pod["spec"]["nodeName"].is_null() {
            for volume in items(&pod["spec"]["volumes"]) {
                let claim = &volume["persistentVolumeClaim"]["claimName"];
                causes.extend(newest(warnings, |object| {
                    object["kind"] == "PersistentVolumeClaim" && object["name"] == *claim
                }));
            }
        }
        // Some commands show only the first entry, and the scheduler does not say what is wrong with a volume.
        if !causes.is_empty() {
            found.push(causes.join("; "));
        }
    }
    // The pods may be waiting for the Secrets that this Job creates.
    if let Some(set) = sets.first().filter(|_| !found.is_empty()) {
        let prefix = format!("{}-keys", name_of(set));
        let has_prefix = |name: &Value| name.as_str().is_some_and(|name| name.starts_with(&prefix));
        found.extend(newest(warnings, |object| object["kind"] == "Job" && has_prefix(&object["name"])));
    }
    found.iter().map(|sentence| quiet(sentence)).collect()
}

/// The latest warning about an object that matches.
fn newest(warnings: &[Value], matches: impl Fn(&Value) -> bool) -> Option<String> {
    let related = warnings.iter().filter(|event| matches(&event["involvedObject"]));
    let event = related.max_by_key(|event| event["lastTimestamp"].as_str().or(event["eventTime"].as_str()))?;
    let object = &event["involvedObject"];
    Some(format!("{} {}: {}", object["kind"].as_str()?, object["name"].as_str()?, event["message"].as_str()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn warning(kind: &str, name: &str, time: &str, message: &str) -> Value {
        json!({ "involvedObject": { "kind": kind, "name": name, "uid": name }, "lastTimestamp": time, "message": message })
    }

    #[test]
    fn quota_is_named_only_while_pods_are_missing() {
        let set = |pods: u32| {
            let metadata = json!({ "name": "orders", "uid": "orders" });
            json!({ "metadata": metadata, "spec": { "replicas": 3 }, "status": { "replicas": pods } })
        };
        let warnings = [
            warning("StatefulSet", "orders", "2", "exceeded quota"),
            warning("StatefulSet", "orders", "1", "earlier"),
            warning("StatefulSet", "other", "3", "unrelated"),
        ];
        assert_eq!(describe(&[set(2)], &[], &warnings), ["StatefulSet orders: exceeded quota"]);
        assert!(describe(&[set(3)], &[], &warnings).is_empty());
    }

    #[test]
    fn pilot_that_does_not_run_gets_its_last_words_or_the_error_of_its_pull() {
        let pod = |terminated: Value| {
            json!({
                "metadata": { "name": "orders-0", "uid": "orders-0", "resourceVersion": "1" },
                "spec": { "nodeName": "a", "initContainers": [{ "name": "pilot", "image": "new" }] },
                "status": { "phase": "Running", "initContainerStatuses": [{ "name": "pilot", "state": { "terminated": terminated } }] },
            })
        };
        let warnings = [
            warning("Pod", "orders-0", "1", "Failed to pull image new"),
            warning("Pod", "orders-0", "2", "Readiness probe failed"),
        ];
        let failed = pod(json!({ "exitCode": 1, "message": "no access\n" }));
        assert_eq!(describe(&[], &[failed], &warnings), ["Pod orders-0: container pilot has failed: no access"]);
        let replaced = pod(json!({ "exitCode": 0 }));
        assert_eq!(describe(&[], &[replaced], &warnings), ["Pod orders-0: Failed to pull image new"]);
    }

    #[test]
    fn unscheduled_pod_gets_the_warning_of_its_volume() {
        let pod = json!({
            "metadata": { "name": "orders-0", "uid": "pod", "resourceVersion": "1" },
            "spec": { "volumes": [{ "emptyDir": {} }, { "persistentVolumeClaim": { "claimName": "data-orders-0" } }] },
            "status": { "phase": "Pending" },
        });
        let warnings = [
            warning("PersistentVolumeClaim", "data-orders-0", "1", "no such class"),
            warning("Pod", "pod", "1", "unbound claims"),
        ];
        let expected = "Pod pod: unbound claims; PersistentVolumeClaim data-orders-0: no such class";
        assert_eq!(describe(&[], &[pod], &warnings), [expected]);
    }
}
