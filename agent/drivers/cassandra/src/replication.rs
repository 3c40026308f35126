//! The replication of keyspaces, and the `ALTER KEYSPACE` statements that change one datacenter's part in it. Pure.
//!
//! Such a statement replaces the whole replication map, so each one repeats every other entry as it was read.

use crate::facts::{SHARED_OF_ITS_OWN, factor};
use crate::quote::{literal, name};
use crate::rows::{Keyspace, Rows};
use protocol::coverage::STAGING_PREFIX;
use protocol::datacenter::{Statement, is_lock_keyspace};
use protocol::factors::Factors;
use std::collections::BTreeMap;

/// Cassandra's own replicated keyspaces.
pub(crate) const SYSTEM: [&str; 3] = SHARED_OF_ITS_OWN;
/// The keyspace of the roles.
pub(crate) const AUTH: &str = "system_auth";

/// Whether this is one of Cassandra's own replicated keyspaces.
pub(crate) fn is_system(keyspace: &str) -> bool {
    SYSTEM.contains(&keyspace)
}

/// Where a keyspace has its replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Replication {
    /// It is not replicated: each node has its own, or it is a claim on the topology lock.
    Local,
    /// `SimpleStrategy`, which ignores datacenters.
    Simple(u32),
    /// `NetworkTopologyStrategy`, with the datacenters that have replicas.
    PerDatacenter(BTreeMap<String, u32>),
    /// Another strategy, or options that cannot be read.
    Unknown,
}

impl Replication {
    /// Reads a keyspace's replication map.
    pub(crate) fn of(keyspace: &Keyspace) -> Self {
        if is_lock_keyspace(&keyspace.name) {
            return Self::Local;
        }
        let options = &keyspace.replication;
        match options.get("class").and_then(|class| class.rsplit('.').next()) {
            Some("LocalStrategy") => Self::Local,
            Some("SimpleStrategy") => {
                options.get("replication_factor").and_then(|text| factor(text)).map_or(Self::Unknown, Self::Simple)
            }
            Some("NetworkTopologyStrategy") => {
                let mut factors = BTreeMap::new();
                for (datacenter, text) in entries(keyspace) {
                    let Some(replicas) = factor(&text) else { return Self::Unknown };
                    if replicas > 0 {
                        factors.insert(datacenter, replicas);
                    }
                }
                Self::PerDatacenter(factors)
            }
            Some(_) | None => Self::Unknown,
        }
    }

    /// The most replicas of a row that a datacenter can have. `None` if that is unknown.
    pub(crate) fn factor_in(&self, datacenter: &str) -> Option<u32> {
        match self {
            Self::Local => Some(0),
            Self::Simple(replicas) => Some(*replicas),
            Self::PerDatacenter(factors) => Some(factors.get(datacenter).copied().unwrap_or(0)),
            Self::Unknown => None,
        }
    }
}

/// The factor of each user keyspace with replicas in this member's datacenter. An unknown strategy counts as one replica.
///
/// The pilots raise and repair `system_auth` by themselves, so it is listed only while the roles have a single replica.
pub(crate) fn factors(rows: &Rows, has_passwords: bool) -> Option<Factors> {
    let datacenter = rows.local.data_center.as_deref()?;
    let mut factors = Factors::new();
    for keyspace in &rows.keyspaces {
        let name = keyspace.name.as_str();
        let factor = Replication::of(keyspace).factor_in(datacenter).unwrap_or(1);
        let matters = if name == AUTH { has_passwords && factor == 1 } else { !is_system(name) && needs_repair(name) };
        if matters && factor > 0 {
            factors.insert(name.to_owned(), factor);
        }
    }
    Some(factors)
}

/// The replication map without its class.
pub(crate) fn entries(keyspace: &Keyspace) -> BTreeMap<String, String> {
    let mut entries = keyspace.replication.clone();
    entries.remove("class");
    entries
}

fn alter(keyspace: &str, entries: &BTreeMap<String, String>) -> String {
    let mut map = vec!["'class': 'NetworkTopologyStrategy'".to_owned()];
    map.extend(entries.iter().map(|(datacenter, replicas)| format!("{}: {}", literal(datacenter), literal(replicas))));
    format!("ALTER KEYSPACE {} WITH replication = {{{}}}", name(keyspace), map.join(", "))
}

/// The statement that sets one datacenter's factor. `None` unless the keyspace uses `NetworkTopologyStrategy`.
pub(crate) fn with_factor(keyspace: &Keyspace, datacenter: &str, replicas: u32) -> Option<String> {
    let Replication::PerDatacenter(_) = Replication::of(keyspace) else { return None };
    let mut entries = entries(keyspace);
    entries.insert(datacenter.to_owned(), replicas.to_string());
    Some(alter(&keyspace.name, &entries))
}

/// The statement that takes one datacenter out. `None` also if no replica would be left.
pub(crate) fn without(keyspace: &Keyspace, datacenter: &str) -> Option<String> {
    let Replication::PerDatacenter(factors) = Replication::of(keyspace) else { return None };
    if factors.keys().all(|other| other == datacenter) {
        return None;
    }
    let mut entries = entries(keyspace);
    entries.remove(datacenter);
    Some(alter(&keyspace.name, &entries))
}

fn statement(keyspace: &Keyspace, text: Option<String>, warning: Option<String>) -> Statement {
    let mut statement = Statement::new(&keyspace.name, text.map(|text| format!("{text};")).unwrap_or_default());
    statement.warning = warning;
    statement
}

/// The factor in a keyspace's `replication`, unless it has several or that one is no number.
pub(crate) fn only_factor(replication: &BTreeMap<String, String>) -> Option<usize> {
    let factors = Vec::from_iter(replication.iter().filter(|(key, _)| *key != "class"));
    let [(_, factor)] = factors[..] else { return None };
    factor.parse().ok()
}

/// The size of a datacenter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(crate) nodes: u32,
    pub(crate) racks: usize,
}

/// The statement that gives a datacenter of `nodes` nodes as many replicas as the others have, if it has none.
pub(crate) fn extension(keyspace: &Keyspace, datacenter: &str, nodes: u32) -> Option<Statement> {
    let Replication::PerDatacenter(factors) = Replication::of(keyspace) else { return None };
    if factors.contains_key(datacenter) {
        return None;
    }
    let elsewhere = factors.into_values().max()?;
    // More replicas than nodes would make quorums unavailable, also `QUORUM` in the other datacenters.
    let replicas = elsewhere.min(nodes.max(1));
    let mut warning = None;
    if replicas < elsewhere {
        warning = Some(format!(
            "the keyspace has {elsewhere} replicas elsewhere, but {datacenter} has nodes for only {replicas}: add members first \
             if you want more"
        ));
    }
    Some(statement(keyspace, with_factor(keyspace, datacenter, replicas), warning))
}

/// The statement that moves a replicated keyspace to `NetworkTopologyStrategy` in these datacenters, if it has another strategy.
pub(crate) fn conversion(keyspace: &Keyspace, datacenters: &BTreeMap<String, Extent>) -> Option<Statement> {
    let replicas = match Replication::of(keyspace) {
        Replication::Local | Replication::PerDatacenter(_) => return None,
        Replication::Simple(replicas) => replicas,
        Replication::Unknown => {
            let warning = "its replication strategy is unknown: change it to NetworkTopologyStrategy".to_owned();
            return Some(statement(keyspace, None, Some(warning)));
        }
    };
    let mut entries = BTreeMap::new();
    for (datacenter, extent) in datacenters {
        entries.insert(datacenter.clone(), replicas.min(extent.nodes).to_string());
    }
    // Within one rack both strategies choose the same nodes, and racks cannot matter if there is one replica or every node has one.
    let keeps_replicas = |extent: &Extent| extent.racks <= 1 || replicas == 1 || replicas >= extent.nodes;
    let mut warning = None;
    if datacenters.len() > 1 || !datacenters.values().all(keeps_replicas) {
        warning = Some(
            "this moves replicas to other nodes, and reads can miss rows until a full repair of the keyspace has finished"
                .to_owned(),
        );
    }
    Some(statement(keyspace, Some(alter(&keyspace.name, &entries)), warning))
}

/// The statements that take a datacenter out of all keyspaces: user keyspaces first, and `system_auth` last.
pub(crate) fn removal(keyspaces: &[Keyspace], datacenter: &str) -> Vec<Statement> {
    let mut statements = Vec::new();
    for keyspace in keyspaces {
        let replication = Replication::of(keyspace);
        if replication.factor_in(datacenter) == Some(0) {
            continue;
        }
        let text = without(keyspace, datacenter);
        let warning = if !matches!(replication, Replication::PerDatacenter(_)) {
            Some("any datacenter can hold its replicas: change it to NetworkTopologyStrategy first".to_owned())
        } else if text.is_none() {
            Some(format!(
                "it has replicas only in {datacenter}: extend it to another datacenter and rebuild, or drop it"
            ))
        } else if keyspace.name == AUTH {
            Some(format!("Cassandra accepts this only after the last node of {datacenter} has left"))
        } else {
            None
        };
        statements.push(statement(keyspace, text, warning));
    }
    statements.sort_by_key(|it| (it.keyspace == AUTH, is_system(&it.keyspace), it.keyspace.clone()));
    statements
}

/// Keyspaces that are not repaired, because they are local or hold diagnostics only.
const SKIPPED_KEYSPACES: [&str; 4] = ["system", "system_schema", "system_distributed", "system_traces"];

/// Whether repair jobs cover this keyspace.
pub(super) fn needs_repair(keyspace: &str) -> bool {
    !SKIPPED_KEYSPACES.contains(&keyspace) && !keyspace.starts_with(STAGING_PREFIX) && !is_lock_keyspace(keyspace)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::datacenters::fixtures::{keyspace, simple};

    #[test]
    fn statement_keeps_other_entries_and_quotes_names() {
        let shop = keyspace("Shop", &[("it's", "3/1"), ("old", "0")]);
        assert_eq!(
            with_factor(&shop, "dc2", 2).unwrap(),
            "ALTER KEYSPACE \"Shop\" WITH replication = \
             {'class': 'NetworkTopologyStrategy', 'dc2': '2', 'it''s': '3/1', 'old': '0'}"
        );
        assert_eq!(without(&shop, "it's"), None, "no replica would be left");
        assert_eq!(with_factor(&simple("shop", 3), "dc2", 2), None);
    }

    #[test]
    fn factors_are_those_of_user_keyspaces_in_this_datacenter() {
        let local = crate::rows::Local { data_center: Some("dc2".to_owned()), ..Default::default() };
        let keyspaces = vec![
            keyspace("shop", &[("dc1", "3"), ("dc2", "2")]),
            keyspace("elsewhere", &[("dc1", "3")]),
            simple("pilotmesh_restore_1", 1),
            simple("system_traces", 2),
            simple(AUTH, 1),
        ];
        let rows = Rows { local, keyspaces, ..Rows::default() };
        assert_eq!(factors(&rows, false), Some([("shop".to_owned(), 2)].into()));
        assert_eq!(factors(&rows, true), Some([("shop".to_owned(), 2), (AUTH.to_owned(), 1)].into()));
    }

    #[test]
    fn extension_never_has_more_replicas_than_nodes() {
        let shop = keyspace("shop", &[("dc1", "3")]);
        let [small, large] = [2, 5].map(|nodes| extension(&shop, "dc2", nodes).unwrap());
        assert!(small.text.ends_with("'dc1': '3', 'dc2': '2'};") && small.warning.is_some());
        assert!(large.text.ends_with("'dc1': '3', 'dc2': '3'};") && large.warning.is_none());
        assert_eq!(extension(&shop, "dc1", 3), None);
    }

    #[test]
    fn conversion_warns_only_if_replicas_move() {
        let convert = |nodes, racks| {
            let datacenters = BTreeMap::from([("dc1".to_owned(), Extent { nodes, racks })]);
            conversion(&simple("shop", 3), &datacenters).unwrap()
        };
        assert!(convert(2, 1).text.ends_with("'dc1': '2'};"));
        let warns = [(6, 1), (3, 3), (6, 3)].map(|(nodes, racks)| convert(nodes, racks).warning.is_some());
        assert_eq!(warns, [false, false, true]);
    }

    #[test]
    fn removal_ends_with_roles_and_names_what_it_cannot_do() {
        let both = [("dc1", "3"), ("dc2", "3")];
        let keyspaces = [
            keyspace(AUTH, &both),
            keyspace("system_traces", &both),
            keyspace("zoo", &both),
            keyspace("only", &[("dc2", "3")]),
            keyspace("elsewhere", &[("dc1", "3")]),
            keyspace("pilotmesh_lock_1", &both),
        ];
        let statements = removal(&keyspaces, "dc2");
        let found: Vec<_> = statements.iter().map(|it| (it.keyspace.as_str(), it.text.is_empty())).collect();
        assert_eq!(found, [("only", true), ("zoo", false), ("system_traces", false), (AUTH, false)]);
    }
}
