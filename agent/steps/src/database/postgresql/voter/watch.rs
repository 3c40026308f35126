//! Whether the promised term works, makes progress, or should be given up.

use super::Voter;
use super::timer::Evidence;
use crate::database::postgresql::observation::{Receiver, Work};
use crate::database::postgresql::peer::{PeerStatus, Standing};
use election::command::Role;
use election::pilot::Event;
use election::{Lsn, VoterId};
use protocol::time::Timestamp;
use std::time::Duration;

/// How much longer each voter waits than the one before it in the list.
const STAGGER: Duration = Duration::from_millis(20);
/// A standby that is further behind its primary is catching up, and commits may be waiting for it.
const BACKLOG: u64 = 1 << 20;
/// How long after its last sign of work a primary is reported to commit.
const RECENT: Duration = Duration::from_secs(4);
/// How long an abandoned primary gets to resign by itself, which the supervisor of an old release never does.
const RESIGNS_WITHIN: Duration = Duration::from_secs(2);
/// For how long after that a standby calls for an election.
const ABANDONED_FOR: Duration = Duration::from_secs(10);

impl Voter {
    /// Has a standby call for an election shortly, unless the pilot of this term's primary returns. It produces no output.
    pub fn abandon_term(&mut self, term: u64) {
        if u64::from(self.term().0) == term && self.abandoned_at().is_none() {
            self.abandoned = Some((self.term(), self.now.plus(RESIGNS_WITHIN)));
        }
    }

    fn abandoned_at(&self) -> Option<Timestamp> {
        let (term, at) = self.abandoned?;
        let is_current = term == self.term() && self.now.since(at) < ABANDONED_FOR;
        (is_current && self.follows() && self.leader().is_none() && !self.must_wait()).then_some(at)
    }

    /// Gives the election a timeout when one is due, and withdraws it when it no longer is.
    pub(super) fn watch(&mut self) {
        self.note_work();
        if self.must_wait() {
            self.timer.restart(self.now);
        } else {
            let evidence = self.evidence();
            self.timer.weigh(self.now, evidence);
        }
        let is_due = self.now >= self.deadline();
        let term = self.term().0;
        if is_due && self.pilot.awaits_successor() {
            self.log.push(format!("term {term} no longer waits for the target of the switchover"));
            self.timer.restart(self.now);
            self.feed(Event::Timeout);
        } else if is_due && !self.pilot.is_canvassing() {
            let reason = self.timer.expire(self.now);
            if self.has_fitter_peer() {
                self.timer.give_way();
            }
            self.log.push(format!("term {term} has timed out: {reason}"));
            self.feed(Event::Timeout);
        } else if is_due && self.has_retired() && self.pilot.memory().won {
            // It timed out while it was still the primary, and now needs no agreement.
            self.feed(Event::Timeout);
        } else if !is_due && self.pilot.is_canvassing() {
            self.log.push(format!("the timeout of term {term} is withdrawn"));
            self.feed(Event::PrimaryWorks);
        }
    }

    pub(super) fn deadline(&self) -> Timestamp {
        let deadline = self.timer.deadline(self.is_primary_responsive());
        if self.has_retired() {
            return deadline;
        }
        let deadline = self.abandoned_at().map_or(deadline, |at| at.min(deadline));
        let rank = self.members().range(..self.id()).count();
        deadline.plus(STAGGER.saturating_mul(u32::try_from(rank).unwrap_or(u32::MAX)))
    }

    /// Whether the primary answers queries and is connected, so that its commits may only be waiting for a volume.
    pub(super) fn is_primary_responsive(&self) -> bool {
        if self.leads() {
            return self.serves() && self.observation().is_some_and(|seen| !seen.overdue);
        }
        let primary = self.leader().and_then(|leader| leader.primary.as_ref());
        let is_connected = self.server.is_streaming() || self.reconnects_for_new_voters();
        is_connected && primary.is_some_and(|primary| primary.responsive)
    }

    /// A change of voters disconnects all standbys at once, which is then no sign of a dead primary.
    fn reconnects_for_new_voters(&self) -> bool {
        let changes_voters = |status: &PeerStatus| {
            let is_primary = status.term == self.term() && status.standing == Standing::Primary;
            is_primary && status.serves && status.settled().is_none()
        };
        self.follows()
            && self.server.receiver() != Receiver::Refused
            && self.heard.all().any(|(_, status)| changes_voters(status))
    }

    /// When this member learned of the primary's last heartbeat, if that was a moment ago.
    pub fn recent_commit(&self) -> Option<Timestamp> {
        self.timer.last_acknowledged().filter(|at| self.now.since(*at) <= RECENT)
    }

    /// Whether the voters that this pilot does not reach are too few to elect a primary without its knowledge.
    pub fn is_in_touch(&self) -> bool {
        let is_unreachable = |voter| voter != self.id() && self.heard.fresh(self.now, voter).is_none();
        !self.heard.has_listened(self.now) || !self.memory().voters.majority(is_unreachable)
    }

    /// Whether a majority of the voters is running, including this member, and none of them knows a working primary.
    pub fn is_election_due(&self) -> bool {
        let knows_primary = |status: &PeerStatus| {
            status.standing == Standing::Primary || status.caught_up || status.passed_on.is_some()
        };
        if self.leads() || self.commits() || self.heard.live(self.now).any(|(_, status)| knows_primary(status)) {
            return false;
        }
        let is_running = |voter: VoterId| self.standing_of(voter) != Standing::Absent;
        self.members().contains(&self.id()) && self.memory().voters.majority(is_running)
    }

    /// The status of the promised term's primary, if that is another member and its pilot is up.
    pub(super) fn leader(&self) -> Option<&PeerStatus> {
        let mut statuses = self.heard.live(self.now).map(|(_, status)| status);
        statuses.find(|status| status.term == self.term() && status.standing == Standing::Primary)
    }

    /// Whether the term's primary has committed a moment ago. Without its pilot, only its WAL can show that.
    pub(super) fn commits(&self) -> bool {
        let is_recent = |at: Option<Timestamp>| at.is_some_and(|at| self.now.since(at) <= RECENT);
        is_recent(self.timer.last_acknowledged()) || (self.leader().is_none() && is_recent(self.timer.last_received()))
    }

    /// The LSN below which this standby is catching up with its primary.
    pub(super) fn far_ahead(&self) -> Option<Lsn> {
        Some(Lsn(self.leader()?.flushed?.0.saturating_sub(BACKLOG)))
    }

    /// The end of this primary's last acknowledged heartbeat.
    pub(super) fn own_heartbeat(&self) -> Option<Lsn> {
        let heartbeat = self.observation()?.acknowledged?;
        if heartbeat.timeline == self.term() { Some(heartbeat.lsn) } else { None }
    }

    /// Whether this pilot has proposed or won the term, and may still get it a primary.
    pub(super) fn claims(&self) -> bool {
        (self.memory().won || self.pilot.is_campaigning()) && !self.has_retired()
    }

    pub(super) fn standing(&self) -> Standing {
        let work = self.server.work();
        if !self.server.is_present(self.now) {
            Standing::Absent
        } else if self.leads() {
            Standing::Primary
        } else if self.follows() {
            Standing::Following
        } else if matches!(self.role(), Role::Sealed(_)) && work != Some(Work::Clone) {
            Standing::Sealed
        } else if self.has_retired() && work.is_none() && self.server.failing.is_none() {
            // The former primary has restarted, and can vote in the next term.
            Standing::Sealed
        } else if work == Some(Work::Seal) && !self.retries_in_vain() {
            Standing::Sealing
        } else {
            Standing::Unavailable
        }
    }

    /// Whether any further seal in this term only prepares another attempt to copy from a primary that is gone.
    pub(super) fn retries_in_vain(&self) -> bool {
        self.server.sealed.is_some() && !self.claims() && self.leader().is_none()
    }

    pub(super) fn count_own_progress(&mut self, advanced: bool) {
        if !advanced || (self.server.work() == Some(Work::Seal) && self.retries_in_vain()) {
            return;
        }
        self.server.progress = self.server.progress.wrapping_add(1);
        if self.is_awaited(self.id(), self.claims(), self.standing()) {
            self.timer.postpone(self.now);
        }
    }

    pub(super) fn count_progress_of(&mut self, peer: VoterId) {
        let Some(status) = self.heard.last(peer) else { return };
        if status.term == self.term() && self.is_awaited(peer, status.claims, status.standing) {
            self.timer.postpone(self.now);
        }
    }

    /// Whether the term may depend on this member's work. Others must not delay a failover.
    fn is_awaited(&self, member: VoterId, claims: bool, standing: Standing) -> bool {
        // A standby may follow and yet not stream, so until the first commit the term may need any other voter.
        let may_be_needed = standing == Standing::Following || self.timer.last_acknowledged().is_none();
        let is_catching_up = may_be_needed && (self.leads() || self.leader().is_some());
        claims || (self.members().contains(&member) && (is_catching_up || !self.majority_is_ready()))
    }

    fn note_work(&mut self) {
        let now = self.now;
        // A primary admits clients only after a probe has committed, which stands in for its first heartbeat.
        let acknowledged = if self.leads() && self.serves() {
            Some(self.own_heartbeat().unwrap_or(Lsn(0)))
        } else {
            let serving = self.leader().filter(|leader| leader.serves).and_then(|leader| leader.primary.as_ref());
            serving.map(|primary| primary.acknowledged.unwrap_or(Lsn(0)))
        };
        if let Some(lsn) = acknowledged {
            self.timer.acknowledge(now, lsn);
        }
        if self.follows()
            && self.serves()
            && self.server.is_streaming()
            && let Some(lsn) = self.observation().and_then(|seen| seen.received)
        {
            self.timer.receive(now, lsn);
        }
    }

    /// Whether a new term could only make things worse.
    fn must_wait(&self) -> bool {
        let is_ending = self.observation().is_some_and(|seen| seen.stopping);
        if self.lineage.is_none() || !self.server.is_present(self.now) || is_ending {
            return true;
        }
        if self.server.work() == Some(Work::Upgrade) || (self.is_alone() && self.leads()) {
            return true;
        }
        if self.stands_back() && !self.pilot.awaits_successor() {
            return true;
        }
        // A new term would make a crash recovery start over, which may take longer than any timeout.
        let is_sealing = self.members().iter().any(|voter| self.standing_of(*voter) == Standing::Sealing);
        is_sealing && !self.majority_is_ready()
    }

    fn evidence(&self) -> Option<Evidence> {
        if self.has_retired() && self.memory().won {
            return Some(Evidence::Retired);
        }
        let can_vote = self.follows() || self.has_retired() || matches!(self.role(), Role::Sealed(_));
        if !can_vote || self.claims() || (self.follows() && self.server.is_streaming()) {
            return None;
        }
        if self.is_alone() {
            return Some(Evidence::Alone);
        }
        if self.reconnects_for_new_voters() {
            return None;
        }
        let live = self.heard.live(self.now).map(|(_, status)| status);
        let claimants: Vec<&PeerStatus> = live.filter(|status| status.claims && status.term >= self.term()).collect();
        let is_handed_over = claimants.iter().any(|status| status.resigns || status.term > self.term());
        if self.follows() && self.server.receiver() == Receiver::Refused && !is_handed_over {
            return Some(Evidence::Refused);
        }
        let is_heard = |voter: &VoterId| *voter == self.id() || self.heard.fresh(self.now, *voter).is_some();
        let knows_all = self.heard.has_listened(self.now) || self.members().iter().all(is_heard);
        if claimants.is_empty() && knows_all { Some(Evidence::Unclaimed) } else { None }
    }

    fn has_retired(&self) -> bool {
        *self.role() == Role::Retired
    }

    fn is_alone(&self) -> bool {
        self.members().len() == 1 && self.members().contains(&self.id())
    }

    fn standing_of(&self, member: VoterId) -> Standing {
        if member == self.id() {
            return self.standing();
        }
        self.heard.fresh(self.now, member).map_or(Standing::Absent, |status| status.standing)
    }

    fn majority_is_ready(&self) -> bool {
        self.memory().voters.majority(|voter| self.standing_of(voter).is_ready())
    }
}
