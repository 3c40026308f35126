//! What a backup holds of a ring with several datacenters, and how its replication fits the ring that it is restored into.

use super::{cql, gate, schema};
use crate::job::topology::{Topology, has_replicas_in, is_per_datacenter};
use crate::quote::literal;
use driver_core::backup::format::Schema;
use std::collections::{BTreeMap, BTreeSet};

/// A keyspace's replication options.
pub(super) type Replication = BTreeMap<String, String>;

/// An option that marks a saved keyspace of which other datacenters may have had rows that this one lacked. The manifest's format
/// has no field for that. It also keeps the members' files from being taken for full replicas.
const PARTIAL: &str = "pilotmesh_partial";
/// The value of that option if the backup only lacks members of its own datacenter, which were down.
const DEGRADED: &str = "degraded";
/// Its value if so many were down that writes at QUORUM may be missing.
const UNCOVERED: &str = "uncovered";
/// An option that marks a saved keyspace whose new factor was not repaired yet, so that no replica can stand in for another.
const UNREPAIRED: &str = "pilotmesh_unrepaired";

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

/// Reduces the live schema to what this datacenter can back up, and returns the warnings. `unbuilt` are the keyspaces that
/// this member has yet to rebuild.
pub(super) fn for_backup(live: &mut Schema, topology: &Topology, unbuilt: &BTreeSet<String>) -> Vec<String> {
    if !topology.has_others() {
        return Vec::new();
    }
    let elsewhere = remove_keyspaces(live, |replication| topology.is_elsewhere(replication));
    let closed = remove_closed_tables(live);
    let mut partial = Vec::new();
    for (name, replication) in &mut live.replication {
        if !is_per_datacenter(replication) {
            mark_partial(replication);
            partial.push(name);
        } else if unbuilt.contains(name) {
            mark_partial(replication);
        }
    }
    let lacks = format!("it lacks the keyspaces that have no replicas in datacenter {}", topology.datacenter);
    let warnings = [
        listing("it lacks rows of the keyspaces that await a rebuild", &unbuilt.iter().collect::<Vec<_>>()),
        listing("it lacks the tables whose restore has not finished", &closed.iter().collect::<Vec<_>>()),
        listing(&lacks, &elsewhere.iter().collect::<Vec<_>>()),
        listing("it may lack rows of the keyspaces that do not use NetworkTopologyStrategy", &partial),
    ];
    warnings.into_iter().flatten().collect()
}

/// Removes the tables that a restore in any datacenter is still filling, and returns their names. They have no views yet.
fn remove_closed_tables(live: &mut Schema) -> Vec<String> {
    let closed = live.tables.iter().filter(|(_, table)| gate::is_closed(table));
    let closed: Vec<String> = closed.map(|(name, _)| name.clone()).collect();
    live.tables.retain(|name, _| !closed.contains(name));
    live.objects.retain(|object| object.table.as_ref().is_none_or(|table| !closed.contains(table)));
    closed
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

fn mark_partial(replication: &mut Replication) {
    replication.insert(PARTIAL.to_owned(), "true".to_owned());
}

/// Marks every keyspace of a backup that runs without some members.
pub(super) fn mark_degraded(live: &mut Schema) {
    for replication in live.replication.values_mut() {
        replication.entry(PARTIAL.to_owned()).or_insert_with(|| DEGRADED.to_owned());
    }
}

/// Whether a keyspace with this saved replication was saved without some members.
pub(super) fn is_degraded(saved: &Replication) -> bool {
    saved.get(PARTIAL).is_some_and(|value| value == DEGRADED || value == UNCOVERED)
}

/// Marks the keyspaces of which too many replicas are down.
pub(super) fn mark_uncovered(live: &mut Schema, keyspaces: &[String]) {
    for (_, replication) in live.replication.iter_mut().filter(|(name, _)| keyspaces.contains(name)) {
        replication.insert(PARTIAL.to_owned(), UNCOVERED.to_owned());
    }
}

pub(super) fn is_uncovered(saved: &Replication) -> bool {
    saved.get(PARTIAL).is_some_and(|value| value == UNCOVERED)
}

/// Marks a keyspace that is on its way to an even factor, if it has that already.
pub(super) fn mark_unrepaired(live: &mut Schema, keyspace: &str, datacenter: &str) {
    if let Some(replication) = live.replication.get_mut(keyspace)
        && is_per_datacenter(replication)
        && factor_in(replication, datacenter).is_some_and(|factor| factor.is_multiple_of(2))
    {
        replication.insert(UNREPAIRED.to_owned(), "true".to_owned());
    }
}

pub(super) fn is_unrepaired(saved: &Replication) -> bool {
    saved.contains_key(UNREPAIRED)
}

/// The replication factor that applies in a datacenter.
pub(super) fn factor_in(replication: &Replication, datacenter: &str) -> Option<usize> {
    replication.get(datacenter).or(replication.get("replication_factor"))?.parse().ok()
}

/// Whether a keyspace of this backup has replicas in several datacenters, so that a member may not have rebuilt it.
pub(super) fn spans_datacenters(saved: &Schema) -> bool {
    saved.replication.values().any(|replication| is_per_datacenter(replication) && replication.len() > 2)
}

/// Marks the keyspaces that another member of the same backup has marked as partial.
pub(super) fn add_marks(saved: &mut Schema, other: &Schema) {
    for (name, replication) in &mut saved.replication {
        if other.replication.get(name).is_some_and(is_partial) {
            mark_partial(replication);
        }
    }
}

/// Whether the backup may lack rows of a keyspace with this saved replication.
pub(super) fn is_partial(saved: &Replication) -> bool {
    saved.contains_key(PARTIAL) && !is_degraded(saved)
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
            for_backup(&mut live, &shared(), &BTreeSet::new()),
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
        assert!(for_backup(&mut saved, &Topology::example(&[(1, "new", &[0])]), &BTreeSet::new()).is_empty());
        assert_eq!(saved, simple);
        assert_eq!(for_backup(&mut saved, &shared(), &BTreeSet::new()).len(), 1);
        assert!(is_partial(&saved.replication["k"]));
        assert_eq!(in_ring(saved, "new", "new", &BTreeSet::new()).replication, simple.replication);
    }

    #[test]
    fn keyspace_that_one_member_has_not_rebuilt_is_partial_and_gets_its_replication_back() {
        let whole = per_datacenter("old=3 new=3");
        let mut unbuilt = whole.clone();
        let warnings = for_backup(&mut unbuilt, &shared(), &BTreeSet::from(["k".to_owned()]));
        assert_eq!(warnings, ["it lacks rows of the keyspaces that await a rebuild: k"]);
        let mut catalog = whole.clone();
        assert!(spans_datacenters(&catalog) && !spans_datacenters(&per_datacenter("new=3")));
        add_marks(&mut catalog, &unbuilt);
        assert!(is_partial(&catalog.replication["k"]));
        assert_eq!(in_ring(catalog, "new", "new", &BTreeSet::from(["old".to_owned()])).replication, whole.replication);
    }

    #[test]
    fn table_that_a_restore_still_fills_is_left_out() {
        let open = per_datacenter("old=3 new=3");
        let mut live = open.clone();
        let key = vec!["pilotmesh_restoring partition_key 0 none int".to_owned()];
        live.tables.insert("k.closed".to_owned(), Table { key, ..Table::default() });
        let table = Some("k.closed".to_owned());
        live.objects.push(SchemaObject { kind: "table".into(), table, ..open.objects[0].clone() });
        let warnings = for_backup(&mut live, &shared(), &BTreeSet::new());
        assert_eq!(warnings, ["it lacks the tables whose restore has not finished: k.closed"]);
        assert_eq!(live, open);
    }
}
