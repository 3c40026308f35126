//! What pilots cost on a real Kubernetes, as the kubelets and the pilots themselves count it. Nothing is judged by it but that it
//! could be measured: the figures are compared in docs/reference/benchmarks.md.

use crate::cluster::hook;
use super::story::{KILL, Outcome, PATIENCE, Story, Told, must};
use super::watch::{SET, node_of};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};

/// Kubelets count every ten seconds or so: of a minute they have seen enough.
const WINDOW: Duration = Duration::from_secs(60);
/// How often a coordinator is killed.
const KILLS: usize = 5;

/// What has been used by one pilot's container.
struct Used {
    /// Processor time in all, and when that was counted.
    processor: Duration,
    at: SystemTime,
    /// Resident memory now, in bytes.
    memory: u64,
    /// Requests to the Kubernetes API in all.
    requests: u64,
}

impl Story {
    /// As each pod's kubelet has counted last.
    async fn used(&self) -> Result<BTreeMap<String, Used>, String> {
        let seen = self.watcher.now();
        let mut used = BTreeMap::new();
        for pod in seen.pods.keys() {
            let node = node_of(&seen, pod).ok_or_else(|| format!("{pod} is on no node"))?;
            let summary = self.object(&format!("/api/v1/nodes/{node}/proxy/stats/summary")).await?;
            let mut pods = summary["pods"].as_array().into_iter().flatten();
            let own = pods
                .find(|one| one["podRef"]["name"] == **pod && one["podRef"]["namespace"] == *self.cluster.namespace);
            let containers = own.and_then(|own| own["containers"].as_array()).into_iter().flatten();
            let stats = containers.clone().find(|one| one["name"] == "pilot");
            let stats = stats.ok_or_else(|| format!("the kubelet of {node} does not count the pilot of {pod}"))?;
            let number = |pointer: &str| stats.pointer(pointer).and_then(Value::as_u64);
            let at = stats["cpu"]["time"].as_str().and_then(|time| humantime::parse_rfc3339(time).ok());
            let metrics = self.cluster.pilot(pod, "/metrics").await.ok_or_else(|| format!("{pod} tells no metrics"))?;
            let requests = metrics.lines().filter(|line| line.starts_with("pilot_api_requests_total"));
            let requests = requests.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum();
            let (Some(processor), Some(at), Some(memory)) =
                (number("/cpu/usageCoreNanoSeconds"), at, number("/memory/rssBytes"))
            else {
                return Err(format!("the kubelet of {node} tells {stats}"));
            };
            used.insert(pod.clone(), Used { processor: Duration::from_nanos(processor), at, memory, requests });
        }
        Ok(used)
    }

    /// What has come to be used since, by each.
    async fn since(&self, before: &BTreeMap<String, Used>, begun: Instant) -> Result<String, String> {
        let minutes = begun.elapsed().as_secs_f64() / 60.0;
        let (mut parts, mut requests) = (Vec::new(), 0);
        for (pod, now) in &self.used().await? {
            let Some(then) = before.get(pod) else { continue };
            let window =
                now.at.duration_since(then.at).map_err(|error| format!("the kubelet of {pod}: {error}"))?.as_secs_f64();
            must(window > 0.0, format!("the kubelet of {pod} has not counted again"))?;
            let share = (now.processor.saturating_sub(then.processor)).as_secs_f64() / window * 100.0;
            let megabytes = now.memory as f64 / 1e6;
            parts.push(format!("{pod} {megabytes:.1} MB, {share:.2} % of a processor"));
            requests += now.requests.saturating_sub(then.requests);
        }
        Ok(format!("{}; {:.0} API requests a minute by all", parts.join("; "), requests as f64 / minutes))
    }

    /// Three members at rest.
    pub(crate) async fn cost_at_rest(&mut self) -> Outcome {
        self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        // The pilots slow down gradually, and the kubelet's latest sample may be from the last join.
        tokio::time::sleep(WINDOW).await;
        let (before, begun) = (self.used().await?, Instant::now());
        tokio::time::sleep(WINDOW).await;
        let told = self.since(&before, begun).await?;
        self.evidence.fact("what pilots use at rest", told, true);
        Ok(Told::Shown)
    }

    /// While a fourth member joins.
    pub(crate) async fn cost_of_joining(&mut self) -> Outcome {
        let (before, begun) = (self.used().await?, Instant::now());
        self.scale(4).await?;
        // A join is short here, and kubelets count seldom.
        tokio::time::sleep(Duration::from_secs(15)).await;
        let told = self.since(&before, begun).await?;
        self.evidence.fact("what pilots use while a member joins", told, true);
        Ok(Told::Shown)
    }

    /// From the word to kill the coordinator's container to the next coordinator's mark on the set.
    pub(crate) async fn time_without_coordinator(&mut self) -> Outcome {
        if let Err(why) = hook(KILL, "a command that takes node and container id and kills the container") {
            return Ok(Told::NotShown(why));
        }
        let path = format!("/apis/apps/v1/namespaces/{}/statefulsets/{SET}", self.cluster.namespace);
        let mut took = Vec::new();
        for _ in 0..KILLS {
            self.watcher
                .until("a settled mesh with a coordinator", PATIENCE, |seen| {
                    seen.mesh.is_settled(4) && seen.mesh.coordinator().is_some()
                })
                .await?;
            let stamp = |set: &Value| {
                set["metadata"]["annotations"]["pilotmesh.io/epoch"]
                    .as_str()
                    .and_then(|epoch| epoch.parse::<u64>().ok())
            };
            let before = stamp(&self.object(&path).await?);
            let begun = Instant::now();
            let (killed, next) = tokio::join!(self.kill_pilot_that_coordinates(), async {
                while stamp(&self.object(&path).await?) <= before {
                    must(begun.elapsed() < PATIENCE, "no other coordinator has marked the set")?;
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                Ok::<_, String>(Instant::now())
            });
            took.push(next?.saturating_duration_since(killed?.at));
        }
        took.sort();
        let seconds: Vec<String> = took.iter().map(|took| format!("{:.2}", took.as_secs_f64())).collect();
        self.evidence.fact(
            "SIGKILL of the coordinator's container to the next stamp",
            format!("{} s", seconds.join(", ")),
            true,
        );
        Ok(Told::Shown)
    }
}
