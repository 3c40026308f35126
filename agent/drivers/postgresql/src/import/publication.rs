//! What an online import puts into a source database: a publication, a marker table, and a guard for the tables' keys.
//!
//! The updates of a published table fail once it has no key, so the guard depends on the keys, and the server refuses to drop one.
//! It is a row filter that is always true, which goes with its table. Version 14 has no filters, and gets a view.

use super::catalog::{self, REPLICATES, Table, names, relations};
use super::sides::{Database, major};
use crate::sql::{Connection, literal};
use driver_core::import::Outcome;
use std::collections::BTreeMap;

const GUARD: &str = "run_pilot_follow_cancel_first";

/// A version of each table's place in the publication, by the table's OID. It shows even a change that was undone.
pub(super) type Entries = BTreeMap<String, String>;

pub(super) fn marker_table(feed: &str) -> String {
    format!(
        "CREATE SCHEMA {feed}; CREATE TABLE {feed}.marker (id int PRIMARY KEY, token text); INSERT INTO {feed}.marker VALUES (1)"
    )
}

/// The end of a query for the published tables `c`.
fn published(feed: &str) -> String {
    format!(
        "FROM pg_publication p, pg_publication_rel r, pg_class c WHERE pubname = '{feed}' AND prpubid = p.oid \
         AND prrelid = c.oid AND relnamespace IN ({})",
        catalog::schemas()
    )
}

pub(super) async fn create(source: &Connection, feed: &str) -> Outcome {
    // Without the grants, a `pg_dump` by any other role would fail.
    let sql = format!(
        "{}; CREATE PUBLICATION {feed} FOR TABLE {feed}.marker; GRANT USAGE ON SCHEMA {feed} TO PUBLIC; \
         GRANT SELECT ON {feed}.marker TO PUBLIC",
        marker_table(feed)
    );
    Ok(source.execute(&sql).await?)
}

pub(super) async fn entries(source: &Connection, feed: &str) -> Outcome<Entries> {
    let rows = source.rows(&format!("SELECT c.oid, concat_ws('/', p.xmin, r.xmin) {}", published(feed))).await?;
    Ok(rows.iter().map(|row| (row.text(0).to_owned(), row.text(1).to_owned())).collect())
}

/// Publishes those of the tables that still exist and can replicate.
pub(super) async fn add(source: &Connection, feed: &str, tables: &[&Table]) -> Outcome<Entries> {
    let has_filters = major(source).await? >= 15;
    let is_key = "indrelid = c.oid AND (indisprimary AND relreplident = 'd' OR indisreplident)";
    let oids: Vec<&str> = tables.iter().filter(|table| table.replicates).map(|table| table.oid.as_str()).collect();
    let clauses = format!(
        "SELECT concat('ONLY ', oid::regclass, (SELECT format(' WHERE (%L::regclass IS NOT NULL)', indexrelid) \
         FROM pg_index WHERE {has_filters} AND {is_key} LIMIT 1)) {} AND {} AND {REPLICATES}",
        relations(),
        catalog::is_among(&oids)
    );
    // The locks of one statement hold up DDL until its end.
    for clauses in names(source, &clauses).await?.chunks(100) {
        source.execute(&format!("ALTER PUBLICATION {feed} ADD TABLE {}", clauses.join(", "))).await?;
    }
    if !has_filters {
        // A partition must remain free to be dropped, so the view names its parent's key.
        let keys = format!(
            "SELECT string_agg(DISTINCT (SELECT format('%L::regclass', coalesce(pg_partition_root(indexrelid)::oid, indexrelid)) \
             FROM pg_index WHERE {is_key} AND (pg_partition_root(indexrelid) IS NOT NULL \
             OR c.oid NOT IN (SELECT inhrelid FROM pg_inherits)) LIMIT 1), ', ') {}",
            published(feed)
        );
        let view = format!(
            "CREATE OR REPLACE VIEW {feed}.{GUARD} AS SELECT cardinality(ARRAY[{}]::regclass[]); \
             GRANT SELECT ON {feed}.{GUARD} TO PUBLIC",
            source.row(&keys).await?.text(0)
        );
        source.execute(&view).await?;
    }
    entries(source, feed).await
}

/// Stops publishing the tables `c` that do not meet this condition.
pub(super) async fn retain(source: &Connection, feed: &str, condition: &str) -> Outcome {
    let others = format!("SELECT c.oid::regclass {} AND NOT ({condition})", published(feed));
    for table in names(source, &others).await? {
        source.execute(&format!("ALTER PUBLICATION {feed} DROP TABLE ONLY {table}")).await?;
    }
    Ok(())
}

fn drop_schema(feed: &str) -> String {
    format!("DROP VIEW IF EXISTS {feed}.{GUARD}; DROP TABLE IF EXISTS {feed}.marker; DROP SCHEMA IF EXISTS {feed}")
}

/// The publication goes first, because it breaks the updates of a table that has lost its key.
pub(super) async fn remove(database: &Database<'_>) -> Outcome {
    let feed = &database.feed;
    let source = database.source_for_changes().await?;
    source.execute(&format!("DROP PUBLICATION IF EXISTS {feed}")).await?;
    let slot = format!("FROM pg_replication_slots WHERE slot_name = {}", literal(feed));
    source.execute(&format!("SELECT pg_terminate_backend(active_pid, 5000) {slot}")).await?;
    source.execute(&format!("SELECT pg_drop_replication_slot(slot_name) {slot}")).await?;
    Ok(source.execute(&drop_schema(feed)).await?)
}

/// Tries [`remove`], and returns the OIDs of the tables that the source's event triggers write to meanwhile.
pub(super) async fn audit_tables(database: &Database<'_>) -> Outcome<Vec<String>> {
    let feed = &database.feed;
    let source = database.source().await?;
    if source.rows("SELECT 1 FROM pg_event_trigger").await?.is_empty() {
        return Ok(Vec::new());
    }
    let trial = format!(
        "BEGIN; DROP PUBLICATION {feed}; {}; \
         SELECT relid FROM pg_stat_xact_user_tables WHERE n_tup_ins + n_tup_upd + n_tup_del > 0; ROLLBACK",
        drop_schema(feed)
    );
    names(&source, &trial).await
}
