//! Requests for backups, with errors that say whether to try again.

use crate::client::{ApiError, Client, Endpoint};
use driver_core::backup::Result;
use driver_core::server_text::withhold;
use hyper::{Method, StatusCode};
use protocol::backup::Failure;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) const POLL_EVERY: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(600);
/// What makes room under the cluster's shard limit.
pub(super) const SHARD_REMEDY: &str =
    "close or delete indices, add a data member, or raise `cluster.max_shards_per_node`";

pub(super) struct Api(Client);

/// The key of a snapshot's metadata that holds the cluster ID.
pub(super) const CLUSTER_ID: &str = "pilotmesh_cluster_id";

/// A snapshot, as the server lists it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Snapshot {
    pub(super) snapshot: String,
    pub(super) state: String,
    pub(super) indices: Vec<String>,
    pub(super) data_streams: Vec<String>,
    pub(super) metadata: Value,
    pub(super) start_time_in_millis: u64,
    reason: Option<String>,
    failures: Vec<Value>,
}

impl Snapshot {
    /// The cluster that took it. Releases before 0.2.0 did not record that.
    pub(super) fn cluster_id(&self) -> Option<&str> {
        self.metadata[CLUSTER_ID].as_str()
    }

    pub(super) fn succeeded(&self) -> bool {
        self.state == "SUCCESS"
    }

    /// Whether it is complete, or a partial backup of the pilots.
    pub(super) fn is_usable(&self) -> bool {
        let is_partial_backup = self.state == "PARTIAL" && self.cluster_id().is_some();
        self.succeeded() || (is_partial_backup && self.fatal_failure().is_none())
    }

    /// A shard that failed although it was available and whole, so that another attempt may save it.
    fn fatal_failure(&self) -> Option<&Value> {
        let lasts = |reason: String| reason.contains("primary shard") || reason.starts_with("CorruptIndexException");
        self.failures.iter().find(|failure| !lasts(text(&failure["reason"])))
    }

    /// The indices of which it lacks a shard.
    pub(super) fn incomplete_indices(&self) -> BTreeSet<&str> {
        self.failures.iter().filter_map(|failure| failure["index"].as_str()).collect()
    }
}

pub(super) fn rows(table: &Value) -> impl Iterator<Item = &Value> {
    table.as_array().into_iter().flatten()
}

/// A number, which `_cat` tables give as text.
pub(super) fn number(cell: &Value) -> u64 {
    cell.as_str().and_then(|text| text.parse().ok()).or(cell.as_u64()).unwrap_or_default()
}

pub(super) fn text(cell: &Value) -> String {
    cell.as_str().unwrap_or_default().to_owned()
}

/// The server's figures, if it has refused an index because of the cluster's shard limit.
pub(super) fn shard_shortage(message: &str) -> Option<&str> {
    const END: &str = "shards open";
    let rest = &message[message.find("would add [")?..];
    Some(&rest[..rest.find(END)? + END.len()])
}

pub(super) fn no_such_backup(name: &str) -> Failure {
    Failure::permanent(format!(
        "the destination has no complete backup `{name}` of that cluster: check both names. A backup of an earlier cluster \
         needs --from"
    ))
}

fn failure(error: ApiError) -> Failure {
    // The servers answer 500 for an unusable repository or snapshot, and 503 while they have no manager.
    let is_final = |status: &StatusCode| [400, 404, 500].contains(&status.as_u16());
    // An index cannot be deleted until another tool's snapshot of it has ended. A name can have been taken by the request
    // of an interrupted attempt, which the next attempt will find.
    let passes = |reason: &str| reason.contains("being snapshotted") || reason.contains("already exists");
    let permanent = matches!(&error, ApiError::Status { status, reason } if is_final(status) && !passes(reason));
    let server_text = if let ApiError::Status { reason, .. } = &error { reason.clone() } else { String::new() };
    if shard_shortage(&server_text).is_some() {
        let message = format!("{error} The cluster has reached its shard limit. To make room, {SHARD_REMEDY}");
        return Failure { permanent, server_text, ..Failure::permanent(message) };
    }
    let hint = if matches!(error, ApiError::Denied(_)) {
        ". Backups log in with the superuser Secret, if there is one"
    } else if error.is_license_expired() {
        ". Renew the license, or return to the free one with `POST /_license/start_basic?acknowledge=true`. The task then resumes"
    } else if matches!(&error, ApiError::Status { reason, .. } if reason.contains("repository type [")) {
        ". Add the destination's plugin to `plugins`: repository-s3, repository-gcs or repository-azure"
    } else {
        ""
    };
    Failure { permanent, server_text, ..Failure::permanent(format!("{error}{hint}")) }
}

impl Api {
    pub(super) fn new(endpoint: Endpoint) -> Self {
        Self(Client::new(endpoint))
    }

    async fn ask<T: DeserializeOwned>(
        &mut self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> std::result::Result<T, ApiError> {
        tokio::time::timeout(TIMEOUT, self.0.ask(method, path, body.as_ref())).await.unwrap_or(Err(ApiError::TimedOut))
    }

    pub(super) async fn send(&mut self, method: Method, path: &str, body: Option<Value>) -> Result<Value> {
        self.ask(method, path, body).await.map_err(failure)
    }

    /// Returns the server's reason if it refuses the request for good.
    pub(super) async fn try_put(&mut self, path: &str, body: Value) -> Result<Option<String>> {
        match self.ask::<Value>(Method::PUT, path, Some(body)).await {
            Ok(_) => Ok(None),
            Err(ApiError::Status { status, reason }) if ![429, 503].contains(&status.as_u16()) => Ok(Some(reason)),
            Err(ApiError::Denied(reason)) => Ok(Some(reason)),
            Err(error) => Err(failure(error)),
        }
    }

    /// The default value if the object does not exist.
    async fn send_if_found<T: DeserializeOwned + Default>(&mut self, method: Method, path: &str) -> Result<T> {
        match self.ask(method, path, None).await {
            Err(ApiError::Status { status: StatusCode::NOT_FOUND, .. }) => Ok(T::default()),
            result => result.map_err(failure),
        }
    }

    pub(super) async fn get(&mut self, path: &str) -> Result<Value> {
        self.read(path).await
    }

    pub(super) async fn read<T: DeserializeOwned + Default>(&mut self, path: &str) -> Result<T> {
        self.send_if_found(Method::GET, path).await
    }

    pub(super) async fn delete(&mut self, path: &str) -> Result<()> {
        self.send_if_found::<Value>(Method::DELETE, path).await.map(drop)
    }

    pub(super) async fn snapshots(&mut self, path: &str) -> Result<Vec<Snapshot>> {
        Option::deserialize(&self.get(path).await?["snapshots"])
            .map(Option::unwrap_or_default)
            .map_err(Failure::transient)
    }

    pub(super) async fn snapshot(&mut self, path: &str) -> Result<Option<Snapshot>> {
        Ok(self.snapshots(path).await?.pop())
    }

    /// A snapshot that can be restored.
    pub(super) async fn usable_snapshot(&mut self, path: &str) -> Result<Snapshot> {
        let name = path.rsplit('/').next().unwrap_or_default();
        let snapshot = self.snapshot(path).await?.ok_or_else(|| no_such_backup(name))?;
        if snapshot.is_usable() {
            return Ok(snapshot);
        }
        let shard = snapshot.fatal_failure().or(snapshot.failures.first());
        let shard = shard.map(|failure| format!("index {}: {}", failure["index"], failure["reason"]));
        let why = shard.or(snapshot.reason).unwrap_or_default();
        let message = format!("snapshot {name} is {}, so it cannot be used: {}", snapshot.state, withhold(&why));
        Err(Failure { server_text: why, ..Failure::permanent(message) })
    }
}
