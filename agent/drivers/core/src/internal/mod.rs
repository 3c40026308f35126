//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

mod health;
mod reading;

pub use health::HealthDriver;
pub use reading::VolumeReading;
