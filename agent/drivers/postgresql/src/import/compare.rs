//! Compares each table's count and sum of row hashes.

use super::catalog::{self, Table};
use super::feed::POLL_EVERY;
use super::sides::Database;
use crate::sql::Connection;
use driver_core::internal::import::{Failure, Outcome, Step, rows_differ};
use std::time::{Duration, Instant};

const SNAPSHOT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ";
const LOCK_NOT_AVAILABLE: &str = "55P03";
/// The table's writers wait behind each attempt. Autovacuum yields only to the last, which outlasts `deadlock_timeout`.
const LOCK_WAITS: [&str; 6] = ["50ms", "50ms", "100ms", "100ms", "250ms", "1500ms"];
const ALIGNED_WITHIN: Duration = Duration::from_mins(5);

/// A session on each side.
struct Pair {
    source: Connection,
    target: Connection,
}

impl Pair {
    async fn open(database: &Database<'_>) -> Outcome<Self> {
        Ok(Self { source: database.source().await?, target: database.target().await? })
    }

    async fn require_equal(&self, database: &str, table: &str, columns: &str) -> Outcome {
        let query =
            format!("SELECT count(*), sum(hashtextextended(ROW({columns})::text COLLATE \"C\", 0)) FROM ONLY {table}");
        let (expected, found) = tokio::try_join!(self.source.row(&query), self.target.row(&query))?;
        if expected == found {
            return Ok(());
        }
        Err(rows_differ(
            format!("{table} in {database:?}"),
            expected.number(0).unwrap_or(0),
            found.number(0).unwrap_or(0),
        ))
    }
}

/// Adds the compared bytes to `done`.
pub(super) async fn run(database: &Database<'_>, done: &mut u64) -> Outcome {
    let is_live = database.call.import.step == Step::Compare;
    let readers = Pair::open(database).await?;
    let lockers = Pair::open(database).await?;
    for table in same_tables(database, &readers.source, &readers.target).await? {
        if !is_live {
            readers.require_equal(database.name, &table.name, &table.columns).await?;
        } else if table.replicates {
            align(&database.feed, &table.name, &readers, &lockers).await?;
            readers.require_equal(database.name, &table.name, &table.columns).await?;
            tokio::try_join!(readers.source.execute("ROLLBACK"), readers.target.execute("ROLLBACK"))?;
        }
        *done += table.bytes;
        database.call.progress(*done);
    }
    readers.require_equal(database.name, "pg_largeobject_metadata", "oid, sha256(lo_get(oid))").await
}

/// The source's tables, if the copy has the same ones.
pub(super) async fn same_tables(
    database: &Database<'_>,
    source: &Connection,
    target: &Connection,
) -> Outcome<Vec<Table>> {
    let (expected, found) = tokio::try_join!(catalog::tables(source), catalog::tables(target))?;
    let shape = |table: &Table| (table.name.clone(), table.columns.clone());
    if expected.iter().map(shape).eq(found.iter().map(shape)) {
        return Ok(expected);
    }
    Err(Failure::Diverged(format!("the tables or columns of {:?} differ: run no DDL on either side", database.name)))
}

/// Gives both readers a snapshot with the same commits on this table.
///
/// The source's is taken while no transaction writes to the table, together with a marker. The copy's is taken while its apply
/// worker waits for a lock at that marker.
async fn align(feed: &str, table: &str, readers: &Pair, lockers: &Pair) -> Outcome {
    let brake =
        lockers.target.row(&format!("BEGIN; LOCK {feed}.marker IN EXCLUSIVE MODE; SELECT pg_backend_pid()")).await?;
    // This takes no snapshot yet. It keeps out a TRUNCATE, which would show through one.
    readers.source.execute(&format!("{SNAPSHOT}; LOCK ONLY {table} IN ACCESS SHARE MODE")).await?;
    pause_writers(&lockers.source, table).await?;
    readers.source.execute("SELECT 1").await?;
    lockers.source.execute(&format!("UPDATE {feed}.marker SET token = NULL; COMMIT")).await?;

    let waits = format!("SELECT 1 FROM pg_stat_subscription WHERE {} = ANY (pg_blocking_pids(pid))", brake.text(0));
    let started = Instant::now();
    while readers.target.rows(&waits).await?.is_empty() {
        if started.elapsed() > ALIGNED_WITHIN {
            return Err(Failure::Transient(format!("the replication has stopped while {table} was compared")));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
    readers.target.execute(&format!("{SNAPSHOT}; SELECT FROM ONLY {table} LIMIT 0")).await?;
    Ok(lockers.target.execute("ROLLBACK").await?)
}

/// The server ends the session if this process hangs with the lock.
async fn pause_writers(source: &Connection, table: &str) -> Outcome {
    for wait in LOCK_WAITS.repeat(3) {
        let limits = format!("SET LOCAL lock_timeout = '{wait}'; SET LOCAL idle_in_transaction_session_timeout = '2s'");
        match source.execute(&format!("BEGIN; {limits}; LOCK ONLY {table} IN SHARE MODE")).await {
            Err(error) if error.code() == Some(LOCK_NOT_AVAILABLE) => source.execute("ROLLBACK").await?,
            result => return Ok(result?),
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    Err(Failure::Transient(format!(
        "a long transaction or a vacuum on the source holds {table}, so it cannot be compared yet"
    )))
}
