//! A member's part in stopping the cluster. All pods terminate at once, so there is no coordinator to ask.

use crate::kubernetes::call::{Call, EventContent};
use crate::pilot::{Pilot, Purpose};
use policies::plan::{Reason, Rule, Verdict};
use policies::world::SetFacts;
use protocol::admin::MemberRole;
use protocol::database::DatabasePhase;
use protocol::time::Timestamp;
use std::time::Duration;

/// How long a terminating standby waits for the primary, which may itself wait for a coordinator, and then archives.
const PRIMARY_STOPS_WITHIN: Duration = Duration::from_secs(40);
const STOPPING: &str =
    "the replica count is 0: every member drains and keeps its data. Scale back to start the cluster";

impl Pilot {
    /// Whether the first StatefulSet says that the cluster is stopped. If so, that is persisted and reported.
    pub(super) fn notice_stop(&mut self, now: Timestamp, first: &SetFacts) -> bool {
        let roster = &self.durable.roster;
        let reporter = roster.iter().map(|voter| &voter.name).find(|name| name.set() == first.object.name).cloned();
        // A first pool without members has no pods in a running cluster either.
        if first.replicas > 0 || (reporter.is_none() && !roster.is_empty()) {
            return false;
        }
        if self.durable.stopped_in.replace(self.setup.pod.clone()).as_ref() == Some(&self.setup.pod) {
            return true;
        }
        self.keep_then(Vec::new());
        let reason = Reason {
            verdict: Verdict::Act,
            subject: self.own().to_string(),
            rule: Rule::Stopped,
            fact: STOPPING.to_owned(),
        };
        self.tell(now, self.durable.floor, vec![reason]);
        if reporter.as_ref() == Some(self.own()) {
            let event = EventContent {
                reason: Rule::Stopped.word().to_owned(),
                note: format!("{}: {STOPPING}", first.object.name),
                warning: false,
                unique: format!("stopped.{}", self.setup.id.generation.0),
                set: Some(first.object.uid.clone()),
            };
            self.call(now, Purpose::Tell, Call::PostEvent(event));
        }
        true
    }

    /// Whether a terminating primary needs this member to archive its last commits. This one has been terminating `since` then.
    pub(super) fn awaits_primary(&self, now: Timestamp, since: Timestamp) -> bool {
        if !self.setup.traits.archives_through_standbys || now.since(since) >= PRIMARY_STOPS_WITHIN {
            return false;
        }
        self.admin_reports(now).iter().any(|(name, admin)| {
            let archives = admin.role == Some(MemberRole::Primary) && admin.archive.is_some();
            let database = self.view.live_report(name).map(|report| &report.database);
            let is_ending = database.is_some_and(|it| it.terminating && it.phase == DatabasePhase::Serving);
            name != self.own() && archives && is_ending
        })
    }

    /// Forgets the stop once a majority is back. Peers that are still terminating do not count.
    pub(super) fn notice_start(&mut self) {
        if self.durable.stopped_in.as_ref().is_some_and(|pod| *pod != self.setup.pod)
            && self.hears_a_majority()
            && !self.view.live().any(|(_, _, report)| report.database.terminating)
        {
            self.durable.stopped_in = None;
        }
    }
}
