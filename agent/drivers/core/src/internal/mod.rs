//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

mod health;

pub use health::HealthDriver;
