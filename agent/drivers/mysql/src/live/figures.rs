//! The server's metrics, and the size of its data.

use super::own_load::{CLIENT_CONNECTIONS, OWN_QUERIES, OWN_SELECTS, SELECTS};
use super::waits::{LONG_STATEMENTS, WAIT_SECONDS};
use crate::sql::{Connection, SqlError};
use crate::volume::{BINARY_LOG, Files};
use driver_core::health::signs::{Sign, Source, Sources};
use driver_core::health::sizes::database_sizes;
use driver_core::health::waits::Wait;
use driver_core::volume::if_found;
use driver_core::{Figure, FigureKind};
use std::collections::BTreeMap;
use std::io;
use steps::database::mysql::observe::Observation;

pub(super) const SIGNS: Sources = &[
    (Sign::Requests, Source::Rate(&["mysql_queries"])),
    (Sign::Latency, Source::Ratio("mysql_statement_seconds", &["mysql_queries"])),
    (Sign::OwnRequests, Source::Rate(&[OWN_QUERIES])),
    (Sign::Reads, Source::Rate(&[SELECTS])),
    (Sign::OwnReads, Source::Rate(&[OWN_SELECTS])),
    (Sign::Writes, Source::Rate(&["mysql_proposed_transactions"])),
    (Sign::ConnectionLimit, Source::Sum(&["mysql_max_connections"])),
    (Sign::LockWaits, Source::Sum(&["mysql_lock_waits"])),
    (Sign::Connections, Source::Sum(&["mysql_connections"])),
    (Sign::SharedConnections, Source::Sum(&[CLIENT_CONNECTIONS])),
    (Sign::LongestLockWait, Source::Sum(&["mysql_longest_lock_wait_seconds"])),
    (Sign::OldestTransaction, Source::Sum(&["mysql_longest_transaction_seconds"])),
    (Sign::Lag, Source::Sum(&["mysql_replication_lag_seconds"])),
    (Sign::IdleTransaction, Source::Sum(&["mysql_longest_idle_transaction_seconds"])),
    (Sign::HeldVersions, Source::Sum(&["mysql_history_list_length"])),
    (Sign::RowsRead, Source::Rate(&["mysql_rows_read"])),
    (Sign::CacheMisses, Source::Rate(&["mysql_buffer_pool_reads"])),
    (Sign::Spills, Source::Rate(&["mysql_disk_temporary_tables", "mysql_sort_merge_passes"])),
    (Sign::LogBytes, Source::Rate(&["mysql_redo_written_bytes"])),
    (Sign::ForcedFlushes, Source::Rate(&["mysql_forced_flushes"])),
    (Sign::Conflicts, Source::Rate(&["mysql_lock_failures"])),
    (Sign::NewConnections, Source::Rate(&["mysql_opened_connections"])),
    Wait::Cpu.sampled(WAIT_SECONDS),
    Wait::Disk.sampled(WAIT_SECONDS),
    Wait::Temp.sampled(WAIT_SECONDS),
    Wait::Log.sampled(WAIT_SECONDS),
    Wait::Locks.sampled(WAIT_SECONDS),
    Wait::Internal.sampled(WAIT_SECONDS),
    Wait::Replication.sampled(WAIT_SECONDS),
    Wait::Client.sampled(WAIT_SECONDS),
    (Sign::LongRunning, Source::Sum(&[LONG_STATEMENTS])),
];

/// After `XA PREPARE`, a connection's transaction stays `ACTIVE` even once it has ended, so only InnoDB knows its age.
const STATUS: &str = "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME IN \
    ('Threads_connected', 'Threads_running', 'Questions', 'Slow_queries', 'Innodb_buffer_pool_bytes_data', 'Innodb_rows_read', \
    'Innodb_buffer_pool_reads', 'Created_tmp_disk_tables', 'Sort_merge_passes', 'Innodb_os_log_written', 'Connections') \
    UNION ALL SELECT CASE WHEN NAME LIKE 'trx%' THEN 'history' WHEN NAME LIKE 'lock%' THEN 'lock_failures' \
        ELSE 'forced_flushes' END, SUM(COUNT) FROM information_schema.INNODB_METRICS WHERE NAME IN \
        ('trx_rseg_history_len', 'lock_deadlocks', 'lock_timeouts', 'log_waits', 'buffer_pool_wait_free') GROUP BY 1 \
    UNION ALL SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_variables WHERE VARIABLE_NAME IN \
    ('max_connections', 'innodb_buffer_pool_size') \
    UNION ALL SELECT 'longest_transaction', COALESCE(MAX(age), 0) FROM (SELECT TIMER_WAIT DIV 1000000000000 AS age \
        FROM performance_schema.events_transactions_current WHERE STATE = 'ACTIVE' AND NOT XA_STATE <=> 'PREPARED' \
        UNION ALL SELECT ABS(TIMESTAMPDIFF(SECOND, trx_started, CONVERT_TZ(NOW(), @@time_zone, 'SYSTEM'))) \
        FROM information_schema.INNODB_TRX WHERE trx_rows_modified > 0) ages \
    UNION ALL SELECT 'statement_time', SUM(SUM_TIMER_WAIT) / 1e12 FROM performance_schema.events_statements_summary_global_by_event_name \
    WHERE EVENT_NAME LIKE 'statement/sql/%' OR EVENT_NAME = 'statement/com/Execute' \
    UNION ALL SELECT 'proposed', COUNT_TRANSACTIONS_LOCAL_PROPOSED FROM performance_schema.replication_group_member_stats \
    WHERE MEMBER_ID = @@server_uuid \
    UNION ALL SELECT 'longest_lock_wait', COALESCE(MAX(LEAST(PROCESSLIST_TIME, COALESCE(waited, PROCESSLIST_TIME))), 0) \
    FROM performance_schema.threads LEFT JOIN (SELECT trx_mysql_thread_id, \
        ABS(TIMESTAMPDIFF(SECOND, trx_wait_started, CONVERT_TZ(NOW(), @@time_zone, 'SYSTEM'))) AS waited \
        FROM information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT') w ON trx_mysql_thread_id = PROCESSLIST_ID \
    WHERE waited IS NOT NULL OR PROCESSLIST_STATE RLIKE '^Waiting for (.* lock|table flush)$' \
    UNION ALL SELECT 'lock_waits', COUNT(*) + (SELECT COUNT(*) FROM information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT') \
    FROM performance_schema.threads WHERE PROCESSLIST_STATE RLIKE '^Waiting for (.* lock|table flush)$'";
/// A tablespace that belongs to no database has an empty name here.
const DATA_SIZE: &str =
    "SELECT LEFT(NAME, LOCATE('/', NAME) - 1), SUM(FILE_SIZE) FROM information_schema.INNODB_TABLESPACES GROUP BY 1";

/// A variable of the server, and its figure's name, kind, unit and help.
type Exported = (&'static str, &'static str, FigureKind, &'static str, &'static str);

const EXPORTED: [Exported; 21] = [
    ("Innodb_rows_read", "mysql_rows_read", FigureKind::Counter, "", "Rows that InnoDB has read."),
    ("Innodb_buffer_pool_reads", "mysql_buffer_pool_reads", FigureKind::Counter, "", "Pages that were read from disk."),
    ("Created_tmp_disk_tables", "mysql_disk_temporary_tables", FigureKind::Counter, "", "Temporary tables on disk."),
    ("Sort_merge_passes", "mysql_sort_merge_passes", FigureKind::Counter, "", "Passes of sorts over temporary files."),
    (
        "Innodb_os_log_written",
        "mysql_redo_written_bytes",
        FigureKind::Counter,
        "bytes",
        "Data written to the redo log.",
    ),
    ("Connections", "mysql_opened_connections", FigureKind::Counter, "", "Attempts to connect."),
    ("history", "mysql_history_list_length", FigureKind::Gauge, "", "Transactions whose old rows are not purged yet."),
    ("lock_failures", "mysql_lock_failures", FigureKind::Counter, "", "Deadlocks and timeouts of row locks."),
    ("forced_flushes", "mysql_forced_flushes", FigureKind::Counter, "", "Waits for a free page or log buffer."),
    ("statement_time", "mysql_statement_seconds", FigureKind::Counter, "seconds", "The time spent in statements."),
    (
        "longest_lock_wait",
        "mysql_longest_lock_wait_seconds",
        FigureKind::Gauge,
        "seconds",
        "The longest current wait for a lock or a table flush.",
    ),
    ("lock_waits", "mysql_lock_waits", FigureKind::Gauge, "", "Sessions that are waiting for a lock or a table flush."),
    (
        "longest_transaction",
        "mysql_longest_transaction_seconds",
        FigureKind::Gauge,
        "seconds",
        "The age of the oldest open transaction.",
    ),
    ("Threads_connected", "mysql_connections", FigureKind::Gauge, "", "Open connections."),
    ("max_connections", "mysql_max_connections", FigureKind::Gauge, "", "The limit of open connections."),
    ("Threads_running", "mysql_threads_running", FigureKind::Gauge, "", "Threads that are not sleeping."),
    ("Questions", "mysql_queries", FigureKind::Counter, "", "Statements from clients and pilots."),
    (
        "proposed",
        "mysql_proposed_transactions",
        FigureKind::Counter,
        "",
        "Transactions that have written on this member.",
    ),
    ("Slow_queries", "mysql_slow_queries", FigureKind::Counter, "", "Statements that exceeded long_query_time."),
    (
        "Innodb_buffer_pool_bytes_data",
        "mysql_buffer_pool_used_bytes",
        FigureKind::Gauge,
        "bytes",
        "The used part of InnoDB's buffer pool.",
    ),
    (
        "innodb_buffer_pool_size",
        "mysql_buffer_pool_size_bytes",
        FigureKind::Gauge,
        "bytes",
        "The size of InnoDB's buffer pool.",
    ),
];

/// The figures that a probe does not read.
pub(super) async fn read(connection: &mut Connection) -> Result<Vec<Figure>, SqlError> {
    let rows = connection.rows(STATUS).await?;
    let values = rows.iter().filter_map(|row| Some((row.text(0), row.text(1).parse().ok()?))).collect();
    Ok(exported(&values))
}

/// `SHOW BINARY LOGS` would wait for any commit that a full disk has blocked.
pub(super) fn of_binary_logs(files: &Files) -> io::Result<Figure> {
    let mut bytes = 0;
    for entry in files.volume().entries(&files.data_dir)? {
        if let Some((BINARY_LOG, number)) = entry.name().split_once('.')
            && number.parse::<u64>().is_ok()
        {
            bytes += if_found(files.volume().metadata(&entry.path))?.map_or(0, |file| file.len());
        }
    }
    Ok(gauge("mysql_binary_log_bytes", "bytes", "The size of the binary logs on the volume.", bytes as f64))
}

/// The size of InnoDB's files, in all and by database. The server inspects each of them for this.
pub(super) async fn data_size(connection: &mut Connection) -> Result<(u64, Figure), SqlError> {
    let rows = connection.rows(DATA_SIZE).await?;
    let mut sizes: Vec<(String, u64)> =
        rows.iter().filter_map(|row| Some((row.text(0).to_owned(), row.number(1)?))).collect();
    let total = sizes.iter().map(|(_, bytes)| bytes).sum();
    sizes.retain(|(name, _)| !name.is_empty());
    Ok((total, database_sizes("mysql_database_size_bytes", sizes)))
}

/// The figures that follow from a probe.
pub(super) fn of_probe(seen: &Observation) -> Vec<Figure> {
    let online = if seen.has_majority() { seen.view.online().count() } else { 0 };
    let help = "ONLINE members of this member's group, or 0 if it is in no group with a majority.";
    let mut figures = vec![gauge("mysql_group_members_online", "", help, online as f64)];
    if seen.has_majority() {
        let help = "Transactions that the member has received and not applied.";
        figures.push(gauge("mysql_applier_queue_transactions", "", help, seen.backlog as f64));
        let help = "The age of the oldest transaction that the member is applying.";
        let delay = seen.delay.unwrap_or_default().as_secs_f64();
        figures.push(gauge("mysql_replication_lag_seconds", "seconds", help, delay));
    }
    figures
}

pub(super) fn of_unsupported_tables(count: usize) -> Figure {
    gauge("mysql_unsupported_tables", "", "Tables that Group Replication cannot take.", count as f64)
}

fn gauge(name: &'static str, unit: &'static str, help: &'static str, value: f64) -> Figure {
    Figure { name, unit, kind: FigureKind::Gauge, help, label: "", parts: vec![("", value)] }
}

fn exported(values: &BTreeMap<&str, f64>) -> Vec<Figure> {
    let figure = |(variable, name, kind, unit, help): Exported| {
        let value = *values.get(variable)?;
        Some(Figure { kind, ..gauge(name, unit, help, value) })
    };
    EXPORTED.into_iter().filter_map(figure).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_exported_variable_is_queried() {
        for (variable, ..) in EXPORTED {
            assert!(STATUS.contains(&format!("'{variable}'")), "{variable}");
        }
    }

    #[test]
    fn only_binary_logs_count_towards_their_size() {
        let volume = tempfile::tempdir().unwrap();
        for name in ["binlog.000001", "binlog.1000000", "binlog.index", "relay.000001"] {
            std::fs::write(volume.path().join(name), "abc").unwrap();
        }
        let files = Files { root: volume.path().to_owned(), data_dir: volume.path().to_owned() };
        assert_eq!(of_binary_logs(&files).unwrap().parts, [("", 6.0)]);
    }

    #[test]
    fn variable_without_a_value_has_no_figure() {
        let figures = exported(&BTreeMap::from([("Questions", 7.0)]));
        let [figure] = figures.as_slice() else { panic!("{figures:?}") };
        assert_eq!((figure.name, figure.kind), ("mysql_queries", FigureKind::Counter));
        assert_eq!(figure.parts, [("", 7.0)]);
    }
}
