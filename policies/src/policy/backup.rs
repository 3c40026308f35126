//! The `backup` section of a policy.

use super::recurrence::Recurrence;
use super::schedule::{Cron, Schedule, Zone};
use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use super::text::Bandwidth;
use protocol::backup::retention::Tier;
use std::time::Duration;

/// Bounds of [`Backup::keep`].
pub const BACKUP_KEEP: Bounds<u32> = Bounds { min: 1, default: 7, max: 1_000 };
/// Bounds of [`Backup::deadline`].
pub const BACKUP_DEADLINE: Bounds<Duration> =
    Bounds { min: Duration::from_mins(1), default: Duration::from_hours(12), max: Duration::from_hours(7 * 24) };
const KEEP_WEEKLY: Bounds<u32> = Bounds { min: 0, default: 0, max: 260 };
const KEEP_MONTHLY: Bounds<u32> = Bounds { min: 0, default: 0, max: 240 };
const KEEP_YEARLY: Bounds<u32> = Bounds { min: 0, default: 0, max: 100 };

section! {
    /// When backups are taken and verified, and how long they are kept.
    Backup at "spec.backup" in (p => p.backup), with { drill_queries: Vec<String>, exclude: Vec<String> }

    /// When a backup starts. If empty, that is daily at 02:00, and those backups cause the deletion of none that you
    /// took. With `never`, backups run only on request.
    "schedule" schedule: Text[Recurrence],

    /// When the newest backup is read back and verified. If empty, verification runs only on request.
    "verifySchedule" verify_schedule: Text[Option<Cron>],

    /// The time zone of this section's schedules, weeks, months and years.
    "timeZone" time_zone: Text[Zone],

    /// Backups younger than this are kept even if there are more than `keep`.
    "keepFor" keep_for: Text[Option<Duration>],

    /// The limit on each member's transfer rate. If empty, there is none.
    "bandwidth" bandwidth: Text[Option<Bandwidth>],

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

    /// For how many weeks the first backup of each is kept, without the log after it. 0 adds no more, and deletes none.
    ///
    /// Raising it uses more storage.
    ///
    /// Source: off, because the need depends on your audit rules. The limit of five years keeps the cluster state small.
    "keepWeekly" keep_weekly: Count = KEEP_WEEKLY,

    /// For how many months the first backup of each is kept, without the log after it. 0 adds no more, and deletes none.
    ///
    /// Raising it uses more storage.
    ///
    /// Source: off, because the need depends on your audit rules. The limit of 20 years keeps the cluster state small.
    "keepMonthly" keep_monthly: Count = KEEP_MONTHLY,

    /// For how many years the first backup of each is kept, without the log after it. 0 adds no more, and deletes none.
    ///
    /// Raising it uses more storage.
    ///
    /// Source: off, because the need depends on your audit rules. The limit of 100 years keeps the cluster state small.
    "keepYearly" keep_yearly: Count = KEEP_YEARLY,

    /// When one member rehearses the restore of the newest backup. If empty, that is on Sundays at 04:00, provided that its
    /// volume has room. With `never`, drills run only on request.
    "drillSchedule" drill_schedule: Text[Recurrence],

    /// How long the data that a restore, recovery or join has moved aside stays on a volume. It is removed only while all
    /// members serve and a newer backup exists. If empty, it stays until you run `pilot old-data remove`. The data of a
    /// member that was decommissioned in good order is always removed once its volume's new member serves.
    "keepOldDataFor" keep_old_data_for: Text[Option<Duration>],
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

    /// When drills start, if the policy names the times.
    pub fn drill_schedule(&self) -> Option<Schedule> {
        self.drill_schedule.written(&self.time_zone)
    }

    /// Each tier, with the number of its periods to keep.
    pub(crate) fn tiers(&self) -> impl Iterator<Item = (Tier, u32)> + use<> {
        let weekly = (Tier::Weekly, self.keep_weekly);
        let monthly = (Tier::Monthly, self.keep_monthly);
        let yearly = (Tier::Yearly, self.keep_yearly);
        [weekly, monthly, yearly].into_iter()
    }
}
