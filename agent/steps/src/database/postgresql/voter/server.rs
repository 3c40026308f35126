//! What the supervisor has reported on the current link.

use crate::database::postgresql::observation::{Observation, Receiver, Work};
use election::command::{Role, Status};
use election::{Lsn, Position};
use protocol::time::Timestamp;
use std::time::Duration;

/// A supervisor reports at least once a second, so after this long it is frozen.
const SILENCE: Duration = Duration::from_secs(3);
/// How long a standby may take to reconnect. A change of voters ends all WAL senders.
const RECONNECTION: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Default)]
pub(super) struct Server {
    /// `None` while the link is down.
    pub(super) status: Option<Status>,
    pub(super) observation: Option<Observation>,
    /// Counts the times that the gate got further.
    pub(super) progress: u64,
    /// When its role last changed, or an action last ran.
    pub(super) active: Timestamp,
    /// Since when it has reported a failure.
    pub(super) failing: Option<Timestamp>,
    /// Where it was last sealed in its term, unless its data may have changed since.
    pub(super) sealed: Option<Position>,
    /// Whether its last action was a part of a rewind or clone, during which it has no consistent data.
    pub(super) is_repaired: bool,
    /// When it last stopped streaming in its term and role.
    disconnected: Option<Timestamp>,
    heard: Timestamp,
}

impl Server {
    /// Takes a status, and returns whether it is a new one.
    pub(super) fn report(&mut self, now: Timestamp, status: &Status) -> bool {
        self.heard = now;
        if self.status.as_ref() == Some(status) {
            return false;
        }
        let is_new_term = self.status.as_ref().is_some_and(|known| known.term != status.term);
        if let Role::Sealed(position) = status.role {
            self.sealed = Some(position);
        } else if is_new_term || status.role != Role::Unavailable {
            self.sealed = None;
        }
        self.is_repaired &= status.role == Role::Unavailable;
        // What was observed in an earlier term is no evidence in this one.
        if is_new_term && let Some(seen) = &mut self.observation {
            seen.admitted = false;
            seen.receiver = Receiver::Idle;
        }
        if is_new_term || status.role != Role::Following {
            self.disconnected = None;
        }
        if self.status.as_ref().is_none_or(|known| known.role != status.role) {
            self.active = now;
        }
        self.status = Some(status.clone());
        true
    }

    /// Takes an observation, and returns whether an action got further, or the standby got closer to `target`.
    pub(super) fn observe(&mut self, now: Timestamp, seen: Observation, target: Option<Lsn>) -> bool {
        let advanced = self.observation.as_ref().is_some_and(|before| {
            let actions = before.activity.zip(seen.activity);
            let has_worked = actions.is_some_and(|(old, new)| old.work == new.work && old.done != new.done);
            has_worked || (before.received < seen.received && seen.received < target)
        });
        if let Some(activity) = seen.activity {
            self.active = now;
            // A clone beside intact data runs while the server is sealed.
            let is_unavailable = self.status.as_ref().is_some_and(|status| status.role == Role::Unavailable);
            self.is_repaired = is_unavailable && matches!(activity.work, Work::Rewind | Work::CatchUp | Work::Clone);
        }
        if self.is_repaired {
            self.sealed = None;
        }
        let follows = self.status.as_ref().is_some_and(|status| status.role == Role::Following);
        if follows && self.is_streaming() && seen.receiver != Receiver::Streaming {
            self.disconnected = Some(now);
        }
        self.failing = if seen.failure.is_some() { self.failing.or(Some(now)) } else { None };
        self.heard = now;
        self.observation = Some(seen);
        advanced
    }

    pub(super) fn unlink(&mut self) {
        *self = Self { progress: self.progress, ..Self::default() };
    }

    /// The pilot was paused, and has not read the link.
    pub(super) fn excuse_silence(&mut self, now: Timestamp) {
        self.heard = now;
    }

    /// Whether the supervisor is connected and not frozen.
    pub(super) fn is_present(&self, now: Timestamp) -> bool {
        self.status.is_some() && now.since(self.heard) <= SILENCE
    }

    /// The observation, unless it is too old to rely on.
    pub(super) fn current(&self, now: Timestamp) -> Option<&Observation> {
        if self.is_present(now) { self.observation.as_ref() } else { None }
    }

    pub(super) fn work(&self) -> Option<Work> {
        Some(self.observation.as_ref()?.activity?.work)
    }

    pub(super) fn receiver(&self) -> Receiver {
        self.observation.as_ref().map_or(Receiver::Idle, |seen| seen.receiver)
    }

    pub(super) fn is_streaming(&self) -> bool {
        self.receiver() == Receiver::Streaming
    }

    /// Whether it streamed a moment ago, and its primary does not refuse connections.
    pub(super) fn is_reconnecting(&self, now: Timestamp) -> bool {
        self.receiver() == Receiver::Idle && self.disconnected.is_some_and(|at| now.since(at) <= RECONNECTION)
    }
}
