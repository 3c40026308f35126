//! Observes the local member through its three ports.

use crate::alarms::{CORRUPT, NO_SPACE, Status};
use crate::gateway::Gateway;
use crate::http::{ApiError, Connection, within};
use crate::members::{self, Entry};
use crate::metrics::{self, Metrics};
use crate::peers::PeerPorts;
use serde_json::json;
use std::time::Duration;
use steps::database::etcd::observe::{Observation, Read};
use tokio::time::Instant;

/// The limit for each request of a probe.
const REQUEST_WITHIN: Duration = Duration::from_millis(1500);
/// The limit for a login, which hashes the password.
const LOGIN_WITHIN: Duration = Duration::from_secs(6);
/// A token does not expire while it is in use, so the pilot logs in again this often. It then notices a changed Secret,
/// or that authentication was disabled.
const LOGIN_EVERY: Duration = Duration::from_secs(60);
/// A member stays ready for this long without a successful read, so that an election does not empty the Service.
const ELECTION: Duration = Duration::from_secs(6);

/// The connections to one process.
pub(crate) struct Prober {
    metrics: Connection,
    peer_ports: PeerPorts,
    gateway: Gateway,
    logged_in: Instant,
    last_read: Option<Instant>,
    /// The alarms at that read.
    status: Status,
}

/// One probe.
pub(crate) struct Probe {
    pub(crate) seen: Observation,
    pub(crate) entries: Vec<Entry>,
    pub(crate) metrics: Metrics,
    pub(crate) cluster_version: Option<String>,
    /// Whether etcd's own corruption alarm is set.
    pub(crate) is_corrupt: bool,
}

impl Prober {
    pub(crate) fn new(metrics: Connection, peer_ports: PeerPorts, gateway: Gateway) -> Self {
        Self { metrics, peer_ports, gateway, logged_in: Instant::now(), last_read: None, status: Status::default() }
    }

    /// Whether the process has ever served.
    pub(crate) fn has_served(&self) -> bool {
        self.last_read.is_some()
    }

    pub(crate) fn token(&self) -> Option<String> {
        self.gateway.token()
    }

    pub(crate) async fn probe(&mut self) -> Result<Probe, ApiError> {
        let metrics = within(REQUEST_WITHIN * 2, Metrics::scrape(&mut self.metrics)).await?;
        let entries = self.peer_ports.list().await?;
        let id = metrics.id.clone().ok_or(ApiError::Unreadable("/metrics"))?;
        let is_learner = entries.iter().any(|entry| entry.identity() == id && entry.is_learner);
        let mut seen = Observation::new(id.clone(), members::seen_by(&entries, &metrics));
        self.peer_ports.confirm(seen.members.iter_mut().filter(|member| member.is_up && member.id != id)).await;
        let cluster_version = self.peer_ports.cluster_version().await;
        seen.has_leader = metrics.count("etcd_server_has_leader") > 0;
        seen.is_leader = metrics.count("etcd_server_is_leader") > 0;
        seen.committed = metrics.count("etcd_server_proposals_committed_total");
        seen.applied = metrics.count("etcd_server_proposals_applied_total");
        if seen.has_leader && !is_learner {
            self.read(&mut seen).await;
        }
        if seen.read == Read::Failed && self.last_read.is_some_and(|at| at.elapsed() < ELECTION) {
            seen.read = Read::Interrupted;
        }
        seen.storage.size = metrics.count(metrics::SIZE);
        seen.storage.in_use = metrics.count(metrics::IN_USE);
        seen.storage.quota = metrics.count(metrics::QUOTA);
        seen.storage.revision = metrics.count(metrics::REVISION);
        seen.storage.compacted = metrics.count("etcd_debugging_mvcc_compact_revision");
        seen.storage.is_full = self.status.has(NO_SPACE);
        seen.lacks_authentication = self.gateway.lacks_authentication();
        Ok(Probe { seen, entries, metrics, cluster_version, is_corrupt: self.status.has(CORRUPT) })
    }

    async fn log_in_if_due(&mut self) -> Result<(), ApiError> {
        if self.gateway.is_logged_in() && self.logged_in.elapsed() < LOGIN_EVERY {
            return Ok(());
        }
        self.logged_in = Instant::now();
        let has_token = self.gateway.is_logged_in();
        let limit = if has_token { REQUEST_WITHIN } else { LOGIN_WITHIN };
        match within(limit, self.gateway.log_in()).await {
            // A busy server may not hash a password in time, and still serve.
            Err(ApiError::TimedOut) if has_token => Ok(()),
            Ok(()) if self.gateway.is_logged_in() => self.require_root().await,
            result => result,
        }
    }

    /// A lesser role may allow the probe's reads, but no snapshot or change of members.
    async fn require_root(&mut self) -> Result<(), ApiError> {
        match within(REQUEST_WITHIN, self.gateway.command("auth/role/list", json!({}))).await {
            Err(denied @ ApiError::Denied(_)) => {
                self.gateway.log_out();
                Err(denied)
            }
            // The reads that follow show whether the member serves.
            Ok(()) | Err(_) => Ok(()),
        }
    }

    async fn read(&mut self, seen: &mut Observation) {
        let read = async {
            self.log_in_if_due().await?;
            self.status = within(REQUEST_WITHIN, Status::read(&mut self.gateway)).await?;
            within(REQUEST_WITHIN, self.gateway.catch_up()).await
        };
        match read.await {
            Ok(header) => (seen.read, seen.term) = (Read::Succeeded, Some(header.raft_term)),
            Err(ApiError::Denied(why)) => seen.read = Read::Denied(why),
            Err(error) => return tracing::debug!(%error, "a linearizable read failed"),
        }
        self.last_read = Some(Instant::now());
    }
}
