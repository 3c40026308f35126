//! Watches the primary role, for status displays and Events. No decision reads the result.
//!
//! Every pilot keeps its own history, and the new primary's pilot posts the Event, because the coordinator may be the
//! member that has failed.

mod failovers;
mod history;
pub mod status;
#[cfg(test)]
mod tests;

use super::{Pilot, Purpose};
use crate::kubernetes::call::{Answer, Call, EventContent, Failure};
use failovers::Sightings;
use history::{Cluster, History, Member};
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use protocol::health::{CommitState, Failover, MemberHealth, VolumeCondition};
use protocol::id::PilotName;
use protocol::primary::HandOverStatus;
use protocol::report::{OperationReport, Report};
use protocol::time::Timestamp;
use protocol::view::Liveness;
use status::{ChangeCause, FailedHandOver, PrimaryChange, PrimaryStatus};
use std::time::Duration;

#[derive(Debug, Clone, Default)]
pub(super) struct Watch {
    history: History,
    /// The changes whose Events wait for the UID of the StatefulSet.
    unposted: Vec<PrimaryChange>,
    sightings: Sightings,
}

impl Watch {
    /// When this pilot saw a failover to the current primary, for the peers that have restarted or were cut off.
    pub(super) fn witnessed_failover(&self) -> Option<u64> {
        self.sightings.failover_to(self.history.status.name.as_ref()?)
    }

    /// The last failovers that this pilot has seen or heard of, for the same peers.
    pub(super) fn known_failovers(&self) -> Vec<Failover> {
        self.sightings.report(&self.history.status.missed)
    }
}

impl Pilot {
    /// What this pilot has seen of the primary role. `None` for a database without a primary.
    pub fn primary_status(&self) -> Option<&PrimaryStatus> {
        self.setup.traits.has_primary.then_some(&self.primary.history.status)
    }

    pub(super) fn watch_primary(&mut self, now: Timestamp) {
        if !self.setup.traits.has_primary || self.leaving {
            return;
        }
        let health = self.health_reports(now);
        let cluster = Cluster {
            primary: self.reported_primary().cloned(),
            commits: health.values().any(|health| health.commits == CommitState::Ok),
            is_cut_off: self.is_cut_off(),
        };
        let mut history = std::mem::take(&mut self.primary.history);
        if self.reported_operation(now).is_some_and(|operation| operation.kind == "form") {
            history.forget_primary();
        }
        let finished = history.observe(now, &cluster, |name| self.examine_primary(now, name, health.get(name)));
        if let (Some(change), Some(unix)) = (history.status.changes.last(), self.clock.unix) {
            let time = unix.saturating_sub(now.since(change.at).as_secs());
            self.primary.sightings.note(time, change, history.is_cause_final());
        }
        let of_peers = health.iter().filter(|(name, _)| *name != self.own());
        let reported = of_peers.flat_map(|(_, health)| &health.failovers);
        self.primary.sightings.update_missed(&mut history.status.missed, reported);
        self.primary.history = history;
        if let Some(change) = finished.filter(|change| change.to == *self.own()) {
            self.primary.unposted.push(change);
            self.call(now, Purpose::Tell, Call::GetSet);
        }
    }

    /// Posts the waiting Events. Without the StatefulSet's UID, only `kubectl describe` misses them.
    pub(super) fn post_primary_changes(&mut self, now: Timestamp, set: &Result<Answer, Failure>) {
        let set = if let Ok(Answer::Set(Some(set))) = set { Some(&set.object.uid) } else { None };
        for change in std::mem::take(&mut self.primary.unposted) {
            let event = EventContent {
                reason: change.reason().to_owned(),
                note: change.to_string(),
                warning: change.is_failover(),
                unique: format!("primary.{}.{}", self.setup.id.generation.0, change.at.as_millis()),
                set: set.cloned(),
            };
            self.call(now, Purpose::Tell, Call::PostEvent(event));
        }
    }

    fn is_cut_off(&self) -> bool {
        self.view.lonely || self.view.woken
    }

    fn reported_operation(&self, now: Timestamp) -> Option<&OperationReport> {
        match &self.leadership {
            Some(leadership) => leadership.operation.as_ref(),
            None => self.coordinator_report(now)?.operation.as_ref(),
        }
    }

    /// What a member's pilot has gossiped last.
    fn last_reports(&self, name: &PilotName) -> Option<(&Report, Option<&AdminReport>)> {
        if name == self.own() {
            return Some((self.reporting.published.as_ref()?, self.admin.published.as_ref()));
        }
        Some((self.view.peers.get(name)?.report.as_deref()?, self.admin.of_peers().get(name).map(AsRef::as_ref)))
    }

    /// The only serving, reachable member that claims the role in the highest term.
    fn reported_primary(&self) -> Option<&PilotName> {
        let mut serving = Vec::new();
        for name in self.view.live().map(|(name, _, _)| name).chain([self.own()]) {
            if let Some((report, Some(admin))) = self.last_reports(name)
                && matches!(report.database.phase, DatabasePhase::Serving | DatabasePhase::Leaving)
            {
                serving.push((name, admin));
            }
        }
        let term = serving.iter().filter_map(|(_, admin)| admin.term).max();
        serving.retain(|(_, admin)| admin.role == Some(MemberRole::Primary) && admin.term == term);
        let [(primary, _)] = serving[..] else { return None };
        Some(primary)
    }

    /// Collects the signs of why this member may lose, or has lost, the primary role.
    fn examine_primary(&self, now: Timestamp, name: &PilotName, health: Option<&MemberHealth>) -> Member {
        let mut member = Member::default();
        let Some((report, admin)) = self.last_reports(name) else { return member };
        let database = &report.database;
        // A pilot without its launcher reports no starts and no crashes.
        if database.starts > 0 {
            member.crashes = Some((report.about.pod.clone(), database.unintended_ends));
        }
        let hand_over = admin.and_then(|admin| admin.hand_over.as_ref());
        member.failed_hand_over = hand_over.and_then(failure);
        let peer = self.view.peers.get(name);
        let is_stopping = database.terminating || peer.is_some_and(|peer| peer.liveness == Liveness::Departed);
        // Gossip can skip the report of a quick hand-over, but the coordinator stops no primary without one.
        let is_subject = self.reported_operation(now).is_some_and(|operation| operation.subject == name.as_str());
        let hands_over = hand_over.map_or(is_stopping && is_subject, |status| status.error.is_none());
        if hands_over {
            member.signs.push((ChangeCause::HandOver, Duration::ZERO));
        }
        if is_stopping {
            member.signs.push((ChangeCause::Stopped, Duration::ZERO));
        } else if let Some(peer) = peer.filter(|peer| peer.liveness == Liveness::Silent) {
            member.signs.push((ChangeCause::Unreachable, peer.timeout.unwrap_or_default().into()));
        } else if name == self.own() && self.is_cut_off() {
            member.signs.push((ChangeCause::Unreachable, Duration::ZERO));
        }
        if database.phase == DatabasePhase::Unresponsive {
            member.signs.push((ChangeCause::Unresponsive, Duration::ZERO));
        }
        if database.phase == DatabasePhase::Starting {
            member.signs.push((ChangeCause::NotServing, Duration::ZERO));
        }
        let Some(health) = health else { return member };
        member.oom_killed_at = health.oom_killed_at;
        if health.commits == CommitState::Stalled {
            let age = Duration::from_secs(health.commit_age_seconds.unwrap_or_default());
            member.signs.push((ChangeCause::Unresponsive, age));
        }
        // A slow volume moves the role only if its pilot gives it up.
        let is_tolerated = health.resigned.is_none() && (hands_over || health.volume == VolumeCondition::Slow);
        if health.volume.is_sick() && !is_tolerated {
            let hung_after = self.setup.rules.policy.health.hung_after;
            let lasted = if health.volume == VolumeCondition::Hung { hung_after } else { Duration::ZERO };
            member.signs.push((ChangeCause::Volume, lasted));
            member.volume = Some(health.volume);
        }
        member
    }
}

fn failure(status: &HandOverStatus) -> Option<FailedHandOver> {
    let error = status.error.clone()?;
    let command = status.switchover.as_ref()?;
    let retried = !command.cause.starts_with("switchover");
    Some(FailedHandOver { to: command.successor.clone(), error, retried })
}
