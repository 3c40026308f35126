//! Fault injection: random schedules, enumerated plans, planted bugs, and what each fault does to the simulated cluster.

pub(super) mod acts;
pub mod front;
pub(super) mod nodes;
pub mod plan;
pub mod planted;
pub mod schedule;
pub(super) mod strays;
pub(super) mod volumes;
