//! Sends changed values straight to the pilots that need them, so that a large mesh need not gossip at its full rate.
//!
//! Every gossip exchange lists all pilots, and carries every change to everyone. Most changes concern only the coordinator, such as
//! one member's view of the ring. A direct message has the sender's own changes, and is repeated until it is confirmed. The receiver
//! stores them in chitchat under their versions, so slow gossip still brings them to everyone else.
//!
//! This module does no IO.

mod changes;
#[cfg(test)]
mod tests;

pub(super) use changes::Changes;

use super::membership::PeerView;
use protocol::id::{Generation, PilotId, PilotName};
use protocol::view::Liveness;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// A smaller mesh only gossips: it costs little, and reaches everyone within a round or two.
pub(super) const MIN_PILOTS: usize = 10;
/// How often a follower is sent the same changes. After that, gossip brings them.
const MAX_ATTEMPTS: u32 = 5;

/// Who needs a change at once. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Audience {
    Coordinator,
    Everyone,
    /// Everyone, and by gossip, because the coordinator may be gone.
    Electorate,
}

/// What one peer process has of this pilot's values.
#[derive(Debug)]
struct Recipient {
    generation: Generation,
    address: SocketAddr,
    confirmed: u64,
    owed: u64,
    attempts_left: u32,
    due_at: Duration,
}

impl Recipient {
    fn is_pending(&self) -> bool {
        self.confirmed < self.owed && self.attempts_left > 0
    }

    fn owe(&mut self, version: u64, at: Duration) {
        if version > self.owed {
            self.due_at = if self.is_pending() { self.due_at.min(at) } else { at };
            self.owed = version;
        }
        self.attempts_left = MAX_ATTEMPTS;
    }
}

/// The peers whose values have arrived, and the versions that they have yet to confirm. It is empty in a small mesh,
/// unless no packet from a peer reaches this pilot.
#[derive(Debug)]
pub(super) struct Outbox {
    round: Duration,
    recipients: BTreeMap<PilotName, Recipient>,
    broadcast_at: Option<Duration>,
    is_isolated: bool,
}

impl Outbox {
    pub(super) fn new(round: Duration) -> Self {
        Self { round, recipients: BTreeMap::new(), broadcast_at: None, is_isolated: false }
    }

    /// Follows the mesh. A process that is new to this pilot is owed its present `version`, which is also a sign of life.
    pub(super) fn follow(&mut self, now: Duration, peers: &BTreeMap<PilotName, PeerView>, version: u64) {
        let is_present = |peer: &PeerView| peer.liveness != Liveness::Departed;
        let present = || peers.values().filter(|peer| is_present(peer));
        self.is_isolated = present().any(|peer| peer.met) && present().all(|peer| peer.liveness != Liveness::Live);
        if present().count() + 1 < MIN_PILOTS && !self.is_isolated {
            self.recipients.clear();
            return;
        }
        self.recipients.retain(|name, recipient| {
            let peer = peers.get(name).filter(|peer| is_present(peer));
            peer.is_some_and(|peer| peer.generation == recipient.generation && peer.address == recipient.address)
        });
        for (name, peer) in peers {
            if !is_present(peer) || self.recipients.contains_key(name) || peer.values.is_empty() {
                continue;
            }
            let recipient = Recipient {
                generation: peer.generation,
                address: peer.address,
                confirmed: 0,
                owed: version,
                attempts_left: MAX_ATTEMPTS,
                due_at: now,
            };
            self.recipients.insert(name.clone(), recipient);
        }
    }

    /// Whether this pilot has stopped hearing its peers. They may still hear it, but gossip carries values only in answers.
    pub(super) fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// Sends this version to one peer at once. Returns false if only gossip can reach it.
    pub(super) fn send_to(&mut self, now: Duration, peer: &PilotName, version: u64) -> bool {
        self.recipients.get_mut(peer).map(|recipient| recipient.owe(version, now)).is_some()
    }

    /// Sends this version to everyone, but not more than once a round.
    pub(super) fn broadcast(&mut self, now: Duration, version: u64) {
        let at = match self.broadcast_at {
            Some(planned) if planned > now => planned,
            Some(last) => now.max(last + self.round),
            None => now,
        };
        self.broadcast_at = Some(at);
        self.recipients.values_mut().for_each(|recipient| recipient.owe(version, at));
    }

    /// Sends this version to everyone at once, as the last thing that this process says.
    pub(super) fn broadcast_now(&mut self, now: Duration, version: u64) {
        self.broadcast_at = None;
        self.broadcast(now, version);
    }

    /// Notes the version that a peer has. It may be lower than what it confirmed before, if its gossip has been reset.
    pub(super) fn confirm(&mut self, from: &PilotId, version: u64) {
        let recipient = self.recipients.get_mut(&from.name);
        if let Some(recipient) = recipient.filter(|recipient| recipient.generation == from.generation) {
            recipient.confirmed = version;
        }
    }

    /// The messages that are due: each peer's address, and the version that it has.
    pub(super) fn take_due(&mut self, now: Duration) -> Vec<(SocketAddr, u64)> {
        let mut due = Vec::new();
        for recipient in self.recipients.values_mut() {
            if recipient.is_pending() && recipient.due_at <= now {
                recipient.attempts_left -= 1;
                recipient.due_at = now + self.round;
                due.push((recipient.address, recipient.confirmed));
            }
        }
        due
    }

    /// The time until the next message is due.
    pub(super) fn next_due(&self, now: Duration) -> Option<Duration> {
        let pending = self.recipients.values().filter(|recipient| recipient.is_pending());
        pending.map(|recipient| recipient.due_at.saturating_sub(now)).min()
    }
}
