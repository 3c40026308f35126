//! A table in the copy that records which version of each source table it follows, and whether their rows were equal.
//!
//! It commits together with the subscription's own list of tables, and so survives any interruption or failover.

use super::catalog::{self, IS_USERS, REPLICATES, Table};
use super::publication::Entries;
use crate::sql::{Connection, literal};
use driver_core::import::Outcome;
use std::collections::BTreeMap;

pub(super) struct Record {
    /// The OID on the source.
    pub(super) origin: String,
    /// Those that the table had when it was published.
    pub(super) columns: Vec<String>,
    stamp: String,
    /// `None` if it is not published.
    pub(super) entry: Option<String>,
    /// Whether the local table is the one that was loaded, and can take the changes.
    pub(super) is_intact: bool,
    /// The incarnation in which the rows were equal.
    pub(super) proof: Option<String>,
}

/// By the table's name.
pub(super) type Ledger = BTreeMap<String, Record>;

/// Whether the copy has this table as it is now, and gets all its changes.
pub(super) fn follows(ledger: &Ledger, table: &Table, entries: &Entries) -> bool {
    let Some(record) = ledger.get(&table.name) else { return false };
    let is_published_as_needed = record.entry.is_some() == table.replicates;
    record.is_intact
        && record.stamp == table.stamp
        && is_published_as_needed
        && record.entry.as_ref() == entries.get(&table.oid)
}

pub(super) async fn create(target: &Connection, feed: &str) -> Outcome {
    let columns = "name text PRIMARY KEY, origin oid, columns text, stamp text, entry text, local oid, proof text";
    Ok(target.execute(&format!("CREATE TABLE {feed}.tables ({columns})")).await?)
}

pub(super) async fn read(target: &Connection, feed: &str) -> Outcome<Ledger> {
    let query = format!(
        "SELECT name, origin, columns, stamp, entry, \
         local = to_regclass(name) AND (entry IS NULL OR srsubstate = 'r' AND {REPLICATES}), proof \
         FROM {feed}.tables LEFT JOIN pg_class c ON c.oid = local LEFT JOIN pg_subscription_rel ON srrelid = local"
    );
    let mut ledger = Ledger::new();
    for row in target.rows(&query).await? {
        let record = Record {
            origin: row.text(1).to_owned(),
            columns: serde_json::from_str(row.text(2)).unwrap_or_default(),
            stamp: row.text(3).to_owned(),
            entry: row.get(4).map(str::to_owned),
            is_intact: row.flag(5),
            proof: row.get(6).map(str::to_owned),
        };
        ledger.insert(row.text(0).to_owned(), record);
    }
    Ok(ledger)
}

fn array(tables: &[&Table]) -> String {
    let names: Vec<String> = tables.iter().map(|table| literal(&table.name)).collect();
    format!("ARRAY[{}]::text[]", names.join(", "))
}

/// Makes the subscription skip the changes of all tables but these.
pub(super) async fn follow_only(target: &Connection, feed: &str, tables: &[&Table]) -> Outcome {
    let others = format!("name <> ALL ({})", array(tables));
    let sql = format!(
        "DELETE FROM pg_subscription_rel USING {feed}.tables WHERE srrelid = local AND {others}; \
         UPDATE {feed}.tables SET local = NULL, proof = NULL WHERE {others}"
    );
    Ok(target.execute(&sql).await?)
}

/// Replaces the records of all tables that are not followed with those about to be published.
pub(super) async fn announce(target: &Connection, feed: &str, tables: &[&Table]) -> Outcome {
    let mut sql = format!("DELETE FROM {feed}.tables WHERE local IS NULL;");
    for table in tables {
        let columns = serde_json::json!(table.column_names).to_string();
        let values = [&table.name, &table.oid, &columns, &table.stamp].map(|value| literal(value));
        sql += &format!("INSERT INTO {feed}.tables VALUES ({});", values.join(", "));
    }
    Ok(target.execute(&sql).await?)
}

/// Makes the subscription apply the changes of these loaded tables: all of them, or those that commit from `lsn` on.
///
/// The server's own table synchronization leaves the same state. But it loads into finished indexes, and creates a slot for
/// each table, which waits for the source's open transactions.
pub(super) async fn record(
    target: &Connection,
    feed: &str,
    tables: &[&Table],
    entries: &Entries,
    lsn: Option<&str>,
) -> Outcome {
    let mut sql = String::new();
    for table in tables {
        let entry = entries.get(&table.oid).map_or_else(|| "NULL".to_owned(), |entry| literal(entry));
        sql += &format!(
            "UPDATE {feed}.tables SET entry = {entry}, local = name::regclass WHERE name = {};",
            literal(&table.name)
        );
    }
    let state = lsn.map_or_else(|| "'r', NULL".to_owned(), |lsn| format!("'s', {}", literal(lsn)));
    sql += &format!(
        "INSERT INTO pg_subscription_rel SELECT oid, local, {state} FROM pg_subscription, {feed}.tables \
         WHERE subname = '{feed}' AND entry IS NOT NULL AND name = ANY ({})",
        array(tables)
    );
    Ok(target.execute(&sql).await?)
}

/// Forgets the proofs of other incarnations.
pub(super) async fn begin_proof(target: &Connection, feed: &str, incarnation: &str) -> Outcome {
    Ok(target
        .execute(&format!("UPDATE {feed}.tables SET proof = NULL WHERE proof <> {}", literal(incarnation)))
        .await?)
}

/// Forgets the proofs of the tables that store what a user's function returns.
///
/// The copy computes such a column itself, with a function that the source may have replaced by then.
pub(super) async fn doubt_generated(target: &Connection, feed: &str) -> Outcome {
    let sql = format!(
        "UPDATE {feed}.tables SET proof = NULL WHERE local IN (SELECT adrelid FROM pg_attrdef a, pg_attribute, pg_depend d, pg_proc c \
         WHERE (attrelid, attnum, attgenerated) = (adrelid, adnum, 's') \
         AND (d.classid, d.objid, d.refclassid, d.refobjid) = (a.tableoid, a.oid, c.tableoid, c.oid) AND {IS_USERS})"
    );
    Ok(target.execute(&sql).await?)
}

pub(super) async fn prove(target: &Connection, feed: &str, tables: &[&Table], incarnation: &str) -> Outcome {
    let sql = format!("UPDATE {feed}.tables SET proof = {} WHERE name = ANY ({})", literal(incarnation), array(tables));
    Ok(target.execute(&sql).await?)
}

/// The source's tables that are left for the fence: those that do not replicate, or could not be compared.
pub(super) async fn unproven(source: &Connection, target: &Connection, feed: &str) -> Outcome<Vec<Table>> {
    let oids = catalog::names(target, &format!("SELECT origin FROM {feed}.tables WHERE proof IS NULL")).await?;
    catalog::tables_where(source, &catalog::is_among(&oids)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_quotes_and_backslashes_are_escaped_in_the_array() {
        let quote = Table { name: r#""s"."it's""#.to_owned(), ..Table::default() };
        let backslash = Table { name: r#""s"."a\b""#.to_owned(), ..Table::default() };
        assert_eq!(array(&[&quote, &backslash]), r#"ARRAY['"s"."it''s"',  E'"s"."a\\b"']::text[]"#);
        assert_eq!(array(&[]), "ARRAY[]::text[]");
    }
}
