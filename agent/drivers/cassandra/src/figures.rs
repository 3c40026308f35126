//! What Cassandra counts of its own work, as its virtual tables show it.

use super::connections;
use super::cql::rows;
use super::settings::Settings;
use super::wire::{Connection, CqlError};
use driver_core::health::signs::{self, Sign, Source, Sources, gauge};
use driver_core::volume::Volume;
use driver_core::{Figure, FigureKind, traffic};
use std::net::SocketAddr;
use std::time::Duration;

pub(super) const SIGNS: Sources = &[
    (Sign::Requests, Source::Rate(&["cassandra_requests"])),
    (Sign::ReplicaRequests, Source::Rate(&["cassandra_replica_requests"])),
    (Sign::LatencyP99, Source::Highest("cassandra_request_slow_seconds")),
    (Sign::Connections, Source::Sum(&["cassandra_client_connections"])),
    // Drivers connect to every member, so a new one takes no connection from this one.
    (Sign::SharedConnections, Source::Parts("cassandra_client_connections", &[])),
    (
        Sign::Queued,
        Source::Parts("cassandra_pool_pending_tasks", &["Native-Transport-Requests", "ReadStage", "MutationStage"]),
    ),
    (Sign::HintFiles, Source::Sum(&["cassandra_pending_hint_files"])),
    (Sign::Tombstones, Source::Sum(&["cassandra_tombstones_per_read"])),
    (Sign::WaitCpu, Source::Parts("cassandra_pool_active_tasks", &["ReadStage", "MutationStage"])),
    (Sign::WaitDisk, Source::Parts("cassandra_pool_active_tasks", &["MemtableFlushWriter", "CompactionExecutor"])),
    (
        Sign::WaitInternal,
        Source::Parts("cassandra_pool_pending_tasks", &["Native-Transport-Requests", "ReadStage", "MutationStage"]),
    ),
    (Sign::LongRunning, Source::Parts("cassandra_pool_active_tasks", &["CompactionExecutor"])),
];

/// Numbers for people are read this seldom: tables with a thousand lines may lie behind them.
pub(super) const EVERY: Duration = Duration::from_secs(15);

/// They are given so long.
pub(super) const WITHIN: Duration = Duration::from_secs(5);

/// What clients ask for, and the tables in which the coordinating node counts it.
const REQUESTS: [(&str, &str); 3] = [
    ("read", "SELECT keyspace_name, count, p99th_ms FROM system_views.coordinator_read_latency"),
    ("range", "SELECT keyspace_name, count, p99th_ms FROM system_views.coordinator_scan_latency"),
    ("write", "SELECT keyspace_name, count, p99th_ms FROM system_views.coordinator_write_latency"),
];
/// The same for what it answers as a replica, also for the clients of another datacenter.
const REPLICA_REQUESTS: [&str; 2] = [
    "SELECT keyspace_name, count FROM system_views.local_read_latency",
    "SELECT keyspace_name, count FROM system_views.local_write_latency",
];
/// Cassandra's own keyspaces. Most requests to them are the pilot's probes, several each second.
pub(super) const SYSTEM: [&str; 5] = ["system", "system_auth", "system_distributed", "system_schema", "system_traces"];
const POOLS: &str = "SELECT name, active_tasks, pending_tasks, blocked_tasks_all_time FROM system_views.thread_pools";
const CACHES: &str = "SELECT name, hit_count, request_count FROM system_views.caches";
const CLIENTS: &str = "SELECT port FROM system_views.clients";
const HINTS: &str = "SELECT files FROM system_views.pending_hints";
const TOMBSTONES: &str = "SELECT keyspace_name, p99th FROM system_views.tombstones_per_read";
const PARTITIONS: &str = "SELECT keyspace_name, mebibytes FROM system_views.max_partition_size";

/// The pools of threads in which work piles up when a node has too much of it.
const OF_INTEREST: [&str; 8] = [
    "Native-Transport-Requests",
    "ReadStage",
    "MutationStage",
    "CompactionExecutor",
    "MemtableFlushWriter",
    "HintsDispatcher",
    "GossipStage",
    "AntiEntropyStage",
];
const CACHED: [&str; 4] = ["chunks", "keys", "rows", "counters"];

/// The rows behind all figures.
#[derive(Debug, Default)]
struct Counted {
    /// For each kind of request what each table says of it.
    requests: Vec<(&'static str, Vec<Asked>)>,
    pools: Vec<Pool>,
    caches: Vec<Cache>,
    clients: usize,
}

/// A table's request count and its 99th percentile in seconds, rounded to three places.
///
/// The column is named `p99th_ms`, but since 4.1 Cassandra stores microseconds and still divides them by a million.
type Asked = (Option<i64>, Option<f64>);
/// Its name; questions that it could answer, and all.
type Cache = (String, Option<i64>, Option<i64>);
/// Its name; tasks that run, that wait, and that ever found no place.
type Pool = (String, Option<i32>, Option<i32>, Option<i64>);

/// Reads all metrics of the server that listens for clients at `listener`, and its counters of reads and writes.
pub(super) async fn look(
    connection: &mut Connection,
    listener: SocketAddr,
    settings: &Settings,
) -> Result<(Vec<Figure>, [traffic::Counter; 2]), CqlError> {
    let clients = match tokio::task::spawn_blocking(move || connections::accepted(listener)).await {
        // This connection is one of them, so zero means that the socket table is not the server's.
        Ok(Some(clients)) if clients > 0 => clients,
        Ok(_) | Err(_) => rows::<(Option<i32>,)>(connection, CLIENTS).await?.len(),
    };
    let mut counted = Counted {
        pools: rows(connection, POOLS).await?,
        caches: rows(connection, CACHES).await?,
        clients,
        ..Counted::default()
    };
    for (kind, statement) in REQUESTS {
        let mut tables = rows::<(String, Option<i64>, Option<f64>)>(connection, statement).await?;
        tables.retain(|(keyspace, ..)| !SYSTEM.contains(&keyspace.as_str()));
        counted.requests.push((kind, tables.into_iter().map(|(_, count, slow)| (count, slow)).collect()));
    }
    let mut all = figures(&counted);
    all.push(of_replica(connection).await?);
    match of_storage(connection, settings).await {
        Ok(figures) => all.extend(figures),
        Err(error) => tracing::debug!(%error, "cannot read the hints, tombstones and partition sizes"),
    }
    Ok((all, [counter(&counted, &["read", "range"]), counter(&counted, &["write"])]))
}

async fn of_replica(connection: &mut Connection) -> Result<Figure, CqlError> {
    let mut total = 0;
    for statement in REPLICA_REQUESTS {
        let mut tables = rows::<(String, Option<i64>)>(connection, statement).await?;
        tables.retain(|(keyspace, _)| !SYSTEM.contains(&keyspace.as_str()));
        total += tables.iter().filter_map(|(_, count)| *count).sum::<i64>();
    }
    let help = "Reads and writes of this member's replicas, without those to system keyspaces.";
    Ok(signs::counter("cassandra_replica_requests", help, number(total)))
}

/// The pending hints, and the worst of the users' tables.
async fn of_storage(connection: &mut Connection, settings: &Settings) -> Result<[Figure; 3], CqlError> {
    let mut tombstones = rows::<(String, Option<f64>)>(connection, TOMBSTONES).await?;
    tombstones.retain(|(keyspace, _)| !SYSTEM.contains(&keyspace.as_str()));
    let tombstones = tombstones.iter().filter_map(|(_, count)| *count).fold(0.0, f64::max);
    let mut partitions = rows::<(String, Option<i64>)>(connection, PARTITIONS).await?;
    partitions.retain(|(keyspace, _)| !SYSTEM.contains(&keyspace.as_str()));
    let mebibytes = partitions.iter().filter_map(|(_, size)| *size).max().unwrap_or(0);
    let hints = rows::<(Option<i32>,)>(connection, HINTS).await?;
    let listed: i32 = hints.iter().filter_map(|(files,)| *files).sum();
    let files = listed.max(hint_files(settings).await);
    Ok([
        gauge("cassandra_pending_hint_files", "Files with writes that other nodes have missed.", files.into()),
        gauge("cassandra_tombstones_per_read", "The highest 99th percentile among the tables.", tombstones),
        gauge("cassandra_largest_partition_bytes", "The largest partition in an SSTable.", number(mebibytes << 20)),
    ])
}

/// The hint files on the data volume. The server does not list the one that it is filling for a node that is down.
async fn hint_files(settings: &Settings) -> i32 {
    let volume = settings.volume.clone();
    let folder = settings.folder("hints");
    let count = move || {
        let files = Volume::new(&volume).entries(&folder).unwrap_or_default();
        files.iter().filter(|file| file.name().ends_with(".hints")).count()
    };
    tokio::task::spawn_blocking(count).await.unwrap_or_default().try_into().unwrap_or(i32::MAX)
}

fn counter(counted: &Counted, kinds: &[&str]) -> traffic::Counter {
    let tables = || counted.requests.iter().filter(|(kind, _)| kinds.contains(kind)).flat_map(|(_, tables)| tables);
    let slowest = tables().filter_map(|(_, time)| *time).filter(|time| time.is_finite()).fold(0.0, f64::max);
    let requests = tables().filter_map(|(count, _)| *count).map(number).sum();
    traffic::Counter { requests, latency: traffic::Latency::Recent(slowest) }
}

#[expect(clippy::cast_precision_loss, reason = "above 2^53 a count is as good without its last digits")]
fn number(count: i64) -> f64 {
    count as f64
}

fn figures(counted: &Counted) -> Vec<Figure> {
    use FigureKind::{Counter, Gauge};
    let figure = |name, unit, kind, help, label, parts| Figure { name, unit, kind, help, label, parts };
    let requests = counted
        .requests
        .iter()
        .map(|(kind, tables)| (*kind, tables.iter().filter_map(|(count, _)| *count).map(number).sum()));
    // A table that nobody has asked has no time: it says nothing.
    let slow = counted.requests.iter().map(|(kind, tables)| {
        let times = tables.iter().filter_map(|(_, time)| *time).filter(|time| time.is_finite());
        (*kind, times.fold(0.0, f64::max))
    });
    let pools = |value: fn(&Pool) -> Option<f64>| {
        let one = |name: &'static str| Some((name, value(counted.pools.iter().find(|pool| pool.0 == name)?)?));
        OF_INTEREST.into_iter().filter_map(one).collect::<Vec<_>>()
    };
    let caches = |value: fn(&Cache) -> Option<i64>| {
        let one =
            |name: &'static str| Some((name, number(value(counted.caches.iter().find(|cache| cache.0 == name)?)?)));
        CACHED.into_iter().filter_map(one).collect::<Vec<_>>()
    };
    let clients = number(i64::try_from(counted.clients).unwrap_or(i64::MAX));
    vec![
        figure(
            "cassandra_requests",
            "",
            Counter,
            "Client requests that this member coordinated, without those to system keyspaces.",
            "request",
            requests.collect(),
        ),
        figure(
            "cassandra_request_slow_seconds",
            "seconds",
            Gauge,
            "The highest 99th percentile of coordinator latency among the tables, rounded to milliseconds.",
            "request",
            slow.collect(),
        ),
        figure(
            "cassandra_pool_active_tasks",
            "",
            Gauge,
            "Running tasks, by thread pool.",
            "pool",
            pools(|pool| pool.1.map(f64::from)),
        ),
        figure(
            "cassandra_pool_pending_tasks",
            "",
            Gauge,
            "Tasks waiting for a thread, by thread pool.",
            "pool",
            pools(|pool| pool.2.map(f64::from)),
        ),
        figure(
            "cassandra_pool_blocked_tasks",
            "",
            Counter,
            "Tasks that were blocked because the thread pool's queue was full.",
            "pool",
            pools(|pool| pool.3.map(number)),
        ),
        figure("cassandra_cache_requests", "", Counter, "Cache lookups.", "cache", caches(|cache| cache.2)),
        figure("cassandra_cache_hits", "", Counter, "Cache hits.", "cache", caches(|cache| cache.1)),
        figure(
            "cassandra_client_connections",
            "",
            Gauge,
            "Open CQL connections, including the pilot's.",
            "",
            vec![("", clients)],
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_sums_over_tables_and_only_of_pools_and_caches_that_are_known() {
        let counted = Counted {
            requests: vec![("read", vec![(Some(3), Some(0.002)), (Some(4), Some(f64::NAN)), (None, None)])],
            pools: vec![("ReadStage".into(), Some(1), Some(2), Some(3)), ("Another".into(), Some(9), Some(9), Some(9))],
            caches: vec![("keys".into(), Some(5), Some(7))],
            clients: 2,
        };
        let told: Vec<_> = figures(&counted).into_iter().map(|figure| (figure.name, figure.parts)).collect();
        let expected = [
            ("cassandra_requests", vec![("read", 7.0)]),
            ("cassandra_request_slow_seconds", vec![("read", 0.002)]),
            ("cassandra_pool_active_tasks", vec![("ReadStage", 1.0)]),
            ("cassandra_pool_pending_tasks", vec![("ReadStage", 2.0)]),
            ("cassandra_pool_blocked_tasks", vec![("ReadStage", 3.0)]),
            ("cassandra_cache_requests", vec![("keys", 7.0)]),
            ("cassandra_cache_hits", vec![("keys", 5.0)]),
            ("cassandra_client_connections", vec![("", 2.0)]),
        ];
        assert_eq!(told, expected);
        let page = include_str!("../../../../docs/reference/metrics.md");
        for (name, _) in told {
            assert!(page.contains(&format!("\n| `{name}")), "docs/reference/metrics.md does not tell {name}");
        }
    }
}
