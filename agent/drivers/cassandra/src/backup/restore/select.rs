//! Turns a backup's schema into the schema that a restore is to produce.

use crate::backup::{cql, schema};
use driver_core::backup::format::Schema;
use driver_core::backup::name_matches;
use protocol::datacenter::is_lock_keyspace;
use protocol::restore::Selection;
use std::collections::BTreeSet;

/// Why a selection cannot be restored.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SelectionError {
    #[error("the backup has no keyspace or table `{name}`; it has {known}")]
    Unknown { name: String, known: String },
    #[error("`{0}` is a table, so --as needs KEYSPACE.TABLE")]
    NeedsTable(String),
    #[error("`{0}` is a keyspace, so --as needs a keyspace name without a dot")]
    NeedsKeyspace(String),
    #[error("`{0}` is not a valid name: use up to 48 letters, digits and `_`")]
    InvalidName(String),
    #[error("keyspace {0} is reserved: choose another name")]
    Reserved(String),
}

/// Whether the selection covers a keyspace of the backup as a whole.
pub(super) fn selects_keyspace(only: &[String], keyspace: &str) -> bool {
    only.is_empty() || only.iter().any(|pattern| name_matches(pattern, keyspace))
}

/// The selected objects under their new names. A table's `folder` stays that of its files in the backup.
pub(super) fn select(mut saved: Schema, selection: &Selection) -> Result<Schema, SelectionError> {
    for object in &mut saved.objects {
        object.cql = object.runnable_cql();
    }
    let selected = retain(saved, &selection.only)?;
    let (Some(from), Some(to)) = (selection.only.first(), &selection.rename) else { return Ok(selected) };
    match (from.split_once('.'), to.split_once('.')) {
        (None, None) => Ok(in_keyspace(selected, from, check_keyspace(to)?)),
        (Some((keyspace, table)), Some((to_keyspace, to_table))) => {
            let renamed = as_table(selected, keyspace, table, check_name(to_table)?);
            Ok(in_keyspace(renamed, keyspace, check_keyspace(to_keyspace)?))
        }
        (Some(_), None) => Err(SelectionError::NeedsTable(from.clone())),
        (None, Some(_)) => Err(SelectionError::NeedsKeyspace(from.clone())),
    }
}

fn check_name(name: &str) -> Result<&str, SelectionError> {
    let is_valid = (1..=48).contains(&name.len()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_valid { Ok(name) } else { Err(SelectionError::InvalidName(name.to_owned())) }
}

fn check_keyspace(name: &str) -> Result<&str, SelectionError> {
    let lower = name.to_ascii_lowercase();
    if lower == "system" || lower.starts_with("system_") || schema::is_staging(&lower) || is_lock_keyspace(&lower) {
        return Err(SelectionError::Reserved(name.to_owned()));
    }
    check_name(name)
}

/// Keeps the selected keyspaces and tables. Views, indexes and triggers follow their table, and so do the types that it uses.
fn retain(mut schema: Schema, only: &[String]) -> Result<Schema, SelectionError> {
    let tables = schema.tables.iter().filter(|(_, table)| table.base.is_none()).map(|(name, _)| name);
    let names: Vec<&str> = schema.replication.keys().chain(tables).map(String::as_str).collect();
    if let Some(unknown) = only.iter().find(|pattern| !names.iter().any(|name| name_matches(pattern, name))) {
        return Err(SelectionError::Unknown { name: unknown.clone(), known: names.join(", ") });
    }
    schema.tables.retain(|name, table| {
        let name = table.base.as_ref().unwrap_or(name);
        selects_keyspace(only, schema::split(name).0) || only.iter().any(|pattern| name_matches(pattern, name))
    });
    let has_tables = |keyspace: &str| schema.tables.keys().any(|name| schema::split(name).0 == keyspace);
    schema.replication.retain(|keyspace, _| selects_keyspace(only, keyspace) || has_tables(keyspace));

    // An object follows all that it uses, so one pass from the end finds them.
    let mut used = BTreeSet::new();
    let mut kept = Vec::new();
    for object in std::mem::take(&mut schema.objects).into_iter().rev() {
        let is_used =
            cql::created_name(&object.cql).is_some_and(|name| used.contains(&(object.keyspace.clone(), name)));
        let is_kept = match &object.table {
            _ if !schema.replication.contains_key(&object.keyspace) => false,
            Some(table) => schema.tables.contains_key(table),
            None => object.kind == "keyspace" || selects_keyspace(only, &object.keyspace) || is_used,
        };
        if is_kept && (object.kind == "table" || object.kind == "type") {
            used.extend(cql::used_names(&object.cql).into_iter().map(|name| (object.keyspace.clone(), name)));
        }
        if is_kept {
            kept.push(object);
        }
    }
    kept.reverse();
    Ok(Schema { objects: kept, ..schema })
}

/// A copy of one table. Its views and triggers stay behind, and its indexes get names of their own.
fn as_table(mut schema: Schema, keyspace: &str, from: &str, to: &str) -> Schema {
    let name = format!("{keyspace}.{to}");
    let table = schema.tables.remove(&format!("{keyspace}.{from}"));
    schema.tables = table.map(|table| (name.clone(), table)).into_iter().collect();
    schema.objects.retain(|object| object.table.is_none() || object.kind == "table" || object.kind == "index");
    for object in schema.objects.iter_mut().filter(|object| object.table.is_some() && from != to) {
        object.table = Some(name.clone());
        object.cql = cql::for_table(&object.cql, to);
        if object.kind == "index" {
            object.name = format!("{to}_{}", object.name);
            object.cql = cql::for_index(&object.cql, &object.name);
        } else {
            to.clone_into(&mut object.name);
        }
    }
    schema
}

/// Moves everything from one keyspace into another.
pub(super) fn in_keyspace(mut schema: Schema, from: &str, to: &str) -> Schema {
    let moved = |name: &String| match schema::split(name) {
        (keyspace, table) if keyspace == from => format!("{to}.{table}"),
        (_, _) => name.clone(),
    };
    if let Some(replication) = schema.replication.remove(from) {
        schema.replication.insert(to.to_owned(), replication);
    }
    for (name, mut table) in std::mem::take(&mut schema.tables) {
        table.base = table.base.as_ref().map(moved);
        schema.tables.insert(moved(&name), table);
    }
    for object in schema.objects.iter_mut().filter(|object| object.keyspace == from) {
        to.clone_into(&mut object.keyspace);
        object.table = object.table.as_ref().map(moved);
        object.cql = cql::in_keyspace(&object.cql, from, to);
        if object.kind == "keyspace" {
            to.clone_into(&mut object.name);
        }
    }
    schema
}

/// For example "restores: store.items, store.users".
pub(super) fn describe(schema: &Schema) -> String {
    const MOST_NAMED: usize = 8;
    let tables = || schema.tables.iter().filter(|(_, table)| table.base.is_none()).map(|(name, _)| name);
    let with_count = |keyspace: &String| {
        format!("{keyspace} ({} tables)", tables().filter(|name| schema::split(name).0 == keyspace).count())
    };
    let names: Vec<String> = match tables().count() {
        1..=MOST_NAMED => tables().cloned().collect(),
        _ => schema.replication.keys().map(with_count).collect(),
    };
    if names.is_empty() {
        "restores: no keyspace, because the backup has none".to_owned()
    } else {
        format!("restores: {}", names.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::schema;
    use super::*;

    const SAVED: &str = "CREATE KEYSPACE k WITH replication = {'east': '3'}
        CREATE TYPE k.inner (a int)
        CREATE TYPE k.outer (b frozen<inner>)
        CREATE TYPE k.unused (c int)
        CREATE TABLE k.t (id int PRIMARY KEY, unused frozen<outer>)
        CREATE INDEX i ON k.t (unused)
        CREATE TABLE k.other (id int PRIMARY KEY)
        CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t";

    fn selected(only: &str, rename: Option<&str>) -> Result<Vec<String>, SelectionError> {
        let selection = Selection { only: vec![only.to_owned()], rename: rename.map(str::to_owned) };
        let schema = select(schema(SAVED), &selection)?;
        Ok(schema.objects.iter().map(|object| format!("{}.{}", object.keyspace, object.name)).collect())
    }

    #[test]
    fn table_brings_what_belongs_to_it_and_nothing_else() {
        assert_eq!(selected("k.t", None).expect("valid"), ["k.k", "k.inner", "k.outer", "k.t", "k.i", "k.v"]);
    }

    #[test]
    fn copy_of_a_table_takes_no_name_of_the_original() {
        assert_eq!(selected("k.t", Some("k.u")).expect("valid"), ["k.k", "k.inner", "k.outer", "k.u", "k.u_i"]);
        assert_eq!(selected("k.other", Some("n.other")).expect("valid"), ["n.n", "n.other"]);
    }

    #[test]
    fn unusable_new_name_is_refused() {
        assert_eq!(selected("k.t", Some("u")), Err(SelectionError::NeedsTable("k.t".into())));
        assert_eq!(selected("k", Some("n.u")), Err(SelectionError::NeedsKeyspace("k".into())));
        assert_eq!(selected("k.t", Some("system_auth.u")), Err(SelectionError::Reserved("system_auth".into())));
        assert_eq!(selected("k.t", Some("k.../u")), Err(SelectionError::InvalidName("../u".into())));
    }
}
