//! What only the pod's object says about the database's container: its CPU request, and why it was killed.

use crate::clock::unix_now;
use crate::signs::cgroup::Usage;
use bootstrap::resource::cpu_request::{cpu_request, database_status};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use serde_json::Value;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::{Instant, timeout};

const READ_WITHIN: Duration = Duration::from_secs(3);
/// The pod's status follows a resize or a kill within this time.
const STATUS_LAG: Duration = Duration::from_secs(20);
/// A kill is reported for this many seconds.
const KILL_REPORTED_FOR: u64 = 3600;

pub(in crate::runtime) struct OwnPod {
    pods: Api<Pod>,
    pod: String,
    /// In cores.
    pub(super) cpu_request: Option<f64>,
    read_at: Option<Instant>,
    /// The container's last answer: its CPU weight and its count of kills.
    last: Option<(Option<f64>, Option<f64>)>,
    cpu_seconds: Option<f64>,
    changed_at: Option<Instant>,
    /// In Unix seconds.
    oom_killed_at: Option<u64>,
}

impl OwnPod {
    pub(in crate::runtime) fn new(pods: Api<Pod>, pod: String) -> Self {
        Self {
            pods,
            pod,
            cpu_request: None,
            read_at: None,
            last: None,
            cpu_seconds: None,
            changed_at: None,
            oom_killed_at: None,
        }
    }

    /// When the kernel last killed the database or its whole container for lack of memory, if that was recently.
    pub(super) fn recent_oom_kill(&self) -> Option<u64> {
        self.oom_killed_at.filter(|at| unix_now().saturating_sub(*at) < KILL_REPORTED_FOR)
    }

    /// Reads the pod at this interval, and with every sample for a while after the container has changed or restarted.
    pub(super) async fn follow(&mut self, usage: &Usage, every: Duration) {
        // A stopped container reports nothing, and a new one counts from zero.
        let mut has_changed = std::mem::replace(&mut self.cpu_seconds, usage.cpu_seconds) > usage.cpu_seconds;
        if usage.has_cpu()
            && let Some((weight, kills)) = self.last.replace((usage.cpu_weight, usage.oom_kills))
        {
            has_changed |= weight != usage.cpu_weight;
            if usage.oom_kills.zip(kills).is_some_and(|(now, before)| now > before) {
                self.oom_killed_at = Some(unix_now());
            }
        }
        // A sandbox has no container.
        if self.last.is_none() {
            return;
        }
        if has_changed {
            self.changed_at = Some(Instant::now());
        }
        let is_changing = self.changed_at.is_some_and(|at| at.elapsed() < STATUS_LAG);
        if is_changing || self.read_at.is_none_or(|at| at.elapsed() >= every) {
            self.read().await;
        }
    }

    /// Keeps the last values while the API does not answer.
    async fn read(&mut self) {
        self.read_at = Some(Instant::now());
        match timeout(READ_WITHIN, self.pods.get(&self.pod)).await {
            Ok(Ok(pod)) => {
                let pod = serde_json::json!(pod);
                self.cpu_request = cpu_request(&pod);
                self.oom_killed_at = self.oom_killed_at.max(oom_kill(&pod));
            }
            Ok(Err(error)) => tracing::debug!(%error, "cannot read the pilot's pod"),
            Err(_) => tracing::debug!("reading the pilot's pod timed out"),
        }
    }
}

/// With cgroup v2 the launcher dies with the server, so only the kubelet knows the reason.
fn oom_kill(pod: &Value) -> Option<u64> {
    let status = database_status(pod)?;
    let exits = [&status["state"]["terminated"], &status["lastState"]["terminated"]];
    let exit = exits.into_iter().find(|exit| exit["reason"] == "OOMKilled")?;
    let at = humantime::parse_rfc3339(exit["finishedAt"].as_str()?).ok()?;
    Some(at.duration_since(UNIX_EPOCH).ok()?.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn kill_is_found_after_the_container_has_restarted() {
        let pod = |reason: &str| {
            let exit = json!({ "terminated": { "reason": reason, "finishedAt": "1970-01-01T00:01:00Z" } });
            json!({
                "spec": { "containers": [{ "name": "db", "command": ["/pilot", "launch"] }] },
                "status": { "containerStatuses": [{ "name": "db", "state": { "running": {} }, "lastState": exit }] },
            })
        };
        assert_eq!(oom_kill(&pod("OOMKilled")), Some(60));
        assert_eq!(oom_kill(&pod("Error")), None);
    }
}
