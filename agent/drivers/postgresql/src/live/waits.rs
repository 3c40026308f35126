//! Samples what the clients' sessions wait for, and how far they hold back vacuum.

use crate::sql::{Connection, SqlError};
use driver_core::Figure;
use driver_core::health::signs::{counter, gauge};
use driver_core::health::waits::{LONG_SECONDS, Sample, Wait, WaitClock};

pub(super) const WAIT_SECONDS: &str = "postgresql_wait_seconds";
pub(super) const LONG_STATEMENTS: &str = "postgresql_long_statements";

/// Adds a sample to the clock, and returns the figures.
pub(super) async fn read(connection: &Connection, major: u32, clock: &mut WaitClock) -> Result<Vec<Figure>, SqlError> {
    let checkpoints = match major {
        ..17 => "pg_stat_get_bgwriter_requested_checkpoints",
        17.. => "pg_stat_get_checkpointer_num_requested",
    };
    // The leader of a parallel dump idles in its transaction on purpose.
    let query = format!(
        "SELECT wait_event_type, wait_event, count(*), count(*) FILTER (WHERE query_start < now() - interval '{LONG_SECONDS} s'), \
         max(greatest(age(backend_xmin), age(backend_xid))), \
         max(extract(epoch FROM now() - state_change)) \
             FILTER (WHERE coalesce(backend_xmin, backend_xid) IS NOT NULL AND application_name <> 'pg_dump') \
         FROM pg_stat_get_activity(NULL) \
         WHERE backend_type = 'client backend' AND state <> 'idle' AND application_name NOT LIKE 'pilotmesh%' GROUP BY 1, 2"
    );
    let rows = connection.poll_rows(&query).await?;
    let query = format!(
        "SELECT {checkpoints}(), max(age(transaction)), max(extract(epoch FROM now() - prepared)) FROM pg_prepared_xact()"
    );
    let server = connection.poll_row(&query).await?;
    let mut held: f64 = server.number(1).unwrap_or_default();
    let mut idle: f64 = server.number(2).unwrap_or_default();
    let mut sample = Sample::default();
    for row in &rows {
        let number = |column| row.number::<f64>(column).unwrap_or_default();
        let wait = class(row.text(0), row.text(1));
        sample.add(wait, number(2), number(3));
        held = held.max(number(4));
        if wait == Wait::Client {
            idle = idle.max(number(5));
        }
    }
    clock.add(sample);
    let mut figures = Vec::from(clock.figures(WAIT_SECONDS, LONG_STATEMENTS));
    let help = "The transactions since the oldest snapshot of a client. Vacuum keeps their dead rows.";
    figures.push(gauge("postgresql_held_transactions", help, held));
    let help = "The longest time for which a transaction that holds back vacuum has done nothing.";
    figures.push(gauge("postgresql_longest_idle_transaction_seconds", help, idle));
    let help = "Checkpoints that a full WAL or a command has started.";
    figures.extend(server.number(0).map(|count| counter("postgresql_requested_checkpoints", help, count)));
    Ok(figures)
}

pub(crate) fn class(kind: &str, event: &str) -> Wait {
    let begins = |prefix: &str| event.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
    match (kind, event) {
        ("", _) => Wait::Cpu,
        ("Client", _) | ("Timeout", "PgSleep") => Wait::Client,
        ("Lock", "extend") => Wait::Disk,
        ("Lock" | "BufferPin", _) => Wait::Locks,
        ("IPC", "SyncRep") => Wait::Replication,
        ("IO" | "LWLock", _) if begins("WAL") => Wait::Log,
        ("IO", _) if begins("BufFile") => Wait::Temp,
        ("IO", _) | ("IPC", "BufferIO" | "BufferIo" | "CheckpointDone" | "CheckpointStart") => Wait::Disk,
        // The leader of a parallel query waits for workers, which are not counted.
        ("IPC", _) if ["BgWorker", "ExecuteGather", "Parallel", "MessageQueue", "Hash"].into_iter().any(begins) => {
            Wait::Cpu
        }
        _ => Wait::Internal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_their_class_in_the_spelling_of_each_version() {
        for (kind, event, expected) in [
            ("IO", "WALSync", Wait::Log),
            ("IO", "WalSync", Wait::Log),
            ("IO", "BuffileWrite", Wait::Temp),
            ("IO", "DataFileRead", Wait::Disk),
            ("IPC", "BgworkerShutdown", Wait::Cpu),
            ("LWLock", "LockManager", Wait::Internal),
        ] {
            assert_eq!(class(kind, event), expected, "{event}");
        }
    }
}
