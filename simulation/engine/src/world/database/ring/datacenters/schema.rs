//! One node's schema. The latest write of each entry wins, and a dropped claim leaves a tombstone.

use crate::world::database::REPLICATION;
use protocol::datacenter::{Claim, ClaimId};
use std::collections::BTreeMap;

/// The value of a claim that exists.
pub(super) const CREATED: u32 = 1;
/// The value of a claim's tombstone.
pub(super) const DROPPED: u32 = 0;

/// An entry of the schema. Each names a datacenter.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// Its claim on the topology lock.
    Claim(ClaimId, String),
    /// Its replication factor in the only user keyspace.
    UserReplicas(String),
    /// Its replication factor in the system keyspaces.
    SystemReplicas(String),
}

#[derive(Debug, Clone, Copy)]
struct Cell {
    /// The number of the write, which is unique in the ring.
    written: u64,
    value: u32,
}

/// A whole schema, or one change of it.
#[derive(Debug, Clone, Default)]
pub(super) struct Schema {
    cells: BTreeMap<Key, Cell>,
    version: String,
}

impl Schema {
    /// A change, to be merged into a schema.
    pub(super) fn change(key: Key, written: u64, value: u32) -> Self {
        let mut change = Self { cells: BTreeMap::from([(key, Cell { written, value })]), version: String::new() };
        change.update_version();
        change
    }

    /// Stands for the content without tombstones, so dropping a claim brings the earlier version back.
    pub(super) fn version(&self) -> &str {
        &self.version
    }

    pub(super) fn merge(&mut self, other: &Self) {
        let mut changed = false;
        for (key, cell) in &other.cells {
            if self.cells.get(key).is_none_or(|own| own.written < cell.written) {
                self.cells.insert(key.clone(), *cell);
                changed = true;
            }
        }
        if changed {
            self.update_version();
        }
    }

    fn update_version(&mut self) {
        let mut writes = Vec::new();
        for (key, cell) in &self.cells {
            if cell.value != DROPPED || !matches!(key, Key::Claim(..)) {
                writes.push(cell.written.to_string());
            }
        }
        self.version = writes.join("-");
    }

    /// The claims that exist, in order of ID.
    pub(super) fn claims(&self) -> Vec<Claim> {
        let mut claims = Vec::new();
        for (key, cell) in &self.cells {
            if let Key::Claim(id, datacenter) = key
                && cell.value == CREATED
            {
                claims.push(Claim::new(id.clone(), datacenter.as_str()));
            }
        }
        claims
    }

    pub(super) fn user_replicas(&self, datacenter: &str) -> u32 {
        self.factor(&Key::UserReplicas(datacenter.to_owned()))
    }

    pub(super) fn system_replicas(&self, datacenter: &str) -> u32 {
        self.factor(&Key::SystemReplicas(datacenter.to_owned()))
    }

    fn factor(&self, key: &Key) -> u32 {
        self.cells.get(key).map_or(REPLICATION, |cell| cell.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_claim_restores_the_version_and_a_late_push_does_not_revive_it() {
        let key = Key::Claim(ClaimId::new("dc1", 1), "dc1".to_owned());
        let creation = Schema::change(key.clone(), 1, CREATED);
        let mut schema = Schema::default();
        schema.merge(&creation);
        assert_eq!(schema.claims().len(), 1);
        assert_ne!(schema.version(), Schema::default().version());
        schema.merge(&Schema::change(key, 2, DROPPED));
        schema.merge(&creation);
        assert!(schema.claims().is_empty());
        assert_eq!(schema.version(), Schema::default().version());
    }
}
