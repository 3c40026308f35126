//! The keyspaces that `backup.exclude` leaves out. A backup keeps their schema, so that a new cluster gets their tables.
//!
//! Each is saved as one object of a keyspace that the manifest does not list. Older pilots skip that, and so never replace
//! the live keyspace with an empty one.

use super::{datacenters, restore, schema};
use driver_core::backup::format::{Schema, SchemaObject};
use driver_core::backup::{Result, name_matches};
use protocol::backup::Failure;
use protocol::internal::backup_scope::Scope;
use protocol::internal::findings;
use std::collections::BTreeSet;

const KIND: &str = "excluded";
/// Precedes the object's JSON, which makes it a comment in an exported `schema.cql`.
const COMMENT: &str = "-- ";

/// The keyspaces that this saved schema leaves out.
pub(super) fn names(saved: &Schema) -> impl Iterator<Item = &String> {
    saved.objects.iter().filter(|object| object.kind == KIND).map(|object| &object.keyspace)
}

/// Applies `backup.exclude` to the live schema, and returns the warnings.
pub(super) fn for_backup(live: &mut Schema, scope: &Scope) -> Vec<String> {
    let is_unused = |pattern: &&String| !live.replication.keys().any(|name| name_matches(pattern, name));
    let unused: Vec<&String> = scope.exclude.iter().filter(is_unused).collect();
    let excluded: BTreeSet<String> = live.replication.keys().filter(|name| scope.excludes(name)).cloned().collect();
    set_aside(live, &excluded);
    let left_out =
        datacenters::listing("`backup.exclude` leaves out the rows of", &excluded.iter().collect::<Vec<_>>());
    let unused = datacenters::listing("no keyspace matches these entries of `backup.exclude`", &unused);
    left_out.map(findings::of_member).into_iter().chain(unused).collect()
}

/// Turns these keyspaces into excluded ones.
pub(super) fn set_aside(all: &mut Schema, keyspaces: &BTreeSet<String>) {
    for keyspace in keyspaces {
        let Some(replication) = all.replication.remove_entry(keyspace) else { continue };
        let part = Schema {
            replication: [replication].into(),
            objects: all.objects.extract_if(.., |object| object.keyspace == *keyspace).collect(),
            tables: all.tables.extract_if(.., |name, _| schema::split(name).0 == keyspace).collect(),
        };
        all.objects.push(SchemaObject {
            keyspace: keyspace.clone(),
            kind: KIND.to_owned(),
            name: keyspace.clone(),
            table: None,
            cql: format!("{COMMENT}{}", serde_json::json!(part)),
        });
    }
}

/// Adds the excluded keyspaces that have no live tables to a saved schema, and returns their names.
pub(super) fn add_missing(saved: &mut Schema, live: &Schema) -> Result<BTreeSet<String>> {
    let excluded: Vec<SchemaObject> = saved.objects.extract_if(.., |object| object.kind == KIND).collect();
    let mut added = BTreeSet::new();
    for SchemaObject { keyspace, cql, .. } in excluded {
        let tables = || live.tables.iter().filter(|(name, _)| schema::split(name).0 == keyspace);
        let was_interrupted = tables().any(|(_, table)| restore::is_closed(table));
        if tables().next().is_some() && !was_interrupted {
            continue;
        }
        let mut part: Schema = serde_json::from_str(cql.trim_start_matches(COMMENT)).map_err(|error| {
            Failure::permanent(format!("cannot read the saved schema of keyspace {keyspace} ({error}): use --only"))
        })?;
        part.tables.retain(|name, table| !is_in_use(live, table.base.as_ref().unwrap_or(name)));
        part.objects.retain(|object| object.table.as_ref().is_none_or(|table| part.tables.contains_key(table)));
        for table in part.tables.values_mut() {
            // A member that still had the earlier policy has saved some of the rows.
            table.folder.clear();
        }
        saved.replication.extend(part.replication);
        saved.tables.extend(part.tables);
        saved.objects.extend(part.objects);
        added.insert(keyspace);
    }
    Ok(added)
}

/// Whether clients can have written to this table.
pub(super) fn is_in_use(live: &Schema, table: &str) -> bool {
    live.tables.get(table).is_some_and(|table| !restore::is_closed(table))
}
