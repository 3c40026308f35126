//! The keyspaces that `backup.exclude` leaves out. A backup keeps their schema, so that a new cluster gets their tables.
//!
//! # Stored format
//!
//! Releases write and read this format, so it cannot change. The saved [`Schema`] has no replication, tables or ordinary objects of
//! an excluded keyspace. It has one placeholder among its objects instead:
//!
//! | Field | Value |
//! | --- | --- |
//! | `kind` | `excluded` |
//! | `keyspace`, `name` | The keyspace |
//! | `table` | None |
//! | `cql` | `-- `, then one line of JSON: a [`Schema`] with only this keyspace |
//!
//! In an exported `schema.cql`, the placeholder is a comment.

use super::{datacenters, gate, schema};
use driver_core::backup::format::{Schema, SchemaObject};
use driver_core::backup::{Result, name_matches};
use protocol::backup::scope::Scope;
use protocol::backup::{Failure, findings};
use std::collections::BTreeSet;

/// The `kind` of a placeholder.
const PLACEHOLDER_KIND: &str = "excluded";
/// Precedes the JSON in a placeholder's `cql`.
const CQL_COMMENT: &str = "-- ";

/// A keyspace that a backup has without its rows.
struct ExcludedKeyspace {
    name: String,
    /// Its replication, objects and tables, and nothing of another keyspace.
    schema: Schema,
}

impl ExcludedKeyspace {
    /// Takes a keyspace out of a schema. `None` if that lacks it.
    fn take_from(all: &mut Schema, name: &str) -> Option<Self> {
        let replication = all.replication.remove_entry(name)?;
        let objects = all.objects.extract_if(.., |object| object.keyspace == name).collect();
        let tables = all.tables.extract_if(.., |table, _| schema::split(table).0 == name).collect();
        let schema = Schema { replication: [replication].into(), objects, tables };
        Some(Self { name: name.to_owned(), schema })
    }

    /// Puts it into a schema as an ordinary keyspace.
    fn add_to(self, all: &mut Schema) {
        all.replication.extend(self.schema.replication);
        all.tables.extend(self.schema.tables);
        all.objects.extend(self.schema.objects);
    }

    fn to_placeholder(&self) -> SchemaObject {
        let json = serde_json::json!(self.schema);
        SchemaObject {
            keyspace: self.name.clone(),
            kind: PLACEHOLDER_KIND.to_owned(),
            name: self.name.clone(),
            table: None,
            cql: format!("{CQL_COMMENT}{json}"),
        }
    }

    fn from_placeholder(placeholder: &SchemaObject) -> Result<Self> {
        let name = placeholder.keyspace.clone();
        let json = placeholder.cql.trim_start_matches(CQL_COMMENT);
        let schema = serde_json::from_str(json).map_err(|error| {
            Failure::permanent(format!("cannot read the saved schema of keyspace {name} ({error}): use --only"))
        })?;
        Ok(Self { name, schema })
    }

    /// Leaves out the tables that are in use, with their views and other objects.
    fn remove_tables_in_use(&mut self, live: &Schema) {
        let Schema { tables, objects, .. } = &mut self.schema;
        tables.retain(|name, table| {
            let base = table.base.as_ref().unwrap_or(name);
            !is_in_use(live, base)
        });
        objects.retain(|object| object.table.as_ref().is_none_or(|table| tables.contains_key(table)));
    }

    /// Makes a restore load no files. A member that still had the earlier policy has saved some of the rows.
    fn forget_folders(&mut self) {
        for table in self.schema.tables.values_mut() {
            table.folder.clear();
        }
    }
}

fn is_placeholder(object: &SchemaObject) -> bool {
    object.kind == PLACEHOLDER_KIND
}

/// The keyspaces that this saved schema leaves out.
pub(super) fn names(saved: &Schema) -> impl Iterator<Item = &String> {
    saved.objects.iter().filter(|object| is_placeholder(object)).map(|object| &object.keyspace)
}

/// Applies `backup.exclude` to the live schema, and returns the warnings.
pub(super) fn for_backup(live: &mut Schema, scope: &Scope) -> Vec<String> {
    let is_unused = |pattern: &&String| !live.replication.keys().any(|name| name_matches(pattern, name));
    let unused: Vec<&String> = scope.exclude.iter().filter(is_unused).collect();
    let excluded: BTreeSet<String> = live.replication.keys().filter(|name| scope.excludes(name)).cloned().collect();
    set_aside(live, &excluded);
    let excluded: Vec<&String> = excluded.iter().collect();
    let left_out = datacenters::listing("`backup.exclude` leaves out the rows of", &excluded);
    let unmatched = datacenters::listing("no keyspace matches these entries of `backup.exclude`", &unused);
    let mut warnings = Vec::new();
    warnings.extend(left_out.map(findings::of_member));
    warnings.extend(unmatched);
    warnings
}

/// Replaces each of these keyspaces with its placeholder.
pub(super) fn set_aside(all: &mut Schema, keyspaces: &BTreeSet<String>) {
    for keyspace in keyspaces {
        if let Some(excluded) = ExcludedKeyspace::take_from(all, keyspace) {
            all.objects.push(excluded.to_placeholder());
        }
    }
}

/// Removes all placeholders from a saved schema, and adds those of their keyspaces that a restore must create. Returns their names.
pub(super) fn add_missing(saved: &mut Schema, live: &Schema) -> Result<BTreeSet<String>> {
    let placeholders: Vec<SchemaObject> = saved.objects.extract_if(.., |object| is_placeholder(object)).collect();
    let mut added = BTreeSet::new();
    for placeholder in placeholders {
        if !needs_creating(live, &placeholder.keyspace) {
            continue;
        }
        let mut excluded = ExcludedKeyspace::from_placeholder(&placeholder)?;
        excluded.remove_tables_in_use(live);
        excluded.forget_folders();
        excluded.add_to(saved);
        added.insert(placeholder.keyspace);
    }
    Ok(added)
}

/// Whether a keyspace has no live tables, or one that an interrupted restore has left closed.
fn needs_creating(live: &Schema, keyspace: &str) -> bool {
    let tables: Vec<_> = live.tables.iter().filter(|(name, _)| schema::split(name).0 == keyspace).collect();
    let was_interrupted = tables.iter().any(|(_, table)| gate::is_closed(table));
    tables.is_empty() || was_interrupted
}

/// Whether clients can have written to this table.
pub(super) fn is_in_use(live: &Schema, table: &str) -> bool {
    live.tables.get(table).is_some_and(|table| !gate::is_closed(table))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn placeholder_of_a_release_is_read_and_written_the_same() {
        let stored = json!({
            "replication": { "logs": { "class": "NetworkTopologyStrategy", "dc1": "3" } },
            "objects": [{ "keyspace": "logs", "kind": "keyspace", "name": "logs", "table": null, "cql": "A\nB;" }],
            "tables": {},
        });
        let released = SchemaObject {
            keyspace: "logs".to_owned(),
            kind: "excluded".to_owned(),
            name: "logs".to_owned(),
            table: None,
            cql: format!("-- {stored}"),
        };
        let written = ExcludedKeyspace::from_placeholder(&released).expect("readable").to_placeholder();
        let json = written.cql.strip_prefix("-- ").expect("a comment");
        assert_eq!(json.lines().count(), 1);
        assert_eq!(serde_json::from_str::<Value>(json).expect("JSON"), stored);
        assert_eq!(SchemaObject { cql: released.cql.clone(), ..written }, released);
    }
}
