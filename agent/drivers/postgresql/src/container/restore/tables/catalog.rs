//! Finds relations and other objects in a database's catalog, and moves them between schemas.

use crate::backup::part::is_leftover;
use crate::backup::tables::Relation;
use crate::sql::{Connection, Row, SqlError, identifier, literal};

/// The OID of `pg_class`.
pub(super) const RELATIONS: u32 = 1259;
/// A condition on the relation `c`, for those in the pilots' schemas.
pub(super) const IS_STAGED: &str =
    "c.relnamespace IN (SELECT oid FROM pg_namespace WHERE nspname ~ '^pilotmesh-staged-[0-9]+$')";
/// Starts a query for [`relation`].
pub(super) const SELECT_RELATIONS: &str =
    "SELECT c.oid, nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace";

/// A row of any catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Object {
    pub(super) catalog: u32,
    pub(super) oid: u32,
}

impl Object {
    /// From the first two columns.
    pub(super) fn of(row: &Row) -> Self {
        Self { catalog: row.number(0).unwrap_or_default(), oid: row.number(1).unwrap_or_default() }
    }

    /// Moves a relation with its indexes and its own sequences, or a type, a function or a statistics object.
    pub(super) async fn move_to(self, session: &Connection, schema: &str) -> Result<(), SqlError> {
        let Self { catalog, oid } = self;
        // An earlier move may have changed the names of a function's arguments.
        let query = format!(
            "SELECT CASE {catalog}::regclass::text WHEN 'pg_class' THEN 'TABLE' WHEN 'pg_type' THEN 'TYPE' \
             WHEN 'pg_proc' THEN 'ROUTINE' ELSE 'STATISTICS' END, identity FROM pg_identify_object({catalog}, {oid}, 0)"
        );
        let row = session.row(&query).await?;
        session.execute(&format!("ALTER {} {} SET SCHEMA {}", row.text(0), row.text(1), identifier(schema))).await
    }
}

pub(super) fn relation(row: &Row) -> Relation {
    Relation { oid: row.number(0).unwrap_or_default(), schema: row.text(1).to_owned(), name: row.text(2).to_owned() }
}

/// The quoted name.
pub(super) fn qualified(relation: &Relation) -> String {
    format!("{}.{}", identifier(&relation.schema), identifier(&relation.name))
}

/// An SQL array of their OIDs.
pub(super) fn oids<'a>(relations: impl IntoIterator<Item = &'a Relation>) -> String {
    let oids: Vec<String> = relations.into_iter().map(|relation| relation.oid.to_string()).collect();
    format!("'{{{}}}'::oid[]", oids.join(","))
}

/// The OID of the relation with this quoted name.
pub(super) async fn find(session: &Connection, name: &str) -> Result<Option<u32>, SqlError> {
    Ok(session.row(&format!("SELECT to_regclass({})::oid", literal(name))).await?.number(0))
}

/// The tables and views that a user can name.
pub(super) async fn relations(saved: &Connection) -> Result<Vec<Relation>, SqlError> {
    let query = format!(
        "{SELECT_RELATIONS} WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'f', 'v', 'm') AND relpersistence <> 't' \
         AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e') ORDER BY 1"
    );
    Ok(saved.rows(&query).await?.iter().map(relation).filter(|relation| !is_leftover(&relation.schema)).collect())
}

/// These relations, their partitions, and the tables that inherit from them.
pub(super) async fn with_children(saved: &Connection, named: &[&Relation]) -> Result<Vec<Relation>, SqlError> {
    let query = format!(
        "WITH RECURSIVE family(member) AS (SELECT unnest({}) UNION SELECT inhrelid FROM pg_inherits, family \
         WHERE inhparent = member) {SELECT_RELATIONS}, family WHERE c.oid = member AND relpersistence <> 't' ORDER BY 1",
        oids(named.iter().copied())
    );
    Ok(saved.rows(&query).await?.iter().map(relation).collect())
}

/// A schema of an extension that holds a child table, as with TimescaleDB's chunks.
pub(super) async fn extensions_schema(saved: &Connection, family: &[Relation]) -> Result<Option<String>, SqlError> {
    let query = format!(
        "SELECT relnamespace::regnamespace FROM pg_class c, pg_inherits, pg_depend WHERE c.oid = ANY({}) \
         AND inhrelid = c.oid AND classid = 'pg_namespace'::regclass AND objid = relnamespace AND deptype = 'e' LIMIT 1",
        oids(family)
    );
    Ok(saved.rows(&query).await?.first().map(|row| row.text(0).to_owned()))
}

/// A condition on `pg_class`, for these tables, their TOAST tables, and the indexes of both.
pub(super) fn stores_rows_of(family: &[Relation]) -> String {
    let tables = format!("SELECT unnest(ARRAY[oid, reltoastrelid]) FROM pg_class WHERE oid = ANY({})", oids(family));
    format!("oid IN ({tables} UNION SELECT indexrelid FROM pg_index WHERE indrelid IN ({tables}))")
}

/// A query that fails unless a database has an object with the name of the one in `pg_identify_object_as_address`.
pub(super) const LOOKUP: &str =
    "format('SELECT FROM pg_get_object_address(%L, %L, %L)', address.type, object_names, object_args)";

/// Whether a query for an object returns a row. A query for a missing one may also fail.
pub(super) async fn exists(session: &Connection, lookup: &str) -> Result<bool, SqlError> {
    match session.rows(lookup).await {
        Ok(rows) => Ok(!rows.is_empty()),
        Err(error) if super::is_passing(&error) => Err(error),
        Err(_) => Ok(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn staged_schemas_have_the_names_of_staged_databases() {
        assert!(IS_STAGED.contains(&format!("'^{}[", crate::backup::part::STAGED)));
    }
}
