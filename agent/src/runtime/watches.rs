//! Tells the coordinator at once when an object that users edit has changed.
//!
//! A watch only triggers a reconcile pass, which reads everything itself. So a stalled or refused watch costs time, never correctness.

use super::api::Api;
use crate::machine::kube_client::WATCH_LIFETIME;
use http_body_util::BodyExt;
use policies::world::Kept;
use serde::Deserialize;
use std::time::Duration;
use steps::kubernetes::call::Call;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

/// The first and the longest time between two attempts.
const RETRY: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(300));
/// The longest event, in bytes. Kubernetes limits an object to 3 MiB.
const LONGEST_EVENT: usize = 4 << 20;

/// The coordinator's watches.
pub(super) struct Watches {
    api: Api,
    reads: Vec<Call>,
    tasks: JoinSet<()>,
    /// Which watches are established. It is also marked as changed for every change of an object.
    established: watch::Receiver<Vec<bool>>,
}

impl Watches {
    pub(super) fn new(api: Api, document: Option<Kept>) -> Self {
        let reads = [Call::GetSet, Call::GetRecord].into_iter().chain(document.map(Call::GetDocument)).collect();
        Self { api, reads, tasks: JoinSet::new(), established: watch::channel(Vec::new()).1 }
    }

    /// Starts or stops watching.
    pub(super) fn set_enabled(&mut self, enabled: bool) {
        if enabled != self.tasks.is_empty() {
            return;
        }
        let (sender, established) = watch::channel(vec![false; self.reads.len()]);
        (self.tasks, self.established) = (JoinSet::new(), established);
        if !enabled {
            return;
        }
        for (index, read) in self.reads.iter().enumerate() {
            let watcher = Watcher { api: self.api.clone(), read: read.clone(), index, sender: sender.clone() };
            self.tasks.spawn(watcher.run());
        }
    }

    /// Waits for a change, and returns whether all watches are established.
    pub(super) async fn changed(&mut self) -> bool {
        if self.established.changed().await.is_err() {
            return std::future::pending().await;
        }
        !self.established.borrow_and_update().contains(&false)
    }
}

#[derive(Deserialize)]
struct WatchEvent {
    #[serde(rename = "type")]
    kind: String,
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    #[serde(default)]
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    resource_version: Option<String>,
}

struct Watcher {
    api: Api,
    read: Call,
    index: usize,
    sender: watch::Sender<Vec<bool>>,
}

impl Watcher {
    async fn run(self) {
        let (mut pause, mut version, mut has_warned) = (RETRY.0, None, false);
        loop {
            let begun = Instant::now();
            let Ok(Err(error)) = timeout(WATCH_LIFETIME, self.follow(&mut version)).await else { continue };
            self.set_established(false);
            pause = if begun.elapsed() > RETRY.1 { RETRY.0 } else { (pause * 2).min(RETRY.1) };
            if error.downcast_ref() == Some(&http::StatusCode::FORBIDDEN) {
                pause = RETRY.1;
                if !std::mem::replace(&mut has_warned, true) {
                    let resource = self.read.access().right().rule.resource(self.api.profile);
                    tracing::info!(
                        "no permission to watch {resource}, so changes are noticed within ten seconds: `pilot rbac` prints the \
                         current Role"
                    );
                }
            }
            tracing::debug!(%error, "a watch ended");
            sleep_until(begun + pause).await;
        }
    }

    /// Reports events until the watch fails. Each request starts with the current object, which `version` tells from a change.
    async fn follow(&self, version: &mut Option<String>) -> anyhow::Result<std::convert::Infallible> {
        let mut body = self.api.watch(&self.read).await?;
        self.set_established(true);
        let mut line = Vec::new();
        while let Some(frame) = body.frame().await {
            let data = frame?.into_data().unwrap_or_default();
            for part in data.split_inclusive(|byte| *byte == b'\n') {
                line.extend_from_slice(part);
                anyhow::ensure!(line.len() <= LONGEST_EVENT, "an event exceeds {LONGEST_EVENT} bytes");
                if part.ends_with(b"\n") && is_change(&self.read, &std::mem::take(&mut line), version)? {
                    self.sender.send_modify(|_| {});
                }
            }
        }
        anyhow::bail!("the API server closed it")
    }

    fn set_established(&self, established: bool) {
        self.sender.send_if_modified(|all| std::mem::replace(&mut all[self.index], established) != established);
    }
}

fn is_change(read: &Call, line: &[u8], version: &mut Option<String>) -> anyhow::Result<bool> {
    let WatchEvent { kind, object } = serde_json::from_slice(line)?;
    anyhow::ensure!(kind != "ERROR", "the API server sent an error");
    let previous = std::mem::replace(version, object.metadata.resource_version);
    // Other changes of the cluster state are the coordinator's own.
    Ok(kind == "DELETED" || (previous != *version && *read != Call::GetRecord))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn renewed_watches_and_own_writes_are_no_change() {
        let changes = |read: Call| {
            let mut seen = None;
            [("ADDED", "1"), ("MODIFIED", "2"), ("ADDED", "2"), ("DELETED", "3"), ("ERROR", "")].map(
                |(kind, version)| {
                    let event = json!({ "type": kind, "object": { "metadata": { "resourceVersion": version } } });
                    is_change(&read, event.to_string().as_bytes(), &mut seen).ok()
                },
            )
        };
        assert_eq!(changes(Call::GetSet), [Some(true), Some(true), Some(false), Some(true), None]);
        assert_eq!(changes(Call::GetRecord), [Some(false), Some(false), Some(false), Some(true), None]);
    }
}
