//! Calls, queues and latencies, for `pilot top`. etcd lists no single requests.

use crate::Etcd;
use crate::http::Connection;
use crate::metrics::label;
use bootstrap::database::etcd::METRICS_PORT;
use driver_core::BoxFuture;
use driver_core::top::{Snapshot, Table, TopDriver, TopResult};
use serde_json::json;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

const QUEUES: [(&str, &str); 6] = [
    ("pending proposals", "etcd_server_proposals_pending"),
    ("watchers", "etcd_debugging_mvcc_watcher_total"),
    ("slow watchers", "etcd_debugging_mvcc_slow_watcher_total"),
    ("unsent watch events", "etcd_debugging_mvcc_pending_events_total"),
    ("running defragmentations", "etcd_disk_defrag_inflight"),
    ("slow applies since the start", "etcd_server_slow_apply_total"),
];
/// Histograms, with the milliseconds in their unit.
const TIMED: [(&str, &str, f64); 5] = [
    ("log sync", "etcd_disk_wal_fsync_duration_seconds", 1000.0),
    ("backend commit", "etcd_disk_backend_commit_duration_seconds", 1000.0),
    ("peer round trip", "etcd_network_peer_round_trip_time_seconds", 1000.0),
    ("compaction", "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds", 1.0),
    ("defragmentation", "etcd_disk_backend_defrag_duration_seconds", 1000.0),
];

#[derive(Default)]
struct Calls {
    started: u64,
    ended: u64,
    failed: u64,
}

impl TopDriver for Etcd {
    fn snapshot(&self, address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>> {
        Box::pin(async move {
            let metrics = Connection::new(SocketAddr::new(address, METRICS_PORT), None).get("/metrics").await?;
            Ok(Snapshot { tables: tables(&String::from_utf8_lossy(&metrics)), ..Snapshot::default() })
        })
    }
}

fn tables(metrics: &str) -> Vec<Table> {
    let mut methods: BTreeMap<&str, Calls> = BTreeMap::new();
    let mut sums: BTreeMap<&str, f64> = BTreeMap::new();
    for (series, value) in metrics.lines().filter_map(|line| line.rsplit_once(' ')) {
        let Ok(value) = value.parse::<f64>() else { continue };
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        match (name, label(labels, "grpc_method")) {
            ("grpc_server_started_total", Some(method)) => methods.entry(method).or_default().started += value as u64,
            ("grpc_server_handled_total", Some(method)) => {
                let calls = methods.entry(method).or_default();
                calls.ended += value as u64;
                if !matches!(label(labels, "grpc_code"), Some("OK" | "Canceled")) {
                    calls.failed += value as u64;
                }
            }
            _ => *sums.entry(name).or_default() += value,
        }
    }
    let calls = methods
        .iter()
        .map(|(method, calls)| json!([method, calls.started.saturating_sub(calls.ended), calls.started, calls.failed]));
    let queues = QUEUES.iter().filter_map(|(title, name)| Some(json!([title, *sums.get(name)? as i64])));
    let latencies = TIMED.iter().filter_map(|(title, name, millis)| {
        let count = *sums.get(format!("{name}_count").as_str()).filter(|count| **count > 0.0)?;
        let total = sums.get(format!("{name}_sum").as_str())? * millis;
        Some(json!([title, count as u64, total / count]))
    });
    let columns = ["method", "running", "calls", "failed"];
    vec![
        Table::new("calls", "Calls, since the server started", &columns, calls).ranked_by(&["running", "calls"]),
        Table::new("queues", "Queues and watchers", &["name", "count"], queues),
        Table::new("latencies", "Latencies, since the server started", &["work", "count", "meanMs"], latencies),
    ]
}
