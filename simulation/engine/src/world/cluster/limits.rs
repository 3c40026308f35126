//! Gives the objects of a run the [limits](crate::kubernetes::limits) of a real cluster.

use super::{Cluster, NAMESPACE, SET, claim_name, pod_name, time};
use crate::kubernetes::kubelet::resize;
use crate::kubernetes::limits::{LOCAL_TO, MOST_PODS, RESIZE};
use crate::kubernetes::{DeleteOptions, KindId, PatchKind, Request, controllers};
use crate::world::World;
use serde_json::{Value, json};
use std::sync::Arc;

impl World {
    /// Sets a limit of the storage driver on this pod's PVC.
    pub fn limit_volume(&mut self, ordinal: u32, annotation: &str, value: &str) {
        let Some(pod) = pod_name(ordinal) else { return };
        self.cluster.annotate_claim(self.now, &claim_name(&pod), annotation, value);
    }

    /// A user gives the database this CPU in the pod template. The kubelets of new pods answer a resize as `kubelet` says.
    pub fn request_cpu(&mut self, cpu: &str, kubelet: &str) {
        let Some(set) = self.cluster.object(KindId::STATEFUL_SETS, SET) else { return };
        let mut template = set["spec"]["template"].clone();
        template["metadata"]["annotations"][RESIZE] = json!(kubelet);
        let container = &mut template["spec"]["containers"][0];
        // The pilots resize only the container that has the launcher.
        container["command"] = json!(["/pilot", "launch"]);
        let amounts = json!({"cpu": cpu, "memory": "8Gi"});
        container["resources"] = json!({"requests": amounts, "limits": amounts});
        self.cluster.reports_resources = true;
        let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{SET}");
        self.cluster.merge(self.now, &path, json!({"spec": {"template": template}}));
    }

    /// The CPU request that is in effect in this pod.
    pub fn cpu_in_effect(&self, ordinal: u32) -> Option<String> {
        let pod = self.cluster.object(KindId::PODS, pod_name(ordinal)?.as_str())?;
        pod["status"]["containerStatuses"][0]["resources"]["requests"]["cpu"].as_str().map(str::to_owned)
    }

    /// From now on, the node of each present pod takes no other, and has that pod's volume.
    pub fn dedicate_nodes(&mut self) {
        for pod in self.cluster.pods() {
            let Some(node) = self.cluster.node_of(pod.name.as_str()) else { continue };
            self.cluster.annotate_claim(self.now, &claim_name(&pod.name), LOCAL_TO, &node);
            self.cluster.take_one_pod(self.now, &node);
        }
    }

    /// A user adds a node that takes one pod.
    pub fn add_node(&mut self, node: &str) {
        let _exists_already = controllers::register_node(&mut self.cluster.api, time(self.now), node, node);
        self.cluster.take_one_pod(self.now, node);
    }

    /// A user gives up this pod's lost node: it takes no pod again, and the pod and its PVC are deleted.
    pub fn give_up_node(&mut self, ordinal: u32) {
        let Some(pod) = pod_name(ordinal) else { return };
        if let Some(node) = self.cluster.node_of(pod.as_str()) {
            self.cluster.merge(self.now, &format!("/api/v1/nodes/{node}"), json!({"spec": {"unschedulable": true}}));
        }
        self.lose_claim(ordinal);
        let at_once = DeleteOptions { grace_period_seconds: Some(0), ..DeleteOptions::default() };
        let _gone = self.cluster.api.delete(time(self.now), "user", KindId::PODS, NAMESPACE, pod.as_str(), &at_once);
        // The next pod of this name runs wherever the scheduler puts it.
        self.power_on(ordinal);
    }
}

impl Cluster {
    fn merge(&mut self, now: u64, path: &str, body: Value) {
        self.api.handle(time(now), Request::patch("user", path, PatchKind::Merge, body));
    }

    fn node_of(&self, pod: &str) -> Option<String> {
        self.object(KindId::PODS, pod)?["spec"]["nodeName"].as_str().map(str::to_owned)
    }

    fn take_one_pod(&mut self, now: u64, node: &str) {
        self.merge(now, &format!("/api/v1/nodes/{node}"), json!({"metadata": {"annotations": {MOST_PODS: "1"}}}));
    }

    /// The kubelets report the CPU and memory of their running pods.
    pub(super) fn report_resources(&mut self, now: u64) {
        let pods: Vec<Arc<Value>> = self.api.store().list(KindId::PODS, Some(NAMESPACE)).cloned().collect();
        for stored in pods.iter().filter(|pod| pod["status"]["phase"] == "Running") {
            let mut changed = Value::clone(stored);
            changed["status"]["containerStatuses"] = json!([{"name": "database", "state": {"running": {}}}]);
            resize::report(stored, &mut changed);
            if changed["status"] != stored["status"] {
                let _changed_meanwhile = self.api.update_status(time(now), "kubelet", KindId::PODS, changed);
            }
        }
    }
}
