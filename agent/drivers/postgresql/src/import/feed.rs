//! The logical replication of one database. A marker row travels with its tables, and shows how far the copy is.

use super::catalog::{self, IS_USERS, REPLICATES, relations};
use super::sides::{self, Database, major};
use crate::sql::{Connection, literal};
use driver_core::internal::import::{ARRIVES_WITHIN, Failure, Outcome, schema_changed};
use std::time::{Duration, Instant};

pub(super) const POLL_EVERY: Duration = Duration::from_millis(10);
/// A view that depends on the keys of the published tables, whose updates would fail without them. The server names it when it
/// refuses to drop one.
const GUARD: &str = "run_pilot_follow_cancel_first";

fn marker_table(feed: &str) -> String {
    format!(
        "CREATE SCHEMA {feed}; CREATE TABLE {feed}.marker (id int PRIMARY KEY, token text); INSERT INTO {feed}.marker VALUES (1)"
    )
}

pub(super) async fn publish(database: &Database<'_>, source: &Connection) -> Outcome {
    let feed = &database.feed;
    let mut statements = format!("{}; CREATE PUBLICATION {feed} FOR TABLE {feed}.marker", marker_table(feed));
    for table in catalog::tables(source).await?.iter().filter(|table| table.replicates) {
        statements += &format!(", ONLY {}", table.name);
    }
    source.execute(&format!("BEGIN; {statements}")).await?;
    let keys = format!(
        "SELECT string_agg(format('%L::regclass', indexrelid), ', ') FROM pg_publication p, pg_publication_rel, pg_index \
         WHERE pubname = '{feed}' AND prpubid = p.oid AND indrelid = prrelid AND (indisprimary OR indisreplident)"
    );
    let keys = source.row(&keys).await?;
    // Without the grants, a `pg_dump` by any other role would fail.
    let guard = format!(
        "CREATE VIEW {feed}.{GUARD} AS SELECT cardinality(ARRAY[{}]); GRANT USAGE ON SCHEMA {feed} TO PUBLIC; \
         GRANT SELECT ON ALL TABLES IN SCHEMA {feed} TO PUBLIC; COMMIT",
        keys.text(0)
    );
    Ok(source.execute(&guard).await?)
}

/// One transaction has written the publication and all its entries, so another `xmin` shows a change, even one that was undone.
async fn require_published(source: &Connection, feed: &str) -> Outcome {
    let missing = format!(
        "SELECT oid::regclass {} AND relkind = 'r' AND {IS_USERS} AND {REPLICATES} AND oid NOT IN (SELECT prrelid \
         FROM pg_publication p, pg_publication_rel r WHERE pubname = '{feed}' AND prpubid = p.oid AND r.xmin = p.xmin)",
        relations()
    );
    match catalog::names(source, &missing).await?.first() {
        Some(table) => Err(Failure::Diverged(format!(
            "the publication {feed} was altered, so changes of {table} may be missing: leave it as it is"
        ))),
        None => Ok(()),
    }
}

/// The publication goes first, because it breaks the updates of a table that has lost its key.
pub(super) async fn unpublish(database: &Database<'_>) -> Outcome {
    let feed = &database.feed;
    let source = database.source_for_changes().await?;
    source.execute(&format!("DROP PUBLICATION IF EXISTS {feed}")).await?;
    let slot = format!("FROM pg_replication_slots WHERE slot_name = '{feed}'");
    source.execute(&format!("SELECT pg_terminate_backend(active_pid, 5000) {slot}")).await?;
    source.execute(&format!("SELECT pg_drop_replication_slot(slot_name) {slot}")).await?;
    source.execute(&format!("DROP VIEW IF EXISTS {feed}.{GUARD}")).await?;
    Ok(source.execute(&format!("DROP TABLE IF EXISTS {feed}.marker; DROP SCHEMA IF EXISTS {feed}")).await?)
}

/// Without `synchronous_commit`, a deposed primary would consume changes that its successor lacks.
pub(super) async fn subscribe(database: &Database<'_>) -> Outcome {
    let feed = &database.feed;
    let target = database.target().await?;
    // A table's owner may be subject to its row security.
    let as_superuser = if major(&target).await? >= 16 { ", run_as_owner" } else { "" };
    let statements = format!(
        "{}; CREATE SUBSCRIPTION {feed} CONNECTION {} PUBLICATION {feed} \
         WITH (create_slot = false, copy_data = false, streaming = off, synchronous_commit = on{as_superuser})",
        marker_table(feed),
        literal(&database.conninfo()?)
    );
    Ok(target.execute(&statements).await?)
}

/// Removes the subscription and the marker from the copy, without the source.
pub(super) async fn detach(database: &Database<'_>) -> Outcome {
    let feed = &database.feed;
    let target = sides::target(database.launch, database.target_name).await?;
    if stored_conninfo(&target, feed).await?.is_some() {
        target
            .execute(&format!("ALTER SUBSCRIPTION {feed} DISABLE; ALTER SUBSCRIPTION {feed} SET (slot_name = NONE)"))
            .await?;
        target.execute(&format!("DROP SUBSCRIPTION {feed}; DROP SCHEMA IF EXISTS {feed} CASCADE")).await?;
    }
    Ok(())
}

async fn stored_conninfo(target: &Connection, feed: &str) -> Outcome<Option<String>> {
    Ok(catalog::names(target, &format!("SELECT subconninfo FROM pg_subscription WHERE subname = '{feed}'"))
        .await?
        .pop())
}

pub(super) async fn catch_up(database: &Database<'_>, schema: &str) -> Outcome<Duration> {
    let Database { feed, name, .. } = database;
    let conninfo = database.conninfo()?;
    let source = database.source().await?;
    let target = database.target().await?;
    if catalog::digest(&source).await? != schema {
        return Err(schema_changed(name));
    }
    let slot = format!(
        "SELECT pg_size_pretty(pg_current_wal_lsn() - restart_lsn) FROM pg_replication_slots, pg_publication \
         WHERE slot_name = '{feed}' AND pubname = slot_name AND wal_status <> 'lost'"
    );
    let Some(kept) = catalog::names(&source, &slot).await?.pop() else {
        return Err(Failure::Diverged(format!(
            "the source has lost the slot or publication {feed}: if it has not failed over, raise its `max_slot_wal_keep_size`"
        )));
    };
    require_published(&source, feed).await?;
    match stored_conninfo(&target, feed).await? {
        None => return Err(Failure::Diverged(format!("the subscription {feed} was dropped"))),
        Some(stored) if stored == conninfo => {}
        Some(_) => target.execute(&format!("ALTER SUBSCRIPTION {feed} CONNECTION {}", literal(&conninfo))).await?,
    }
    // Enabling it could skip changes: the slot may be ahead of a restored copy.
    let disabled = format!("SELECT 1 FROM pg_subscription WHERE subname = '{feed}' AND NOT subenabled");
    if !target.rows(&disabled).await?.is_empty() {
        return Err(Failure::Diverged(format!(
            "the subscription {feed} was disabled, by hand or by a restore or demotion"
        )));
    }

    let started = Instant::now();
    let token = rand::random::<u64>();
    source.execute(&format!("UPDATE {feed}.marker SET token = '{token}'")).await?;
    while target.rows(&format!("SELECT 1 FROM {feed}.marker WHERE token = '{token}'")).await?.is_empty() {
        if started.elapsed() > ARRIVES_WITHIN {
            return Err(Failure::Transient(format!(
                "{name:?} is more than 30 s behind, and the source keeps {kept} of WAL for it: if that does not shrink, look \
                 for errors of {feed} in `pilot logs`"
            )));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
    Ok(started.elapsed())
}
