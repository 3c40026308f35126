//! The `backup` section of a policy.

use super::protection::{DRILL_SCHEDULE, KEEP_MONTHLY, KEEP_OLD_DATA_FOR, KEEP_WEEKLY, KEEP_YEARLY};
use super::recurrence::Recurrence;
use super::schedule::{Cron, Schedule, Zone};
use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use super::text::Bandwidth;
use std::time::Duration;

/// Bounds of [`Backup::keep`].
pub const BACKUP_KEEP: Bounds<u32> = Bounds { min: 1, default: 7, max: 1_000 };
/// Bounds of [`Backup::deadline`].
pub const BACKUP_DEADLINE: Bounds<Duration> =
    Bounds { min: Duration::from_mins(1), default: Duration::from_hours(12), max: Duration::from_hours(7 * 24) };

section! {
    /// When backups are taken and verified, and how long they are kept.
    Backup at "spec.backup" in (p => p.backup), with {}
    and [KEEP_WEEKLY, KEEP_MONTHLY, KEEP_YEARLY, DRILL_SCHEDULE, KEEP_OLD_DATA_FOR]
    text {
        /// When a backup starts. If empty, that is daily at 02:00, and those backups cause the deletion of none that you
        /// took. With `never`, backups run only on request.
        "schedule" schedule: Recurrence,

        /// When the newest backup is read back and verified. If empty, verification runs only on request.
        "verifySchedule" verify_schedule: Option<Cron>,

        /// The time zone of this section's schedules, weeks, months and years.
        "timeZone" time_zone: Zone,

        /// Backups younger than this are kept even if there are more than `keep`.
        "keepFor" keep_for: Option<Duration>,

        /// The limit on each member's transfer rate. If empty, there is none.
        "bandwidth" bandwidth: Option<Bandwidth>,
    }

    /// How many complete backups are kept.
    ///
    /// Raising it uses more storage.
    ///
    /// Source: one week of daily backups.
    "keep" keep: Count = BACKUP_KEEP,

    /// How long a backup may take before it fails.
    ///
    /// Raising it lets a stuck backup hold its snapshots for longer.
    ///
    /// Source: half the interval of a daily schedule, so that a stuck backup never delays the next.
    "deadline" deadline: Duration = BACKUP_DEADLINE,
}

impl Backup {
    /// When backups start, if the policy names the times.
    pub fn schedule(&self) -> Option<Schedule> {
        self.schedule.written(&self.time_zone)
    }

    /// When verifications start.
    pub fn verify_schedule(&self) -> Option<Schedule> {
        Some(self.verify_schedule.as_ref()?.in_zone(&self.time_zone))
    }
}
