//! What a member's metrics port tells. It needs no login, and answers without a leader, when the client port hangs.

use crate::http::{ApiError, Connection};
use driver_core::health::signs::{Sign, Source, Sources, counter, gauge};
use driver_core::{Figure, FigureKind};
use protocol::id::DatabaseIdentity;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const SIGNS: Sources = &[
    (Sign::Requests, Source::Rate(&["etcd_operations"])),
    (Sign::Writes, Source::Rate(&["etcd_writes"])),
    (Sign::LogSync, Source::Ratio("etcd_log_sync_seconds", &["etcd_log_syncs"])),
    (Sign::Queued, Source::Sum(&["etcd_pending_proposals"])),
    (Sign::LagEntries, Source::Sum(&["etcd_unapplied_entries"])),
    (Sign::WaitDisk, Source::Rate(&["etcd_backend_commit_seconds"])),
    (Sign::WaitLog, Source::Rate(&["etcd_log_sync_seconds"])),
    (Sign::WaitReplication, Source::Sum(&["etcd_pending_proposals"])),
];

/// The metrics that the pilot exports again: their name, kind, unit and description.
const EXPORTED: [(&str, FigureKind, &str, &str); 7] = [
    ("etcd_server_leader_changes_seen_total", FigureKind::Counter, "", "Leader changes that the member has seen."),
    ("etcd_server_proposals_failed_total", FigureKind::Counter, "", "Proposals that failed, as during an election."),
    (SIZE, FigureKind::Gauge, "bytes", "The size of the database file, which counts against the quota."),
    (IN_USE, FigureKind::Gauge, "bytes", "The part of the database file that holds data."),
    (QUOTA, FigureKind::Gauge, "bytes", "The size of the database file from which writes are refused."),
    ("etcd_debugging_mvcc_keys_total", FigureKind::Gauge, "", "The number of keys."),
    (REVISION, FigureKind::Gauge, "", "The current revision."),
];
/// The names under which they are exported, in the same order.
const EXPORTED_AS: [&str; 7] = [
    "etcd_leader_changes",
    "etcd_failed_proposals",
    "etcd_database_size_bytes",
    "etcd_database_used_bytes",
    "etcd_quota_bytes",
    "etcd_keys",
    "etcd_revision",
];
/// The histograms whose sum and count are exported: their name, both new names, and both descriptions.
const TIMED: [(&str, [&str; 2], [&str; 2]); 3] = [
    (
        "etcd_disk_backend_commit_duration_seconds",
        ["etcd_backend_commit_seconds", "etcd_backend_commits"],
        ["The time spent committing to the database file.", "Commits to the database file."],
    ),
    (
        "etcd_disk_wal_fsync_duration_seconds",
        ["etcd_log_sync_seconds", "etcd_log_syncs"],
        ["The time spent syncing the write-ahead log.", "Syncs of the write-ahead log."],
    ),
    (
        "etcd_network_peer_round_trip_time_seconds",
        ["etcd_peer_round_trip_seconds", "etcd_peer_round_trips"],
        ["The time of all measured round trips to other members.", "Measured round trips to other members."],
    ),
];

pub(crate) const SIZE: &str = "etcd_mvcc_db_total_size_in_bytes";
pub(crate) const IN_USE: &str = "etcd_mvcc_db_total_size_in_use_in_bytes";
pub(crate) const QUOTA: &str = "etcd_server_quota_backend_bytes";
pub(crate) const REVISION: &str = "etcd_debugging_mvcc_current_revision";

/// One scrape.
#[derive(Debug, Default)]
pub(crate) struct Metrics {
    pub(crate) id: Option<DatabaseIdentity>,
    pub(crate) version: Option<String>,
    /// The members that it is connected to.
    pub(crate) active_peers: BTreeSet<DatabaseIdentity>,
    /// The other metrics, each summed over its labels.
    values: BTreeMap<String, f64>,
}

impl Metrics {
    pub(crate) async fn scrape(connection: &mut Connection) -> Result<Self, ApiError> {
        Ok(Self::parse(&String::from_utf8_lossy(&connection.get("/metrics").await?)))
    }

    fn parse(text: &str) -> Self {
        let mut metrics = Self::default();
        for line in text.lines().filter(|line| line.starts_with("etcd_")) {
            let Some((series, value)) = line.rsplit_once(' ') else { continue };
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            if name.ends_with("_bucket") {
                continue;
            }
            let Ok(value) = value.parse::<f64>() else { continue };
            let label = |key: &str| label(labels, key).filter(|_| value > 0.0);
            match name {
                "etcd_server_id" => metrics.id = metrics.id.or(label("server_id").map(DatabaseIdentity::new)),
                "etcd_server_version" => metrics.version = label("server_version").map(str::to_owned),
                "etcd_network_active_peers" => metrics.active_peers.extend(label("Remote").map(DatabaseIdentity::new)),
                _ => *metrics.values.entry(name.to_owned()).or_default() += value,
            }
        }
        metrics
    }

    /// A whole number. Zero if it is missing or negative.
    pub(crate) fn count(&self, name: &str) -> u64 {
        self.values.get(name).map_or(0, |value| *value as u64)
    }

    pub(crate) fn figures(&self) -> Vec<Figure> {
        let figure = |source: &str, name, kind, unit, help| {
            let parts = vec![("", *self.values.get(source)?)];
            Some(Figure { name, unit, kind, help, label: "", parts })
        };
        let mut figures = Vec::new();
        for ((source, kind, unit, help), name) in EXPORTED.into_iter().zip(EXPORTED_AS) {
            figures.extend(figure(source, name, kind, unit, help));
        }
        for (source, [time, count], [time_help, count_help]) in TIMED {
            figures.extend(figure(&format!("{source}_sum"), time, FigureKind::Counter, "seconds", time_help));
            figures.extend(figure(&format!("{source}_count"), count, FigureKind::Counter, "", count_help));
        }
        let help = "Proposals that wait for their commit.";
        figures.extend(figure("etcd_server_proposals_pending", "etcd_pending_proposals", FigureKind::Gauge, "", help));
        let kinds = ["etcd_mvcc_range_total", "etcd_mvcc_put_total", "etcd_mvcc_delete_total"];
        if let Some(count) = kinds.into_iter().map(|kind| self.values.get(kind)).sum::<Option<f64>>() {
            figures.push(counter("etcd_operations", "Reads, puts and deletes that the member has applied.", count));
        }
        let writes = ["etcd_mvcc_put_total", "etcd_mvcc_delete_total"];
        if let Some(count) = writes.into_iter().map(|kind| self.values.get(kind)).sum::<Option<f64>>() {
            figures.push(counter("etcd_writes", "Puts and deletes that the member has applied.", count));
        }
        if let Some(committed) = self.values.get("etcd_server_proposals_committed_total")
            && let Some(applied) = self.values.get("etcd_server_proposals_applied_total")
        {
            let help = "Committed log entries that the member has yet to apply.";
            figures.push(gauge("etcd_unapplied_entries", help, (committed - applied).max(0.0)));
        }
        figures
    }
}

pub(crate) fn label<'a>(labels: &'a str, key: &str) -> Option<&'a str> {
    let mut pairs = labels.trim_end_matches('}').split(',').filter_map(|pair| pair.split_once('='));
    pairs.find(|(name, _)| *name == key).map(|(_, value)| value.trim_matches('"'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_and_large_numbers_are_read() {
        let metrics = Metrics::parse(
            "# HELP etcd_server_id x\n\
             etcd_server_id{server_id=\"a1\"} 1\n\
             etcd_network_active_peers{Local=\"a1\",Remote=\"b2\"} 1\n\
             etcd_network_active_peers{Local=\"a1\",Remote=\"c3\"} 0\n\
             etcd_debugging_mvcc_current_revision 1.000000123e+09\n\
             etcd_server_quota_backend_bytes -1\n",
        );
        assert_eq!(metrics.id, Some(DatabaseIdentity::new("a1")));
        assert_eq!(metrics.active_peers, BTreeSet::from([DatabaseIdentity::new("b2")]));
        assert_eq!((metrics.count(REVISION), metrics.count(QUOTA)), (1_000_000_123, 0));
    }
}
