//! The time source of the adapters.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// What time it is.
pub trait Clock: Send + Sync {
    /// Time since the machine started, time asleep included. Nothing can set it back.
    fn boot(&self) -> Duration;

    /// The wall clock, for people and as a lower bound of a new life's number: never for a decision.
    fn wall(&self) -> SystemTime;
}

/// A clock that all tasks of a pilot read.
pub type SharedClock = Arc<dyn Clock>;

/// The wall clock in Unix seconds.
pub(crate) fn unix_now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
