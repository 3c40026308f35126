//! When a coordinator with nothing to do reads the cluster again.
//!
//! It polls, unless the cluster is healthy and watches report the users' changes. Then a slow resync remains, for stalled watches and
//! for the objects that are not watched.

use super::leadership::{LOOK_EVERY, LOOK_OFTEN, Leadership};
use crate::pilot::Pilot;
use protocol::database::DatabasePhase;
use protocol::id::Voter;
use protocol::time::Timestamp;
use std::time::Duration;

const RESYNC_EVERY: Duration = Duration::from_secs(90);
/// How many polls in a row must find nothing. Some writes, such as status updates, are put off for a few seconds.
const QUIET_POLLS: u32 = 2;

/// What decides between polling and the slow resync.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Resync {
    is_watching: bool,
    quiet_polls: u32,
    /// The wall-clock minute of the last pass.
    minute: Option<u64>,
}

impl Pilot {
    /// Tells a coordinator that a watched object may have changed, and whether its watches are established. It reacts with the
    /// next event.
    pub fn notice_change(&mut self, is_watching: bool) {
        if let Some(leading) = &mut self.leadership {
            (leading.poked, leading.resync.is_watching) = (true, is_watching);
        }
    }

    /// Whether a pass is due although nothing has asked for one.
    pub(super) fn is_resync_due(&self, now: Timestamp, leading: &Leadership) -> bool {
        let (waited, policy) = (now.since(leading.looked_at), &self.setup.rules.policy);
        if leading.hurry || leading.routing.is_in_doubt() || leading.rules.is_due(now) {
            return waited >= LOOK_OFTEN;
        }
        // Rules and a cluster resource's status depend on values whose changes start no pass.
        let needs_polls = policy.has_rules() || self.setup.document.is_some();
        if !leading.resync.is_watching || leading.resync.quiet_polls < QUIET_POLLS || needs_polls {
            return waited >= LOOK_EVERY;
        }
        let schedules = || {
            [
                policy.backup.schedule(),
                policy.backup.verify_schedule(),
                policy.backup.drill_schedule(),
                policy.repair.schedule.written(&policy.repair.time_zone),
                policy.windows.schedule(),
            ]
        };
        let is_new_minute = leading.resync.minute != self.clock.unix.map(|unix| unix / 60);
        waited >= RESYNC_EVERY || (is_new_minute && schedules().iter().any(Option::is_some))
    }

    /// Notes the start of a pass.
    pub(super) fn count_pass(&mut self) {
        let serves = |voter: &Voter| {
            let phase = self.view.live_report(&voter.name).map(|report| report.database.phase);
            phase.or_else(|| (voter.name == *self.own()).then(|| self.phase())) == Some(DatabasePhase::Serving)
        };
        let is_healthy = self.durable.roster.iter().all(serves);
        let Some(leading) = &mut self.leadership else { return };
        let has_work = leading.job.is_some() || leading.backups.as_ref().is_some_and(|backups| backups.task.is_some());
        let awaits_backup = leading.protection.as_ref().is_some_and(|report| report.backup_due);
        let is_quiet = is_healthy && !has_work && !awaits_backup && !leading.poked && !leading.hurry;
        leading.resync.quiet_polls = if is_quiet { leading.resync.quiet_polls.saturating_add(1) } else { 0 };
        leading.resync.minute = self.clock.unix.map(|unix| unix / 60);
    }
}
