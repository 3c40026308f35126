//! The sections of a policy that schedule maintenance.

use super::schedule::{Cron, Schedule, Zone};
use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use std::time::Duration;

/// Bounds of [`Windows::duration`].
pub const WINDOWS_DURATION: Bounds<Duration> =
    Bounds { min: Duration::from_mins(1), default: Duration::from_hours(4), max: Duration::from_hours(7 * 24) };

section! {
    /// Maintenance windows, which limit when jobs and rolling restarts may start. Scaling and recovery from failures never wait for one.
    Windows at "spec.windows" in (p => p.windows), with {}
    text {
        /// When a window opens. If empty, maintenance may start at any time.
        "schedule" schedule: Option<Cron>,

        /// The time zone of `schedule`.
        "timeZone" time_zone: Zone,
    }

    /// How long each window stays open. A member's restart or a piece of a job that is running when it closes is finished.
    ///
    /// Raising it lets maintenance finish in fewer windows.
    ///
    /// Source: the quiet part of a night. The windows must add up to enough time for a repair within `gc_grace_seconds`.
    "duration" duration: Duration = WINDOWS_DURATION,
}

impl Windows {
    /// When windows open.
    pub fn schedule(&self) -> Option<Schedule> {
        Some(self.schedule.as_ref()?.in_zone(&self.time_zone))
    }
}
