//! Tells the stand-in when no Service leads to its pod any more.
//!
//! Readiness then helps no client, and makes the PodDisruptionBudget count a member that takes no part in a failover.

use crate::machine::kube_client;
use k8s_openapi::api::core::v1::Pod;
use protocol::primary::ROLE_LABEL;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// An agent that only restarts is back before the first read.
const READ_EVERY: Duration = Duration::from_secs(15);

/// The pod of a database whose Services select on the role label.
#[derive(Debug, Clone)]
pub(crate) struct LabelledPod {
    pub(crate) kubeconfig: Option<PathBuf>,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl LabelledPod {
    /// Returns once the pod has been read without the label.
    pub(super) async fn loses_label(&self) {
        loop {
            sleep(READ_EVERY).await;
            let Ok(client) = kube_client::client(self.kubeconfig.as_deref()).await else { continue };
            if self.lacks_label(client).await {
                return;
            }
        }
    }

    /// False if the pod cannot be read.
    async fn lacks_label(&self, client: kube::Client) -> bool {
        let pods = kube::Api::<Pod>::namespaced(client, &self.namespace);
        let Ok(Ok(pod)) = timeout(READ_EVERY, pods.get(&self.name)).await else { return false };
        !pod.metadata.labels.is_some_and(|labels| labels.contains_key(ROLE_LABEL))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use serde_json::{Value, json};

    #[tokio::test]
    async fn only_a_pod_that_was_read_can_lack_the_label() {
        let pod = LabelledPod { kubeconfig: None, namespace: "shop".to_owned(), name: "orders-1".to_owned() };
        for (found, lacks_label) in [
            (json!({ "metadata": { "labels": { ROLE_LABEL: "replica" } } }), false),
            (json!({ "metadata": { "labels": { "app": "orders" } } }), true),
            (Value::Null, false),
        ] {
            assert_eq!(pod.lacks_label(answered(move |_, _| found.clone())).await, lacks_label);
        }
    }
}
