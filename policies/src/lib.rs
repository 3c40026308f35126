//! What pilots may do, and what a coordinator decides: pure functions of facts and time.
//!
//! This crate reads no clock, draws no random number, opens no file and no socket. What it may not name, it cannot do.

pub mod absence;
pub mod decide;
pub mod digests;
pub mod document;
pub mod drift;
pub mod election;
pub mod fault;
pub mod fence;
pub mod file;
pub mod job;
mod join;
mod leave;
mod marks;
mod peers;
pub mod pilots;
pub mod plan;
pub mod policy;
#[path = "assess/racks.rs"]
pub mod racks;
pub mod reference;
pub mod replace;
#[path = "operation/restart/mod.rs"]
mod restart;
pub mod setting;
pub mod sidecar;
#[path = "assess/size.rs"]
mod size;
mod stranger;
pub mod upgrade;
pub mod version;
pub mod world;

pub use peers::{line_of, phase_word};
