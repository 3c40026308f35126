//! Writes a request annotation, and waits for the coordinator to act on it.

use super::{Cluster, KubeArgs, objects};
use crate::cli::output::report::Report;
use crate::cli::output::text::quiet;
use anyhow::{Context, bail};
use clap::Args;
use policies::job::outcome;
use protocol::record::ClusterState;
use protocol::request::PREFIX;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// How long a request is still waited for after it was overwritten. The coordinator may have read it just before.
const OVERWRITTEN_FOR: Duration = Duration::from_secs(10);

/// The cluster that a request goes to.
#[derive(Debug, Args)]
pub(in crate::cli) struct RequestArgs {
    /// The cluster's name. Optional if the namespace has only one.
    pub(in crate::cli) cluster: Option<String>,
    #[command(flatten)]
    pub(in crate::cli) kube: KubeArgs,
    /// How long to wait for the coordinator to confirm.
    #[arg(long, default_value = "1m", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Return once the request is written.
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
}

impl RequestArgs {
    pub(in crate::cli) async fn connect(&self) -> anyhow::Result<Requests> {
        let timeout = if self.no_wait { Duration::ZERO } else { self.timeout };
        Ok(Requests { cluster: Cluster::connect(&self.kube, self.cluster.as_deref()).await?, timeout })
    }
}

/// The requests to one cluster.
pub(in crate::cli) struct Requests {
    pub(in crate::cli) cluster: Cluster,
    /// How long to wait for a confirmation.
    pub(in crate::cli) timeout: Duration,
}

impl Requests {
    /// The report on a request that was sent.
    pub(in crate::cli) fn report(&self) -> Report {
        Report::of(&self.cluster).with("confirmed", !self.timeout.is_zero())
    }

    /// Sends a request whose outcome the coordinator records, and fails if that is a refusal.
    pub(in crate::cli) async fn submit(&self, name: &str, value: &str) -> anyhow::Result<Option<ClusterState>> {
        let record = self.send(name, Some(value), |record| outcome(&record.jobs, name, value).is_some()).await?;
        match record.as_ref().and_then(|record| outcome(&record.jobs, name, value)) {
            Some(Err(why)) => bail!(quiet(&why)),
            Some(Ok(())) | None => Ok(record),
        }
    }

    /// Sets or removes an annotation. Returns the first cluster state that confirms it, or `None` without a timeout.
    pub(in crate::cli) async fn send(
        &self,
        name: &str,
        value: Option<&str>,
        is_confirmed: impl Fn(&ClusterState) -> bool,
    ) -> anyhow::Result<Option<ClusterState>> {
        let cluster = &self.cluster;
        let path = cluster.set_path();
        merge(&cluster.client, &path, &json!({ "metadata": { "annotations": { format!("{PREFIX}{name}"): value } } }))
            .await?;
        if self.timeout.is_zero() {
            return Ok(None);
        }
        eprintln!("waiting for the coordinator of {}", cluster.name);
        let started = Instant::now();
        let mut last_in_place = started;
        while started.elapsed() < self.timeout {
            if let Some(record) = cluster.unchecked_record().await?.filter(&is_confirmed) {
                return Ok(Some(record));
            }
            let set = objects::read(&cluster.client, &path).await?.unwrap_or_default();
            if set["metadata"]["annotations"][format!("{PREFIX}{name}")].as_str() == value {
                last_in_place = Instant::now();
            } else if last_in_place.elapsed() >= OVERWRITTEN_FOR {
                bail!(
                    "the annotation {PREFIX}{name} was overwritten before a coordinator confirmed it: if a GitOps tool \
                     manages it, make the request in Git or let the tool ignore it"
                );
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        bail!(
            "the request is written and stays in effect, but no coordinator has confirmed it within {}: check `pilot status`, \
             and that the pilots are not older than this command",
            humantime::format_duration(self.timeout)
        )
    }
}

/// Applies a merge patch to an object that controllers may be changing too.
pub(in crate::cli) async fn merge(client: &kube::Client, path: &str, patch: &Value) -> anyhow::Result<()> {
    for _ in 0..10 {
        let object = objects::read(client, path).await?.with_context(|| format!("{path} does not exist"))?;
        if objects::change(client, path, "request", &object, patch.clone()).await? {
            return Ok(());
        }
    }
    bail!("{path} kept changing while it was being updated: try again")
}
