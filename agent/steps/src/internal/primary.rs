//! The primary and its recent failovers and hand-overs, as one pilot has seen them.

use crate::pilot::Pilot;

pub use crate::pilot::primary::status::{ChangeCause, FailedHandOver, PrimaryChange, PrimaryStatus};

/// What this pilot has seen of the primary role. `None` for a database without a primary.
pub fn status(pilot: &Pilot) -> Option<PrimaryStatus> {
    pilot.primary_status().cloned()
}
