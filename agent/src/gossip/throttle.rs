//! Slows chitchat down while the mesh is idle, uses direct messages or is large. Its interval is fixed, so exchanges that it starts are dropped.

use chitchat::{ChitchatEnvelope, ChitchatMessage};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// An idle pilot starts one exchange in this many rounds, which carries usage figures and repairs anything that was missed.
const ROUNDS_PER_EXCHANGE: u32 = 10;
/// The most exchanges a round that the followers together start with one partner.
const PARTNER_EXCHANGES_PER_ROUND: u32 = 10;

/// From this many known peers on, a mesh never gossips at chitchat's full rate.
///
/// An exchange lists every pilot, so its cost grows with the mesh. Pilots that are short of CPU answer late, which calls for more gossip.
pub(super) const LARGE_MESH: usize = 50;

/// A pilot with this many live peers also limits its exchanges with the others, to one in [`ROUNDS_PER_GREETING`].
///
/// Many pilots then greet a lost peer between them. If they are short of CPU, live peers also seem lost, and must not cause more gossip.
const MANY_LIVE: usize = LARGE_MESH / 2;
const ROUNDS_PER_GREETING: u32 = 4;

/// How often a pilot starts an exchange with a live peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rate {
    /// Once a round, instead of three times. That still feeds chitchat's failure detector.
    Reduced,
    /// Once in many rounds. Heartbeats detect failures meanwhile.
    Slow,
}

#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<Option<Limit>>);

#[derive(Debug)]
struct Limit {
    rate: Rate,
    live: BTreeSet<SocketAddr>,
    round: Duration,
    partner: Option<SocketAddr>,
    /// The peers with which one more exchange may start at once.
    pushes: BTreeSet<SocketAddr>,
    next_exchange: Instant,
    next_greeting: Instant,
}

impl Limit {
    /// Whether an exchange with a seed or a silent peer may start.
    fn may_greet(&mut self, now: Instant) -> bool {
        if self.live.len() >= MANY_LIVE && now < self.next_greeting {
            return false;
        }
        self.next_greeting = now + self.round * ROUNDS_PER_GREETING;
        true
    }

    fn pause(&self) -> Duration {
        match self.rate {
            // The margin keeps a round that begins a little early from being skipped.
            Rate::Reduced => self.round * 3 / 4,
            Rate::Slow => {
                let followers = u32::try_from(self.live.len()).unwrap_or(u32::MAX);
                let for_partner = self.partner.map_or(0, |_| followers / PARTNER_EXCHANGES_PER_ROUND);
                self.round * ROUNDS_PER_EXCHANGE.max(for_partner)
            }
        }
    }
}

impl Throttle {
    /// Limits exchanges with these peers. Seeds and silent peers are still contacted, so that partitions heal.
    pub(super) fn engage(&self, rate: Rate, live: BTreeSet<SocketAddr>, round: Duration) {
        let now = Instant::now();
        let pushes = BTreeSet::new();
        let mut limit = Limit { rate, live, round, partner: None, pushes, next_exchange: now, next_greeting: now };
        if rate == Rate::Slow {
            // All pilots become idle at the same moment.
            limit.next_exchange += limit.pause().mul_f64(rand::random());
        }
        *self.state() = Some(limit);
    }

    /// Lets the next exchange with this peer pass at the reduced rate. At the slow rate, direct messages carry the news.
    pub(super) fn allow_push(&self, peer: SocketAddr) {
        if let Some(limit) = self.state().as_mut().filter(|limit| limit.rate == Rate::Reduced) {
            limit.pushes.insert(peer);
        }
    }

    /// Replaces the peers, if exchanges are limited.
    pub(super) fn update(&self, live: impl FnOnce() -> BTreeSet<SocketAddr>) {
        if let Some(limit) = self.state().as_mut() {
            limit.live = live();
        }
    }

    /// Makes the limited exchanges go to this peer, instead of the one that chitchat picks.
    pub(super) fn set_partner(&self, partner: Option<SocketAddr>) {
        if let Some(limit) = self.state().as_mut() {
            limit.partner = partner;
        }
    }

    pub(super) fn release(&self) {
        *self.state() = None;
    }

    pub(super) fn rate(&self) -> Option<Rate> {
        self.state().as_ref().map(|limit| limit.rate)
    }

    /// Where this message goes, if it may be sent. Replies always may.
    pub(super) fn route(&self, to: SocketAddr, envelope: &ChitchatEnvelope) -> Option<SocketAddr> {
        let starts_exchange = matches!(envelope.message, ChitchatMessage::Syn { .. });
        if starts_exchange { self.start_exchange(to) } else { Some(to) }
    }

    fn start_exchange(&self, to: SocketAddr) -> Option<SocketAddr> {
        let mut state = self.state();
        let Some(limit) = state.as_mut() else { return Some(to) };
        if limit.pushes.remove(&to) {
            return Some(to);
        }
        let now = Instant::now();
        if !limit.live.contains(&to) {
            return limit.may_greet(now).then_some(to);
        }
        if now < limit.next_exchange {
            return None;
        }
        limit.next_exchange = now + limit.pause();
        Some(limit.partner.unwrap_or(to))
    }

    fn state(&self) -> MutexGuard<'_, Option<Limit>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUND: Duration = Duration::from_millis(500);

    fn peer(port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], port))
    }

    fn engaged(rate: Rate) -> Throttle {
        let throttle = Throttle::default();
        throttle.engage(rate, (1..=3).map(peer).collect(), ROUND);
        throttle
    }

    /// How many of the three exchanges that chitchat starts in each of 100 rounds pass.
    async fn passed(throttle: &Throttle) -> usize {
        let mut passed = 0;
        for _ in 0..100 {
            tokio::time::advance(ROUND).await;
            passed += (1..=3).filter_map(|port| throttle.start_exchange(peer(port))).count();
        }
        passed
    }

    #[tokio::test(start_paused = true)]
    async fn each_rate_passes_its_share() {
        assert_eq!(passed(&Throttle::default()).await, 300);
        assert_eq!(passed(&engaged(Rate::Reduced)).await, 100);
        assert_eq!(passed(&engaged(Rate::Slow)).await, 10);
    }

    #[tokio::test(start_paused = true)]
    async fn pilot_with_many_live_peers_greets_silent_ones_rarely() {
        for (live, expected) in [(24, 300), (25, 25)] {
            let throttle = Throttle::default();
            throttle.engage(Rate::Reduced, (100..100 + live).map(peer).collect(), ROUND);
            assert_eq!(passed(&throttle).await, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn push_and_silent_peer_pass_at_the_reduced_rate() {
        let throttle = engaged(Rate::Reduced);
        assert_eq!(throttle.start_exchange(peer(1)), Some(peer(1)));
        throttle.allow_push(peer(2));
        assert_eq!(throttle.start_exchange(peer(2)), Some(peer(2)));
        assert_eq!(throttle.start_exchange(peer(2)), None);
        assert_eq!(throttle.start_exchange(peer(4)), Some(peer(4)));
    }
}
