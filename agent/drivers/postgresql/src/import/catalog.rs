//! The tables of a database, and a digest of its schema.

use super::sides::PREFIX;
use crate::sql::Connection;
use driver_core::internal::import::Outcome;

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
    "pg_description",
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

/// A table that has rows of its own.
pub(super) struct Table {
    /// Quoted and qualified.
    pub(super) name: String,
    /// Ordered by name, because a dump may change the order of inherited ones.
    pub(super) columns: String,
    /// Without the generated ones.
    pub(super) written_columns: String,
    pub(super) replicates: bool,
    pub(super) bytes: u64,
}

pub(super) async fn tables(session: &Connection) -> Outcome<Vec<Table>> {
    // Always quoted, because later versions have more keywords.
    let quoted = |name: &str| format!(r#"'"' || replace({name}, '"', '""') || '"'"#);
    let columns = format!(
        "SELECT string_agg({}, ', ' ORDER BY attname) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped",
        quoted("attname")
    );
    let query = format!(
        "SELECT (SELECT {} FROM pg_namespace WHERE oid = relnamespace) || '.' || {}, ({columns}), \
         ({columns} AND attgenerated = ''), {REPLICATES}, pg_total_relation_size(c.oid) {} AND relkind = 'r' AND {IS_USERS} \
         ORDER BY 1",
        quoted("nspname"),
        quoted("relname"),
        relations()
    );
    let rows = session.rows(&query).await?;
    let tables = rows.iter().map(|row| Table {
        name: row.text(0).to_owned(),
        columns: row.text(1).to_owned(),
        written_columns: row.text(2).to_owned(),
        replicates: row.flag(3),
        bytes: row.number(4).unwrap_or_default(),
    });
    Ok(tables.collect())
}

/// The first column of a query.
pub(super) async fn names(session: &Connection, query: &str) -> Outcome<Vec<String>> {
    Ok(session.rows(query).await?.iter().map(|row| row.text(0).to_owned()).collect())
}

/// Changes with any DDL, even with a column's rewrite to the same type. `TRUNCATE`, `VACUUM` and temporary tables leave it.
pub(super) async fn digest(source: &Connection) -> Outcome<String> {
    let relations = relations();
    let mut parts = vec![format!(
        "SELECT ROW(relname, relnamespace, relowner, relacl, relpersistence, relreplident, relrowsecurity, \
         relforcerowsecurity, relispopulated, reloptions)::text {relations}"
    )];
    for (catalog, column) in BY_TABLE {
        parts.push(format!("SELECT xmin::text FROM {catalog} WHERE {column} IN (SELECT oid {relations})"));
    }
    for (catalog, column) in BY_SCHEMA {
        parts.push(format!("SELECT xmin::text FROM {catalog} WHERE {column} IN ({})", schemas()));
    }
    // The rows that users add to an extension's tables come only with the dump.
    let configured = format!(
        "SELECT oid::regclass {relations} AND relkind = 'r' AND oid IN (SELECT unnest(extconfig) FROM pg_extension)"
    );
    for table in names(source, &configured).await?.iter().map(String::as_str).chain(WHOLE) {
        parts.push(format!("SELECT xmin::text FROM {table}"));
    }
    let query = format!(
        "SELECT sum(hashtextextended(part COLLATE \"C\", 0)) FROM ({}) parts (part)",
        parts.join(" UNION ALL ")
    );
    Ok(source.row(&query).await?.text(0).to_owned())
}

/// How many rows of users' tables have been changed, by the server's statistics.
pub(super) async fn writes(source: &Connection) -> Outcome<u64> {
    let query = format!(
        "SELECT sum(pg_stat_get_tuples_inserted(oid) + pg_stat_get_tuples_updated(oid) + pg_stat_get_tuples_deleted(oid)) {} \
         AND relkind = 'r'",
        relations()
    );
    Ok(source.row(&query).await?.number(0).unwrap_or_default())
}
