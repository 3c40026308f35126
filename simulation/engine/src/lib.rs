//! The deterministic simulator and the model of Kubernetes: what runs millions of times, optimised also where it is tested.
//!
//! A package of its own, so that what is built around it (sandbox, stories, benchmarks) need not be.

/// Items that only pilotmesh's own tests use. **Unstable:** any release may change them.
pub mod internal {
    pub use crate::world::fault::volumes::{break_volume, coordinator, damage_data, measure_health, primary};
    pub use crate::world::load::{Resize, resizes, set_data_size, set_load, volume_capacity};
    pub use crate::world::moves::import::{ImportModel, SourceModel, follow_server, import, import_mut};
    pub use crate::world::moves::site::{change_site, follow_archive};
    pub use crate::world::rack_rollout::{by_rack, of_pools, of_ring, reports_no_work};

    /// The limit of the cluster's PodDisruptionBudget.
    pub fn max_unavailable(world: &crate::world::World) -> Option<u64> {
        world.kubernetes().max_unavailable()
    }

    /// Powers this node on again, and no other.
    pub fn power_on(world: &mut crate::world::World, ordinal: u32) {
        world.power_on(ordinal);
    }

    /// Gives every pilot this policy, also those that start later.
    pub fn set_policy(world: &mut crate::world::World, policy: policies::policy::Policy) {
        world.set_policy(policy);
    }

    /// This server leaves its replication group, as at a clean shutdown.
    pub fn leave_group(world: &mut crate::world::World, ordinal: u32) {
        world.leave_group_cleanly(ordinal);
    }
}
pub mod kubernetes;
pub mod world;
