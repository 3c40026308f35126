//! Pools. A pool is a StatefulSet with roles and a desired size of its own. A Cassandra rack is a pool with a zone.

use super::{Drift, SetFacts};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// What the cluster resource says about one pool.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pool {
    /// The zone that its pods run in, if it is bound to one.
    pub zone: Option<String>,
    /// The roles of its members, in the database's own terms. Empty if all members are alike.
    pub roles: BTreeSet<String>,
    /// How many members it should have.
    pub size: PoolSize,
    /// The size of its PVCs in bytes, if it has its own.
    pub storage: Option<u64>,
}

/// The desired size of a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PoolSize {
    /// An even share of the cluster's members, after the pools with a fixed size have theirs. Racks are sized this way.
    #[default]
    Share,
    /// This many members.
    Fixed(u32),
}

/// A Cassandra rack and its zone.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct Rack {
    /// The rack's name in Cassandra: 1 to 20 lower-case letters, digits and dashes, starting with a letter. A new name means a new rack.
    #[schemars(length(min = 1, max = 20), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// The rack's pods run on nodes with this `topology.kubernetes.io/zone` label.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z0-9]([-_.A-Za-z0-9]*[A-Za-z0-9])?$"))]
    pub zone: String,
}

/// The pools of a cluster. Empty if it has one StatefulSet and its resource lists no pools.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PoolFacts {
    /// The StatefulSets of the pools that the resource lists, in its order and including the first. Empty if refused.
    pub named: Vec<String>,
    /// What the resource says about them, by StatefulSet. A missing entry means [`Pool::default`].
    pub pools: BTreeMap<String, Pool>,
    /// Why the listed pools are refused.
    pub refused: Option<String>,
    /// The StatefulSets that exist besides the first, by name.
    pub sets: BTreeMap<String, SetFacts>,
    /// Those that are missing or have drifted, by name.
    pub drift: BTreeMap<String, Drift>,
}

impl PoolFacts {
    /// Whether the cluster has pools. Only the cluster resource sets their sizes then.
    pub fn are_in_use(&self) -> bool {
        !self.named.is_empty() || !self.sets.is_empty() || self.refused.is_some()
    }

    /// The desired size of this StatefulSet in a cluster of `members`. It is 0 if the resource does not list it.
    pub fn desired_size(&self, set: &str, members: u32) -> u32 {
        if !self.named.iter().any(|named| named == set) {
            return 0;
        }
        match self.size_of(set) {
            PoolSize::Fixed(size) => size,
            PoolSize::Share => {
                let place = self.sharing().take_while(|named| *named != set).count();
                share(members.saturating_sub(self.fixed_members()), self.sharing().count(), place)
            }
        }
    }

    /// The size of the cluster, if every pool has a fixed size.
    pub fn fixed_total(&self) -> Option<u32> {
        (!self.named.is_empty() && self.sharing().next().is_none()).then(|| self.fixed_members())
    }

    /// The members of all pools that have a fixed size.
    pub(crate) fn fixed_members(&self) -> u32 {
        let fixed = self.named.iter().map(|set| match self.size_of(set) {
            PoolSize::Fixed(size) => size,
            PoolSize::Share => 0,
        });
        fixed.fold(0, u32::saturating_add)
    }

    /// The StatefulSets that share the other members.
    pub(crate) fn sharing(&self) -> impl Iterator<Item = &String> {
        self.named.iter().filter(|set| self.size_of(set) == PoolSize::Share)
    }

    pub(crate) fn size_of(&self, set: &str) -> PoolSize {
        self.pools.get(set).map_or(PoolSize::Share, |pool| pool.size)
    }
}

/// The key of [`super::DocumentFacts::pools`] that is true if the server spreads the copies of a shard over the pools' zones.
pub const ZONE_AWARENESS: &str = "zoneAwareness";

impl super::ObservedState {
    /// Whether the cluster resource turns on zone awareness.
    pub(crate) fn balances_zones(&self) -> bool {
        self.document.as_ref().is_some_and(|document| document.pools[ZONE_AWARENESS] == true)
    }
}

/// How many of so many members the rack at this place has, counted from 0. What does not divide goes to the first ones.
pub fn share(members: u32, racks: usize, place: usize) -> u32 {
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    members.saturating_sub(count(place)).div_ceil(count(racks).max(1))
}
