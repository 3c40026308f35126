//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

pub use super::zone::{Zones, placement};
