//! Failure detection through the coordinator, so that gossip can slow down while nothing changes.
//!
//! The coordinator exchanges one small datagram with every pilot each round, and names those that are late. Each pilot then probes
//! them itself, and gossip resumes as a second path, so one broken link accuses nobody. Heartbeats use UDP because a few lost
//! packets stall a TCP connection for longer than the timeout.
//!
//! In a large mesh, gossip also stays slow while there is news, which then travels in [direct messages](super::direct).
//!
//! Without a coordinator, or with a pilot that does not take part, gossip runs at its full rate and chitchat's detector applies.
//! This module does no IO.

mod message;
mod pace;
#[cfg(test)]
mod tests;

pub(super) use message::{Kind, Message};

use super::direct::MIN_PILOTS;
use super::membership::{HEARTBEATS, PeerView};
use super::settings::GossipSettings;
use message::{Fingerprint, Late};
use pace::Pace;
use protocol::id::{Generation, PilotId, PilotName};
use protocol::view::Liveness;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// How many probes a peer must leave unanswered. A pilot that is short of CPU sends them more slowly, and so waits longer.
const PROBES: u32 = 10;
/// A peer that answers only after this many probes is erratic: starved, or behind a lossy link. Its timeout is doubled.
const ERRATIC_PROBES: u32 = 3;
/// For how many rounds it then counts as erratic.
const ERRATIC_ROUNDS: u32 = 60;
/// The most late pilots in a beacon. With more, it confirms nobody.
const MAX_LATE: usize = 8;
/// For how many rounds after a change the mesh is not idle.
const ACTIVE_ROUNDS: u32 = 10;
/// For how many rounds a new pilot's direct messages are awaited.
const INTRODUCTION_ROUNDS: u32 = 4;
/// How far an idle pilot's gossip counter can advance between its last heartbeat and its failure.
const COUNTER_SLACK: u64 = 4;

/// The signs of life of one peer process. Times are on this pilot's clock.
#[derive(Debug)]
struct Peer {
    generation: Generation,
    address: SocketAddr,
    takes_part: bool,
    is_live: bool,
    known_since: Duration,
    /// Its gossip counter, and when that last advanced.
    gossiped: (u64, Duration),
    /// Its counter in its last heartbeat, to this pilot or to the coordinator.
    counter: u64,
    heard_at: Option<Duration>,
    /// When the coordinator last confirmed it.
    confirmed_at: Option<Duration>,
    live_in_chitchat_at: Duration,
    is_coordinator: bool,
    is_suspect: bool,
    unanswered: u32,
    erratic_until: Duration,
    settled: Option<Fingerprint>,
}

impl Peer {
    fn new(now: Duration, generation: Generation, address: SocketAddr) -> Self {
        Self {
            generation,
            address,
            takes_part: false,
            is_live: false,
            known_since: now,
            gossiped: (0, now),
            counter: 0,
            heard_at: None,
            confirmed_at: None,
            live_in_chitchat_at: now,
            is_coordinator: false,
            is_suspect: false,
            unanswered: 0,
            erratic_until: Duration::ZERO,
            settled: None,
        }
    }

    fn silence(&self, now: Duration) -> Duration {
        let (counter, at) = self.gossiped;
        let gossiped = (counter > self.counter.saturating_add(COUNTER_SLACK)).then_some(at);
        now.saturating_sub(gossiped.max(self.heard_at).max(self.confirmed_at).unwrap_or(at))
    }

    fn clear_suspicion(&mut self, now: Duration, settings: &GossipSettings) {
        if self.unanswered >= ERRATIC_PROBES {
            self.erratic_until = now + settings.interval * ERRATIC_ROUNDS;
        }
        (self.is_suspect, self.unanswered) = (false, 0);
    }

    /// Combines chitchat's verdict in `view` with the heartbeats, and writes the result back.
    fn judge(&mut self, now: Duration, view: &mut PeerView, settings: &GossipSettings) {
        let (silence, slow_timeout) = (self.silence(now), settings.interval.mul_f64(settings.phi));
        if silence <= late_after(settings) {
            self.clear_suspicion(now, settings);
        }
        let timeout = if now < self.erratic_until { slow_timeout } else { slow_timeout / 2 };
        self.is_live = view.liveness == Liveness::Live;
        if self.is_live {
            self.live_in_chitchat_at = now;
        }
        if view.liveness == Liveness::Departed {
            return;
        }
        if let Some(at) = self.heard_at.max(self.confirmed_at) {
            // Gossip takes two rounds to resume, and chitchat has lost its samples by then, which would double its timeout.
            let is_confirmed = now.saturating_sub(at) <= slow_timeout + settings.interval * 2;
            self.is_live = is_confirmed || (self.is_live && view.silence <= slow_timeout);
            let shown = if is_confirmed { timeout } else { view.timeout.unwrap_or(slow_timeout).min(slow_timeout) };
            (view.silence, view.timeout) = (silence, Some(shown));
            view.phi = Some(settings.phi * silence.div_duration_f64(shown));
        }
        self.is_live &= self.unanswered <= PROBES || silence < timeout;
        view.liveness = if self.is_live { Liveness::Live } else { Liveness::Silent };
        view.met |= self.is_live;
    }
}

fn late_after(settings: &GossipSettings) -> Duration {
    settings.interval * 7 / 5
}

/// The value of [`HEARTBEATS`]. Only pilots with the same interval can time each other.
pub(super) fn advertisement(settings: &GossipSettings) -> String {
    settings.interval.as_millis().to_string()
}

/// One pilot's side of the protocol.
#[derive(Debug)]
pub(super) struct Monitor {
    own: PilotId,
    settings: GossipSettings,
    peers: BTreeMap<PilotName, Peer>,
    members: Fingerprint,
    is_coordinator: bool,
    active_until: Duration,
    idle_until: Duration,
    pace: Pace,
    first_beacon_at: Option<Duration>,
    next_beacon: Duration,
    next_probe: Duration,
    outbox: Vec<(SocketAddr, Kind)>,
}

impl Monitor {
    pub(super) fn new(own: PilotId, settings: GossipSettings) -> Self {
        Self {
            own,
            settings,
            peers: BTreeMap::new(),
            members: Fingerprint::default(),
            is_coordinator: false,
            active_until: Duration::ZERO,
            idle_until: Duration::ZERO,
            pace: Pace::new(settings.interval),
            first_beacon_at: None,
            next_beacon: Duration::ZERO,
            next_probe: Duration::ZERO,
            outbox: Vec::new(),
        }
    }

    /// Whether gossip with live peers may slow down.
    pub(super) fn is_idle(&self, now: Duration) -> bool {
        now < self.idle_until
    }

    /// Whether it may slow down although the mesh has news.
    pub(super) fn is_direct(&self, now: Duration) -> bool {
        now < self.pace.direct_until()
    }

    /// Whether direct beacons confirm this pilot's set of live peers, so that it need not look at their changes at once.
    pub(super) fn is_confirmed(&self, now: Duration) -> bool {
        self.is_direct(now) && self.pace.agrees()
    }

    /// The live peers that send beacons.
    pub(super) fn coordinators(&self) -> impl Iterator<Item = (&PilotName, SocketAddr)> {
        let coordinators = self.peers.iter().filter(|(_, peer)| peer.is_coordinator && peer.is_live);
        coordinators.map(|(name, peer)| (name, peer.address))
    }

    /// Whether a coordinator's heartbeats arrive on time, so that no election waits for this pilot's view.
    pub(super) fn hears_coordinator(&self, now: Duration) -> bool {
        let is_on_time = |peer: &Peer| peer.is_live && peer.silence(now) <= late_after(&self.settings);
        self.peers.values().any(|peer| peer.is_coordinator && is_on_time(peer))
    }

    pub(super) fn live_addresses(&self) -> BTreeSet<SocketAddr> {
        self.peers.values().filter(|peer| peer.is_live).map(|peer| peer.address).collect()
    }

    pub(super) fn set_coordinator(&mut self, is_coordinator: bool) {
        self.is_coordinator = is_coordinator;
    }

    /// Makes the whole mesh gossip at its full rate for a while, whatever its size.
    pub(super) fn want_gossip(&mut self, now: Duration, reason: &str) {
        if self.is_direct(now) {
            self.next_beacon = now;
            let coordinators = self.peers.values().filter(|peer| peer.is_coordinator);
            self.outbox.extend(coordinators.map(|peer| (peer.address, Kind::WantGossip)));
        }
        self.pace.want_gossip(now, reason);
        self.wake(now);
    }

    /// Prepares for an election. A process that has just started counts the coordinator as silent until it has heard it, which is no
    /// reason for the whole mesh to gossip.
    pub(super) fn expect_election(&mut self, now: Duration) {
        let introduction = self.settings.interval * INTRODUCTION_ROUNDS;
        let knows_coordinator = self.first_beacon_at.is_some_and(|at| now >= at + introduction);
        if knows_coordinator || self.is_coordinator {
            self.want_gossip(now, "an election is near");
        } else {
            self.wake(now);
        }
    }

    /// Ends the idleness of the whole mesh for a while.
    pub(super) fn wake(&mut self, now: Duration) {
        self.active_until = now + self.settings.interval * ACTIVE_ROUNDS;
        if self.is_idle(now) {
            (self.idle_until, self.next_beacon) = (now, now);
            let reply = self.reply(now);
            let coordinators = self.peers.values().filter(|peer| peer.is_coordinator && peer.is_live);
            self.outbox.extend(coordinators.map(|peer| (peer.address, reply.clone())));
        }
    }

    /// Takes in chitchat's view of the peers, and corrects their liveness.
    pub(super) fn judge(&mut self, now: Duration, views: &mut BTreeMap<PilotName, PeerView>) {
        self.peers.retain(|name, peer| views.get(name).is_some_and(|view| view.generation == peer.generation));
        let (advertised, mut needs_gossip, mut has_news) = (advertisement(&self.settings), false, false);
        for (name, view) in views {
            let peer = self.peers.entry(name.clone()).or_insert_with(|| Peer::new(now, view.generation, view.address));
            (peer.address, peer.takes_part) = (view.address, view.values.get(HEARTBEATS) == Some(&advertised));
            let has_stirred = !peer.is_live && peer.gossiped.0 != view.heartbeat;
            has_news |= has_stirred;
            // A new process introduces itself to everyone, and a departed one has said goodbye.
            let is_new = now < peer.known_since + self.settings.interval * INTRODUCTION_ROUNDS;
            needs_gossip |= has_stirred && !is_new && view.liveness != Liveness::Departed;
            peer.gossiped = (view.heartbeat, now.saturating_sub(view.silence));
            peer.judge(now, view, &self.settings);
            // chitchat starts to forget a peer that it has considered dead for half of the grace period.
            needs_gossip |= peer.is_live && now.saturating_sub(peer.live_in_chitchat_at) > self.settings.dead_grace / 4;
        }
        let members = self.fingerprint();
        has_news |= std::mem::replace(&mut self.members, members) != members;
        if needs_gossip {
            self.want_gossip(now, "a silent pilot is gossiping");
        } else if has_news {
            self.wake(now);
        }
    }

    /// Adds the sender of a direct message, of which gossip may not have told yet. Returns whether it is new.
    pub(super) fn introduce(&mut self, now: Duration, from: &PilotId, address: SocketAddr) -> bool {
        let is_known = self.peers.get(&from.name).is_some_and(|peer| peer.generation >= from.generation);
        if is_known || from.name == self.own.name {
            return false;
        }
        self.peers.insert(from.name.clone(), Peer::new(now, from.generation, address));
        true
    }

    fn fingerprint(&self) -> Fingerprint {
        let live = self.peers.iter().filter(|(_, peer)| peer.is_live);
        let mut members: Vec<_> = live.map(|(name, peer)| (name, peer.generation)).collect();
        let place = members.partition_point(|(name, _)| **name < self.own.name);
        members.insert(place, (&self.own.name, self.own.generation));
        let mut hash = Sha256::new();
        for (name, generation) in members {
            hash.update(name.as_str());
            hash.update(generation.0.to_be_bytes());
        }
        hash.finalize().first_chunk().copied().unwrap_or_default()
    }

    /// Handles a message. Returns whether [`Self::tick`] should follow at once.
    pub(super) fn receive(&mut self, now: Duration, from: &PilotId, message: Message) -> bool {
        let (reply, was_idle) = (self.reply(now), self.is_idle(now));
        let Some(peer) = self.peers.get_mut(&from.name).filter(|peer| peer.generation == from.generation) else {
            return false;
        };
        (peer.heard_at, peer.counter) = (Some(now), peer.counter.max(message.counter));
        peer.clear_suspicion(now, &self.settings);
        if matches!(message.kind, Kind::Beacon { .. } | Kind::DirectBeacon { .. }) {
            self.first_beacon_at.get_or_insert(now);
        }
        match message.kind {
            Kind::Probe => self.outbox.push((peer.address, reply)),
            Kind::Reply { settled, coordinating } => {
                (peer.settled, peer.is_coordinator) = (settled, coordinating);
                if self.is_coordinator && was_idle && settled != Some(self.members) {
                    self.wake(now);
                    return true;
                }
            }
            Kind::Beacon { members, late, idle } => {
                peer.is_coordinator = true;
                self.outbox.push((peer.address, reply));
                // Two coordinators would confirm a dead pilot to each other forever.
                if !self.is_coordinator {
                    // To a starved coordinator everybody looks late, so it is not believed, and gossip decides.
                    let is_credible = now >= peer.erratic_until || late.is_empty();
                    self.pace.set_direct(now, false);
                    let late = if is_credible { late.as_slice() } else { &[] };
                    self.follow(now, is_credible && members == Some(self.members), late, idle);
                    return true;
                }
            }
            Kind::DirectBeacon { members, idle } => {
                peer.is_coordinator = true;
                let address = peer.address;
                self.outbox.push((address, reply));
                self.follow_direct_beacon(now, address, members == self.members, idle);
                return true;
            }
            Kind::WantGossip if self.is_coordinator => {
                self.want_gossip(now, "a follower has asked");
                return true;
            }
            Kind::WantGossip | Kind::Changes(_) | Kind::Received { .. } => {}
        }
        false
    }

    fn follow_direct_beacon(&mut self, now: Duration, coordinator: SocketAddr, agrees: bool, idle: bool) {
        if self.is_coordinator {
            // Gossip shows both coordinators who has the higher epoch.
            self.pace.want_gossip(now, "another pilot coordinates too");
        } else {
            self.pace.set_agreement(now, agrees);
            self.pace.set_direct(now, true);
            self.follow(now, agrees, &[], idle);
        }
        if self.pace.wants_gossip(now) {
            self.outbox.push((coordinator, Kind::WantGossip));
        }
    }

    fn follow(&mut self, now: Duration, agrees: bool, late: &[Late], idle: bool) {
        for (name, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.is_live) {
            if let Some(late) = late.iter().find(|late| late.id.name == *name && late.id.generation == peer.generation)
            {
                peer.confirmed_at = peer.confirmed_at.min(Some(now.saturating_sub(late.silence.into())));
                (peer.is_suspect, peer.counter) = (true, peer.counter.max(late.counter));
            } else if agrees {
                peer.confirmed_at = Some(now);
            }
        }
        self.set_idle(now, idle && agrees);
    }

    /// Idleness outlasts one lost beacon.
    fn set_idle(&mut self, now: Duration, idle: bool) {
        self.idle_until = if idle && now >= self.active_until { now + self.settings.interval * 9 / 4 } else { now };
    }

    fn reply(&self, now: Duration) -> Kind {
        Kind::Reply { settled: (now >= self.active_until).then_some(self.members), coordinating: self.is_coordinator }
    }

    /// Queues the beacons and probes that are due, and returns the time until the next call.
    pub(super) fn tick(&mut self, now: Duration) -> Duration {
        let (round, late_after) = (self.settings.interval, late_after(&self.settings));
        if self.is_coordinator && now >= self.next_beacon {
            self.next_beacon = now + round * 9 / 10;
            self.send_beacons(now);
        }
        let (is_due, mut is_probing) = (now >= self.next_probe, false);
        for peer in self.peers.values_mut().filter(|peer| peer.is_live && peer.takes_part) {
            if (self.is_coordinator || peer.is_coordinator || peer.is_suspect) && peer.silence(now) > late_after {
                is_probing = true;
                if is_due {
                    (peer.unanswered, self.next_probe) = (peer.unanswered + 1, now + round / 5);
                    self.outbox.push((peer.address, Kind::Probe));
                }
            }
        }
        if is_probing {
            self.next_probe.saturating_sub(now)
        } else if self.is_coordinator {
            (self.next_beacon.saturating_sub(now) + round / 10).min(round / 2)
        } else {
            // An idle follower is woken by the next beacon, and needs its timer only if that is late.
            self.idle_until.max(self.pace.direct_until()).saturating_sub(now + round * 3 / 4).max(round / 2)
        }
    }

    fn send_beacons(&mut self, now: Duration) {
        let late_after = late_after(&self.settings);
        let live = || self.peers.iter().filter(|(_, peer)| peer.is_live);
        let mut late: Vec<Late> = live()
            .filter(|(_, peer)| peer.takes_part && peer.silence(now) > late_after)
            .map(|(name, peer)| Late {
                id: PilotId { name: name.clone(), generation: peer.generation },
                silence: peer.silence(now).into(),
                counter: peer.counter,
            })
            .collect();
        let members = (late.len() <= MAX_LATE && live().all(|(_, peer)| peer.takes_part)).then_some(self.members);
        late.truncate(MAX_LATE);
        let is_settled = |peer: &Peer| {
            peer.settled == Some(self.members) && peer.heard_at.is_some_and(|at| now.saturating_sub(at) <= late_after)
        };
        let idle = now >= self.active_until && live().all(|(_, peer)| is_settled(peer));
        let is_direct = late.is_empty()
            && !self.pace.wants_gossip(now)
            && live().count() + 1 >= MIN_PILOTS
            && live().all(|(_, peer)| peer.takes_part);
        let beacon = if is_direct {
            Kind::DirectBeacon { members: self.members, idle }
        } else {
            Kind::Beacon { members, late, idle }
        };
        self.outbox.extend(live().filter(|(_, peer)| peer.takes_part).map(|(_, peer)| (peer.address, beacon.clone())));
        self.set_idle(now, idle);
        self.pace.set_direct(now, is_direct);
    }

    /// Sends a message with the next heartbeats.
    pub(super) fn queue(&mut self, to: SocketAddr, kind: Kind) {
        self.outbox.push((to, kind));
    }

    pub(super) fn has_queued(&self) -> bool {
        !self.outbox.is_empty()
    }

    /// The messages to send. `counter` is this pilot's gossip counter.
    pub(super) fn drain(&mut self, counter: u64) -> impl Iterator<Item = (SocketAddr, Message)> {
        self.outbox.drain(..).map(move |(to, kind)| (to, Message { counter, kind }))
    }
}
