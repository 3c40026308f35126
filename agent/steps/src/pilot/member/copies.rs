//! A member on a [restored copy](policies::assess::copies) of its volume, which must never act under the original's cluster ID.

use crate::pilot::Pilot;
use crate::pilot::pause::Chore;
use policies::assess::copies::{Namespaces, Obstacle, judge};
use protocol::backup::Assignment;
use protocol::id::{ClusterId, PilotName};
use protocol::record::copies::stem;
use protocol::time::Timestamp;

impl Pilot {
    /// Whether the cluster may be approved as a copy. `None` if it is not known to be one.
    pub fn judge_copies(&self, now: Timestamp, namespaces: Namespaces<'_>) -> Option<Result<(), Obstacle>> {
        let record = self.last_read_state().filter(|_| self.is_held())?;
        let own = self.report(now);
        let report_of = |name: &PilotName| if name == self.own() { Some(&own) } else { self.view.live_report(name) };
        judge(record, self.setup.traits, namespaces, report_of)
    }

    /// Gives the volume the ID of the approved copy. It must precede any start.
    pub(super) fn take_copys_id(&mut self, now: Timestamp) {
        let (Some(own), Some(record)) = (&self.durable.cluster, self.last_read_state()) else { return };
        if *own == record.cluster || !self.local.pauses.over(Chore::Memory, now) {
            return;
        }
        if record.accepted_copies.earlier_ids.contains(own) {
            self.durable.cluster = Some(record.cluster.clone());
            self.keep_then(Vec::new());
        }
    }

    /// The cluster's ID, if the approval lets the copy on this PVC vote.
    pub fn accepted_copy(&self) -> Option<&ClusterId> {
        let record = self.last_read_state().filter(|_| self.is_held())?;
        let is_accepted = record.accepted_copies.voting_claims.contains(self.confirmed_claim()?);
        is_accepted.then_some(&record.cluster)
    }

    /// Whether peers run as an approved copy that this pilot has yet to read about.
    pub(super) fn has_missed_approval(&self) -> bool {
        let Some(own) = &self.durable.cluster else { return false };
        let running = self.view.live().filter(|(_, _, report)| !report.database.phase.is_down());
        let mut clusters = running.filter_map(|(_, _, report)| report.about.cluster.as_ref());
        clusters.any(|other| other != own && stem(other) == stem(own))
    }

    /// Whether this task could change the original's backups. A restored cluster state has the task that was open then.
    pub(super) fn may_be_originals_task(&self, task: &Assignment) -> bool {
        if task.work.restores() {
            return false;
        }
        let Some(record) = self.last_read_state() else { return !self.runs() };
        if record.accepted_copies.earlier_ids.contains(&task.cluster) {
            return true;
        }
        let recorded_claim = record.members.get(self.own()).map(|member| &member.claim);
        let is_on_recorded_claim = self.claim_is_known() && recorded_claim == self.durable.claim.as_ref();
        !self.runs() && !is_on_recorded_claim
    }
}
