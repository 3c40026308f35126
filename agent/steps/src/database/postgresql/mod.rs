//! The decisions of a PostgreSQL member's pilot. The driver and the simulator run the same [`voter::Voter`].

pub mod identity;
pub mod members;
pub mod observation;
pub mod peer;
pub mod slots;
pub mod upgrade;
pub mod voter;

pub use identity::Lineage;
