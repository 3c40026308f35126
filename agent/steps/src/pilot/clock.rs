//! The times that a pilot was given, and what it does after a stall.

use super::Pilot;
use protocol::time::Timestamp;
use std::time::Duration;

/// A longer gap between two events means that the process was suspended or stalled.
const SLEPT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Default)]
pub(super) struct Clock {
    /// The time of the first event.
    pub(super) started: Option<Timestamp>,
    pub(super) last_event: Option<Timestamp>,
    /// The wall clock in Unix seconds.
    pub(super) unix: Option<u64>,
}

impl Pilot {
    /// Records the time of an event. After a stall, the pilot steps down and distrusts what it knew about its peers.
    pub(super) fn mind_the_gap(&mut self, now: Timestamp) {
        self.clock.started.get_or_insert(now);
        if let Some(last) = self.clock.last_event
            && now.since(last) > SLEPT
        {
            self.step_down(now, "the pilot process was suspended or stalled");
            self.view.woken = true;
            self.election.woke(now);
            self.mesh.forget_who_spoke();
            self.ask_whose_the_name_is(now);
            // The database may have been suspended too.
            self.member.mute.leave_out(now.since(last));
            self.health.volume.interrupt(now);
            self.health.commits.interrupt();
        }
        self.clock.last_event = Some(now);
    }
}
