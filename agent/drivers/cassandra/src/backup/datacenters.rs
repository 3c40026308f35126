//! What a backup holds of a ring with several datacenters, and how its replication fits the ring that it is restored into.

use super::{cql, schema};
use crate::job::topology::{Topology, has_replicas_in, is_per_datacenter};
use crate::roles::literal;
use driver_core::backup::format::Schema;
use std::collections::{BTreeMap, BTreeSet};

/// A keyspace's replication options.
pub(super) type Replication = BTreeMap<String, String>;

/// An option that marks a saved keyspace of which other datacenters may have had rows that this one lacked. The manifest's format
/// has no field for that. It also keeps the members' files from being taken for full replicas.
const PARTIAL: &str = "pilotmesh_partial";

/// The most names in one note.
const MOST_NAMED: usize = 3;

/// A note about these names, if there are any.
pub(super) fn listing(text: &str, names: &[&String]) -> Option<String> {
    let first: Vec<&str> = names.iter().take(MOST_NAMED).map(|name| name.as_str()).collect();
    match names.len() - first.len() {
        _ if names.is_empty() => None,
        0 => Some(format!("{text}: {}", first.join(", "))),
        more => Some(format!("{text}: {} and {more} more", first.join(", "))),
    }
}

/// Reduces the live schema to what this datacenter can back up, and returns the warnings.
pub(super) fn for_backup(live: &mut Schema, topology: &Topology) -> Vec<String> {
    if !topology.has_others() {
        return Vec::new();
    }
    let elsewhere = remove_keyspaces(live, |replication| topology.is_elsewhere(replication));
    let mut partial = Vec::new();
    for (name, replication) in &mut live.replication {
        if !is_per_datacenter(replication) {
            replication.insert(PARTIAL.to_owned(), "true".to_owned());
            partial.push(name);
        }
    }
    let lacks = format!("it lacks the keyspaces that have no replicas in datacenter {}", topology.datacenter);
    let warnings = [
        listing(&lacks, &elsewhere.iter().collect::<Vec<_>>()),
        listing("it may lack rows of the keyspaces that do not use NetworkTopologyStrategy", &partial),
    ];
    warnings.into_iter().flatten().collect()
}

/// Removes the keyspaces that had replicas in other datacenters only, and returns their names. An earlier release saved their
/// schema, and restoring that would replace data with nothing.
pub(super) fn remove_unsaved(saved: &mut Schema, datacenter: &str) -> Vec<String> {
    remove_keyspaces(saved, |replication| {
        let has_replicas = replication.keys().any(|name| name != "class" && has_replicas_in(replication, name));
        is_per_datacenter(replication) && has_replicas && !has_replicas_in(replication, datacenter)
    })
}

fn remove_keyspaces(schema: &mut Schema, is_removed: impl Fn(&Replication) -> bool) -> Vec<String> {
    let mut removed = Vec::new();
    for (name, replication) in &schema.replication {
        if is_removed(replication) {
            removed.push(name.clone());
        }
    }
    let is_kept = |keyspace: &str| removed.iter().all(|name| name != keyspace);
    schema.replication.retain(|keyspace, _| is_kept(keyspace));
    schema.tables.retain(|name, _| is_kept(schema::split(name).0));
    schema.objects.retain(|object| is_kept(&object.keyspace));
    removed
}

/// Whether the backup may lack rows of a keyspace with this saved replication.
pub(super) fn is_partial(saved: &Replication) -> bool {
    saved.contains_key(PARTIAL)
}

/// The replication without other datacenters than `from`, which is then named `to`. Replicas in `from` stay where they were,
/// because `NetworkTopologyStrategy` places those of each datacenter independently.
pub(super) fn only_in(replication: &Replication, from: &str, to: &str) -> Replication {
    let mut local = replication.clone();
    if is_per_datacenter(replication) {
        local.retain(|option, _| option == "class");
        local.extend(replication.get(from).map(|factor| (to.to_owned(), factor.clone())));
    }
    local
}

/// Fits the replication of a backup of datacenter `from` to a ring with the datacenters `to` and `others`.
pub(super) fn in_ring(mut saved: Schema, from: &str, to: &str, others: &BTreeSet<String>) -> Schema {
    for (name, replication) in &mut saved.replication {
        let mut fitted = only_in(replication, from, to);
        fitted.remove(PARTIAL);
        if is_per_datacenter(replication) {
            // If `from` is still in the ring, this datacenter is not its successor and keeps its own factor.
            let keeps_own = others.contains(from) && has_replicas_in(replication, to);
            for (datacenter, factor) in replication.iter() {
                if others.contains(datacenter) || (keeps_own && datacenter == to) {
                    fitted.insert(datacenter.clone(), factor.clone());
                }
            }
        }
        if fitted == *replication {
            continue;
        }
        for object in saved.objects.iter_mut().filter(|object| object.kind == "keyspace" && object.keyspace == *name) {
            let create = object.cql.trim_end().trim_end_matches(';');
            object.cql = cql::with_options(create, &[("replication", Some(map_literal(&fitted)))]);
        }
        *replication = fitted;
    }
    saved
}

/// The options as a CQL map.
pub(super) fn map_literal(replication: &Replication) -> String {
    let options: Vec<String> =
        replication.iter().map(|(key, value)| format!("{}: {}", literal(key), literal(value))).collect();
    format!("{{{}}}", options.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::backup::format::{SchemaObject, Table};

    /// Keyspace `k` with one table. Options are written `name=value`.
    fn keyspace(class: &str, options: &str) -> Schema {
        let options = options.split(' ').filter_map(|option| option.split_once('=')).chain([("class", class)]);
        let replication: Replication = options.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let cql =
            format!("CREATE KEYSPACE k WITH replication = {}  AND durable_writes = false;", map_literal(&replication));
        let object = SchemaObject { keyspace: "k".into(), kind: "keyspace".into(), name: "k".into(), table: None, cql };
        Schema {
            replication: [("k".to_owned(), replication)].into(),
            objects: vec![object],
            tables: [("k.t".to_owned(), Table::default())].into(),
        }
    }

    fn per_datacenter(options: &str) -> Schema {
        keyspace("NetworkTopologyStrategy", options)
    }

    fn shared() -> Topology {
        Topology::example(&[(1, "new", &[0]), (9, "old", &[5])])
    }

    #[test]
    fn restored_keyspace_names_only_datacenters_of_the_ring() {
        for (saved, to, others, expected) in [
            ("east=3", "west", "", "west=3"),
            ("east=3 west=2", "north", "", "north=3"),
            ("east=3 west=2", "west", "", "west=3"),
            ("east=3 west=2 gone=1", "east", "west", "east=3 west=2"),
            ("east=3 west=2", "west", "east", "east=3 west=2"),
            ("east=3", "west", "east", "east=3 west=3"),
        ] {
            let others = others.split_terminator(' ').map(str::to_owned).collect();
            let fitted = in_ring(per_datacenter(saved), "east", to, &others);
            assert_eq!(fitted.replication, per_datacenter(expected).replication, "{saved} into {to}");
        }
    }

    #[test]
    fn statement_gets_the_fitted_replication_and_keeps_its_options() {
        let fitted = in_ring(per_datacenter("east=3 west=2"), "east", "it's", &BTreeSet::new());
        assert_eq!(
            fitted.objects[0].cql,
            "CREATE KEYSPACE k WITH durable_writes = false AND replication = \
             {'class': 'NetworkTopologyStrategy', 'it''s': '3'}"
        );
    }

    #[test]
    fn keyspace_without_local_replicas_is_neither_saved_nor_restored() {
        let mut live = per_datacenter("old=3");
        assert_eq!(
            for_backup(&mut live, &shared()),
            ["it lacks the keyspaces that have no replicas in datacenter new: k"]
        );
        assert_eq!(live, Schema::default());
        assert_eq!(remove_unsaved(&mut per_datacenter("old=3"), "new"), ["k"]);
        assert!(remove_unsaved(&mut per_datacenter("old=3 new=1"), "new").is_empty());
    }

    #[test]
    fn simple_strategy_is_marked_partial_only_beside_another_datacenter() {
        let simple = keyspace("SimpleStrategy", "replication_factor=3");
        let mut saved = simple.clone();
        assert!(for_backup(&mut saved, &Topology::example(&[(1, "new", &[0])])).is_empty());
        assert_eq!(saved, simple);
        assert_eq!(for_backup(&mut saved, &shared()).len(), 1);
        assert!(is_partial(&saved.replication["k"]));
        assert_eq!(in_ring(saved, "new", "new", &BTreeSet::new()).replication, simple.replication);
    }
}
