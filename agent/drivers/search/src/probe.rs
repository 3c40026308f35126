//! Probes the local server.
//!
//! While the cluster state is unchanged, a probe is one request of about 200 bytes that the node answers alone.

use super::client::{ApiError, Client, Endpoint};
use super::cluster::{Reader, Snapshot};
use super::history::History;
use super::hot_shard::{HotShard, Place};
use super::{Product, explain, load, overrides, watermark};
use driver_core::Figure;
use driver_core::traffic::{Counter, Latency, Meter};
use protocol::database::{DatabasePhase, DatabaseState, Disk};
use protocol::record::rack_restart::Placement;
use protocol::search::SearchReport;
use serde_json::Value;
use std::time::Duration;
use steps::database::search::{observe, ring_without_manager};
use tokio::time::{Instant, timeout};

/// A server that has answered before keeps its phase through a silence this long, such as a garbage collection.
const SILENCE_ALLOWED: Duration = Duration::from_secs(10);
/// Between two explanations of a stalled drain. Each makes the manager run the allocation deciders.
const EXPLAIN_EVERY: Duration = Duration::from_secs(5);
/// Between two readings of the store size, the request counters and the disk watermark.
const USAGE_EVERY: Duration = Duration::from_secs(15);
/// The limit for what only people read, so that it does not delay a probe much.
const DETAILS_WITHIN: Duration = Duration::from_secs(2);

/// What the probes of one server process have seen.
pub(super) struct Prober {
    pub(super) pid: u32,
    product: Product,
    client: Client,
    reader: Option<Reader>,
    snapshot: Option<Snapshot>,
    phase: DatabasePhase,
    answered: Option<Instant>,
    drain_blocked: Option<(Instant, Option<String>)>,
    usage_read: Option<Instant>,
    load: Option<u64>,
    meter: Meter,
    hot_shard: HotShard,
    /// The metrics of the node's load, and when they were read.
    figures: Option<(Instant, Vec<Figure>)>,
    /// The health of the open indices, and the UUID of the cluster state that it belongs to.
    open_shards: (String, Value),
    low_watermark: Option<u8>,
    logged_error: Option<String>,
    logged_license: bool,
}

/// What came of contacting the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Contact {
    /// The snapshot is current.
    InCluster,
    /// The server answers, but has no elected manager.
    NoManager,
    /// OpenSearch cannot check passwords until its security index is available.
    SecurityPending,
    /// The server rejects the pilot's credentials.
    Denied,
    /// The server does not answer.
    Silent,
}

fn counter(requests: f64, millis: f64) -> Counter {
    Counter { requests, latency: Latency::Total(millis / 1000.0) }
}

impl Prober {
    pub(super) fn new(product: Product, pid: u32, endpoint: Endpoint) -> Self {
        Self {
            pid,
            product,
            client: Client::new(endpoint),
            reader: None,
            snapshot: None,
            phase: DatabasePhase::Starting,
            answered: None,
            drain_blocked: None,
            usage_read: None,
            load: None,
            meter: Meter::default(),
            hot_shard: HotShard::default(),
            figures: None,
            open_shards: Default::default(),
            low_watermark: None,
            logged_error: None,
            logged_license: false,
        }
    }

    /// Brings the snapshot up to date, within `deadline`.
    pub(super) async fn contact(&mut self, deadline: Duration, disk: Option<Disk>) -> Contact {
        let ends = Instant::now() + deadline;
        let error = match timeout(deadline, self.refresh()).await.unwrap_or(Err(ApiError::TimedOut)) {
            Ok(contact) => {
                (self.answered, self.logged_error) = (Some(Instant::now()), None);
                let left = ends.saturating_duration_since(Instant::now()).min(DETAILS_WITHIN);
                if contact == Contact::InCluster
                    && let Ok(Err(error)) = timeout(left, self.read_details(disk)).await
                {
                    tracing::debug!(%error, "cannot read the disk usage or the allocation explanation");
                    if error.is_license_expired() && !std::mem::replace(&mut self.logged_license, true) {
                        tracing::warn!(
                            "Elasticsearch's license has expired, so it withholds its statistics: renew the license, or \
                             return to the basic one with POST /_license/start_basic"
                        );
                    }
                }
                return contact;
            }
            Err(error) => error,
        };
        self.log(&error);
        if error.is_security_pending() {
            Contact::SecurityPending
        } else if matches!(error, ApiError::Denied(_)) {
            Contact::Denied
        } else {
            Contact::Silent
        }
    }

    async fn refresh(&mut self) -> Result<Contact, ApiError> {
        let reader = match &self.reader {
            Some(reader) => reader,
            None => self.reader.insert(Reader::connect(self.product, &mut self.client).await?),
        };
        let head = reader.head(&mut self.client).await?;
        if !head.is_usable() {
            return Ok(Contact::NoManager);
        }
        let is_current = |known: &Snapshot| {
            let is_due = known.retry_at.is_some_and(|at| at <= std::time::Instant::now());
            known.head.state_uuid == head.state_uuid && known.knows_roles && !is_due
        };
        if !self.snapshot.as_ref().is_some_and(is_current) {
            self.snapshot = Some(reader.snapshot(&mut self.client, head).await?);
        }
        Ok(Contact::InCluster)
    }

    async fn read_details(&mut self, disk: Option<Disk>) -> Result<(), ApiError> {
        let (Some(reader), Some(snapshot)) = (&self.reader, &self.snapshot) else { return Ok(()) };
        match explain::stalled_shard(&snapshot.view, &reader.node) {
            None => self.drain_blocked = None,
            Some(shard) if self.drain_blocked.as_ref().is_none_or(|(at, _)| at.elapsed() >= EXPLAIN_EVERY) => {
                let why = explain::blocked(&mut self.client, shard, &reader.node).await?;
                self.drain_blocked = Some((Instant::now(), why));
            }
            Some(_) => {}
        }
        if self.usage_read.is_none_or(|at| at.elapsed() >= USAGE_EVERY) {
            self.usage_read = Some(Instant::now());
            let path = format!("/_cluster/settings?{}{},{}", reader.source(), watermark::QUERY, load::SETTINGS);
            let settings = self.client.get(&path).await?;
            self.low_watermark = disk.and_then(|disk| watermark::low_percent(&settings, disk.total));
            let stats: Value = self.client.get(load::STATS).await?;
            let figures = load::of_node(&stats["nodes"][reader.node.as_str()]);
            let (_, figures) = self.figures.insert((Instant::now(), figures));
            let stats = &stats["nodes"][reader.node.as_str()]["indices"];
            self.load = stats["store"]["size_in_bytes"].as_u64();
            let work = load::work(stats);
            if stats.is_object() {
                let reads = counter(work.reads, work.read_millis);
                self.meter.record(Instant::now(), reads, counter(work.writes, work.write_millis));
            }
            if self.open_shards.0 != snapshot.head.state_uuid {
                self.open_shards = (snapshot.head.state_uuid.clone(), self.client.get(load::OPEN_SHARDS).await?);
            }
            figures.extend(load::of_shards(&self.open_shards.1, &settings).into_iter().flatten());
            let data_nodes = self.open_shards.1["number_of_data_nodes"].as_u64().unwrap_or_default();
            let source = reader.source();
            let place = Place { node: reader.node.as_str(), source: &source, data_nodes };
            figures.push(self.hot_shard.read(&mut self.client, place, work).await?);
        }
        Ok(())
    }

    /// The metrics of the node's load, unless two readings in a row have failed.
    pub(super) fn figures(&self) -> &[Figure] {
        match &self.figures {
            Some((at, figures)) if at.elapsed() < 3 * USAGE_EVERY => figures,
            Some(_) | None => &[],
        }
    }

    /// Whether this node has the only active copy of a shard.
    pub(super) fn has_only_copy(&self) -> bool {
        let (Some(reader), Some(snapshot)) = (&self.reader, &self.snapshot) else { return false };
        snapshot.view.shards.iter().any(|shard| shard.started.len() == 1 && shard.started.contains(&reader.node))
    }

    /// Whether this node is the elected manager, by the last cluster state that it has read.
    pub(super) fn is_manager(&self) -> bool {
        let (Some(reader), Some(snapshot)) = (&self.reader, &self.snapshot) else { return false };
        snapshot.view.manager.as_ref() == Some(&reader.node)
    }

    /// The last cluster state that this node has read.
    pub(super) fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    /// This node's zone, by the last cluster state that it has read.
    pub(super) fn placement(&self) -> Option<Placement> {
        let (reader, snapshot) = (self.reader.as_ref()?, self.snapshot.as_ref()?);
        Some(steps::database::search::zone::placement(&reader.node, &snapshot.view, &snapshot.zones))
    }

    /// Logs each error once. Some are expected until the server has started.
    fn log(&mut self, error: &ApiError) {
        let text = error.to_string();
        if self.logged_error.as_ref() != Some(&text) {
            if self.answered.is_none() && (text.contains("Connection refused") || error.is_security_pending()) {
                tracing::debug!(%error, "the server is still starting");
            } else {
                tracing::warn!(%error, "cannot probe the server");
            }
            self.logged_error = Some(text);
        }
    }

    /// The state after this contact. `decommissioned` is whether the volume records a granted decommission.
    pub(super) fn state(&mut self, contact: Contact, history: &mut History, decommissioned: bool) -> DatabaseState {
        let mut state = DatabaseState::bare(self.phase);
        match (contact, &self.reader, &mut self.snapshot) {
            (Contact::InCluster, Some(reader), Some(snapshot)) => {
                history.complete(snapshot);
                state = observe(&reader.node, &snapshot.view, snapshot.health.clone(), decommissioned);
                self.phase = state.phase;
                state.replication = Some(snapshot.copies);
                state.load = self.load;
                state.traffic = self.meter.traffic(Instant::now());
            }
            // It still serves reads from its own shards, and knows who the members were.
            (Contact::NoManager, Some(reader), Some(snapshot)) => {
                state.ring = Some(ring_without_manager(&reader.node, &snapshot.view));
                state.replication = Some(snapshot.copies);
                state.dispensable = Some(false);
            }
            (Contact::Denied, ..) => state.phase = DatabasePhase::Unknown,
            (Contact::Silent, _, Some(_)) if self.answered.is_some_and(|at| at.elapsed() > SILENCE_ALLOWED) => {
                state.phase = DatabasePhase::Unresponsive;
            }
            (Contact::InCluster | Contact::NoManager | Contact::SecurityPending | Contact::Silent, ..) => {}
        }
        state.identity = self.reader.as_ref().map(|reader| reader.node.clone());
        state.version = self.reader.as_ref().map(|reader| reader.version.clone());
        let report: &mut SearchReport = state.search.get_or_insert_default();
        report.cluster_uuid = self.snapshot.as_ref().map(|snapshot| snapshot.head.cluster_uuid.clone());
        if report.manager
            && let Some(Snapshot { head, view, settings, .. }) = &self.snapshot
        {
            report.blocks_new_indices = head.blocks_new_indices();
            let wanted = view.settings.wanted.as_ref();
            report.overridden_setting = wanted.and_then(|wanted| overrides::overridden(settings, wanted));
        }
        report.low_watermark = self.low_watermark;
        report.drain_blocked = self.drain_blocked.as_ref().and_then(|(_, why)| why.clone()).filter(|_| report.draining);
        state
    }
}
