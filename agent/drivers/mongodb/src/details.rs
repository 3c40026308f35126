//! What is read less often than the state: the oplog's extent and the metrics.

use crate::own_load;
use crate::tolerance::Concerns;
use crate::waits::{self, LONG_STATEMENTS, WAIT_SECONDS};
use crate::wire::{Client, WireError, integer, within};
use bson::{Document, doc};
use driver_core::health::signs;
use driver_core::health::signs::{Sign, Source, Sources};
use driver_core::health::threads::OwnThreads;
use driver_core::health::waits::{Sample, Wait};
use driver_core::{Figure, FigureKind};
use std::time::Duration;
use steps::database::mongodb::member::primary;
use steps::database::mongodb::observe::Observation;

pub(crate) const SIGNS: Sources = &[
    (Sign::Requests, Source::Rate(&["mongodb_operations"])),
    (Sign::Latency, Source::Ratio("mongodb_operation_seconds", &["mongodb_operations"])),
    (Sign::Reads, Source::Rate(&["mongodb_reads"])),
    (Sign::OwnRequests, Source::Rate(&[OPLOG_READS])),
    (Sign::OwnReads, Source::Rate(&[OPLOG_READS])),
    (Sign::Writes, Source::Rate(&["mongodb_writes"])),
    (Sign::ReadLatency, Source::Ratio("mongodb_read_seconds", &["mongodb_reads"])),
    (Sign::WriteLatency, Source::Ratio("mongodb_write_seconds", &["mongodb_writes"])),
    (Sign::ConnectionLimit, Source::Sum(&["mongodb_connections", "mongodb_connections_available"])),
    (Sign::LockWaits, Source::Sum(&["mongodb_blocked_operations"])),
    (Sign::Connections, Source::Sum(&["mongodb_connections"])),
    // Drivers connect to every member, so a new one could take only the connections that are at work.
    (Sign::SharedConnections, Source::Rate(&[WAIT_SECONDS])),
    (Sign::LongestLockWait, Source::Sum(&["mongodb_longest_lock_wait_seconds"])),
    (Sign::OldestTransaction, Source::Sum(&["mongodb_longest_transaction_seconds"])),
    (Sign::Lag, Source::Sum(&["mongodb_replication_lag_seconds"])),
    (Sign::RowsRead, Source::Rate(&["mongodb_scanned_documents", "mongodb_scanned_keys"])),
    (Sign::CacheMisses, Source::Rate(&["mongodb_cache_reads"])),
    (Sign::Spills, Source::Rate(&["mongodb_spills"])),
    (Sign::LogBytes, Source::Rate(&["mongodb_journal_written_bytes"])),
    (Sign::Conflicts, Source::Rate(&["mongodb_write_conflicts"])),
    (Sign::NewConnections, Source::Rate(&["mongodb_opened_connections"])),
    Wait::Cpu.sampled(WAIT_SECONDS),
    Wait::Disk.sampled(WAIT_SECONDS),
    Wait::Log.sampled(WAIT_SECONDS),
    Wait::Locks.sampled(WAIT_SECONDS),
    Wait::Internal.sampled(WAIT_SECONDS),
    Wait::Replication.sampled(WAIT_SECONDS),
    Wait::Client.sampled(WAIT_SECONDS),
    (Sign::LongRunning, Source::Sum(&[LONG_STATEMENTS])),
];

const OPLOG_READS: &str = "mongodb_oplog_reads";

/// These commands take locks, and must not hold up the probe.
const READ_WITHIN: Duration = Duration::from_millis(1500);
const MAX_MILLIS: i32 = 1000;
/// A write to a document that a transaction holds waits for no lock. It retries, and has so many conflicts within seconds.
const BLOCKED_CONFLICTS: i32 = 100;

/// A figure's path in `serverStatus`, and its name, kind, unit and help.
type Exported = (&'static str, &'static str, FigureKind, &'static str, &'static str);

const SPILLS: [&str; 3] =
    ["metrics/query/sort/spillToDisk", "metrics/query/group/spills", "metrics/query/lookup/hashLookupSpillToDisk"];
/// The microseconds for which operations have read pages, or waited for room in the cache.
const DISK_MICROS: [&str; 2] = [
    "wiredTiger/cache/application threads page read from disk to cache time (usecs)",
    "wiredTiger/thread-yield/application thread time waiting for cache (usecs)",
];

const EXPORTED: [Exported; 13] = [
    ("metrics/queryExecutor/scannedObjects", "mongodb_scanned_documents", FigureKind::Counter, "", "Documents read."),
    ("metrics/queryExecutor/scanned", "mongodb_scanned_keys", FigureKind::Counter, "", "Index keys read."),
    ("metrics/operation/writeConflicts", "mongodb_write_conflicts", FigureKind::Counter, "", "Write conflicts."),
    ("connections/totalCreated", "mongodb_opened_connections", FigureKind::Counter, "", "Opened connections."),
    ("wiredTiger/cache/pages read into cache", "mongodb_cache_reads", FigureKind::Counter, "", "Pages read from disk."),
    (
        "wiredTiger/log/log bytes written",
        "mongodb_journal_written_bytes",
        FigureKind::Counter,
        "bytes",
        "Data written to the journal.",
    ),
    (
        "globalLock/currentQueue/total",
        "mongodb_lock_waits",
        FigureKind::Gauge,
        "",
        "Operations that are waiting for a lock.",
    ),
    ("connections/current", "mongodb_connections", FigureKind::Gauge, "", "Open connections."),
    (
        "connections/available",
        "mongodb_connections_available",
        FigureKind::Gauge,
        "",
        "Connections that can still be opened.",
    ),
    (
        "wiredTiger/cache/bytes currently in the cache",
        "mongodb_cache_used_bytes",
        FigureKind::Gauge,
        "bytes",
        "The used part of WiredTiger's cache.",
    ),
    (
        "wiredTiger/cache/tracked dirty bytes in the cache",
        "mongodb_cache_dirty_bytes",
        FigureKind::Gauge,
        "bytes",
        "The part of WiredTiger's cache that is not written yet.",
    ),
    (
        "wiredTiger/cache/maximum bytes configured",
        "mongodb_cache_size_bytes",
        FigureKind::Gauge,
        "bytes",
        "The size of WiredTiger's cache.",
    ),
    ("network/numRequests", "mongodb_requests", FigureKind::Counter, "", "Requests from clients and other members."),
];

/// Each part is missing if the server did not tell it.
#[derive(Default)]
pub(crate) struct Details {
    pub(crate) oplog: Option<Oplog>,
    pub(crate) sample: Option<Sample>,
    pub(crate) concerns: Option<Concerns>,
    pub(crate) own_threads: Option<OwnThreads>,
    figures: Vec<Figure>,
}

/// The extent of a member's oplog.
#[derive(Clone, Copy)]
pub(crate) struct Oplog {
    window: Duration,
    used: i64,
    size: i64,
    reads: Option<i64>,
}

impl Oplog {
    /// The server drops up to a tenth of the oplog at a time.
    fn is_full(self) -> bool {
        self.size > 0 && self.used >= self.size / 100 * 85
    }

    pub(crate) fn is_half_full(self) -> bool {
        self.used >= self.size / 2
    }
}

impl Details {
    pub(crate) async fn read(client: &mut Client) -> Self {
        let mut details = Self::default();
        if let Err(error) = within(READ_WITHIN, details.fill(client)).await {
            tracing::debug!(%error, "cannot read all of the server's figures");
        }
        details
    }

    async fn fill(&mut self, client: &mut Client) -> Result<(), WireError> {
        let metrics = doc! { "commands": false, "aggStageCounters": false, "operatorCounters": false, "repl": false };
        let command = doc! { "serverStatus": 1, "metrics": metrics, "locks": 0, "tcmalloc": 0, "repl": 0 };
        let status = client.admin(command).await?;
        self.figures = exported(&status);
        self.oplog = Some(read_oplog(client).await?);
        let reads = self.oplog.and_then(|oplog| oplog.reads);
        let help = "Reads of the oplog, as by other members and the pilot.";
        self.figures.extend(reads.map(|count| signs::counter(OPLOG_READS, help, count as f64)));
        let (figures, mut sample) = current_operations(client).await?;
        self.figures.extend(figures);
        sample.disk_seconds = sum_at(&status, &DISK_MICROS).map(|micros| micros / 1e6);
        sample.log_seconds =
            sum_at(&status, &["wiredTiger/log/log sync time duration (usecs)"]).map(|micros| micros / 1e6);
        self.sample = Some(sample);
        self.concerns = Some(Concerns::read(client).await?);
        let connections = number_at(&status, "connections/current").unwrap_or(i64::MAX);
        self.own_threads = Some(own_load::threads(client, connections, MAX_MILLIS).await?);
        Ok(())
    }

    pub(crate) fn add_to(&self, seen: &mut Observation) {
        seen.oplog_window = self.oplog.map(|oplog| oplog.window);
        seen.is_oplog_full = self.oplog.is_some_and(Oplog::is_full);
    }

    pub(crate) fn figures(&self, seen: &Observation) -> Vec<Figure> {
        let gauge = |name: &'static str, unit: &'static str, help: &'static str, value: f64| Figure {
            name,
            unit,
            kind: FigureKind::Gauge,
            help,
            label: "",
            parts: vec![("", value)],
        };
        let mut figures = self.figures.clone();
        if let Some(oplog) = self.oplog {
            let help = "The time between the first and the last entry of the oplog.";
            figures.push(gauge("mongodb_oplog_window_seconds", "seconds", help, oplog.window.as_secs_f64()));
            figures.push(gauge(
                "mongodb_oplog_used_bytes",
                "bytes",
                "The size of the oplog's entries.",
                oplog.used as f64,
            ));
            let help = "The size from which the oplog drops old entries.";
            figures.push(gauge("mongodb_oplog_size_bytes", "bytes", help, oplog.size as f64));
        }
        if let Some(own) = seen.members.iter().find(|member| member.id == seen.id)
            && let Some(lag) = primary(&seen.members).and_then(|primary| own.seconds_behind(primary))
        {
            let help = "How far the member is behind the primary.";
            figures.push(gauge("mongodb_replication_lag_seconds", "seconds", help, f64::from(lag)));
        }
        figures
    }
}

fn exported(status: &Document) -> Vec<Figure> {
    let mut figures = Vec::new();
    for (path, name, kind, unit, help) in EXPORTED {
        if let Some(value) = number_at(status, path) {
            figures.push(Figure { name, unit, kind, help, label: "", parts: vec![("", value as f64)] });
        }
    }
    let total = |field: &str| {
        let of = |kind: &str| number_at(status, &format!("opLatencies/{kind}/{field}"));
        Some((of("reads")? + of("writes")?) as f64)
    };
    if let Some((count, micros)) = total("ops").zip(total("latency")) {
        figures.push(signs::counter("mongodb_operations", "Reads and writes.", count));
        figures.push(signs::counter("mongodb_operation_seconds", "The time of reads and writes.", micros / 1e6));
    }
    for (path, name, help, divisor) in [
        ("opLatencies/reads/ops", "mongodb_reads", "Reads.", 1.0),
        ("opLatencies/reads/latency", "mongodb_read_seconds", "The time of reads.", 1e6),
        ("opLatencies/writes/ops", "mongodb_writes", "Writes.", 1.0),
        ("opLatencies/writes/latency", "mongodb_write_seconds", "The time of writes.", 1e6),
    ] {
        figures.extend(number_at(status, path).map(|value| signs::counter(name, help, value as f64 / divisor)));
    }
    let help = "Times that a sort, group or lookup has overflowed to disk.";
    figures.extend(sum_at(status, &SPILLS).map(|count| signs::counter("mongodb_spills", help, count)));
    figures
}

/// The sum of those numbers that this version has.
fn sum_at(status: &Document, paths: &[&str]) -> Option<f64> {
    paths.iter().filter_map(|path| number_at(status, path)).map(|number| number as f64).reduce(|sum, next| sum + next)
}

fn number_at(document: &Document, path: &str) -> Option<i64> {
    match path.split_once('/') {
        Some((section, rest)) => number_at(document.get_document(section).ok()?, rest),
        None => integer(document, path),
    }
}

async fn current_operations(client: &mut Client) -> Result<([Figure; 3], Sample), WireError> {
    let waits = doc! { "$or": ["$waitingForLock", { "$gte": ["$writeConflicts", BLOCKED_CONFLICTS] }] };
    let is_blocked = doc! { "$and": ["$connectionId", waits] };
    let mut totals = doc! {
        "_id": null,
        "open": { "$max": "$transaction.timeOpenMicros" },
        "blocked": { "$sum": { "$cond": [is_blocked.clone(), 1, 0] } },
        "waited": { "$max": { "$cond": [is_blocked, "$microsecs_running", 0] } },
    };
    totals.extend(waits::counts());
    let command = doc! {
        "aggregate": 1,
        "pipeline": [{ "$currentOp": { "allUsers": true } }, waits::classify(), { "$group": totals }],
        "cursor": {},
        "maxTimeMS": MAX_MILLIS,
    };
    let found = client.all("admin", command).await?.pop().unwrap_or_default();
    let number = |field: &str| integer(&found, field).unwrap_or_default() as f64;
    let figures = [
        signs::gauge(
            "mongodb_longest_transaction_seconds",
            "The age of the oldest open transaction.",
            number("open") / 1e6,
        ),
        signs::gauge("mongodb_blocked_operations", "Operations that wait for a lock or a document.", number("blocked")),
        signs::gauge(
            "mongodb_longest_lock_wait_seconds",
            "The age of the oldest blocked operation.",
            number("waited") / 1e6,
        ),
    ];
    Ok((figures, waits::sample(&found)))
}

pub(crate) async fn read_oplog(client: &mut Client) -> Result<Oplog, WireError> {
    let first = oplog_end(client, 1).await?;
    let last = oplog_end(client, -1).await?;
    let stats = doc! {
        "aggregate": "oplog.rs",
        "pipeline": [
            { "$collStats": { "storageStats": {}, "latencyStats": {} } },
            { "$project": { "size": "$storageStats.size", "most": "$storageStats.maxSize", "reads": "$latencyStats.reads.ops" } },
        ],
        "cursor": {},
        "maxTimeMS": MAX_MILLIS,
    };
    let stats = client.all("local", stats).await?.pop().unwrap_or_default();
    let (Some(used), Some(size)) = (integer(&stats, "size"), integer(&stats, "most")) else {
        return Err(WireError::Unreadable("the oplog has no size".to_owned()));
    };
    Ok(Oplog {
        window: Duration::from_secs(last.saturating_sub(first).into()),
        used,
        size,
        reads: integer(&stats, "reads"),
    })
}

/// The seconds of the oplog's first entry, or with the direction -1 of its last.
pub(crate) async fn oplog_end(client: &mut Client, direction: i32) -> Result<u32, WireError> {
    let find = doc! {
        "find": "oplog.rs",
        "sort": { "$natural": direction },
        "projection": { "ts": 1 },
        "limit": 1,
        "singleBatch": true,
        "maxTimeMS": MAX_MILLIS,
    };
    let entry = client.all("local", find).await?.pop().unwrap_or_default();
    Ok(entry.get_timestamp("ts")?.time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figure_that_the_server_does_not_tell_is_left_out() {
        let status = doc! {
            "connections": { "current": 3 },
            "wiredTiger": { "cache": { "maximum bytes configured": 8_589_934_592_i64 } },
        };
        let values: Vec<(&str, f64)> =
            exported(&status).iter().map(|figure| (figure.name, figure.parts[0].1)).collect();
        assert_eq!(values, [("mongodb_connections", 3.0), ("mongodb_cache_size_bytes", 8_589_934_592.0)]);
    }
}
