//! Compares each table's count and sum of row hashes.

use super::catalog::{self, Table};
use super::feed::{Feed, POLL_EVERY};
use super::finish::MOST_FENCED_BYTES;
use super::sides::Database;
use super::{ledger, publication};
use crate::sql::Connection;
use driver_core::import::{ARRIVES_WITHIN, Failure, Outcome, rows_differ};
use std::time::{Duration, Instant};

const SNAPSHOT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ";
/// The lock is taken, or needs the right to update, which the owner of an append-only table has given up.
const NO_LOCK: [&str; 2] = ["55P03", "42501"];
/// The table's writers wait behind each attempt.
const LOCK_WAITS: [&str; 3] = ["50ms", "100ms", "250ms"];
/// For a table that is too large for the fence. Autovacuum yields only after `deadlock_timeout`.
const LONG_LOCK_WAIT: &str = "1200ms";
const UNPAUSED_ATTEMPTS: usize = 3;
/// Tables of at most `SMALL` bytes are read this many at a time.
const BATCH: usize = 50;
const SMALL: u64 = 1 << 20;

pub(super) struct Unequal<'a> {
    pub(super) table: &'a Table,
    source_rows: u64,
    rows: u64,
}

impl Unequal<'_> {
    fn failure(&self, database: &Database<'_>) -> Failure {
        let Table { name, columns, written_columns, .. } = self.table;
        match rows_differ(format!("{name} in {:?}", database.name), self.source_rows, self.rows) {
            Failure::Diverged(why) if columns != written_columns => Failure::Diverged(format!(
                "{why}. If the function of a generated column was replaced, update all its rows on the source"
            )),
            failure @ (Failure::Diverged(_) | Failure::Refused(_) | Failure::Transient(_)) => failure,
        }
    }
}

pub(super) async fn unequal<'a>(
    source: &Connection,
    target: &Connection,
    tables: &[&'a Table],
) -> Outcome<Vec<Unequal<'a>>> {
    let mut all = Vec::new();
    for tables in tables.chunks(BATCH) {
        let mut queries = String::new();
        for Table { name, columns, .. } in tables {
            queries += &format!(
                "SELECT count(*), sum(hashtextextended(ROW({columns})::text COLLATE \"C\", 0)) FROM ONLY {name};"
            );
        }
        let (expected, found) = tokio::try_join!(source.rows(&queries), target.rows(&queries))?;
        for (table, (expected, found)) in tables.iter().zip(expected.iter().zip(&found)) {
            if expected != found {
                all.push(Unequal {
                    table,
                    source_rows: expected.number(0).unwrap_or(0),
                    rows: found.number(0).unwrap_or(0),
                });
            }
        }
    }
    Ok(all)
}

/// For tables that nothing writes to.
pub(super) async fn require_equal(
    database: &Database<'_>,
    source: &Connection,
    target: &Connection,
    tables: &[&Table],
) -> Outcome {
    unequal(source, target, tables).await?.first().map_or(Ok(()), |first| Err(first.failure(database)))
}

/// Compares everything under the fence. Adds the compared bytes to `done`.
pub(super) async fn fenced(database: &Database<'_>, done: &mut u64) -> Outcome {
    let (source, target) = tokio::try_join!(database.source(), database.target())?;
    let (mut tables, found) = tokio::try_join!(catalog::tables(&source), catalog::tables(&target))?;
    let shape = |table: &Table| (table.name.clone(), table.columns.clone());
    if !tables.iter().map(shape).eq(found.iter().map(shape)) {
        return Err(Failure::Diverged(database.about("the tables or columns differ: run no DDL on either side")));
    }
    let columns = "oid, sha256(lo_get(oid))".to_owned();
    tables.push(Table { name: "pg_largeobject_metadata".to_owned(), columns, ..Table::default() });
    for table in &tables {
        require_equal(database, &source, &target, &[table]).await?;
        *done += table.bytes;
        database.call.progress(*done);
    }
    Ok(())
}

/// Compares the tables that have no proof in this incarnation, while the source serves. A busy one may be left for the fence.
pub(super) async fn live(database: &Database<'_>, incarnation: &str, done: &mut u64) -> Outcome {
    let name = &database.feed;
    let live =
        Live { feed: Feed::open(database).await?, source: database.source().await?, target: database.target().await? };
    let Feed { source, target, .. } = &live.feed;
    ledger::begin_proof(target, name, incarnation).await?;
    let ledger = ledger::read(target, name).await?;
    let entries = publication::entries(source, name).await?;
    let tables = catalog::tables(source).await?;
    let mut due = Vec::new();
    for table in &tables {
        // The next step notices one that is not followed.
        let is_comparable = table.replicates && ledger::follows(&ledger, table, &entries);
        if is_comparable && ledger.get(&table.name).is_some_and(|record| record.proof.is_none()) {
            due.push(table);
        } else {
            *done += table.bytes;
        }
    }
    let (small, mut single): (Vec<&Table>, Vec<&Table>) = due.into_iter().partition(|table| table.bytes <= SMALL);
    for batch in small.chunks(BATCH) {
        let unequal = live.unpaused(batch).await?;
        let (again, equal): (Vec<&Table>, Vec<&Table>) =
            batch.iter().copied().partition(|table| unequal.iter().any(|other| other.table.oid == table.oid));
        ledger::prove(target, name, &equal, incarnation).await?;
        *done += equal.iter().map(|table| table.bytes).sum::<u64>();
        single.extend(again);
    }
    for table in single {
        if live.proves(table).await? {
            ledger::prove(target, name, &[table], incarnation).await?;
        }
        *done += table.bytes;
        database.call.progress(*done);
    }
    Ok(())
}

/// The source's snapshot is followed by a marker. The copy's is taken while its apply worker waits for a lock at that marker.
struct Live<'a> {
    /// Its sessions hold the locks, and the other two read.
    feed: Feed<'a>,
    source: Connection,
    target: Connection,
}

impl Live<'_> {
    async fn proves(&self, table: &Table) -> Outcome<bool> {
        let long_wait = (table.bytes > MOST_FENCED_BYTES).then_some(LONG_LOCK_WAIT);
        for wait in LOCK_WAITS.into_iter().chain(long_wait) {
            let Some(unequal) = self.paused(table, wait).await? else {
                tokio::time::sleep(Duration::from_millis(500)).await;
                continue;
            };
            return match unequal.first() {
                None => Ok(true),
                Some(first) if table.is_unchanged(&self.source).await? => Err(first.failure(self.feed.database)),
                Some(_) => Err(self.feed.outdated().await?),
            };
        }
        for _ in 0..UNPAUSED_ATTEMPTS {
            if self.unpaused(&[table]).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Holds up no writer. A commit between the snapshot and the marker makes its table unequal, so only equality counts.
    async fn unpaused<'t>(&self, tables: &[&'t Table]) -> Outcome<Vec<Unequal<'t>>> {
        let brake = self.begin(tables).await?;
        self.feed.source.execute("BEGIN").await?;
        self.read(tables, &brake).await
    }

    /// Takes the snapshot while no transaction writes to the table. `None` if its writers leave no gap.
    async fn paused<'t>(&self, table: &'t Table, wait: &str) -> Outcome<Option<Vec<Unequal<'t>>>> {
        let brake = self.begin(&[table]).await?;
        // The server ends the session if this process hangs with the lock.
        let limits =
            format!("SET LOCAL lock_timeout = '{wait}'; SET LOCAL idle_in_transaction_session_timeout = '700ms'");
        match self.feed.source.execute(&format!("BEGIN; {limits}; LOCK ONLY {} IN SHARE MODE", table.name)).await {
            Err(error) if error.code().is_some_and(|code| NO_LOCK.contains(&code)) => {
                for session in [&self.feed.source, &self.feed.target, &self.source] {
                    session.execute("ROLLBACK").await?;
                }
                Ok(None)
            }
            Err(error) => Err(error.into()),
            Ok(()) => self.read(&[table], &brake).await.map(Some),
        }
    }

    /// Returns the process that holds the copy's marker.
    async fn begin(&self, tables: &[&Table]) -> Outcome<String> {
        let lock = format!("BEGIN; LOCK {}.marker IN EXCLUSIVE MODE; SELECT pg_backend_pid()", self.feed.database.feed);
        let brake = self.feed.target.row(&lock).await?;
        self.source.execute(&begin_reading(tables)).await?;
        Ok(brake.text(0).to_owned())
    }

    async fn read<'t>(&self, tables: &[&'t Table], brake: &str) -> Outcome<Vec<Unequal<'t>>> {
        let database = self.feed.database;
        self.source.execute("SELECT 1").await?;
        self.feed.source.execute(&format!("UPDATE {}.marker SET token = NULL; COMMIT", database.feed)).await?;
        let waits = format!("SELECT 1 FROM pg_stat_subscription WHERE {brake} = ANY (pg_blocking_pids(pid))");
        let started = Instant::now();
        while self.target.rows(&waits).await?.is_empty() {
            if started.elapsed() > ARRIVES_WITHIN {
                return Err(Failure::Transient(
                    database.about("the replication has fallen behind during the comparison"),
                ));
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
        self.target.execute(&format!("{}; SELECT 1", begin_reading(tables))).await?;
        self.feed.target.execute("ROLLBACK").await?;
        let found = unequal(&self.source, &self.target, tables).await?;
        tokio::try_join!(self.source.execute("ROLLBACK"), self.target.execute("ROLLBACK"))?;
        Ok(found)
    }
}

/// This takes no snapshot yet. It keeps out a TRUNCATE, which would show through one.
fn begin_reading(tables: &[&Table]) -> String {
    let names: Vec<String> = tables.iter().map(|table| format!("ONLY {}", table.name)).collect();
    format!("{SNAPSHOT}; LOCK {} IN ACCESS SHARE MODE", names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compared_tables_are_locked_without_their_children() {
        let one = Table { name: r#""s"."a, b""#.to_owned(), ..Table::default() };
        let other = Table { name: r#""s"."c""#.to_owned(), ..Table::default() };
        assert_eq!(
            begin_reading(&[&one, &other]),
            format!(r#"{SNAPSHOT}; LOCK ONLY "s"."a, b", ONLY "s"."c" IN ACCESS SHARE MODE"#)
        );
    }
}
