//! Types that only pilotmesh's own crates use. **Unstable:** any release may change these Rust items. Their JSON stays compatible.

pub mod hand_over;
pub mod health;
