//! A cluster that was adopted as several StatefulSets. Each is a pool, and its replica count is the pool's desired size.

use super::{ObservedState, PoolSize, SetFacts, spares};
use protocol::request::{POOLS, REMOVE_POOL};

impl SetFacts {
    /// The adopted StatefulSets that this one lists as the other pools of its cluster.
    pub fn adopted_pools(&self) -> impl Iterator<Item = &str> {
        let listed = self.requests.get(POOLS).map_or("", String::as_str);
        listed.split(',').map(str::trim).filter(|name| !name.is_empty())
    }
}

impl ObservedState {
    /// Whether the cluster was adopted as several StatefulSets.
    pub fn has_adopted_pools(&self) -> bool {
        self.set.requests.contains_key(POOLS)
    }

    /// Stopping the cluster leaves every pool without replicas, so zero is no request to remove its members. Only an annotation is.
    pub(super) fn size_adopted_pools(&mut self) {
        if !self.has_adopted_pools() {
            return;
        }
        let Some(record) = self.record.as_ref().map(|facts| &facts.record) else { return };
        for (name, set) in &self.racks.sets {
            let Some(pool) = self.racks.pools.get_mut(name) else { continue };
            if set.requests.get(REMOVE_POOL).is_some_and(|value| value == "true") {
                pool.size = PoolSize::Fixed(0);
            } else if set.wanted() == 0 {
                let occupied = set.including(record.members.keys().chain(record.given_up.keys()));
                pool.size = PoolSize::Fixed(spares::without_spares(&record.spares, set, occupied));
            }
        }
    }
}
