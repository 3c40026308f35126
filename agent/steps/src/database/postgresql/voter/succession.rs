//! What the members tell each other and the coordinator, so that clients notice little of an election.

use super::Voter;
use crate::database::postgresql::identity::identity;
use crate::database::postgresql::observation::{Observation, Succession};
use election::VoterId;
use protocol::admin::AdminReport;
use std::time::Duration;

/// How long a standby stays in the read Service without a primary. It is half of the lag that would take it out.
const READS_WITHOUT_PRIMARY: Duration = Duration::from_secs(5);

impl Voter {
    /// Whether the primary is about to stop for this member.
    pub fn is_announced_successor(&self) -> bool {
        self.follows() && self.leader().is_some_and(|leader| leader.successor == Some(self.id()))
    }

    /// On a primary that hands over, how far its successor is.
    pub fn stage_of_successor(&self) -> Option<Succession> {
        Some(self.heard.fresh(self.now, self.pilot.successor()?)?.succession)
    }

    pub(super) fn succession(&self) -> Succession {
        self.observation().map_or(Succession::None, |seen| seen.succession)
    }

    /// The successor, once the primary's checkpoint is done. That may take longer than a login can wait.
    pub(super) fn announced_successor(&self) -> Option<VoterId> {
        if self.succession() != Succession::Announced {
            return None;
        }
        self.pilot.successor()
    }

    pub(super) fn note_reads(&mut self) {
        if self.serves_reads() {
            self.served_reads = Some(self.now);
        }
    }

    fn serves_reads(&self) -> bool {
        self.lag().is_some_and(|lag| lag.caught_up)
    }

    pub(super) fn report_succession(&self, seen: &Observation, report: &mut AdminReport) {
        if seen.succession.holds_logins() {
            report.next_primary = Some(identity(self.id()));
        }
        let has_primary = self.serves() && self.server.is_streaming() && self.commits() && self.lag().is_some();
        let is_recent = self.served_reads.is_some_and(|at| self.now.since(at) <= READS_WITHOUT_PRIMARY);
        report.keeps_readers = seen.keeps_clients && is_recent && !has_primary && !self.serves_reads();
    }
}
