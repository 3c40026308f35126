//! Gives a keyspace that a restore creates its declared replication factor. Pure.
//!
//! A later raise would leave replicas empty just as the clients start again, and could reset counters.

use super::cql;
use super::datacenters::map_literal;
use driver_core::backup::format::Schema;
use std::collections::BTreeMap;

/// What the driver knows before a restore is planned.
#[derive(Default)]
pub(crate) struct DeclaredFactors {
    /// By keyspace.
    pub(crate) factors: BTreeMap<String, u32>,
}

impl DeclaredFactors {
    /// Changes the saved keyspaces that are not among the `surviving`, and returns their new factors.
    pub(super) fn apply(
        &self,
        saved: &mut Schema,
        surviving: &Schema,
        datacenter: &str,
        members: usize,
    ) -> BTreeMap<String, u32> {
        let mut changed = BTreeMap::new();
        for (name, &wanted) in &self.factors {
            let fits = (1..=members).contains(&(wanted as usize));
            let Some(replication) = saved.replication.get_mut(name) else { continue };
            // The pilots change only a plain factor of this one datacenter. The other option is the class.
            let present = replication.get(datacenter).and_then(|factor| factor.parse::<u32>().ok());
            let differs = replication.len() == 2 && present.is_some_and(|present| present != wanted);
            if !fits || !differs || surviving.replication.contains_key(name) {
                continue;
            }
            replication.insert(datacenter.to_owned(), wanted.to_string());
            for object in saved.objects.iter_mut().filter(|it| it.kind == "keyspace" && it.keyspace == *name) {
                let create = object.cql.trim_end().trim_end_matches(';');
                object.cql = cql::with_options(create, &[("replication", Some(map_literal(replication)))]);
            }
            changed.insert(name.clone(), wanted);
        }
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shop(option: &str) -> Schema {
        let replication = [("class", "Strategy"), (option, "1")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        Schema { replication: BTreeMap::from([("shop".to_owned(), replication.into())]), ..Schema::default() }
    }

    /// The factor with which three members restore `shop`, which had one replica.
    fn restored(option: &str, wanted: u32, surviving: &Schema) -> String {
        let mut saved = shop(option);
        let declared = DeclaredFactors { factors: BTreeMap::from([("shop".to_owned(), wanted)]) };
        declared.apply(&mut saved, surviving, "dc1", 3);
        saved.replication["shop"][option].clone()
    }

    #[test]
    fn only_a_new_keyspace_gets_a_factor_that_all_members_can_stage() {
        let none = Schema::default();
        assert_eq!(restored("dc1", 3, &none), "3");
        assert_eq!(restored("dc1", 4, &none), "1");
        assert_eq!(restored("dc1", 0, &none), "1");
        assert_eq!(restored("dc1", 3, &shop("dc1")), "1");
        assert_eq!(restored("replication_factor", 3, &none), "1");
    }
}
