//! The sections of a policy that schedule maintenance.

use super::recurrence::Recurrence;
use super::schedule::{Cron, Schedule, Zone};
use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use protocol::coverage::TableFacts;
use protocol::maintenance::{Tables, covers};
use std::collections::BTreeSet;
use std::time::Duration;

/// Bounds of [`Windows::duration`].
pub const WINDOWS_DURATION: Bounds<Duration> =
    Bounds { min: Duration::from_mins(1), default: Duration::from_hours(4), max: Duration::from_hours(7 * 24) };

section! {
    /// Maintenance windows, which limit when jobs and rolling restarts may start. Requested scaling, the growth of volumes and recovery from failures never wait for one. A rule waits only to change the size of a database that then moves data.
    Windows at "spec.windows" in (p => p.windows), with {}

    /// When a window opens. If empty, maintenance may start at any time.
    "schedule" schedule: Text[Option<Cron>],

    /// The time zone of `schedule`.
    "timeZone" time_zone: Text[Zone],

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

/// A week leaves three of the default ten days of `gc_grace_seconds` for the repair itself.
const WEEKLY_REPAIR: &str = "0 3 * * SAT";

/// Bounds of [`Repair::segment_mebibytes`].
pub const REPAIR_SEGMENT_MEBIBYTES: Bounds<u32> = Bounds { min: 1, default: 1_024, max: 1_048_576 };
/// Bounds of [`Repair::segment_timeout`].
pub const REPAIR_SEGMENT_TIMEOUT: Bounds<Duration> =
    Bounds { min: Duration::from_secs(10), default: Duration::from_mins(30), max: Duration::from_hours(12) };
/// Bounds of [`Repair::warn_at_percent`].
pub const REPAIR_WARN_AT_PERCENT: Bounds<u32> = Bounds { min: 10, default: 80, max: 100 };

section! {
    /// Scheduled repair of a Cassandra cluster. Other databases need none, and ignore this section.
    Repair at "spec.repair" in (p => p.repair), with { exclude: BTreeSet<String>, include_time_window_tables: bool }

    /// When a full repair starts. If empty, that is every Saturday at 03:00. With `never`, the pilots repair only on request and after a member has missed writes.
    "schedule" schedule: Text[Recurrence],

    /// The time zone of `schedule`.
    "timeZone" time_zone: Text[Zone],

    /// About how much of a keyspace's data one `nodetool repair` covers at most.
    ///
    /// Raising it needs fewer commands, but repeats more work after an interruption and streams more data for each difference.
    ///
    /// Source: validating this much takes 16s at Cassandra's default compaction throughput of 64 MiB/s.
    "segmentMebibytes" segment_mebibytes: Count = REPAIR_SEGMENT_MEBIBYTES,

    /// How long a segment may take. Then its repair is stopped, and retried in smaller segments with more time.
    ///
    /// Raising it lets a hung repair block the others for longer.
    ///
    /// Source: Reaper's default.
    "segmentTimeout" segment_timeout: Duration = REPAIR_SEGMENT_TIMEOUT,

    /// `RepairOverdue` is set when this much of a table's `gc_grace_seconds` has passed since its last successful repair started.
    ///
    /// Raising it leaves less time to react.
    ///
    /// Source: of the default ten days, a weekly repair gets one day to finish, and you get two to react.
    "warnAtPercent" warn_at_percent: Count = REPAIR_WARN_AT_PERCENT,
}

impl Repair {
    /// When repairs start.
    pub fn schedule(&self) -> Option<Schedule> {
        if self.schedule == Recurrence::Default {
            return Some(Cron::parse(WEEKLY_REPAIR).ok()?.in_zone(&self.time_zone));
        }
        self.schedule.written(&self.time_zone)
    }

    /// Whether `keyspace.table` is left out of scheduled repairs.
    pub fn leaves_out(&self, table: &str, facts: TableFacts) -> bool {
        self.leaves_out_kind(facts) || self.exclude.iter().any(|name| covers(Some(name), table))
    }

    /// The keyspaces and tables that scheduled repairs leave out in a cluster with these tables.
    pub fn excluded<'a>(&'a self, tables: &'a Tables) -> Vec<&'a str> {
        let by_kind = tables.iter().filter(|(_, facts)| self.leaves_out_kind(TableFacts::unpack(**facts)));
        self.exclude.iter().chain(by_kind.map(|(table, _)| table)).map(String::as_str).collect()
    }

    fn leaves_out_kind(&self, facts: TableFacts) -> bool {
        facts.time_window && !self.include_time_window_tables
    }
}

/// Bounds of [`Jobs::max_disk_percent`].
pub const JOBS_MAX_DISK_PERCENT: Bounds<u32> = Bounds { min: 10, default: 85, max: 100 };
/// Bounds of [`Jobs::max_queued_compactions`].
pub const JOBS_MAX_QUEUED_COMPACTIONS: Bounds<u32> = Bounds { min: 1, default: 20, max: 100_000 };

section! {
    /// When full repairs and SSTable upgrades pause to protect the members.
    Jobs at "spec.jobs" in (p => p.jobs), with {}

    /// They pause while any member's volume is fuller than this.
    ///
    /// Raising it risks a full disk, which stops Cassandra.
    ///
    /// Source: a margin for streamed and rewritten SSTables. Lower it if a single SSTable is larger than the rest of the volume.
    "maxDiskPercent" max_disk_percent: Count = JOBS_MAX_DISK_PERCENT,

    /// They pause while any member has more tasks than this pending in `CompactionExecutor` (`nodetool tpstats`).
    ///
    /// Raising it lets a repair add SSTables to a member that is already behind, which slows its reads.
    ///
    /// Source: Reaper waits above 20 pending compactions.
    "maxQueuedCompactions" max_queued_compactions: Count = JOBS_MAX_QUEUED_COMPACTIONS,
}
