//! The daily backup and the weekly drill of a policy that names no schedule.

use super::Backups;
use super::schedule::is_ahead;
use crate::database::BackupBy;
use crate::plan::{Decision, Plan};
use crate::policy::recurrence::Recurrence;
use crate::policy::schedule::{Cron, Schedule};
use crate::world::ObservedState;
use protocol::backup::Action;
use protocol::backup::defaults::BackupDefaults;
use protocol::id::PilotName;

const DAILY: &str = "0 2 * * *";
/// After that day's backup.
const WEEKLY: &str = "0 4 * * SUN";
/// A drill holds the backup's files, and the log that it replays on them.
const ROOM_PER_BACKUP_BYTE: u64 = 2;
/// The default drill leaves this part of the volume free: one in ten.
const FREE_PART: u64 = 10;

/// A schedule in effect.
pub(super) struct Timetable {
    pub(super) schedule: Schedule,
    /// Its times up to this one do not count.
    pub(super) since: u64,
    pub(super) is_default: bool,
}

impl Timetable {
    /// The first time after a run at `last`.
    pub(super) fn next_after(&self, last: u64) -> Option<u64> {
        self.schedule.next_after(last.max(self.since))
    }

    /// Whether that time has come.
    pub(super) fn is_due(&self, last: u64, now: u64) -> bool {
        self.next_after(last).is_some_and(|next| next <= now || is_ahead(last, now))
    }
}

/// When backups start.
pub(super) fn for_backups(world: &ObservedState, defaults: &BackupDefaults) -> Option<Timetable> {
    resolve(world, defaults, &world.policy.backup.schedule, DAILY)
}

/// When drills start.
pub(super) fn for_drills(world: &ObservedState, defaults: &BackupDefaults) -> Option<Timetable> {
    resolve(world, defaults, &world.policy.backup.drill_schedule, WEEKLY)
}

fn resolve(world: &ObservedState, defaults: &BackupDefaults, setting: &Recurrence, default: &str) -> Option<Timetable> {
    let zone = &world.policy.backup.time_zone;
    match setting {
        Recurrence::At(cron) => Some(Timetable { schedule: cron.in_zone(zone), since: 0, is_default: false }),
        // A coordinator of 0.4.0 would count a daily backup towards `keep`, and delete a user's for it.
        Recurrence::Default if world.pilots_have_one_version() => {
            let schedule = Cron::parse(default).ok()?.in_zone(zone);
            Some(Timetable { schedule, since: defaults.since?, is_default: true })
        }
        Recurrence::Default | Recurrence::Never => None,
    }
}

/// Records from when the default schedules count, so that an upgrade of the pilots starts no backup in the middle of the day.
pub(super) fn begin(backups: &Backups<'_>, plan: Plan) -> Decision {
    let world = backups.cx.world;
    let settings = [&world.policy.backup.schedule, &world.policy.backup.drill_schedule];
    let has_begun = backups.defaults.since.is_some_and(|since| !is_ahead(since, backups.now));
    if has_begun || !settings.contains(&&Recurrence::Default) || !world.pilots_have_one_version() {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.defaults.since = Some(backups.now);
    let fact = "backups are daily and drills weekly from now on, unless the policy has other schedules".to_owned();
    backups.write(plan, next, Action::Create, fact)
}

/// Whether a drill of the newest backup is known to fit on this member's volume. The user has not planned space for it.
pub(super) fn has_room(backups: &Backups<'_>, member: &PilotName) -> bool {
    let world = backups.cx.world;
    let Some(newest) = backups.state.complete.last() else { return false };
    let Some(disk) = world.live_report(member).and_then(|report| report.database.disk) else { return false };
    // These databases are spread over their members, and a drill checks one part at a time.
    let is_spread = world.traits.backup == BackupBy::EveryMember || world.traits.has_roles;
    let staged = if is_spread { newest.bytes.min(disk.used) } else { newest.bytes };
    let needed = staged.saturating_mul(ROOM_PER_BACKUP_BYTE).saturating_add(disk.total / FREE_PART);
    disk.total.saturating_sub(disk.used) >= needed
}
