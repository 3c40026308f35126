//! Finds the agents that are down inside a running container, of which the kubelet knows nothing.

use crate::world::{ObservedState, PodFacts};
use protocol::id::Uid;
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// The reason that stands in for the kubelet's `CrashLoopBackOff`.
const AGENT_DOWN: &str = "AgentDown";
/// By then, Kubernetes has marked the pods of a dead node as not ready.
const DOWN_AFTER: Duration = Duration::from_secs(60);

/// The ready pods whose pilots the coordinator does not hear.
#[derive(Debug, Clone, Default)]
pub struct SilentAgents {
    since: BTreeMap<Uid, Timestamp>,
    last_look: Timestamp,
}

impl SilentAgents {
    /// Takes in one look at the cluster, and marks each pilot that stays silent as not running. It can then get another image.
    pub fn follow(&mut self, now: Timestamp, world: &mut ObservedState) {
        if now.since(std::mem::replace(&mut self.last_look, now)) > DOWN_AFTER {
            self.since.clear();
        }
        let silent =
            world.pods.iter().filter(|(name, pod)| pod.ready == Some(true) && world.live_report(name).is_none());
        let uids = silent.map(|(_, pod)| &pod.object.uid);
        self.since = uids.map(|uid| (uid.clone(), self.since.get(uid).copied().unwrap_or(now))).collect();
        for pod in world.pods.values_mut() {
            if self.since.get(&pod.object.uid).is_some_and(|since| now.since(*since) >= DOWN_AFTER)
                && let Some(sidecar) = &mut pod.sidecar
            {
                sidecar.waits.get_or_insert_with(|| AGENT_DOWN.to_owned());
            }
        }
    }
}

/// Whether [`SilentAgents`] has marked this pod.
pub(crate) fn is_down(pod: &PodFacts) -> bool {
    pod.sidecar.as_ref().is_some_and(|sidecar| sidecar.waits.as_deref() == Some(AGENT_DOWN))
}
