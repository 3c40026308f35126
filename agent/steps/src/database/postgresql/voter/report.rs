//! What the coordinator and the user see of a member.

use super::Voter;
use crate::database::postgresql::identity::identity;
use crate::database::postgresql::observation::{Observation, Work};
use crate::database::postgresql::peer::Wish;
use election::command::Role;
use election::{Position, VoterId};
use policies::database::postgresql::{NO_PRIMARY, SERVER_FAILING, position};
use protocol::admin::{AdminReport, ClusterHealth, Goal, HealthLevel, Lag, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState, Progress, RingMember, RingStatus};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a member stays ready during an election, so that its pod does not leave the Services.
const ELECTION_GRACE: Duration = Duration::from_secs(10);
/// This many failed starts in a row raise a condition.
const CRASH_LOOP: u32 = 3;
/// A failure that lasts this long raises a condition.
const LASTING: Duration = Duration::from_secs(30);
/// A gate that has had nothing to do for this long, and is not sealed, has no data to seal.
const IDLE: Duration = Duration::from_secs(10);
/// A standby that is further behind gets no reads, no vote and no switchover.
const MOST_BYTES_BEHIND: u64 = 64 << 20;
const MOST_MILLIS_BEHIND: u64 = 10_000;
/// Lag is rounded down to these, so that heartbeats do not change the reports of an idle cluster.
const BYTES_STEP: u64 = 8 << 10;
const MILLIS_STEP: u64 = 100;

impl Voter {
    /// The member's phase, identity and view of the others, as of the last input.
    pub fn state(&self) -> DatabaseState {
        let mut state = DatabaseState::bare(self.phase());
        // The next supervisor may run on other data, and a pilot keeps the first identity that it is given.
        if !self.is_linked() {
            return state;
        }
        state.identity = Some(identity(self.id()));
        if let Some(seen) = self.observation() {
            state.version.clone_from(&seen.version);
            state.load = seen.size;
            state.streaming = seen.activity.and_then(|copy| Some(Progress { done: copy.done, total: copy.total? }));
        }
        if self.is_member() {
            state.ring = Some(RingMember::in_order(self.ring()));
        }
        if self.serves() {
            state.dispensable = Some(true);
        }
        state
    }

    /// The member's role, lag, health and due calls, as of the last input.
    pub fn report(&self) -> AdminReport {
        let mut report = AdminReport::default();
        let Some(seen) = self.server.current(self.now) else { return report };
        self.add_findings(seen, &mut report);
        self.failover_slots.report(&mut report);
        self.report_upgrade(&mut report);
        self.report_succession(seen, &mut report);
        report.lag = self.lag();
        // A recovery waits for every recorded member, and one that is leaving may have lost its vote already.
        if !self.commits() {
            report.position = self.survivor_position();
        }
        if !self.is_member() {
            report.role = Some(MemberRole::Learner);
            if self.is_caught_up() && self.requests.wish() != Wish::Leave {
                report.due.push(Goal::Admit);
            }
            return report;
        }
        report.voter = true;
        if !self.serves() {
            return report;
        }
        report.role = Some(if self.leads() { MemberRole::Primary } else { MemberRole::Secondary });
        report.term = Some(u64::from(self.term().0));
        report.health = Some(self.health());
        report.cannot_hand_over = self.leads() && self.is_to_be_alone();
        if self.commits() {
            report.available = Some(true);
        }
        report
    }

    /// The name of a member's pod, or else its host or its ID.
    pub fn name_of(&self, member: VoterId) -> String {
        let name = self.address_of(member).map(|address| address.pod.as_ref().unwrap_or(&address.host));
        match name {
            Some(name) if !name.is_empty() => name.clone(),
            Some(_) | None => identity(member).to_string(),
        }
    }

    /// Whether this standby is fit for a vote or a switchover. One that is reconnecting is fit only for reads.
    pub(super) fn is_caught_up(&self) -> bool {
        self.server.is_streaming() && self.lag().is_some_and(|lag| lag.caught_up)
    }

    /// Whether this member serves. `None` if its pilot may just not have been heard yet.
    pub(super) fn is_up(&self, member: VoterId) -> Option<bool> {
        if member == self.id() {
            return Some(self.serves());
        }
        match self.heard.fresh(self.now, member) {
            Some(status) => Some(status.serves),
            None if self.heard.has_listened(self.now) => Some(false),
            None => None,
        }
    }

    /// As [`Self::is_up`], but `None` for a member whose server still replicates while its pilot is silent.
    fn is_seen_up(&self, member: VoterId) -> Option<bool> {
        let is_silent = member != self.id() && self.heard.fresh(self.now, member).is_none();
        let receives = self.senders().iter().any(|sender| sender.standby == member);
        let sends = self.follows() && self.primary() == Some(member) && self.server.is_streaming();
        if is_silent && (receives || sends) { None } else { self.is_up(member) }
    }

    /// The voters, and those that only lack their vote for a major upgrade.
    fn full_members(&self) -> BTreeSet<VoterId> {
        match self.roster() {
            Some(roster) => self.members() | &roster.members,
            None => self.members().clone(),
        }
    }

    fn is_member(&self) -> bool {
        self.full_members().contains(&self.id())
    }

    fn phase(&self) -> DatabasePhase {
        if self.requests.left {
            return DatabasePhase::Left;
        }
        let Some(seen) = self.server.current(self.now) else {
            let is_frozen = self.is_linked() && !self.server.is_present(self.now);
            return if is_frozen { DatabasePhase::Unresponsive } else { DatabasePhase::Starting };
        };
        if seen.stopping {
            DatabasePhase::Draining
        } else if self.requests.wish() == Wish::Leave {
            DatabasePhase::Leaving
        } else if !self.is_member() {
            DatabasePhase::Joining
        } else if self.serves() || self.is_between_terms(seen) {
            DatabasePhase::Serving
        } else if seen.admitted && !seen.answers && (self.leads() || self.follows()) {
            DatabasePhase::Unresponsive
        } else {
            DatabasePhase::Starting
        }
    }

    fn is_between_terms(&self, seen: &Observation) -> bool {
        let is_repaired =
            matches!(self.server.work(), Some(Work::Rewind | Work::CatchUp | Work::Clone | Work::Upgrade));
        let has_served = self.served.is_some_and(|served| self.now.since(served) <= ELECTION_GRACE);
        has_served && !is_repaired && seen.crashes == 0
    }

    /// A learner is listed only while it is being admitted. Otherwise no commit depends on it, and it holds up nothing.
    fn ring(&self) -> Vec<RingMember> {
        let members = self.full_members();
        let line = |id, status| RingMember { identity: identity(id), status, up: self.is_seen_up(id) };
        let mut ring: Vec<RingMember> = members.iter().map(|id| line(*id, RingStatus::Normal)).collect();
        for (peer, status) in self.heard.live(self.now) {
            if status.wish == Wish::Join && !members.contains(&peer) {
                ring.push(line(peer, RingStatus::Joining));
            }
        }
        ring
    }

    pub(super) fn lag(&self) -> Option<Lag> {
        if !self.follows() || !self.serves() {
            return None;
        }
        let replayed = self.observation()?.replayed?;
        let ahead = self.leader().and_then(|leader| leader.flushed).max(self.flushed())?;
        let behind = ahead.0.saturating_sub(replayed.0);
        let sender = self.senders().iter().find(|sender| sender.standby == self.id());
        let millis = sender.and_then(|sender| sender.replay_lag_millis);
        let is_close = behind <= MOST_BYTES_BEHIND && millis.is_none_or(|millis| millis <= MOST_MILLIS_BEHIND);
        // All standbys reconnect at once in a change of voters, which must not empty the read Service.
        let replicates = self.server.is_streaming() || self.server.is_reconnecting(self.now);
        let mut lag = Lag::new(behind - behind % BYTES_STEP, is_close && replicates && self.commits());
        lag.millis = millis.map(|millis| millis - millis % MILLIS_STEP);
        Some(lag)
    }

    fn health(&self) -> ClusterHealth {
        let members = self.full_members();
        let up = members.iter().filter(|member| self.is_up(**member) != Some(false)).count();
        let summary = format!("{up} of {} voters are up", members.len());
        if !self.commits() {
            let remedy = "bring a majority of the members back. If their volumes are lost, run `pilot approve`";
            return ClusterHealth::new(HealthLevel::Unavailable, format!("{NO_PRIMARY}: {summary}"), remedy);
        }
        if up < members.len() {
            let has_pilot = |member: &VoterId| *member == self.id() || self.heard.fresh(self.now, *member).is_some();
            let remedy = if members.iter().all(has_pilot) {
                "wait while the others rejoin; if this lasts, read the logs of their database containers"
            } else {
                "check the pods of the missing members, and the network between them"
            };
            return ClusterHealth::new(HealthLevel::Degraded, summary, remedy);
        }
        if self.follows() && !self.server.is_streaming() {
            let problem = format!("{} does not stream from the primary", self.name_of(self.id()));
            return ClusterHealth::new(HealthLevel::Degraded, problem, "see the log of its database container");
        }
        if self.follows() && !self.is_caught_up() {
            let problem = format!("{} is far behind the primary", self.name_of(self.id()));
            let remedy = "if it does not catch up, look for a paused replay, long queries or a slow volume";
            return ClusterHealth::new(HealthLevel::Degraded, problem, remedy);
        }
        ClusterHealth::new(HealthLevel::Healthy, summary, "")
    }

    fn add_findings(&self, seen: &Observation, report: &mut AdminReport) {
        report.conditions.clone_from(&seen.conditions);
        report.checks.clone_from(&seen.checks);
        if let Some(activity) = seen.activity {
            report.notes.push(activity.work.to_string());
        }
        let Some(failure) = &seen.failure else { return };
        report.notes.push(failure.clone());
        let lasts = self.server.failing.is_some_and(|since| self.now.since(since) >= LASTING);
        // A long clone after one failure is the repair, not the problem.
        let is_repaired = matches!(self.server.work(), Some(Work::Clone | Work::CatchUp))
            && seen.activity.is_some_and(|activity| activity.done > 0);
        if seen.crashes >= CRASH_LOOP || (lasts && !is_repaired) {
            let message = format!(
                "the server of {} keeps failing: {failure}. See the log of its database container",
                self.name_of(self.id())
            );
            report.conditions.entry(SERVER_FAILING.to_owned()).or_insert(message);
        }
    }

    /// What this member could contribute to the recovery of a lost majority. `None` while it may yet find out.
    fn survivor_position(&self) -> Option<u64> {
        if let Some(end) = self.end_of_wal() {
            return Some(position(end.timeline.0, end.lsn.0));
        }
        // It will have the primary's data, even if commits wait for that.
        if self.leader().is_some() && (self.server.failing.is_none() || self.server.work().is_some()) {
            return None;
        }
        let is_idle = self.now.since(self.server.active) >= IDLE && self.server.failing.is_none();
        if *self.role() == Role::Unavailable && (self.server.is_repaired || is_idle) { Some(0) } else { None }
    }

    /// The end of this member's durable WAL, if its server follows or leads, or has not since it was sealed.
    pub fn end_of_wal(&self) -> Option<Position> {
        // It stays known while the server restarts between failed attempts to clone.
        if self.server.sealed.is_some() {
            return self.server.sealed;
        }
        let lsn = self.flushed()?;
        // A standby that has not reached the fork has nothing of its primary's timeline.
        let forks = self.pilot.source().map_or(&[][..], |source| &source.history.forks);
        let timeline = forks.iter().find(|fork| lsn <= fork.lsn).map_or(self.term(), |fork| fork.timeline);
        Some(Position { timeline, lsn })
    }
}

/// The lag of a standby that has lacked some WAL for this long, which is zero if it lacks none.
///
/// It always has a time. The primary reports none for a standby that is idle or receives nothing.
pub fn with_backlog(mut lag: Lag, age: Duration) -> Lag {
    let millis = age.as_secs() * 1000;
    lag.millis = lag.millis.max(Some(millis));
    if millis > MOST_MILLIS_BEHIND {
        lag.caught_up = false;
    }
    lag
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_has_a_time_even_if_the_primary_reports_none() {
        for (reported, seconds, millis, caught_up) in
            [(None, 0, 0, true), (None, 3, 3_000, true), (Some(200), 0, 200, true), (None, 11, 11_000, false)]
        {
            let mut lag = Lag::new(0, true);
            lag.millis = reported;
            let lag = with_backlog(lag, Duration::from_secs(seconds));
            assert_eq!((lag.millis, lag.caught_up), (Some(millis), caught_up));
        }
    }
}
