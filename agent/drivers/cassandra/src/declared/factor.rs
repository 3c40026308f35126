//! What a declared keyspace needs, or why the pilots leave it as it is. Pure.

use crate::datacenters::view::View;
use crate::quote::{literal, name};
use crate::replication::{self, Replication};
use crate::rows::Keyspace;
use protocol::database::RingStatus;
use protocol::job::replication::FactorStep;
use std::collections::BTreeSet;

const LONGEST_NAME: usize = 48;
const OF_THE_SERVER: [&str; 4] = ["system", "system_schema", "system_views", "system_virtual_schema"];

/// Why a keyspace is not created or changed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error(
        "a name has up to 48 letters, digits and underscores, and is not Cassandra's or the pilots': choose another"
    )]
    Name,
    #[error("a replication factor of 0 would drop its data: declare at least 1, or remove the entry")]
    NoReplicas,
    #[error(
        "a replication factor of {wanted} needs as many members, and {members} have joined: add members, \
         or declare a lower factor"
    )]
    TooFewMembers { wanted: u32, members: usize },
    #[error(
        "the ring has other datacenters, whose replication a concurrent statement would undo: create or change the keyspace \
         yourself (docs/databases/cassandra/keyspaces.md#with-other-datacenters)"
    )]
    SharedRing,
    #[error(
        "its factor can change only with NetworkTopologyStrategy and full replicas in this datacenter: declare its present \
         factor, or convert it (docs/databases/cassandra/keyspaces.md#existing-keyspaces)"
    )]
    Strategy,
    #[error("the members disagree on the schema, so it may exist already: it is tried again")]
    SchemaUnsettled,
}

/// The ring, as far as these decisions depend on it.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    datacenter: &'a str,
    members: usize,
    is_shared: bool,
    schema_agreed: bool,
    /// The keyspaces that have a counter table.
    with_counters: &'a BTreeSet<String>,
}

impl<'a> Place<'a> {
    pub(super) fn of(view: &'a View) -> Self {
        let mut up = view.nodes.iter().filter(|node| node.up == Some(true));
        Self {
            datacenter: &view.own,
            members: view.local().filter(|node| node.status == RingStatus::Normal).count(),
            is_shared: view.has_others(),
            schema_agreed: up.all(|node| node.schema == view.schema),
            with_counters: &view.with_counters,
        }
    }

    /// The same with a newer list of the keyspaces that have a counter table.
    pub(super) fn with_counters(self, with_counters: &'a BTreeSet<String>) -> Self {
        Self { with_counters, ..self }
    }

    fn admits(self, wanted: u32) -> Result<(), Obstacle> {
        if wanted == 0 {
            Err(Obstacle::NoReplicas)
        } else if self.is_shared {
            Err(Obstacle::SharedRing)
        } else if wanted as usize > self.members {
            Err(Obstacle::TooFewMembers { wanted, members: self.members })
        } else {
            Ok(())
        }
    }

    /// The statement that creates a missing keyspace.
    pub(super) fn creation(self, keyspace: &str, wanted: u32) -> Result<String, Obstacle> {
        check_name(keyspace)?;
        self.admits(wanted)?;
        if !self.schema_agreed {
            return Err(Obstacle::SchemaUnsettled);
        }
        let replication = format!("{{'class': 'NetworkTopologyStrategy', {}: {wanted}}}", literal(self.datacenter));
        Ok(format!("CREATE KEYSPACE IF NOT EXISTS {} WITH replication = {replication}", name(keyspace)))
    }

    /// The next step towards this factor. `None` if the keyspace has it.
    pub(super) fn step(self, keyspace: &Keyspace, wanted: u32) -> Result<Option<FactorStep>, Obstacle> {
        check_name(&keyspace.name)?;
        if Replication::of(keyspace).factor_in(self.datacenter) == Some(wanted) {
            return Ok(None);
        }
        self.admits(wanted)?;
        let Replication::PerDatacenter(factors) = Replication::of(keyspace) else { return Err(Obstacle::Strategy) };
        // A factor with transient replicas, such as `3/1`, is not a number.
        let present = keyspace.replication.get(self.datacenter).and_then(|factor| factor.parse::<u32>().ok());
        let Some(from @ 1..) = present else { return Err(Obstacle::Strategy) };
        if factors.len() > 1 {
            return Err(Obstacle::SharedRing);
        }
        let to = if wanted > from { from + 1 } else { from - 1 };
        let counters = to > from && self.with_counters.contains(&keyspace.name);
        Ok(Some(FactorStep { unit: keyspace.name.clone(), from, to, counters }))
    }
}

/// Refuses a keyspace that is not an application's.
pub(super) fn check_name(keyspace: &str) -> Result<(), Obstacle> {
    let is_word = keyspace.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    let lower = keyspace.to_ascii_lowercase();
    let is_reserved =
        OF_THE_SERVER.contains(&lower.as_str()) || replication::is_system(&lower) || lower.starts_with("pilotmesh_");
    if is_word && !is_reserved && (1..=LONGEST_NAME).contains(&keyspace.len()) { Ok(()) } else { Err(Obstacle::Name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place<'_> =
        Place { datacenter: "dc1", members: 5, is_shared: false, schema_agreed: true, with_counters: &BTreeSet::new() };

    fn keyspace(class: &str, factors: &[(&str, &str)]) -> Keyspace {
        let options = factors.iter().copied().chain([("class", class)]);
        Keyspace {
            name: "shop".to_owned(),
            replication: options.map(|(key, text)| (key.into(), text.into())).collect(),
        }
    }

    #[test]
    fn factor_moves_by_one_and_only_towards_a_factor_that_fits() {
        let shop = keyspace("NetworkTopologyStrategy", &[("dc1", "3")]);
        let next = |wanted| PLACE.step(&shop, wanted).map(|step| step.map(|step| step.to));
        assert_eq!([next(1), next(3), next(5)], [Ok(Some(2)), Ok(None), Ok(Some(4))]);
        assert_eq!(next(0), Err(Obstacle::NoReplicas));
        assert_eq!(next(6), Err(Obstacle::TooFewMembers { wanted: 6, members: 5 }));
    }

    #[test]
    fn only_a_raise_of_a_keyspace_with_counters_is_marked() {
        let shop = keyspace("NetworkTopologyStrategy", &[("dc1", "3")]);
        for (with_counters, wanted, expected) in [("shop", 4, true), ("shop", 2, false), ("other", 4, false)] {
            let names = BTreeSet::from([with_counters.to_owned()]);
            let step = PLACE.with_counters(&names).step(&shop, wanted);
            assert_eq!(step.map(|step| step.map(|step| step.counters)), Ok(Some(expected)));
        }
    }

    #[test]
    fn shared_ring_is_only_compared() {
        let shared = Place { is_shared: true, ..PLACE };
        let shop = keyspace("NetworkTopologyStrategy", &[("dc1", "3"), ("dc2", "2")]);
        assert_eq!(shared.step(&shop, 3), Ok(None));
        assert_eq!(shared.step(&shop, 2), Err(Obstacle::SharedRing));
        assert_eq!(PLACE.step(&shop, 2), Err(Obstacle::SharedRing));
        assert_eq!(shared.creation("shop", 3), Err(Obstacle::SharedRing));
    }

    #[test]
    fn other_strategies_and_transient_replicas_are_not_changed() {
        let simple = keyspace("SimpleStrategy", &[("replication_factor", "3")]);
        assert_eq!(PLACE.step(&simple, 3), Ok(None));
        assert_eq!(PLACE.step(&simple, 4), Err(Obstacle::Strategy));
        assert_eq!(PLACE.step(&keyspace("NetworkTopologyStrategy", &[("dc1", "3/1")]), 4), Err(Obstacle::Strategy));
    }

    #[test]
    fn reserved_and_malformed_names_are_refused() {
        for name in ["", "system_auth", "System", "pilotmesh_restore_1", "a.b", "!a", "a\"b"] {
            assert_eq!(PLACE.creation(name, 1), Err(Obstacle::Name), "{name}");
        }
    }
}
