//! Reads each pilot's verdict on the cluster. It is the one that `pilot status` prints.

use super::history::History;
use crate::sandbox::engine::{Sandbox, get};
use serde_json::Value;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const EVERY: Duration = Duration::from_secs(1);
/// During shorter silences the pilots are read only this often, to spare their CPU time.
const AFTER_SILENCE: Duration = Duration::from_secs(5);

/// One request to one pilot. Times are on the history's clock.
#[derive(Debug, Clone)]
pub(super) struct Reading {
    pub(super) pod: String,
    /// Since when the clients had been failing to commit.
    pub(super) silent_since: Duration,
    pub(super) asked: Duration,
    pub(super) answered: Duration,
    /// False also if the pilot did not answer.
    pub(super) is_healthy: bool,
    pub(super) is_outage: bool,
}

impl Reading {
    pub(super) fn silence(&self) -> Duration {
        self.asked.saturating_sub(self.silent_since)
    }
}

pub(super) async fn watch(sandbox: &Sandbox, history: &Arc<History>, readings: &mut Vec<Reading>) -> Infallible {
    loop {
        tokio::time::sleep(EVERY).await;
        let silent_since = history.silent_since();
        let asked = history.now();
        let last_asked = readings.last().map(|reading| reading.asked).unwrap_or_default();
        if asked.saturating_sub(silent_since.min(last_asked)) < AFTER_SILENCE {
            continue;
        }
        let mut requests = JoinSet::new();
        for pod in sandbox.pods() {
            let history = Arc::clone(history);
            requests.spawn(async move {
                let summary = summary(pod.address).await.unwrap_or_default();
                tracing::info!(pod = pod.name, ?asked, status = %summary["headline"], "read a pilot");
                let is_healthy = summary["level"] == "healthy";
                Reading {
                    pod: pod.name,
                    silent_since,
                    asked,
                    answered: history.now(),
                    is_healthy,
                    is_outage: summary["outage"] == true,
                }
            });
        }
        readings.extend(requests.join_all().await);
    }
}

async fn summary(pilot: IpAddr) -> Option<Value> {
    let page: Value = serde_json::from_str(&get(pilot, "/page.json").await?).ok()?;
    page.get("summary").cloned()
}
