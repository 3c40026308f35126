//! The tables of a database, and a digest of its schema.

use super::sides::PREFIX;
use crate::sql::{Connection, identifier, literal};
use driver_core::import::Outcome;
use std::borrow::Borrow;

/// The catalogs whose rows belong to a table, and the column that names it.
const BY_TABLE: [(&str, &str); 7] = [
    ("pg_attribute", "attrelid"),
    ("pg_attrdef", "adrelid"),
    ("pg_trigger", "tgrelid"),
    ("pg_rewrite", "ev_class"),
    ("pg_policy", "polrelid"),
    ("pg_inherits", "inhrelid"),
    ("pg_sequence", "seqrelid"),
];
/// The same for a schema.
const BY_SCHEMA: [(&str, &str); 11] = [
    ("pg_namespace", "oid"),
    ("pg_constraint", "connamespace"),
    ("pg_type", "typnamespace"),
    ("pg_proc", "pronamespace"),
    ("pg_operator", "oprnamespace"),
    ("pg_opclass", "opcnamespace"),
    ("pg_collation", "collnamespace"),
    ("pg_conversion", "connamespace"),
    ("pg_ts_config", "cfgnamespace"),
    ("pg_ts_dict", "dictnamespace"),
    ("pg_statistic_ext", "stxnamespace"),
];
const WHOLE: [&str; 10] = [
    "pg_enum",
    "pg_extension",
    "pg_default_acl",
    "pg_cast",
    "pg_foreign_data_wrapper",
    "pg_event_trigger",
    "pg_foreign_server",
    "pg_foreign_table",
    "pg_ts_config_map",
    "pg_largeobject_metadata",
];
/// Whether the table `c` can be published without breaking its updates, and its changes can be applied.
/// Without a key, that needs an equality operator for each column.
pub(super) const REPLICATES: &str = "relpersistence = 'p' AND CASE relreplident \
    WHEN 'f' THEN NOT EXISTS (SELECT FROM pg_attribute, pg_type t, pg_type base WHERE attrelid = c.oid AND attnum > 0 \
        AND t.oid = atttypid \
        AND base.oid = CASE WHEN t.typtype = 'd' THEN t.typbasetype WHEN t.typcategory = 'A' THEN t.typelem ELSE t.oid END \
        AND (attgenerated <> '' OR base.typtype NOT IN ('e', 'r', 'm') AND base.oid NOT IN ('varchar'::regtype, 'cidr'::regtype) \
            AND base.oid NOT IN (SELECT opcintype FROM pg_opclass, pg_am m WHERE opcdefault AND m.oid = opcmethod AND amname = 'btree'))) \
    ELSE EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate \
        AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident) \
        AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) AND attgenerated <> '')) END";
/// The name of the relation `c`. It is always quoted, because later versions have more keywords.
pub(super) const QUOTED_NAME: &str = r#"format('"%s"."%s"',
    (SELECT replace(nspname, '"', '""') FROM pg_namespace WHERE oid = relnamespace), replace(relname, '"', '""'))"#;
/// Changes with the name, columns or key of the table `c`, even if that is undone, or a column is rewritten to the same type.
const STAMP: &str = "concat_ws('/', c.oid, relreplident, (SELECT xmin FROM pg_type WHERE oid = reltype), \
    (SELECT sum(hashtext(xmin::text)) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0), \
    (SELECT min(indkey::text) FROM pg_index WHERE indrelid = c.oid AND (indisprimary AND relreplident = 'd' OR indisreplident)))";
/// Whether the relation `c` is no part of an extension.
pub(super) const IS_USERS: &str =
    "NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')";

/// The query for the OIDs of the users' schemas.
pub(super) fn schemas() -> String {
    format!("SELECT oid FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$|{PREFIX})'")
}

/// The end of a query for the relations `c` in those.
pub(super) fn relations() -> String {
    format!("FROM pg_class c WHERE relnamespace IN ({})", schemas())
}

/// Whether the relation `c` has one of these OIDs.
pub(super) fn is_among(oids: &[impl Borrow<str>]) -> String {
    format!("c.oid = ANY ({}::oid[])", literal(&format!("{{{}}}", oids.join(","))))
}

/// A table that has rows of its own.
#[derive(Default)]
pub(super) struct Table {
    pub(super) oid: String,
    /// Quoted and qualified.
    pub(super) name: String,
    /// Ordered by name, because a dump may change the order of inherited ones.
    pub(super) column_names: Vec<String>,
    /// The same as SQL.
    pub(super) columns: String,
    /// Without the generated ones.
    pub(super) written_columns: String,
    pub(super) replicates: bool,
    pub(super) bytes: u64,
    pub(super) stamp: String,
    pub(super) encoding: String,
}

impl Table {
    pub(super) async fn is_unchanged(&self, session: &Connection) -> Outcome<bool> {
        let now = tables_where(session, &is_among(&[self.oid.as_str()])).await?;
        Ok(now.first().is_some_and(|now| now.name == self.name && now.stamp == self.stamp))
    }
}

pub(super) async fn tables(session: &Connection) -> Outcome<Vec<Table>> {
    tables_where(session, IS_USERS).await
}

pub(super) async fn tables_where(session: &Connection, condition: &str) -> Outcome<Vec<Table>> {
    let columns = "SELECT json_agg(attname ORDER BY attname) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped";
    let query = format!(
        "SELECT {QUOTED_NAME}, oid, ({columns}), ({columns} AND attgenerated = ''), {REPLICATES}, \
         pg_total_relation_size(c.oid), {STAMP}, getdatabaseencoding() {} AND relkind = 'r' AND {condition} ORDER BY 1",
        relations()
    );
    let parse = |json: &str| serde_json::from_str::<Vec<String>>(json).unwrap_or_default();
    let rows = session.rows(&query).await?;
    let tables = rows.iter().map(|row| Table {
        name: row.text(0).to_owned(),
        oid: row.text(1).to_owned(),
        column_names: parse(row.text(2)),
        columns: column_list(&parse(row.text(2))),
        written_columns: column_list(&parse(row.text(3))),
        replicates: row.flag(4),
        bytes: row.number(5).unwrap_or_default(),
        stamp: row.text(6).to_owned(),
        encoding: row.text(7).to_owned(),
    });
    Ok(tables.collect())
}

/// These columns as SQL.
pub(super) fn column_list(names: &[String]) -> String {
    let quoted: Vec<String> = names.iter().map(|name| identifier(name)).collect();
    quoted.join(", ")
}

/// Names tables in a message.
pub(super) fn listed<'a>(mut names: impl Iterator<Item = &'a String>) -> String {
    let first: Vec<&str> = names.by_ref().take(20).map(String::as_str).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// The first column of a query.
pub(super) async fn names(session: &Connection, query: &str) -> Outcome<Vec<String>> {
    Ok(session.rows(query).await?.iter().map(|row| row.text(0).to_owned()).collect())
}

/// Changes with any DDL, even with a column's rewrite to the same type. `TRUNCATE`, `VACUUM` and temporary tables leave it.
pub(super) async fn digest(source: &Connection) -> Outcome<String> {
    digest_with(source, "relispopulated").await
}

/// The same for the copy, whose materialized views the import populates.
pub(super) async fn definitions_digest(target: &Connection) -> Outcome<String> {
    digest_with(target, "NULL").await
}

async fn digest_with(source: &Connection, column: &str) -> Outcome<String> {
    let relations = relations();
    let mut parts = vec![format!(
        "SELECT ROW(relname, relnamespace, relowner, relacl, relpersistence, relreplident, relrowsecurity, \
         relforcerowsecurity, {column}, reloptions)::text {relations}"
    )];
    for (catalog, column) in BY_TABLE {
        parts.push(format!("SELECT xmin::text FROM {catalog} WHERE {column} IN (SELECT oid {relations})"));
    }
    for (catalog, column) in BY_SCHEMA {
        parts.push(format!("SELECT xmin::text FROM {catalog} WHERE {column} IN ({})", schemas()));
    }
    parts.push(format!(
        "SELECT ROW(indexrelid, indisvalid, indisreplident, indisclustered)::text FROM pg_index \
         WHERE indrelid IN (SELECT oid {relations})"
    ));
    let mut temporary = Vec::new();
    for (catalog, column) in BY_SCHEMA.into_iter().chain([("pg_class", "relnamespace")]) {
        temporary.push(format!(
            "SELECT oid FROM {catalog} WHERE {column} IN (SELECT oid FROM pg_namespace WHERE nspname ^@ 'pg_temp_')"
        ));
    }
    parts
        .push(format!("SELECT xmin::text FROM pg_description WHERE objoid NOT IN ({})", temporary.join(" UNION ALL ")));
    for table in WHOLE {
        parts.push(format!("SELECT xmin::text FROM {table}"));
    }
    let query = format!(
        "SELECT sum(hashtextextended(part COLLATE \"C\", 0)) FROM ({}) parts (part)",
        parts.join(" UNION ALL ")
    );
    Ok(source.row(&query).await?.text(0).to_owned())
}

/// How many rows of users' tables have been changed, by the server's statistics.
pub(super) async fn writes(source: &Connection, ignored: &[String]) -> Outcome<u64> {
    let query = format!(
        "SELECT sum(pg_stat_get_tuples_inserted(oid) + pg_stat_get_tuples_updated(oid) + pg_stat_get_tuples_deleted(oid)) {} \
         AND relkind = 'r' AND NOT {}",
        relations(),
        is_among(ignored)
    );
    Ok(source.row(&query).await?.number(0).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_oids_is_one_array_literal() {
        assert_eq!(is_among(&["16384", "16390"]), "c.oid = ANY ('{16384,16390}'::oid[])");
        assert_eq!(is_among(&Vec::<String>::new()), "c.oid = ANY ('{}'::oid[])");
    }
}
