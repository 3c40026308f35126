//! The logical replication of one database. A marker row travels with its tables, and shows how far the copy is.

use super::catalog::{self, listed, names};
use super::sides::{Database, major};
use super::{Saved, ledger, publication};
use crate::sql::{Connection, literal};
use driver_core::import::container::Call;
use driver_core::import::{ARRIVES_WITHIN, Failure, Outcome, Step};
use std::time::{Duration, Instant};

pub(super) const POLL_EVERY: Duration = Duration::from_millis(10);
/// After a long copy, much is left to apply, and a new attempt would read the whole schema again.
const BACKLOG_WITHIN: Duration = Duration::from_mins(3);
/// A worker that fails this often without applying anything has more than a broken connection.
const SUSPECT_ERRORS: u64 = 3;
/// After this many, it will not pass that change.
const MOST_ERRORS: u64 = 5;
const LEAST_WAL_LIMIT: u64 = 2 << 30;

/// Without `synchronous_commit`, a deposed primary would consume changes that its successor lacks.
pub(super) async fn subscribe(database: &Database<'_>, target: &Connection) -> Outcome {
    let feed = &database.feed;
    // A table's owner may be subject to its row security.
    let as_superuser = if major(target).await? >= 16 { ", run_as_owner" } else { "" };
    let statements = format!(
        "CREATE SUBSCRIPTION {feed} CONNECTION {} PUBLICATION {feed} \
         WITH (connect = false, streaming = off, synchronous_commit = on{as_superuser}); \
         INSERT INTO pg_subscription_rel SELECT oid, '{feed}.marker'::regclass, 'r' FROM pg_subscription WHERE subname = '{feed}'; \
         ALTER SUBSCRIPTION {feed} ENABLE",
        literal(&database.conninfo()?)
    );
    Ok(target.execute(&statements).await?)
}

/// Removes the subscription from the copy, without the source.
pub(super) async fn unsubscribe(target: &Connection, feed: &str) -> Outcome {
    if !target.rows(&format!("SELECT 1 FROM pg_subscription WHERE subname = '{feed}'")).await?.is_empty() {
        target
            .execute(&format!("ALTER SUBSCRIPTION {feed} DISABLE; ALTER SUBSCRIPTION {feed} SET (slot_name = NONE)"))
            .await?;
        target.execute(&format!("DROP SUBSCRIPTION {feed}")).await?;
    }
    Ok(())
}

/// How much WAL a source without a limit of its own may keep for databases of this size.
pub(super) fn wal_limit(call: &Call, bytes: u64) -> u64 {
    call.source.most_log_bytes.unwrap_or(LEAST_WAL_LIMIT.max(bytes / 4))
}

pub(super) async fn require_room(database: &Database<'_>, source: &Connection) -> Outcome {
    let Database { call, feed, .. } = database;
    let limit = wal_limit(call, call.import.survey.bytes);
    let exceeds = format!(
        "SELECT 1 FROM pg_replication_slots WHERE slot_name = '{feed}' \
         AND current_setting('max_slot_wal_keep_size') = '-1' AND pg_current_wal_lsn() - restart_lsn > {limit}"
    );
    if source.rows(&exceeds).await?.is_empty() {
        return Ok(());
    }
    Err(Failure::Diverged(format!(
        "the source kept more than {} MiB of WAL for the slot {feed}: if its disk has room, raise `max-log-mib` in its Secret",
        limit >> 20
    )))
}

/// Sessions on both ends of a replication that is in place.
pub(super) struct Feed<'a> {
    pub(super) database: &'a Database<'a>,
    pub(super) source: Connection,
    pub(super) target: Connection,
}

impl<'a> Feed<'a> {
    pub(super) async fn open(database: &'a Database<'a>) -> Outcome<Self> {
        let feed = &database.feed;
        let conninfo = database.conninfo()?;
        let (source, target) = tokio::try_join!(database.source(), database.target())?;
        let slot = format!(
            "SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate FROM pg_replication_slots, pg_publication \
             WHERE slot_name = '{feed}' AND pubname = slot_name AND wal_status <> 'lost'"
        );
        let subscription = format!(
            "SELECT subconninfo, subenabled, to_regclass('{feed}.tables') FROM pg_subscription WHERE subname = '{feed}'"
        );
        let why = match (source.rows(&slot).await?.pop(), target.rows(&subscription).await?.pop()) {
            (None, _) => format!(
                "the source has lost the slot or publication {feed}: if it has not failed over, raise its `max_slot_wal_keep_size`"
            ),
            (Some(whole), _) if !whole.flag(0) => format!("the publication {feed} was altered: leave it as it is"),
            (_, None) => format!("the subscription {feed} was dropped"),
            // Enabling it could skip changes: the slot may be ahead of a restored copy.
            (_, Some(row)) if !row.flag(1) => {
                format!("the subscription {feed} was disabled, by hand or by a restore or demotion")
            }
            (_, Some(row)) if row.get(2).is_none() => {
                database.about("an older version of the pilots has made the copy")
            }
            (_, Some(row)) => {
                if row.text(0) != conninfo {
                    target.execute(&format!("ALTER SUBSCRIPTION {feed} CONNECTION {}", literal(&conninfo))).await?;
                }
                require_room(database, &source).await?;
                return Ok(Self { database, source, target });
            }
        };
        Err(Failure::Diverged(why))
    }

    /// Whether both schemas and the publication are as the last repair has left them.
    pub(super) async fn is_current(&self, saved: &Saved) -> Outcome<bool> {
        let feed = &self.database.feed;
        let (schema, entries, copy_schema, ledger) = tokio::try_join!(
            catalog::digest(&self.source),
            publication::entries(&self.source, feed),
            catalog::definitions_digest(&self.target),
            ledger::read(&self.target, feed)
        )?;
        let follows_all =
            ledger.values().all(|record| record.is_intact && record.entry.as_ref() == entries.get(&record.origin));
        Ok(follows_all && schema == saved.schema && copy_schema == saved.copy_schema)
    }

    pub(super) async fn require_current(&self, saved: &Saved) -> Outcome {
        if self.is_current(saved).await? { Ok(()) } else { Err(self.outdated().await?) }
    }

    /// The failure that starts a repair. It names the tables that are copied again.
    pub(super) async fn outdated(&self) -> Outcome<Failure> {
        let database = self.database;
        let ledger = ledger::read(&self.target, &database.feed).await?;
        let entries = publication::entries(&self.source, &database.feed).await?;
        let mut tables = catalog::tables(&self.source).await?;
        tables.retain(|table| !ledger::follows(&ledger, table, &entries));
        let mut why = "the schema or the publication has changed, so the definitions are compared again".to_owned();
        if !tables.is_empty() {
            why += &format!(", and {} copied", listed(tables.iter().map(|table| &table.name)));
        }
        Ok(database.call.outdated(database.about(&why)))
    }

    /// Ends the apply worker, which the server starts again.
    pub(super) async fn restart(&self) -> Outcome {
        let feed = &self.database.feed;
        let end = format!("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_subscription WHERE subname = '{feed}'");
        Ok(self.target.execute(&end).await?)
    }

    /// The source's last commit that the copy has.
    async fn position(&self) -> Outcome<String> {
        let query = format!(
            "SELECT remote_lsn FROM pg_replication_origin_status, pg_subscription s \
             WHERE external_id = 'pg_' || s.oid AND subname = '{}'",
            self.database.feed
        );
        Ok(names(&self.target, &query).await?.concat())
    }

    /// Drops the copy's foreign keys that start at a table without replication, and returns whether there were any.
    ///
    /// The worker cannot truncate a table that such a key refers to. The repair creates them again.
    async fn drop_references(&self) -> Outcome<bool> {
        let query = "SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) FROM pg_constraint \
            WHERE contype = 'f' AND conparentid = 0 AND conrelid NOT IN (SELECT srrelid FROM pg_subscription_rel) \
            AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = ('pg_class'::regclass, conrelid, 'e'))";
        let statements = names(&self.target, query).await?;
        for statement in &statements {
            self.target.execute(statement).await?;
        }
        Ok(!statements.is_empty())
    }

    /// Fails if the worker needs help, after this many errors at one change.
    async fn judge_errors(&self, errors: u64, altered: Option<&str>) -> Outcome {
        let database = self.database;
        if errors < SUSPECT_ERRORS {
            return Ok(());
        }
        // Only that step waits long enough for the further errors.
        if self.drop_references().await? || database.call.import.step != Step::Compare {
            let why = "the replication fails at a change, such as a TRUNCATE, so the definitions are compared again";
            return Err(database.call.outdated(database.about(why)));
        }
        if errors < MOST_ERRORS {
            return Ok(());
        }
        let why = match altered {
            Some(tables) => format!("the replication cannot pass the DDL on {tables}: hold back such migrations"),
            None => format!(
                "the copy cannot apply a change, such as one that was made while a constraint was dropped: look for errors \
                 of {} in `pilot logs`",
                database.feed
            ),
        };
        Err(Failure::Diverged(database.about(&why)))
    }

    /// Waits for all that the source has committed. `altered` names the tables whose changes may not apply.
    pub(super) async fn await_marker(&self, schema: &str, altered: Option<&str>) -> Outcome<Duration> {
        let Database { call, feed, name, .. } = self.database;
        let within = if call.import.step == Step::Compare { BACKLOG_WITHIN } else { ARRIVES_WITHIN };
        let token = rand::random::<u64>();
        let state = format!(
            "SELECT token = '{token}', (SELECT apply_error_count FROM pg_stat_subscription_stats WHERE subname = '{feed}') \
             FROM {feed}.marker"
        );
        let mut errors: u64 = self.target.row(&state).await?.number(1).unwrap_or_default();
        let mut errors_before = errors;
        let mut failed_at = None;
        let started = Instant::now();
        self.source.execute(&format!("UPDATE {feed}.marker SET token = '{token}'")).await?;
        while started.elapsed() < within {
            let row = self.target.row(&state).await?;
            if row.flag(0) {
                return Ok(started.elapsed());
            }
            if let Some(more) = row.number::<u64>(1).filter(|count| *count > errors) {
                if catalog::digest(&self.source).await? != schema {
                    return Err(self.outdated().await?);
                }
                let position = Some(self.position().await?);
                if position != failed_at {
                    failed_at = position;
                    errors_before = errors;
                }
                errors = more;
                self.judge_errors(errors - errors_before, altered).await?;
            }
            tokio::time::sleep((started.elapsed() / 20).clamp(POLL_EVERY, 20 * POLL_EVERY)).await;
        }
        let kept = format!(
            "SELECT pg_size_pretty(pg_current_wal_lsn() - restart_lsn) FROM pg_replication_slots WHERE slot_name = '{feed}'"
        );
        Err(Failure::Transient(format!(
            "{name:?} is more than {} s behind, and the source keeps {} of WAL for it: if that does not shrink, look for \
             errors of {feed} in `pilot logs`",
            within.as_secs(),
            names(&self.source, &kept).await?.concat()
        )))
    }
}
