//! Gathers the facts for [`respond`], and carries out its decision. Nothing here waits for a write to the volume.

use crate::effect::LocalAct;
use crate::pilot::Pilot;
use policies::health::{Peer, Response, SickMember, has_sole_role, kill_delay, respond};
use policies::plan::Verdict;
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use protocol::health::{CommitState, VolumeCondition, hand_over_to};
use protocol::id::PilotName;
use protocol::launcher::ProcessState;
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// A secondary cannot tell its lag behind a primary that hangs, so its last word counts for this long.
const CAUGHT_UP_LASTS: Duration = Duration::from_secs(30);
/// The pause before a server that still runs is killed again.
const KILL_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// The time from SIGTERM to SIGKILL, for a server that can close its connections without its volume.
///
/// Before it does, a search node waits up to 20 s for each of the two threads that may be writing the cluster state.
const DISCONNECTS_WITHIN: Duration = Duration::from_secs(45);
const STAYS_OUT: &str = "its pilot keeps the server stopped until the volume recovers or the other members need it";

/// An obstacle that lasts this long ends an attempt to hand over. The next one gets its full time.
const ABANDON_AFTER: Duration = Duration::from_secs(10);

/// What the pilot remembers for its response to a sick volume.
#[derive(Debug, Clone, Default)]
pub(crate) struct SickVolume {
    /// `None` until the running server has served. One that starts, replays or copies holds up no other member.
    server: Option<Server>,
    /// When each peer last reported that it had caught up.
    caught_up: BTreeMap<PilotName, Timestamp>,
    response: Option<Response>,
    handing_over_since: Option<Timestamp>,
    resigned: Option<(Timestamp, VolumeCondition)>,
    /// The process that was killed during the stall that a peer still reports.
    killed_in_stall: Option<u32>,
    /// The process group to kill after this step.
    kill: Option<u32>,
    /// While the member stays out, when the others were last known to serve all data without it.
    pub(super) spared_at: Option<Timestamp>,
}

/// What the running server last said about itself. On a hung volume it may stop answering.
#[derive(Debug, Clone, Default)]
struct Server {
    pid: u32,
    is_primary: bool,
    term: Option<u64>,
    is_voter: bool,
    is_dispensable: bool,
    /// When SIGKILL is due if the process still runs. `None` until the pilot has begun to stop it.
    next_kill: Option<Timestamp>,
    /// When the first SIGKILL is due, while a hung primary keeps running for the election of its successor.
    delayed_kill: Option<Timestamp>,
}

impl Server {
    /// Whether the kill must still wait. Only the first call's `delay` counts, and only before the first kill.
    fn delays_kill(&mut self, now: Timestamp, delay: Duration) -> bool {
        if self.next_kill.is_some() {
            return false;
        }
        let due = self.delayed_kill.unwrap_or(now.plus(delay));
        self.delayed_kill = (now < due).then_some(due);
        self.delayed_kill.is_some()
    }
}

impl SickVolume {
    pub(crate) fn response(&self) -> Option<String> {
        if self.spared_at.is_some() {
            return Some(STAYS_OUT.to_owned());
        }
        self.response.as_ref().map(ToString::to_string)
    }

    pub(super) fn end_absence(&mut self) {
        self.spared_at = None;
        self.response = None;
    }

    pub(crate) fn resigned_within(&self, now: Timestamp, period: Duration) -> Option<VolumeCondition> {
        let (at, condition) = self.resigned?;
        (now.since(at) < period).then_some(condition)
    }

    /// Forgets an attempt to hand over that has not been pursued for a while.
    fn expire_hand_over(&mut self, now: Timestamp) {
        if self.handing_over_since.is_some() && self.resigned_within(now, ABANDON_AFTER).is_none() {
            self.handing_over_since = None;
            self.resigned = None;
        }
    }

    /// Keeps the peers from taking a new fault for the one that made this member resign.
    pub(crate) fn forget_resignation(&mut self) {
        self.resigned = None;
    }

    pub(crate) fn take_kill(&mut self) -> Option<u32> {
        self.kill.take()
    }
}

impl Pilot {
    /// Hands over or kills the server, if its sick volume holds up the cluster.
    pub(crate) fn respond_to_sick_volume(&mut self, now: Timestamp) {
        // If all members are alike, no write waits for a particular one.
        if !self.health.is_measured || !(self.setup.traits.has_primary || self.setup.traits.has_roles) {
            return;
        }
        self.remember_server();
        self.remember_caught_up_peers(now);
        self.review_absence(now);
        if self.sick_volume.killed_in_stall.is_some() && !self.any_peer_is_stalled() {
            self.sick_volume.killed_in_stall = None;
        }
        let condition = self.health.condition;
        if condition != VolumeCondition::Hung
            && let Some(server) = &mut self.sick_volume.server
        {
            server.delayed_kill = None;
        }
        if !condition.is_sick() {
            self.sick_volume.response = None;
            self.sick_volume.handing_over_since = None;
            return;
        }
        let Some(server) = self.sick_volume.server.clone() else {
            self.sick_volume.response.take_if(|response| *response != Response::Stop);
            self.sick_volume.handing_over_since = None;
            return;
        };
        let is_primary = server.is_primary && !self.is_deposed(server.term);
        if server.is_primary && !is_primary {
            // The server cannot learn that it was deposed, and its failed commits say nothing about the cluster.
            self.health.commits.interrupt();
        }
        if !is_primary {
            self.sick_volume.handing_over_since = None;
        }
        // The election does not cancel the kill, because the server may be unable to step down.
        let counts_as_primary = is_primary || server.delayed_kill.is_some();
        let Some(response) = self.decide_response(now, &server, counts_as_primary) else { return };
        match &response {
            // A killed process stays until its last write has returned.
            Response::Report(_) | Response::HandOver(_) if server.next_kill.is_some() => return,
            Response::Report(_) => self.sick_volume.expire_hand_over(now),
            Response::HandOver(successor) => {
                self.sick_volume.handing_over_since.get_or_insert(now);
                let call = self.begin_hand_over(now, hand_over_to(successor), None);
                self.out.extend(call);
            }
            Response::Stop => self.kill_server_when_due(now, counts_as_primary),
        }
        let acts = !matches!(response, Response::Report(_));
        if acts && (is_primary || !self.setup.traits.has_primary) {
            self.sick_volume.resigned = Some((now, condition));
        }
        if self.sick_volume.response.as_ref() != Some(&response) {
            let verdict = if acts { Verdict::Act } else { Verdict::Wait };
            self.log_health(now, verdict, format!("its volume is {condition}: {response}"));
            self.sick_volume.response = Some(response);
        }
    }

    /// `None` while this pilot's view of its peers is outdated.
    fn decide_response(&self, now: Timestamp, server: &Server, is_primary: bool) -> Option<Response> {
        if self.view.woken {
            return None;
        }
        let derived = AdminReport::derived_facts(&self.report(now).database);
        let own = SickMember {
            health: &self.own_health(now)?,
            is_primary,
            every_write_waits: !self.setup.traits.has_primary
                && derived.as_ref().is_some_and(|admin| !admin.holds_no_data),
            is_voter: derived.map_or(server.is_voter, |admin| admin.voter),
            is_dispensable: server.is_dispensable,
            has_only_copy: self.may_have_only_copy(),
            has_sole_role: self.has_sole_role(now),
            is_busy: self.health.volume.is_busy(),
            commits_are_overdue: self.health.commits.is_overdue(now),
            kill_did_not_help: self.sick_volume.killed_in_stall.is_some_and(|pid| pid != server.pid),
            handing_over_for: self.sick_volume.handing_over_since.map(|since| now.since(since)),
        };
        Some(respond(&own, &self.describe_peers(now), &self.setup.rules.policy.health))
    }

    pub(super) fn has_sole_role(&self, now: Timestamp) -> bool {
        let peers = self.others_of_the_roster().filter_map(|name| self.view.live_report(name));
        has_sole_role(self.setup.traits, &self.report(now).database, peers.map(|report| &report.database))
    }

    pub(super) fn describe_peers(&self, now: Timestamp) -> Vec<Peer<'_>> {
        self.others_of_the_roster().map(|name| self.describe_peer(now, name)).collect()
    }

    fn describe_peer<'a>(&'a self, now: Timestamp, name: &'a PilotName) -> Peer<'a> {
        let database = self.view.live_report(name).map(|report| &report.database);
        let derived = database.and_then(AdminReport::derived_facts);
        let admin = derived.as_ref().or(self.admin.of_peers().get(name).map(AsRef::as_ref));
        let is_serving =
            database.is_some_and(|database| database.phase == DatabasePhase::Serving && !database.terminating);
        let is_unfit = admin.is_some_and(|admin| admin.unfit_successor.is_some());
        let caught_up_at = self.sick_volume.caught_up.get(name);
        let is_secondary = admin.is_some_and(|admin| admin.role == Some(MemberRole::Secondary));
        let has_failed = self.hand_over_status().is_some_and(|status| status.failed.contains(name));
        Peer {
            name,
            health: if self.view.lonely { None } else { self.health_of_peer(name) },
            is_serving,
            is_voter: !is_serving || admin.is_none_or(|admin| admin.voter),
            is_caught_up: caught_up_at.is_some_and(|at| now.since(*at) < CAUGHT_UP_LASTS)
                || (is_secondary && self.accepts_backlog()),
            is_last_resort: has_failed || is_unfit || caught_up_at != Some(&now),
        }
    }

    /// Whether a lagging secondary will do. In a replication group it receives every commit, and applies its backlog when elected.
    ///
    /// That can take long, so a primary that is only slow does not begin such a move.
    fn accepts_backlog(&self) -> bool {
        let must_move = self.health.condition != VolumeCondition::Slow || self.sick_volume.handing_over_since.is_some();
        self.setup.traits.regroups && must_move
    }

    fn any_peer_is_stalled(&self) -> bool {
        let mut reports = self.view.peers.keys().filter_map(|name| self.health_of_peer(name));
        reports.any(|health| health.commits == CommitState::Stalled)
    }

    /// Whether a peer is the primary of a later term.
    fn is_deposed(&self, term: Option<u64>) -> bool {
        let mut reachable = self.admin.of_peers().iter().filter(|(name, _)| self.view.hears(name));
        reachable.any(|(_, admin)| admin.role == Some(MemberRole::Primary) && admin.term > term)
    }

    fn kill_server_when_due(&mut self, now: Timestamp, is_primary: bool) {
        let delay = kill_delay(self.setup.traits, self.health.condition, is_primary);
        let Some(server) = &mut self.sick_volume.server else { return };
        if !server.delays_kill(now, delay) {
            self.kill_server(now);
        }
    }

    pub(super) fn kill_server(&mut self, now: Timestamp) {
        let Some(server) = &mut self.sick_volume.server else { return };
        if server.next_kill.is_some_and(|at| now < at) {
            return;
        }
        self.sick_volume.killed_in_stall = Some(server.pid);
        if server.next_kill.is_none() && !self.setup.traits.has_primary {
            if self.health.condition == VolumeCondition::Hung {
                // After SIGKILL its connections would stay open until the disk answers, and its peers would wait for their timeouts.
                server.next_kill = Some(now.plus(DISCONNECTS_WITHIN));
                let restart = self.local_effect(LocalAct::Restart);
                self.out.push(restart);
                return;
            }
            if self.health.condition == VolumeCondition::Slow {
                self.sick_volume.spared_at = Some(now);
            }
        }
        server.next_kill = Some(now.plus(KILL_AGAIN_AFTER));
        self.sick_volume.kill = Some(server.pid);
    }

    fn remember_server(&mut self) {
        let pid = match self.member.launcher.as_ref().map(|status| &status.process) {
            Some(
                ProcessState::Running { pid, .. } | ProcessState::Draining { pid } | ProcessState::Stopping { pid },
            ) => Some(*pid),
            Some(ProcessState::Held | ProcessState::Backoff { .. } | ProcessState::Stopped) | None => None,
        };
        self.sick_volume.server.take_if(|server| Some(server.pid) != pid);
        let Some(pid) = pid else { return };
        if self.phase() == DatabasePhase::Serving && self.sick_volume.server.is_none() {
            self.sick_volume.server = Some(Server { pid, is_voter: true, ..Server::default() });
            // A server that has rejoined may hold the only copy of new data.
            self.sick_volume.spared_at = None;
        }
        let Some(server) = &mut self.sick_volume.server else { return };
        if !self.setup.traits.has_primary {
            server.is_dispensable = self.member.database.dispensable.unwrap_or(server.is_dispensable);
        } else if let Some(admin) = self.admin.of_driver().filter(|admin| admin.role.is_some()) {
            server.is_primary = admin.role == Some(MemberRole::Primary);
            server.term = admin.term;
            server.is_voter = admin.voter;
            server.is_dispensable = true;
        }
    }

    fn remember_caught_up_peers(&mut self, now: Timestamp) {
        let peers = self.admin.of_peers();
        self.sick_volume.caught_up.retain(|name, _| peers.contains_key(name));
        for (name, admin) in peers {
            let is_secondary = admin.role == Some(MemberRole::Secondary) && !admin.holds_no_data;
            if is_secondary && admin.lag.is_some_and(|lag| lag.caught_up) {
                self.sick_volume.caught_up.insert(name.clone(), now);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: Duration = Duration::from_secs(10);

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_millis(seconds * 1_000)
    }

    #[test]
    fn delay_counts_from_the_first_decision_to_kill() {
        let mut server = Server::default();
        assert!(server.delays_kill(at(100), DELAY));
        assert!(server.delays_kill(at(109), DELAY));
        assert!(!server.delays_kill(at(110), DELAY));
        assert_eq!(server.delayed_kill, None);
    }

    #[test]
    fn kill_without_a_delay_or_after_another_does_not_wait() {
        assert!(!Server::default().delays_kill(at(100), Duration::ZERO));
        let mut killed = Server { next_kill: Some(at(105)), ..Server::default() };
        assert!(!killed.delays_kill(at(105), DELAY));
    }
}
