//! Types that only pilotmesh's own crates use. **Unstable:** any release may change these Rust items. Their JSON stays compatible.

pub mod command;
pub mod hand_over;
pub mod health;
pub mod job;
pub mod operation;
pub mod spares;
pub mod start_gate;
