//! Keeps clients out of a new table until all members have loaded it.
//!
//! A write that comes before the import can erase restored data: an increment replaces a member's whole share of a counter, and
//! `IF NOT EXISTS` finds no row. So a table is created with another name for a key column, which no client's statement uses.
//! SSTables do not store that name, and renaming it back opens the table.

use super::cql;
use crate::quote::name as quoted;
use driver_core::backup::format::{SchemaObject, Table};

const COLUMN: &str = "pilotmesh_restoring";

pub(super) fn is_closed(table: &Table) -> bool {
    table.key.iter().any(|column| column.starts_with(&format!("{COLUMN} partition_key ")))
}

/// The table's statements, changed to create it closed.
pub(super) fn closed(table: &SchemaObject) -> SchemaObject {
    let column = cql::first_key_column(&table.cql).unwrap_or_default();
    SchemaObject { cql: cql::with_key_column(&table.cql, &column, COLUMN), ..table.clone() }
}

/// The statement that opens a closed table. None if it was saved like that.
pub(super) fn open(table: &SchemaObject) -> Option<String> {
    let column = cql::first_key_column(&table.cql).filter(|column| column != COLUMN)?;
    Some(format!(
        "ALTER TABLE {}.{} RENAME {COLUMN} TO {}",
        quoted(&table.keyspace),
        quoted(&table.name),
        quoted(&column)
    ))
}

/// Whether an index cannot be created before its table is open, because it covers the renamed column.
pub(super) fn blocks(table: &SchemaObject, index: &SchemaObject) -> bool {
    cql::first_key_column(&table.cql).is_some_and(|column| cql::index_covers(&index.cql, &column))
}
