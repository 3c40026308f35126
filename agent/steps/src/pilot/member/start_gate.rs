//! The pilot's side of the [`start_gate`]: a member starts again only if no spare is taking over its tokens.

use crate::effect::LocalAct;
use crate::pilot::Pilot;
use protocol::database::{DatabasePhase, RingStatus};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::launcher::start_gate;
use protocol::launcher::start_gate::STATE_LASTS;
use protocol::record::ClusterState;
use protocol::record::entry::Entry;
use protocol::record::spares::vacancies;
use protocol::report::{ApiReach, Report};
use protocol::time::Timestamp;

impl Pilot {
    /// Whether a spare would replace a member of this database by taking over its tokens.
    pub(crate) fn is_token_ring(&self) -> bool {
        self.setup.traits.spare_takes_over()
    }

    /// Whether the policy calls for the gate.
    pub fn wants_start_gate(&self) -> bool {
        self.is_token_ring() && self.setup.rules.policy.replace.delay().is_some()
    }

    /// Whether the launcher heeds it. `None` if the launcher is unreachable, or holds no member's program for this pod.
    pub(crate) fn has_gate(&self) -> Option<bool> {
        let status = self.member.launcher.as_ref()?;
        let permission = status.permission.as_ref()?;
        let is_members = permission.pod == self.setup.pod && permission.identity.is_some();
        is_members.then(|| start_gate::is_in_force(status))
    }

    fn minds_gate(&self) -> bool {
        self.wants_start_gate() || self.has_gate() == Some(true)
    }

    pub(super) fn last_read_state(&self) -> Option<&ClusterState> {
        Some(&self.learning.record.as_ref()?.as_ref()?.record)
    }

    /// Whether the cluster state must be read: around a start, and while no coordinator could stop a retired member.
    pub(super) fn gate_needs_state(&self, now: Timestamp) -> bool {
        self.minds_gate() && self.durable.identity.is_some() && self.is_starting_or_alone(now)
    }

    fn is_starting_or_alone(&self, now: Timestamp) -> bool {
        !self.runs() || self.phase() == DatabasePhase::Starting || self.coordinator(now).is_none()
    }

    /// Whether this member may start again now, as far as spares are concerned.
    pub(super) fn passes_gate(&self, now: Timestamp, identity: &DatabaseIdentity) -> bool {
        if !self.minds_gate() {
            return true;
        }
        // The launcher could act on the request long after it was sent.
        if self.health.condition.is_unwritable() {
            return false;
        }
        if let Some(record) = self.last_read_state()
            && (record.retired.contains_key(identity)
                || !Entry::SPARES.is_readable(record)
                || record.spares.0.contains_key(self.own()))
        {
            return false;
        }
        let is_fresh = self.learning.record_asked.is_some_and(|asked| now.since(asked) < STATE_LASTS);
        is_fresh || (self.calls.api == ApiReach::Unreachable && self.peers_show_no_spare(identity))
    }

    /// Without the Kubernetes API, a spare shows as a pilot that has no vote, or as a node that joins.
    fn peers_show_no_spare(&self, identity: &DatabaseIdentity) -> bool {
        let is_ordinary = |(name, _, report): (&PilotName, _, &Report)| {
            let mut ring = report.ring.iter().flat_map(|ring| ring.iter());
            self.others_of_the_roster().any(|voter| voter == name)
                && ring.all(|line| line.status != RingStatus::Joining)
        };
        self.peers_say_current(identity) && self.view.live().all(is_ordinary)
    }

    /// Whether a request to start that has waited, as for the volume, may still be sent. While the server runs, it starts nothing.
    ///
    /// Check it last, because preparing a request can take any time.
    pub fn may_send_start(&self, now: Timestamp) -> bool {
        self.runs() || self.durable.identity.as_ref().is_none_or(|identity| self.passes_gate(now, identity))
    }

    /// Stops the server of a retired member before it can announce its tokens, or if no coordinator can stop it.
    pub(super) fn stop_retired(&mut self, now: Timestamp) {
        if !self.is_token_ring() || !self.is_starting_or_alone(now) || self.leaving || !self.may_try_to_drain(now) {
            return;
        }
        let Some(permission) = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref()) else {
            return;
        };
        let vacancy = self.last_read_state().and_then(|record| vacancies(record).remove(self.own()));
        if vacancy.is_some_and(|(retired, _)| permission.identity.as_ref() == Some(retired)) {
            let stop = self.local_effect(LocalAct::Stop);
            self.out.push(stop);
        }
    }
}
