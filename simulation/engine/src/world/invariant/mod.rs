//! The invariant checkers. They see the true time and all state, which no pilot does.

pub(super) mod absence;
pub(super) mod bounds;
pub(super) mod liveness;
pub(super) mod members;
pub mod oracle;
pub mod rule;
pub(super) mod told;
pub(super) mod written;
