//! The server's metrics.

use super::own_load::{CLIENT_CONNECTIONS, OWN_TRANSACTIONS};
use super::waits::{LONG_STATEMENTS, WAIT_SECONDS};
use crate::access::Access;
use crate::sql::{Connection, SqlError, UNLIMITED};
use driver_core::FigureKind::{Counter, Gauge};
use driver_core::health::signs::{Sign, Source, Sources};
use driver_core::health::sizes::database_sizes;
use driver_core::health::waits::Wait;
use driver_core::{Figure, FigureKind};
use protocol::admin::AdminReport;
use std::time::Duration;
use steps::database::postgresql::voter::Voter;

pub(super) const SIGNS: Sources = &[
    (Sign::Requests, Source::Rate(&["postgresql_commits", "postgresql_rollbacks"])),
    (Sign::Latency, Source::Ratio("postgresql_active_seconds", &["postgresql_commits", "postgresql_rollbacks"])),
    (Sign::OwnRequests, Source::Rate(&[OWN_TRANSACTIONS])),
    (Sign::Writes, Source::Rate(&["postgresql_transaction_ids"])),
    (Sign::ConnectionLimit, Source::Sum(&["postgresql_max_connections"])),
    (Sign::LockWaits, Source::Sum(&["postgresql_lock_waits"])),
    (Sign::Connections, Source::Sum(&["postgresql_connections"])),
    (Sign::SharedConnections, Source::Sum(&[CLIENT_CONNECTIONS])),
    (Sign::LongestLockWait, Source::Sum(&["postgresql_longest_lock_wait_seconds"])),
    (Sign::OldestTransaction, Source::Sum(&["postgresql_longest_transaction_seconds"])),
    (Sign::UnreadLog, Source::Sum(&["postgresql_unread_slot_bytes"])),
    (Sign::Lag, Source::Sum(&["postgresql_replication_lag_seconds"])),
    (Sign::IdleTransaction, Source::Sum(&["postgresql_longest_idle_transaction_seconds"])),
    (Sign::HeldVersions, Source::Sum(&["postgresql_held_transactions"])),
    (Sign::RowsRead, Source::Rate(&["postgresql_rows_read"])),
    (Sign::CacheMisses, Source::Rate(&["postgresql_buffer_reads"])),
    (Sign::TempBytes, Source::Rate(&["postgresql_temporary_bytes"])),
    (Sign::LogBytes, Source::Rate(&["postgresql_wal_written_bytes"])),
    (Sign::ForcedFlushes, Source::Rate(&["postgresql_requested_checkpoints"])),
    (Sign::Conflicts, Source::Rate(&["postgresql_deadlocks"])),
    (Sign::NewConnections, Source::Rate(&["postgresql_sessions"])),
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

/// A figure that an SQL expression over `pg_stat_database` gives.
struct Queried {
    name: &'static str,
    kind: FigureKind,
    unit: &'static str,
    help: &'static str,
    expression: &'static str,
}

const QUERIED: [Queried; 20] = [
    Queried {
        name: "postgresql_rows_read",
        kind: Counter,
        unit: "",
        help: "Rows and index entries that scans have read.",
        expression: "sum(tup_returned)",
    },
    Queried {
        name: "postgresql_sessions",
        kind: Counter,
        unit: "",
        help: "Connections that have been opened.",
        expression: "sum(sessions)",
    },
    Queried {
        name: "postgresql_wal_written_bytes",
        kind: Counter,
        unit: "bytes",
        help: "The position in the WAL. Only the primary reports it.",
        expression: "CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn() - '0/0' END",
    },
    Queried {
        name: "postgresql_connections",
        kind: Gauge,
        unit: "",
        help: "Open connections of clients and pilots.",
        expression: "(SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend')",
    },
    Queried {
        name: "postgresql_max_connections",
        kind: Gauge,
        unit: "",
        help: "The number of open connections at which clients are refused.",
        expression: "current_setting('max_connections')::int - coalesce(current_setting('reserved_connections', true)::int, 0) \
            - current_setting('superuser_reserved_connections')::int",
    },
    Queried {
        name: "postgresql_commits",
        kind: Counter,
        unit: "",
        help: "Committed transactions, including those that only read.",
        expression: "sum(xact_commit)",
    },
    Queried {
        name: "postgresql_rollbacks",
        kind: Counter,
        unit: "",
        help: "Transactions that were rolled back.",
        expression: "sum(xact_rollback)",
    },
    Queried {
        name: "postgresql_transaction_ids",
        kind: Counter,
        unit: "",
        help: "Transactions and subtransactions that have written. Only the primary reports it.",
        expression: "CASE WHEN NOT pg_is_in_recovery() THEN pg_snapshot_xmax(pg_current_snapshot()) END",
    },
    Queried {
        name: "postgresql_deadlocks",
        kind: Counter,
        unit: "",
        help: "Deadlocks that the server has detected.",
        expression: "sum(deadlocks)",
    },
    Queried {
        name: "postgresql_buffer_hits",
        kind: Counter,
        unit: "",
        help: "Blocks that were found in the shared buffers.",
        expression: "sum(blks_hit)",
    },
    Queried {
        name: "postgresql_buffer_reads",
        kind: Counter,
        unit: "",
        help: "Blocks that were read into the shared buffers.",
        expression: "sum(blks_read)",
    },
    Queried {
        name: "postgresql_temporary_bytes",
        kind: Counter,
        unit: "bytes",
        help: "Data that queries have written to temporary files.",
        expression: "sum(temp_bytes)",
    },
    Queried {
        name: "postgresql_longest_transaction_seconds",
        kind: Gauge,
        unit: "seconds",
        help: "The age of the oldest open transaction of a client.",
        expression: "(SELECT greatest(max(extract(epoch FROM now() - xact_start)), 0) FROM pg_stat_activity \
            WHERE backend_type = 'client backend' AND application_name <> 'pilotmesh')",
    },
    Queried {
        name: "postgresql_lock_waits",
        kind: Gauge,
        unit: "",
        help: "Sessions that are waiting for a lock.",
        expression: "(SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock')",
    },
    // Reading `pg_locks` briefly stops the lock manager. Applications wait for advisory locks on purpose, as in an election.
    Queried {
        name: "postgresql_longest_lock_wait_seconds",
        kind: Gauge,
        unit: "seconds",
        help: "The longest current wait for a lock, other than an advisory one.",
        expression: "(SELECT greatest(max(extract(epoch FROM now() - waitstart)), 0) FROM pg_locks WHERE locktype <> 'advisory' \
            AND EXISTS (SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND wait_event <> 'advisory' \
            AND state_change < now() - interval '1 second'))",
    },
    Queried {
        name: "postgresql_active_seconds",
        kind: Counter,
        unit: "seconds",
        help: "The time that sessions have spent in statements.",
        expression: "sum(active_time) / 1000",
    },
    Queried {
        name: "postgresql_transaction_id_age",
        kind: Gauge,
        unit: "",
        help: "The age of the oldest unfrozen transaction ID. Writes stop at about 2.1 billion.",
        expression: "(SELECT max(age(datfrozenxid)) FROM pg_database)",
    },
    Queried {
        name: "postgresql_wal_bytes",
        kind: Gauge,
        unit: "bytes",
        help: "The size of the WAL on the volume.",
        expression: "(SELECT sum(size) FROM pg_ls_waldir())",
    },
    Queried {
        name: "postgresql_slot_retained_bytes",
        kind: Gauge,
        unit: "bytes",
        help: "The WAL that the oldest replication slot keeps.",
        expression: "(SELECT greatest(max(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
            ELSE pg_current_wal_flush_lsn() END - restart_lsn), 0) FROM pg_replication_slots)",
    },
    Queried {
        name: "postgresql_unread_slot_bytes",
        kind: Gauge,
        unit: "bytes",
        help: "The most WAL that a user's slot without a consumer keeps on the primary.",
        expression: "CASE WHEN NOT pg_is_in_recovery() THEN (SELECT greatest(max(pg_current_wal_flush_lsn() - restart_lsn), 0) \
            FROM pg_replication_slots WHERE NOT active AND slot_name !~ '^(pilotmesh_archive|v[0-9a-f]{16}_on_[0-9a-f]{16})$') END",
    },
];

/// The figures that only the server knows.
pub(super) async fn read(connection: &Connection) -> Result<Vec<Figure>, SqlError> {
    let expressions: Vec<&str> = QUERIED.iter().map(|queried| queried.expression).collect();
    let row = connection.poll_row(&format!("SELECT {} FROM pg_stat_database", expressions.join(", "))).await?;
    let mut figures = Vec::new();
    for (column, queried) in QUERIED.iter().enumerate() {
        if let Some(value) = row.number::<f64>(column) {
            figures.push(Figure { kind: queried.kind, ..gauge(queried.name, queried.unit, queried.help, value) });
        }
    }
    Ok(figures)
}

/// The server inspects every file for this, so it has a connection of its own.
pub(super) async fn sizes(access: &Access) -> Result<Figure, SqlError> {
    let mut connection = access.local().await?;
    connection.set_deadline(UNLIMITED);
    let rows =
        connection.rows("SELECT datname, pg_database_size(oid) FROM pg_database WHERE NOT datistemplate").await?;
    let sizes = rows.iter().filter_map(|row| Some((row.text(0).to_owned(), row.number(1)?)));
    Ok(database_sizes("postgresql_database_size_bytes", sizes.collect()))
}

/// The figures of the election and of replication.
pub(super) fn of_voter(voter: &Voter, report: &AdminReport, backlog_age: Duration) -> Vec<Figure> {
    let memory = voter.memory();
    let term = f64::from(memory.promised.0);
    let voters = memory.voters.members.len() as f64;
    let mut figures = vec![
        gauge("postgresql_term", "", "The election term that the member has promised.", term),
        gauge("postgresql_voters", "", "The members of its voter list.", voters),
    ];
    if voter.opened_term().is_some()
        && let Some(observation) = voter.observation()
    {
        let help = "The members that stream from this primary.";
        figures.push(gauge("postgresql_streaming_standbys", "", help, observation.senders.len() as f64));
    }
    if let Some(lag) = report.lag {
        let help = "The primary's WAL that this standby has not replayed.";
        figures.push(gauge("postgresql_replication_lag_bytes", "bytes", help, lag.behind as f64));
        let help = "The time from a write on the primary to its replay on this standby.";
        let millis = lag.millis.unwrap_or_default().max(backlog_age.as_secs() * 1000);
        figures.push(gauge("postgresql_replication_lag_seconds", "seconds", help, millis as f64 / 1000.0));
    }
    figures
}

fn gauge(name: &'static str, unit: &'static str, help: &'static str, value: f64) -> Figure {
    Figure { name, unit, kind: Gauge, help, label: "", parts: vec![("", value)] }
}
