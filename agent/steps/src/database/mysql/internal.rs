//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

pub use super::marks::{Mark, Marks, count_without_marks};
pub use super::stalled_link::set_stalled_link;
pub use super::step_down::{can_step_down, course};
