//! Whether a backup fits the live schema, and which live objects a restore keeps.

use crate::backup::{cql, gate, schema};
use driver_core::backup::format::{Schema, SchemaObject, Table};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What happens to a table that exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mode {
    /// It gets the backup's rows as well.
    Merge,
    /// It is dropped, and so are these keyspaces as a whole.
    Replace(BTreeSet<String>),
    /// It is an error.
    Rename,
}

/// Why the result could differ from the backup.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Conflict {
    #[error("{0} already exists: choose another name for --as")]
    NameTaken(String),
    #[error("table {0} has counters, and any increment would erase their restored values. {ALTERNATIVES}")]
    Counters(String),
    #[error("table {table} has the materialized view {view}, which would not get the restored rows. {ALTERNATIVES}")]
    View { table: String, view: String },
    #[error("table {table} does not fit the backup, because {why}. {ALTERNATIVES}")]
    Table { table: String, why: Mismatch },
    #[error(
        "type {0} has other fields than in the backup, so values would land in the wrong ones. Restore into another \
         keyspace with --as, or the whole keyspace with --replace"
    )]
    Type(String),
    #[error(
        "the backup has {kind} {name}, but that name is in use for something else: drop that, or restore with --as"
    )]
    OtherObject { kind: String, name: String },
}

const ALTERNATIVES: &str = "Restore it beside the live one with `--only TABLE --as NEW_NAME`, go back to the backup with \
                            --replace, or leave it out with --only";

/// Why the SSTables of one table would not read the same in another.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Mismatch {
    #[error("it is missing")]
    Missing,
    #[error("its primary key differs")]
    Key,
    #[error("column {column} is {live} instead of {saved}")]
    ColumnType { column: String, live: String, saved: String },
    #[error("it has no column {0}")]
    NoColumn(String),
    #[error("column {0} has been dropped since, which hides its values")]
    DroppedSince(String),
    #[error("column {0} was dropped before the backup but not here, so its old values would come back")]
    NotDropped(String),
}

/// What remains of the live schema once the restore has dropped what it replaces.
pub(super) fn surviving(saved: &Schema, live: &Schema, mode: &Mode) -> Schema {
    let is_dropped = |name: &String, table: &Table| match mode {
        Mode::Replace(_) => {
            saved.tables.get(table.base.as_ref().unwrap_or(name)).is_some_and(|saved| saved.base.is_none())
        }
        Mode::Merge | Mode::Rename => saved.tables.contains_key(name) && gate::is_closed(table),
    };
    let mut rest = live.clone();
    rest.replication.retain(|keyspace, _| !matches!(mode, Mode::Replace(keyspaces) if keyspaces.contains(keyspace)));
    rest.tables.retain(|name, table| rest.replication.contains_key(schema::split(name).0) && !is_dropped(name, table));
    rest.objects.retain(|object| {
        rest.replication.contains_key(&object.keyspace)
            && object.table.as_ref().is_none_or(|table| rest.tables.contains_key(table))
    });
    rest
}

/// Checks that the backup's rows will read the same beside what survives of the live schema.
pub(super) fn check(saved: &Schema, surviving: &Schema, mode: &Mode) -> Result<(), Conflict> {
    for (name, table) in saved.tables.iter().filter(|(_, table)| table.base.is_none()) {
        let Some(live) = surviving.tables.get(name) else { continue };
        if *mode == Mode::Rename {
            return Err(Conflict::NameTaken(name.clone()));
        }
        if live.base.is_some() {
            return Err(Conflict::OtherObject { kind: "table".to_owned(), name: name.clone() });
        }
        if has_counters(table) || has_counters(live) {
            return Err(Conflict::Counters(name.clone()));
        }
        if let Some((view, _)) = surviving.tables.iter().find(|(_, view)| view.base.as_ref() == Some(name)) {
            return Err(Conflict::View { table: name.clone(), view: view.clone() });
        }
        compare(name, saved, surviving).map_err(|why| Conflict::Table { table: name.clone(), why })?;
    }
    for object in &saved.objects {
        let name = format!("{}.{}", object.keyspace, object.name);
        let is_taken = match (object.kind.as_str(), schema::find(surviving, object)) {
            ("type", Some(live)) if !type_fits(object, live) => return Err(Conflict::Type(name)),
            ("index", Some(live)) => live.table != object.table,
            ("materialized_view", _) => surviving.tables.contains_key(&name),
            (_, _) => false,
        };
        if is_taken {
            return Err(Conflict::OtherObject { kind: object.kind.replace('_', " "), name });
        }
    }
    Ok(())
}

fn has_counters(table: &Table) -> bool {
    table.columns.values().any(|kind| kind.ends_with(" counter"))
}

/// Fields are stored by position. Those added since are null.
pub(super) fn type_fits(saved: &SchemaObject, live: &SchemaObject) -> bool {
    cql::fields(&live.cql).starts_with(&cql::fields(&saved.cql))
}

/// Checks that a table's saved SSTables read the same in the live table.
pub(super) fn compare(name: &str, saved: &Schema, live: &Schema) -> Result<(), Mismatch> {
    let drop_times = |schema| schema::table_object(schema, name).map(|table| cql::drop_times(&table.cql));
    let saved_drops = drop_times(saved).unwrap_or_default();
    let live_drops = drop_times(live).unwrap_or_default();
    let (Some(saved), Some(live)) = (saved.tables.get(name), live.tables.get(name)) else {
        return Err(Mismatch::Missing);
    };
    if saved.key != live.key {
        return Err(Mismatch::Key);
    }
    for (column, kind) in &saved.columns {
        if live_drops.get(column) > saved_drops.get(column) {
            return Err(Mismatch::DroppedSince(column.clone()));
        }
        match live.columns.get(column) {
            None => return Err(Mismatch::NoColumn(column.clone())),
            Some(live) if live != kind => {
                return Err(Mismatch::ColumnType { column: column.clone(), live: live.clone(), saved: kind.clone() });
            }
            Some(_) => {}
        }
    }
    match saved_drops.iter().find(|(column, time)| live_drops.get(*column) < Some(time)) {
        Some((column, _)) => Err(Mismatch::NotDropped(column.clone())),
        None => Ok(()),
    }
}

/// Whether the restore must create this object. A live index on the same column and of the same class takes an index's place.
pub(super) fn is_missing(object: &SchemaObject, live: &Schema) -> bool {
    let column_and_class = |index: &SchemaObject| -> Vec<String> {
        let definition = cql::index_definition(&index.cql).into_iter();
        let words = definition.take_while(|word| !["WITH", ";"].contains(word));
        words
            .map(|word| if is_storage_attached(index) && word.starts_with('\'') { "" } else { word }.to_owned())
            .collect()
    };
    let takes_its_place = |other: &SchemaObject| {
        other.kind == "index" && other.table == object.table && column_and_class(other) == column_and_class(object)
    };
    schema::find(live, object).is_none() && !(object.kind == "index" && live.objects.iter().any(takes_its_place))
}

/// Whether it is an index whose files accompany each SSTable.
pub(super) fn is_storage_attached(object: &SchemaObject) -> bool {
    let definition = cql::index_definition(&object.cql);
    let class = definition.iter().skip_while(|word| **word != "USING").nth(1).map(|class| class.to_ascii_lowercase());
    object.kind == "index" && class.is_some_and(|class| class == "'sai'" || class.ends_with("storageattachedindex'"))
}

/// Whether a table has the same storage-attached indexes in both schemas. Otherwise their files would give wrong results.
pub(super) fn has_same_index_files(name: &str, saved: &Schema, live: &Schema) -> bool {
    fn indexes<'a>(name: &str, schema: &'a Schema) -> BTreeSet<(&'a str, Vec<&'a str>)> {
        let own = schema.objects.iter().filter(|object| object.table.as_deref() == Some(name));
        let attached = own.filter(|object| is_storage_attached(object));
        attached.map(|index| (index.name.as_str(), cql::index_definition(&index.cql))).collect()
    }
    let saved = indexes(name, saved);
    !saved.is_empty() && saved == indexes(name, live)
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::schema;
    use super::*;

    const TABLE: &str = "CREATE TABLE k.t (id int, v text)";

    fn conflict(saved: &str, live: &str, mode: &Mode) -> Option<String> {
        let saved = schema(saved);
        check(&saved, &surviving(&saved, &schema(live), mode), mode).err().map(|conflict| conflict.to_string())
    }

    fn dropped(at: u32, then: &str) -> String {
        format!("{TABLE}; ALTER TABLE k.t DROP v USING TIMESTAMP {at}000; {then}")
    }

    #[test]
    fn merge_that_would_change_values_is_refused_and_replace_is_not() {
        const ADD: &str = "ALTER TABLE k.t ADD v text";
        let counters = "CREATE TABLE k.t (id int, c counter)";
        for (saved, live, reason) in [
            (TABLE, dropped(1, ADD).as_str(), "dropped since"),
            (TABLE, &dropped(1, ""), "dropped since"),
            (&dropped(1, ADD), &dropped(2, ADD), "dropped since"),
            (&dropped(1, ADD), TABLE, "would come back"),
            (&dropped(1, ""), "CREATE TABLE k.t (id int)", "would come back"),
            (TABLE, "CREATE TABLE k.t (id int, v int)", "instead of"),
            (TABLE, "CREATE TABLE k.t (id int)", "no column v"),
            (TABLE, "CREATE TABLE k.t (id text, v text)", "primary key"),
            (counters, counters, "counters"),
            (TABLE, &format!("{TABLE}\nCREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.t"), "view k.v"),
        ] {
            let found = conflict(saved, live, &Mode::Merge);
            assert!(found.as_ref().is_some_and(|found| found.contains(reason)), "{saved} into {live}: {found:?}");
            assert_eq!(conflict(saved, live, &Mode::Replace(BTreeSet::new())), None);
        }
    }

    #[test]
    fn merge_is_allowed_where_every_value_reads_the_same() {
        let again = dropped(1, "ALTER TABLE k.t ADD v text");
        for (saved, live) in [
            (TABLE, "CREATE TABLE k.t (id int, v text, w int)"),
            (&again, &again),
            (&dropped(1, ""), &again),
            ("CREATE TYPE k.a (x int)", "CREATE TYPE k.a (x int, y int)"),
            ("CREATE TABLE k.t (id int, c counter)", "CREATE TABLE k.t (pilotmesh_restoring int, c counter)"),
        ] {
            assert_eq!(conflict(saved, live, &Mode::Merge), None, "{saved} into {live}");
        }
    }

    #[test]
    fn type_with_other_fields_is_refused_unless_its_keyspace_is_replaced() {
        let saved = "CREATE TYPE k.a (street text, city text)";
        for live in ["CREATE TYPE k.a (city text, street text)", "CREATE TYPE k.a (street text)"] {
            for mode in [Mode::Merge, Mode::Rename, Mode::Replace(BTreeSet::new())] {
                assert!(conflict(saved, live, &mode).is_some_and(|found| found.starts_with("type k.a")));
            }
            assert_eq!(conflict(saved, live, &Mode::Replace(["k".to_owned()].into())), None);
        }
    }

    #[test]
    fn index_files_are_used_only_for_the_same_index() {
        let with = |index: &str| schema(&format!("{TABLE}\nCREATE CUSTOM INDEX {index}"));
        let saved = with("i ON k.t (v) USING 'sai'");
        assert!(has_same_index_files("k.t", &saved, &saved));
        let other_options = with("i ON k.t (v) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false'}");
        assert!(!has_same_index_files("k.t", &saved, &other_options));
        assert!(!is_missing(&saved.objects[1], &with("j ON k.t (v) USING 'StorageAttachedIndex'")));
        assert!(is_missing(&saved.objects[1], &with("j ON k.t (w) USING 'sai'")));
    }
}
