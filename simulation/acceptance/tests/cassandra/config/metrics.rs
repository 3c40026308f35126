//! Every database metric, compared with what `nodetool` prints.

use super::pod::{PATIENCE, Pod, create_table, execute};
use driver_cassandra::Cassandra;
use driver_core::{Driver, Figure, Look, StartKind, ToolRunner};
use protocol::launcher::ProcessState;
use protocol::time::Millis;
use simulation::sandbox::direct::LocalTools;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::{Duration, Instant, sleep};

/// Requests of each kind: enough that the 99th percentile is theirs, and not that of the few probes beside them.
const REQUESTS: u32 = 300;

/// How often the driver reads the metrics.
const READ_EVERY: Duration = Duration::from_secs(15);

/// The second reading of a fresh driver. Its first probe also reads the schema and the maintenance facts, on connections that
/// the first reading would count.
async fn scrape(pod: &Pod) -> Vec<Figure> {
    let began = Instant::now();
    loop {
        let driver = Cassandra::new(pod.settings.clone());
        if let Some(first) = next_reading(pod, &driver, &[]).await {
            sleep(READ_EVERY).await;
            if let Some(second) = next_reading(pod, &driver, &first).await {
                return second;
            }
        }
        assert!(began.elapsed() < PATIENCE, "no metrics");
    }
}

/// Probes, and waits for metrics other than `previous`. Each probe raises the cache counters.
async fn next_reading(pod: &Pod, driver: &Cassandra, previous: &[Figure]) -> Option<Vec<Figure>> {
    let tools: Arc<dyn ToolRunner> = Arc::new(LocalTools);
    let process = ProcessState::Running { pid: 1, since: Millis(0) };
    driver.probe(Look { process: &process, address: pod.address, tools: &tools, deadline: PATIENCE }).await;
    for _ in 0..60 {
        sleep(Duration::from_millis(100)).await;
        let figures = driver.figures();
        if !figures.is_empty() && figures != previous {
            return Some(figures);
        }
    }
    None
}

fn parts<'a>(figures: &'a [Figure], name: &str) -> &'a [(&'static str, f64)] {
    &figures.iter().find(|figure| figure.name == name).unwrap_or_else(|| panic!("no {name}")).parts
}

fn value(figures: &[Figure], name: &str, label: &str) -> f64 {
    parts(figures, name).iter().find(|(of, _)| *of == label).unwrap_or_else(|| panic!("no {name} for {label}")).1
}

/// The numbers in the line that starts with this text.
fn numbers(output: &str, start: &str) -> Vec<f64> {
    let line = output.lines().find_map(|line| line.trim().strip_prefix(start));
    let line = line.unwrap_or_else(|| panic!("no line `{start}` in\n{output}"));
    line.split([' ', ',']).filter_map(|word| word.parse().ok()).collect()
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn every_metric_agrees_with_nodetool() {
    // Each write waits for the window, so that its latency is well above the metric's resolution of a millisecond.
    let file =
        "commitlog_sync: group\ncommitlog_sync_group_window: 20ms\nfile_cache_enabled: true\nrow_cache_size: 4MiB\n";
    let pod = Pod::mounting(file).await;
    let member = pod.serving(StartKind::Found).await;
    let session = pod.client().await;
    create_table(&session, "").await;
    for first in (0..REQUESTS).map(|request| request * 15) {
        let rows: Vec<String> =
            (first..first + 15).map(|c| format!("INSERT INTO shop.items (k, c, v) VALUES (1, {c}, 'x');")).collect();
        execute(&session, &format!("BEGIN UNLOGGED BATCH {} APPLY BATCH", rows.concat())).await;
    }
    pod.nodetool(&member, &["flush", "shop"]).await;
    for _ in 0..REQUESTS {
        // The filter makes the replica read the whole partition before it answers.
        execute(&session, "SELECT c FROM shop.items WHERE k = 1 AND v = 'y' ALLOW FILTERING").await;
    }
    let table = pod.nodetool(&member, &["tablestats", "shop.items"]).await;
    for _ in 0..REQUESTS {
        execute(&session, "SELECT c FROM shop.items WHERE v = 'y' ALLOW FILTERING").await;
    }

    let before = scrape(&pod).await;
    let percentiles = pod.nodetool(&member, &["proxyhistograms"]).await;
    let info = pod.nodetool(&member, &["info"]).await;
    let pools = pod.nodetool(&member, &["tpstats"]).await;
    let clients = pod.nodetool(&member, &["clientstats"]).await;
    let after = scrape(&pod).await;
    let mut compared = BTreeSet::new();
    // nodetool ran between the two scrapes, and the scrapes are requests themselves.
    let mut agrees = |name: &'static str, label: &str, nodetool: f64, slack: f64| {
        let (first, second) = (value(&before, name, label), value(&after, name, label));
        println!("{name}{{{label}}}: {first} and {second}, nodetool {nodetool}");
        let range = first.min(second) - slack..=first.max(second) + slack;
        assert!(range.contains(&nodetool), "{name}{{{label}}} is {first} and {second}, nodetool has {nodetool}");
        compared.insert(name);
    };

    agrees("cassandra_requests", "read", numbers(&table, "Local read count:")[0], 0.0);
    agrees("cassandra_requests", "write", numbers(&table, "Local write count:")[0], 0.0);
    // nodetool prints no count of range requests.
    agrees("cassandra_requests", "range", f64::from(REQUESTS), 0.0);
    let local = numbers(&table, "Local read count:")[0] + numbers(&table, "Local write count:")[0];
    agrees("cassandra_replica_requests", "", local, 0.0);
    for (kind, microseconds) in ["read", "write", "range"].into_iter().zip(numbers(&percentiles, "99%")) {
        // nodetool's histogram also has the probes in it, and the metric is rounded to milliseconds.
        let seconds = microseconds / 1e6;
        let larger = seconds.max(value(&before, "cassandra_request_slow_seconds", kind));
        agrees("cassandra_request_slow_seconds", kind, seconds, (larger * 0.8).max(0.0005));
    }
    for (pool, _) in parts(&before, "cassandra_pool_active_tasks") {
        // Active, pending, completed, blocked, blocked in all. The scrape is itself an active request.
        let columns = numbers(&pools, &format!("{pool} "));
        agrees("cassandra_pool_active_tasks", pool, columns[0], 1.0);
        agrees("cassandra_pool_pending_tasks", pool, columns[1], 1.0);
        agrees("cassandra_pool_blocked_tasks", pool, columns[4], 0.0);
    }
    for (cache, line) in
        [("keys", "Key Cache"), ("rows", "Row Cache"), ("counters", "Counter Cache"), ("chunks", "Chunk Cache")]
    {
        // Entries, size, capacity, hits (misses for chunks), requests.
        let columns = numbers(&info, line);
        let hits = if cache == "chunks" { columns[4] - columns[3] } else { columns[3] };
        agrees("cassandra_cache_requests", cache, columns[4], 0.0);
        agrees("cassandra_cache_hits", cache, hits, 0.0);
    }
    agrees("cassandra_tombstones_per_read", "", numbers(&table, "Maximum tombstones per slice")[0], 1.0);
    let largest = numbers(&table, "Compacted partition maximum bytes:")[0];
    agrees("cassandra_largest_partition_bytes", "", (largest / 1_048_576.0).ceil() * 1_048_576.0, 0.0);
    // A single node has no peer to keep hints for.
    agrees("cassandra_pending_hint_files", "", 0.0, 0.0);
    // A scrape has two connections of its own: one for the probe, one for the metrics.
    agrees("cassandra_client_connections", "", numbers(&clients, "Total connected clients:")[0] + 2.0, 0.0);

    assert!(value(&before, "cassandra_cache_hits", "keys") > 0.0);
    assert_eq!(compared, before.iter().map(|figure| figure.name).collect(), "a metric is not compared");
}
